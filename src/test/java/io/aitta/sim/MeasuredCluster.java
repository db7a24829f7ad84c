package io.aitta.sim;

import static io.aitta.sim.SimulationFailure.unless;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.partition.replica.host.PrimaryTransfer;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.Input;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.AdminRequests;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Operates a measured {@link ClusterSimulation}: what an administrator and the machines do to a cluster. */
final class MeasuredCluster {
    static final long SECOND = 1_000 * Plan.MS;

    /** Not derived from the commit: the bounds on costs hold for typical runs, and are not invariants. */
    private static final long SEED = Long.getLong("aitta.scale.seed", 1);

    private static final long STEP_NANOS = 100 * Plan.MS;
    private static final long TIMEOUT_NANOS = 3_600 * SECOND;

    final ClusterSimulation world;
    final ClusterCosts costs;
    final SimHealth health;
    final int zones;

    private final SimControlPlane plane;

    /**
     * Returns when all tables are created and the cluster is idle.
     *
     * @param partitions of each table, with three replicas each
     */
    MeasuredCluster(int nodes, int tables, int partitions) {
        this(SEED, nodes, tables, partitions);
    }

    MeasuredCluster(long seed, int nodes, int tables, int partitions) {
        zones = nodes % 5 == 0 ? 5 : 3;
        var first = IntStream.rangeClosed(1, nodes).mapToObj(this::info).toList();
        world = ClusterSimulation.measured(seed, first);
        plane = world.measured.orElseThrow();
        costs = plane.costs;
        health = new SimHealth(world, costs, world.nodes());
        var meta = first.stream().map(NodeInfo::id).limit(3).toList();
        world.change(new TopologyCommand.BootstrapCluster("c", first, meta, 3, table("default", 1), 3));
        pass(SECOND);
        IntStream.range(0, tables).forEach(number -> admin(table("table-" + number, partitions)));
        settle();
    }

    private NodeInfo info(int number) {
        var id = new NodeId("n" + number);
        String incarnation = UUID.nameUUIDFromBytes(id.value().getBytes(StandardCharsets.UTF_8))
                .toString();
        return NodeInfo.unregistered(id, incarnation, "10.0.0." + number, 7400, 7401, 7402, "z" + number % zones, 1);
    }

    private static CreateTableRequest table(String name, int partitions) {
        return AdminRequests.createTable(
                name, OptionalInt.of(partitions), OptionalInt.of(3), TableOptions.getDefaultInstance());
    }

    Topology topology() {
        return world.topology();
    }

    List<SimNode> running() {
        return world.nodes().stream().filter(SimNode::isRunning).toList();
    }

    int replicasOn(List<SimNode> nodes) {
        return nodes.stream()
                .mapToInt(node -> topology().partitionsOn(node.id).size())
                .sum();
    }

    // ---- events -------------------------------------------------------------------------------------------------

    void admin(Message command) {
        var up = running().stream().map(node -> node.id).collect(Collectors.toSet());
        plane.write(List.of(new TopologyCommand.ByAdmin(command, up, 3, world.now() / Plan.MS)));
    }

    void join() {
        NodeInfo info = info(world.nodes().size() + 1);
        health.started(world.add(info.id()));
        pass(2 * SECOND);
        plane.write(List.of(new TopologyCommand.RegisterNode(info)));
    }

    /** Kills nodes for good, a few milliseconds apart. */
    void kill(List<SimNode> nodes) {
        for (SimNode node : nodes) {
            node.die();
            health.exited(node);
            pass(10 * Plan.MS);
        }
    }

    /** Stops a node as SIGTERM does, starts it five seconds later, and returns when it has had time to catch up. */
    void restart(SimNode node) {
        health.of(node).announceStop();
        transferPrimaries(node);
        exit(node);
        pass(5 * SECOND);
        start(node, 0);
        pass(5 * SECOND);
    }

    /** Transfers primaries as {@link PrimaryTransfer#all} does. That must not take until its time limit. */
    void transferPrimaries(SimNode node) {
        long begun = world.now();
        do {
            unless(world.now() - begun < 5 * SECOND, "%s cannot transfer its primaries", node.id);
            for (SimMember primary : primariesOf(node)) {
                // Once a transfer has begun, the others are declined.
                PrimaryTransfer.successors(
                                node.id, primary.group.id, primary.status(), node.topology(), health.of(node))
                        .forEach(successor -> primary.tell(new Input.TransferPrimary(Optional.of(successor))));
            }
            pass(20 * Plan.MS);
        } while (!primariesOf(node).isEmpty());
    }

    static List<SimMember> primariesOf(SimNode node) {
        return node.members().values().stream().filter(SimMember::isPrimary).toList();
    }

    /** The last step of a graceful stop. */
    void exit(SimNode node) {
        health.of(node).announceLeave();
        pass(200 * Plan.MS);
        node.crash();
        health.exited(node);
    }

    /** Starts a stopped node, and returns when its replicas have replayed their binlogs. The node joins meanwhile. */
    void start(SimNode node, long replayNanos) {
        node.restart();
        var replicas = List.copyOf(node.members().values());
        replicas.forEach(SimMember::stop);
        health.started(node);
        pass(replayNanos);
        replicas.forEach(SimMember::start);
        node.hear(topology());
    }

    /** Like {@link #start}, but returns at once. */
    void startInBackground(SimNode node, long replayNanos, Runnable whenReplayed) {
        node.restart();
        var replicas = List.copyOf(node.members().values());
        replicas.forEach(SimMember::stop);
        health.started(node);
        world.time.after(replayNanos, () -> {
            replicas.forEach(SimMember::start);
            node.hear(topology());
            whenReplayed.run();
        });
    }

    // ---- time ---------------------------------------------------------------------------------------------------

    void pass(long nanos) {
        world.time.pass(nanos);
    }

    /** Returns the virtual seconds until the condition was true. */
    double secondsUntil(String what, BooleanSupplier isSo) {
        long begun = world.now();
        while (!isSo.getAsBoolean()) {
            unless(world.now() - begun < TIMEOUT_NANOS, "not within an hour: %s; %s", what, world.orchestrator());
            pass(STEP_NANOS);
        }
        return (world.now() - begun) / 1e9;
    }

    /** Waits until the cluster is as the planner wants it, with the preferred primaries. Returns the virtual seconds. */
    double settle() {
        return secondsUntil(
                "the cluster is settled",
                () -> world.orchestrator() != null
                        && world.orchestrator().isCalm()
                        && topology().moves().inProgress().isEmpty()
                        && topology().tables().stream().noneMatch(TableInfo::balanceDue)
                        && topology().partitions().stream().allMatch(MeasuredCluster::hasPreferredPrimary)
                        && health.isSettled()
                        && world.left().isEmpty());
    }

    private static boolean hasPreferredPrimary(PartitionInfo partition) {
        return partition.primary().map(Primary::node).equals(Optional.of(partition.preferredPrimary()));
    }
}
