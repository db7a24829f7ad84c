package io.aitta.sim;

import static io.aitta.sim.MeasuredCluster.SECOND;
import static io.aitta.sim.SimulationFailure.unless;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.history.Operation;
import io.aitta.raft.Input;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.StopRules;
import io.aitta.topology.rules.TopologyState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Restarts nodes gracefully under writes, with the real health monitors, reconciler, choice of successors and Raft, and
 * the default settings. Ports close slowly, replicas start long after their node, and the next node may stop while
 * primaries return to the last one. A stopping node must get no primary, and no partition may pause for long.
 *
 * <p>In the second scenario, two operators keep asking for the maintenance of nodes and zones, and stop whatever they are
 * granted. Each partition must keep a majority of running replicas, and no replica may move, however long a node is away.
 */
@Tag("slow")
@Tag("simulation")
class RollingRestartSimulationTest {
    private static final int RESTARTS = 4;
    private static final long STEP_NANOS = 20 * Plan.MS;

    /** A transfer takes a few messages and fsyncs of at most 2 ms each. Every timeout of Raft is longer than this. */
    private static final long MAX_PAUSE_NANOS = 60 * Plan.MS;

    private enum Bug {
        NONE,
        /** A node transfers its primaries, but does not tell the other nodes that it is stopping. */
        STOP_UNANNOUNCED,
        /** A replica counts towards the majority as soon as its node is up. */
        LAG_IGNORED,
        /** A request is granted if the live state had no obstacle, without the orchestrator's decision. */
        GRANT_WITHOUT_COMPARE
    }

    @Test
    @Simulator(minSeeds = 6)
    void aStoppingNodeGetsNoPrimaryAndNoPartitionPauses() {
        Seeds.each(seed -> new Run(seed, Bug.NONE).restartNodes());
    }

    @Test
    void findsAStopThatIsNotAnnounced() {
        Seeds.find(Bug.STOP_UNANNOUNCED, 1, 20, seed -> new Run(seed, Bug.STOP_UNANNOUNCED).restartNodes());
    }

    @Test
    @Simulator(minSeeds = 3)
    void maintenanceCostsNoMajorityAndMovesNoReplica() {
        Seeds.each(seed -> new Run(seed, 6, Bug.NONE).maintainNodes());
    }

    @Test
    void findsMaintenanceThatIsGrantedWrongly() {
        Seeds.find(Bug.LAG_IGNORED, 1, 20, seed -> new Run(seed, 6, Bug.LAG_IGNORED).maintainNodes());
        Seeds.find(
                Bug.GRANT_WITHOUT_COMPARE, 2, 20, seed -> new Run(seed, 6, Bug.GRANT_WITHOUT_COMPARE).maintainNodes());
    }

    private static final class Run {
        private final MeasuredCluster cluster;
        private final ClusterSimulation world;
        private final Bug bug;
        private final Map<PartitionId, Long> lastWritableNanos = new HashMap<>();

        /** The nodes that run, but whose replicas have not started yet. */
        private final Set<NodeId> replaying = new HashSet<>();

        Run(long seed, Bug bug) {
            this(seed, 3 + Math.floorMod(seed, 3), bug);
        }

        Run(long seed, int nodes, Bug bug) {
            this.bug = bug;
            cluster = new MeasuredCluster(seed, nodes, 1, 6);
            world = cluster.world;
            world.every(STEP_NANOS, () -> cluster.topology().partitions().forEach(this::checkAndWrite));
        }

        void restartNodes() {
            for (int i = 0; i < RESTARTS; i++) {
                cluster.pass(world.random.nextLong(12 * SECOND));
                SimNode node = world.random.nextInt(3) == 0 && world.orchestrator() != null
                        ? world.orchestrator().host()
                        : cluster.running()
                                .get(world.random.nextInt(cluster.running().size()));
                stop(node);
                cluster.pass(4 * SECOND);
                // The orchestrator wants to return primaries to a node that has been up for 10 s.
                cluster.start(node, world.random.nextLong(16 * SECOND));
                cluster.secondsUntil("the node is ready", () -> isReady(node));
            }
            cluster.settle();
        }

        void maintainNodes() {
            long moves = cluster.topology().moves().begun();
            world.every(STEP_NANOS, () -> cluster.topology().partitions().forEach(this::checkMajority));
            for (int round = 0; round < RESTARTS; round++) {
                // The last absence outlasts repair-after.
                long awayNanos = round < RESTARTS - 1 ? 4 * SECOND : world.settings.repairAfterNanos() + 10 * SECOND;
                var granted = new TreeSet<NodeId>();
                cluster.secondsUntil("maintenance is granted", () -> granted.addAll(askTwice(awayNanos)));
                List<SimNode> nodes = granted.stream().map(world::node).toList();
                double seconds = cluster.secondsUntil(
                        "the primaries have left",
                        () -> nodes.stream()
                                .allMatch(node ->
                                        MeasuredCluster.primariesOf(node).isEmpty()));
                unless(bug != Bug.NONE || seconds < 15, "the primaries have left %s only after %s s", granted, seconds);
                nodes.forEach(this::stop);
                cluster.pass(awayNanos);
                nodes.forEach(this::startSlowly);
                cluster.pass(2 * SECOND);
            }
            cluster.secondsUntil(
                    "all maintenance has ended",
                    () -> replaying.isEmpty()
                            && cluster.topology().nodes().stream().noneMatch(NodeInfo::inMaintenance));
            cluster.settle();
            unless(
                    cluster.topology().moves().begun() == moves,
                    "replicas have moved: %s",
                    cluster.topology().moves());
        }

        /** Two requests are checked against the same state, as by {@code MaintenanceService}. Returns the granted nodes. */
        private List<NodeId> askTwice(long awayNanos) {
            Topology checked = cluster.topology();
            var reports = new HashMap<PartitionId, PartitionReport>();
            cluster.running()
                    .forEach(node -> MeasuredCluster.primariesOf(node)
                            .forEach(primary -> primary.report(report -> reports.put(report.partition(), report))));
            cluster.pass(STEP_NANOS);
            var up = cluster.running().stream().map(node -> node.id).collect(Collectors.toSet());
            var rules = new StopRules(
                    checked,
                    up,
                    (id, node) -> bug == Bug.LAG_IGNORED
                            || reports.containsKey(id) && reports.get(id).isCaughtUp(node, 1_000));
            var granted = new ArrayList<NodeId>();
            for (Set<NodeId> nodes : List.of(nodeOrZone(), nodeOrZone())) {
                var duration = Duration.ofNanos(awayNanos).plusSeconds(60);
                var command = AdminRequests.beginMaintenance(checked, nodes, duration, world.random.nextInt(4) > 0);
                if (!Collections.disjoint(nodes, replaying)
                        || !rules.obstacles(nodes, false).isEmpty()) {
                    continue;
                }
                var decision = TopologyState.decide(cluster.topology(), new TopologyCommand.ByAdmin(command, up));
                if (!(decision instanceof Decision.Rejected)) {
                    cluster.admin(command);
                    granted.addAll(nodes);
                } else if (bug == Bug.GRANT_WITHOUT_COMPARE) {
                    nodes.forEach(node -> cluster.transferPrimaries(world.node(node)));
                    granted.addAll(nodes);
                }
            }
            return granted;
        }

        private Set<NodeId> nodeOrZone() {
            NodeInfo one = world.pick(List.copyOf(cluster.topology().nodes()));
            boolean isZone = world.random.nextBoolean();
            return cluster.topology().nodes().stream()
                    .filter(node -> isZone ? node.zone().equals(one.zone()) : node == one)
                    .map(NodeInfo::id)
                    .collect(Collectors.toCollection(TreeSet::new));
        }

        /** The node registers, which may end its maintenance, long before its replicas have replayed their binlogs. */
        private void startSlowly(SimNode node) {
            var registration = new TopologyCommand.RegisterNode(
                    node.topology().node(node.id).orElseThrow());
            replaying.add(node.id);
            cluster.startInBackground(node, world.random.nextLong(30 * SECOND), () -> replaying.remove(node.id));
            world.time.after(SECOND, () -> world.measured.orElseThrow().write(List.of(registration)));
        }

        private void checkMajority(PartitionInfo partition) {
            long running = partition.voters().stream()
                    .filter(voter -> world.node(voter).isRunning() && !replaying.contains(voter))
                    .count();
            unless(2 * running > partition.voters().size(), "%s has %d running voters", partition.id(), running);
        }

        private void stop(SimNode node) {
            if (bug != Bug.STOP_UNANNOUNCED) {
                cluster.health.of(node).announceStop();
            }
            cluster.transferPrimaries(node);
            // A transfer to the node may have begun before its announcement had arrived.
            cluster.transferPrimaries(node);
            long portsClosedNanos = world.now() + world.random.nextLong(5 * SECOND);
            while (world.now() < portsClosedNanos) {
                cluster.pass(STEP_NANOS);
                unless(MeasuredCluster.primariesOf(node).isEmpty(), "%s is stopping, and has got a primary", node.id);
            }
            cluster.exit(node);
        }

        private boolean isReady(SimNode node) {
            return cluster.health.isSettled()
                    && node.members().values().stream()
                            .allMatch(replica -> replica.status().primary().isPresent());
        }

        /** Most partitions are idle, so that a replica that was away often lacks no entry. */
        private void checkAndWrite(PartitionInfo partition) {
            Optional<SimMember> primary = partition.voters().stream()
                    .flatMap(voter -> world.member(voter, partition.id()).stream())
                    .filter(replica -> replica.isPrimary()
                            && replica.status().serving()
                            && !replica.status().transferring())
                    .findAny();
            if (primary.isPresent()) {
                lastWritableNanos.put(partition.id(), world.now());
                if (partition.id().partition() == 1 && world.random.nextInt(4) == 0) {
                    primary.get().tell(new Input.Propose(world.operations.add(Operation.set("k", "v"), 0)));
                }
            }
            long pause = world.now() - lastWritableNanos.computeIfAbsent(partition.id(), id -> world.now());
            unless(pause <= MAX_PAUSE_NANOS, "%s has accepted no writes for %d ms", partition.id(), pause / Plan.MS);
        }
    }
}
