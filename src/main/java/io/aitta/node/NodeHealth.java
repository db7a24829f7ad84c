package io.aitta.node;

import io.aitta.api.http.HealthChecks;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.flow.StuckReplicas;
import io.aitta.storage.rocksdb.DiskMonitor;
import java.util.Optional;

/** Collects the state of a node's parts for the startup, readiness and liveness probes. {@link NodeProbes} has the rules. Thread-safe. */
final class NodeHealth {
    private final NodeBase base;
    private final ClusterLink link;
    private final DiskMonitor disk;
    private final Rejoin rejoin;
    private final NodeId self;
    private final LocalReplicas replicas;
    private final StuckReplicas stuck;
    private final TopologyPlacements placements;
    private final NodeProbes probes;

    private volatile String joinProblem = "it is starting";
    /** Why the node's replicas are fenced; empty if they are not. */
    private volatile Optional<String> fenceProblem = Optional.empty();

    NodeHealth(NodeBase base, ClusterLink link, DiskMonitor disk, Rejoin rejoin) {
        this.base = base;
        this.link = link;
        this.disk = disk;
        this.rejoin = rejoin;
        this.self = base.self();
        this.replicas = base.resources().replicas();
        this.stuck = base.resources().stalls().stuck();
        this.placements = link.placements();
        this.probes = new NodeProbes(this::state, base.sections().health());
    }

    /** Responds to the probes from now on, and logs what a slow startup waits for. */
    void serve(HealthChecks checks) {
        checks.startedUnless(probes::startupProblem);
        checks.readyUnless(this::readinessProblem);
        checks.aliveUnless(probes::livenessProblem);
        var startupLog = new StartupLog(() -> base.lifecycle().isStopping() ? Optional.empty() : readinessProblem());
        var system = link.system();
        system.scheduler()
                .scheduleWithFixedDelay(StartupLog.TICK, StartupLog.TICK, startupLog::tick, system.executionContext());
    }

    void onWaitingToJoin(String why) {
        joinProblem = why;
    }

    void onFence(Optional<String> why) {
        fenceProblem = why;
    }

    private Optional<String> readinessProblem() {
        var problem = fenceProblem
                .filter(why -> holdsVoters())
                .or(probes::readinessProblem)
                .or(this::releaseProblem)
                .or(rejoin::missingReplica)
                .or(link.incomingCalls()::readinessProblem)
                .or(this::usersProblem);
        if (problem.isEmpty()) {
            rejoin.onReady();
        }
        return problem;
    }

    private Optional<String> usersProblem() {
        return link.view().current().users().isEmpty() || link.users().areUsersCurrent()
                ? Optional.empty()
                : Optional.of(
                        "the node rejects the cluster's users until it reaches a majority of _meta or of all nodes");
    }

    /** A node that has only learners does all its work while it is fenced: it serves eventual reads. */
    private boolean holdsVoters() {
        return placements.heldBy(self).stream().anyMatch(partition -> !placements.isLearner(self, partition));
    }

    /**
     * Keeps the node unready until the topology shows the release that it runs. Otherwise a rolling upgrade could
     * complete while the topology still has the previous release for the last node.
     */
    private Optional<String> releaseProblem() {
        return link.view()
                .current()
                .node(self)
                .filter(registered -> !registered.release().equals(Release.CURRENT))
                .map(registered -> "the node has not registered its release " + Release.CURRENT.name() + " yet");
    }

    private NodeProbes.State state() {
        var journal = base.storage().journal();
        // A node that has lost files may have the only copy open, so its liveness probe must not ask for a restart.
        boolean hasLostFiles = base.resources().participation().writeRejection().isPresent();
        return new NodeProbes.State(
                base.lifecycle().isStopping(),
                link.hasJoined() ? Optional.empty() : Optional.of(joinProblem),
                link.view().current().epoch().value() > 0,
                placements.isRegistered(self),
                link.entities().hasShard(),
                () -> placements.heldBy(self),
                partition -> placements.isLearner(self, partition),
                partition -> Optional.ofNullable(replicas.get(partition)).flatMap(LocalReplica::status),
                link.monitor().faultOf(self),
                journal.whyClosed(),
                journal.busyNanos(),
                disk.trouble(),
                disk.busyNanos(),
                disk.needsReopening() && !hasLostFiles,
                stuck.reportedNanos());
    }
}
