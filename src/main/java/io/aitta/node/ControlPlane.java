package io.aitta.node;

import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.node.Lifecycle.End;
import io.aitta.orchestrator.AittaDowningProvider;
import io.aitta.orchestrator.ClusterJoiner;
import io.aitta.orchestrator.Downing;
import io.aitta.orchestrator.FailoverAgent;
import io.aitta.orchestrator.Orchestrator;
import io.aitta.orchestrator.OrchestratorClient;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.Participation;
import io.aitta.partition.replica.RunningReplicas;
import io.aitta.partition.replica.host.PrimaryTransfer;
import io.aitta.platform.health.Fault;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.internals.QuarantineListener;
import io.aitta.redis.search.service.IndexSplitVeto;
import io.aitta.storage.rocksdb.DiskMonitor;
import io.aitta.topology.Regions;
import java.time.Duration;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorSystem;

/** The part of a node that joins the cluster, takes part in its orchestration, and reacts to faults and failovers. */
final class ControlPlane {
    /** The delay before each step of the restart after a failover, which lets the node's pending messages go out. */
    private static final Duration FAILOVER_PAUSE = Duration.ofSeconds(1);

    private final NodeBase base;
    private final ClusterLink link;
    private final DataPlane data;
    private final NodeId self;
    private final Lifecycle lifecycle;
    private final LocalReplicas replicas;
    private final Participation participation;
    private final ActorSystem<Void> system;
    private final TopologyView view;
    private final HealthMonitor monitor;
    private final Rejoin rejoin;
    private final NodeHealth health;

    private ControlPlane(NodeBase base, ClusterLink link, DiskMonitor disk, DataPlane data) {
        this.base = base;
        this.link = link;
        this.data = data;
        this.self = base.self();
        this.lifecycle = base.lifecycle();
        this.replicas = base.resources().replicas();
        this.participation = base.resources().participation();
        this.system = link.system();
        this.view = link.view();
        this.monitor = link.monitor();
        this.rejoin = new Rejoin(
                base.settings().node(),
                base.directory(),
                lifecycle,
                view,
                link.placements(),
                monitor,
                base.startupState().hasOrphanedBinlogs());
        this.health = new NodeHealth(base, link, disk, rejoin);
    }

    /** Starts to look for the cluster, and returns the client of its orchestrator. */
    static OrchestratorClient start(
            NodeBase base, ClusterLink link, DiskMonitor disk, DataPlane data, Frontend frontend) {
        return new ControlPlane(base, link, disk, data).start(frontend);
    }

    private OrchestratorClient start(Frontend frontend) {
        health.serve(frontend.health());
        joinCluster(startFailoverAgent());
        var orchestrator = startOrchestrator(frontend.ports());
        handleFaults(orchestrator);
        lifecycle.onShutdown(
                new GracefulStop(system, monitor, primaryTransfer(), frontend.servers()::redisConnections));
        frontend.servers().closeOnShutdown(lifecycle);
        // The following listeners may stop the node immediately, so register them after the shutdown tasks.
        view.whenUnsupported().thenAccept(problem -> lifecycle.leave(new End.Rejected(problem)));
        startCorruptionRecovery();
        NodeSystem.spawn(
                system,
                QuarantineListener.create(link.entities()::hasShard, lifecycle::restartUnlessStopping),
                "quarantine-listener");
        base.opened(view.subscribe(topology -> rejoin.dropOrphanedBinlogsIfRegistered()));
        return orchestrator;
    }

    private FailoverAgent startFailoverAgent() {
        var agent = new FailoverAgent(
                self,
                base.directory().identity().incarnation(),
                view::current,
                link.file(),
                new RunningReplicas(replicas, participation, base.storage().store()),
                topology -> ForcedRecovery.ends(base.storage(), topology),
                () -> afterFailoverPause(this::restartForFailover));
        NodeSystem.spawn(system, agent.behavior(), FailoverAgent.NAME);
        return agent;
    }

    /**
     * Restarts the node into the cluster that a failover has created. A member cannot leave gracefully while other
     * members are unreachable, and would wait for several timeouts, so the node marks itself as down first.
     */
    private void restartForFailover() {
        lifecycle.expect(new End.Restart("a failover has replaced its cluster"));
        link.markSelfDown();
        afterFailoverPause(lifecycle::shutDown);
    }

    private void afterFailoverPause(Runnable step) {
        system.scheduler().scheduleOnce(FAILOVER_PAUSE, step, system.executionContext());
    }

    private void joinCluster(FailoverAgent failover) {
        var settings = base.settings();
        var forcing = base.startupState().forcing();
        boolean waitsForOtherRegions = settings.section("aitta.node").flag("wait-for-other-regions");
        var permit =
                new BootstrapPermit(settings.node(), HostPort.of(settings.node().host(), link.port()));
        base.opened(view.subscribeOnDisk(topology -> {
            if (!topology.clusterId().isEmpty()) {
                permit.useUp();
            }
        }));
        var listener = new JoinListener(
                settings.node().host(),
                lifecycle,
                link,
                forcing,
                failover,
                () -> base.startupState().hasData() || link.placements().isRegistered(self),
                health::onWaitingToJoin,
                this::setFence);
        NodeSystem.spawn(
                system,
                ClusterJoiner.create(
                        self,
                        new ClusterJoiner.Search(
                                settings.node().seeds(),
                                link.addresses().contacts(),
                                settings.node().waitForPeers(),
                                link.probe(),
                                link.incomingCalls(),
                                forcing.isPresent(),
                                waitsForOtherRegions,
                                permit::whyMissing),
                        link.file().knownCluster(),
                        view,
                        () -> isRemoved() || failover.hasAdopted(),
                        listener),
                ClusterJoiner.NAME);
    }

    private void setFence(Optional<String> why) {
        health.onFence(why);
        if (why.isPresent()) {
            participation.fence();
        } else {
            participation.liftFence(self);
        }
    }

    private boolean isRemoved() {
        return monitor.faultOf(self)
                .filter(fault -> fault.kind() == Fault.Kind.REMOVED)
                .isPresent();
    }

    private OrchestratorClient startOrchestrator(Ports ports) {
        var node = new Orchestrator.Node(
                ports.nodeInfo(base.settings(), base.directory()),
                link.file(),
                view,
                monitor,
                data.router(),
                new IndexSplitVeto(data.router()),
                data.agents(),
                known -> {
                    link.placements().clusterChanged(known);
                    rejoin.dropOrphanedBinlogsIfRegistered();
                    data.review();
                },
                rejoin::onRejoining,
                rejoin::onRejected);
        var client = Orchestrator.start(system, base.sections().orchestrator(), node);
        Orchestrator.confirmUsers(system, base.sections().orchestrator(), node, link.users());
        return client;
    }

    private void handleFaults(OrchestratorClient client) {
        var limits = base.sections().health();
        AittaDowningProvider.start(
                system, Downing.create(monitor, view::current, client::isAwaited, limits.removeAfter()));
        var handler = new FaultHandler(
                self,
                monitor,
                new FaultHandler.Actions(
                        primaryTransfer()::toHealthyNodes,
                        () -> replicas.isIndispensable(self, monitor),
                        this::shouldOrchestratorLeave,
                        () -> link.hasJoined() && !link.entities().hasShard(),
                        link.entities()::requestShard,
                        link::markSelfDown,
                        this::restart));
        system.scheduler()
                .scheduleWithFixedDelay(
                        FaultHandler.TICK,
                        FaultHandler.TICK,
                        () -> {
                            if (!lifecycle.isStopping()) {
                                handler.tick();
                            }
                        },
                        system.executionContext());
    }

    /**
     * Whether an orchestrator on this node should move to a node in the voter zones. Never while replicas are being
     * moved, because those moves would have to wait for the next orchestrator.
     */
    private boolean shouldOrchestratorLeave() {
        var topology = view.current();
        return topology.moves().inProgress().isEmpty()
                && new Regions(topology).shouldOrchestratorLeave(self, monitor.up());
    }

    private void startCorruptionRecovery() {
        var recovery = base.opened(new CorruptionRecovery(
                self,
                base.directory().path(),
                replicas.unsure(),
                participation,
                link.placements(),
                data.agents(),
                base.resources().clock()));
        recovery.start(
                base.resources().corruption(),
                fault -> monitor.report(new Fault(Fault.Kind.CORRUPT, "on node " + self + ", " + fault)),
                this::restart);
    }

    private PrimaryTransfer primaryTransfer() {
        return new PrimaryTransfer(self, replicas, monitor, view::current);
    }

    private void restart(String why) {
        lifecycle.leave(new End.Restart(why));
    }
}
