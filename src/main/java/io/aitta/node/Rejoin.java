package io.aitta.node;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.node.Lifecycle.End;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.NodeSettings;
import io.aitta.platform.health.Fault;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.rules.RejoinRules;
import java.util.Optional;

/**
 * Handles the return of a node under an id that the cluster already knows: after the node has lost its data directory,
 * or after the cluster has removed it. Thread-safe.
 */
final class Rejoin {
    private final NodeId self;
    private final NodeSettings settings;
    private final DataDirectory directory;
    private final Lifecycle lifecycle;
    private final TopologyView view;
    private final TopologyPlacements placements;
    private final HealthMonitor monitor;

    /** Whether the journal has binlogs of a former data directory; see {@link NodeStorage#markOrphanedBinlogs}. */
    private final boolean hasOrphanedBinlogs;

    /**
     * True from when the orchestrator tells this node to wait, because it has a new data directory under a known id,
     * until the node is ready.
     */
    private volatile boolean isRejoining;

    Rejoin(
            NodeSettings settings,
            DataDirectory directory,
            Lifecycle lifecycle,
            TopologyView view,
            TopologyPlacements placements,
            HealthMonitor monitor,
            boolean hasOrphanedBinlogs) {
        this.self = directory.identity().nodeId();
        this.settings = settings;
        this.directory = directory;
        this.lifecycle = lifecycle;
        this.view = view;
        this.placements = placements;
        this.monitor = monitor;
        this.hasOrphanedBinlogs = hasOrphanedBinlogs;
    }

    /** Stops the node because the cluster has rejected it. A removed node may be configured to join again. */
    void onRejected(String reason, String message) {
        boolean rejoins = reason.equals(ErrorReason.NODE_REMOVED.name()) && settings.rejoinIfRemoved();
        lifecycle.leave(rejoins ? new End.Removed() : new End.Rejected(message));
    }

    /**
     * Restarts the node to drop the binlogs that a former data directory has left in the journal, once the cluster has
     * accepted the new directory. Until then, the former directory may return and need them. If the new directory would
     * bootstrap a cluster, the node stops instead, because the old volume may just not be mounted.
     */
    void dropOrphanedBinlogsIfRegistered() {
        if (!hasOrphanedBinlogs || lifecycle.isStopping()) {
            return;
        }
        if (!placements.isRegistered(self) && !placements.isHeldBy(self, PartitionId.META)) {
            return;
        }
        if (placements.initialVotersOf(PartitionId.META, self).isPresent()) {
            lifecycle.leave(
                    new End.Rejected(
                            "the journal has binlogs of node " + self + ", but the data directory "
                                    + directory.path()
                                    + " is new, and no other node has their cluster. If its volume is not mounted,"
                                    + " mount it: nothing is lost. To begin a new cluster, use an empty aitta.journal.dir or database"));
        } else {
            lifecycle.leave(new End.Restart(
                    "it must drop the binlogs of its former data directory",
                    storage ->
                            ReplicaHost.dropAllBinlogs(self, storage.journal().binlogs())));
        }
    }

    /** @param obstacle why the orchestrator does not accept the new data directory yet; absent once it does */
    void onRejoining(Optional<String> obstacle) {
        isRejoining |= obstacle.isPresent();
        obstacle.ifPresentOrElse(
                why -> monitor.report(new Fault(Fault.Kind.REJOINING, why)),
                () -> monitor.withdraw(Fault.Kind.REJOINING));
    }

    /**
     * The readiness problem of a node that has rejoined with an empty disk and still lacks a replica. It keeps a
     * rolling restart from stopping the next node while a partition is short of a voter.
     */
    Optional<String> missingReplica() {
        var awaited = isRejoining ? RejoinRules.awaitedReplica(view.current(), self) : Optional.<PartitionId>empty();
        return awaited.map(partition -> "the node has rejoined, and waits for its replica of " + partition);
    }

    /** Ends the rejoin, because the node has been found ready. */
    void onReady() {
        isRejoining = false;
    }
}
