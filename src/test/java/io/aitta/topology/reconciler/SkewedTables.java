package io.aitta.topology.reconciler;

import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.MoveCause;
import io.aitta.proto.v1.TableOptions;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.rules.AdminRequests;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;

/**
 * A workload for a {@link GrowingCluster}: nodes of three sizes in three zones, and 40 tables whose sizes and loads follow
 * Zipf's law, independently. Ten of the tables never split. A step is five minutes, in which a replica can be copied. The
 * constraints of the placement are checked after each step.
 */
final class SkewedTables {
    static final int STEPS_PER_HOUR = 12;

    private static final long GIB = 1L << 30;
    private static final int TABLES = 40;
    private static final int UNSPLIT = 10;
    private static final double SECONDARY = 0.25;

    // A node has 2, 3 or 4 units. On average, half of the cores and a third of the disk are in use.
    private static final int CORES_PER_UNIT = 4;
    private static final long BYTES_PER_UNIT = 640 * GIB;
    private static final double PRIMARY_CORES_PER_NODE = 4;
    private static final double TABLE_BYTES_PER_NODE = 210.0 * GIB;

    /** A primary transfer, or a move for the balance. */
    record Change(int step, PartitionId partition, boolean isMove, NodeId from, NodeId to) {}

    final GrowingCluster cluster;
    final List<Change> changes = new ArrayList<>();
    /** By table, the CPU time of its primaries. */
    final Map<String, Double> cores = new TreeMap<>();
    /** The largest relative error of a partition's measured load. Its size has a fifth of that error. */
    double noise;
    /** The probability that a node's report is missing in a step. */
    double missing;

    long bytesMoved;

    private final Random random;
    private final boolean weighted;
    private final Map<NodeId, Integer> units = new HashMap<>();
    private final Map<String, Double> bytes = new TreeMap<>();
    private double grown;
    private Topology measured = Topology.EMPTY;
    private int step;

    /** @param weighted whether the nodes' weights tell their sizes */
    SkewedTables(long seed, int nodes, boolean weighted) {
        random = new Random(seed);
        this.weighted = weighted;
        long never = 1L << 60;
        var splits = SplitSettings.with("max-concurrent = 256");
        cluster = new GrowingCluster(
                new Reconciler.Settings(200, 2, 32, MINUTES.toNanos(5), 0, never, never, true, splits),
                List.of(newNode(), newNode(), newNode()));
        cluster.stepNanos = MINUTES.toNanos(60 / STEPS_PER_HOUR);
        cluster.reported = unused -> usage();
        join(nodes - 3);
        List<Double> sizes = zipf(nodes * TABLE_BYTES_PER_NODE);
        List<Double> loads = zipf(nodes * PRIMARY_CORES_PER_NODE);
        for (int table = 0; table < TABLES; table++) {
            boolean splitsItself = table < TABLES - UNSPLIT;
            String name = "t" + table;
            cluster.admin(AdminRequests.createTable(
                    name,
                    splitsItself ? OptionalInt.of(1) : OptionalInt.empty(),
                    OptionalInt.empty(),
                    TableOptions.getDefaultInstance()));
            bytes.put(name, splitsItself ? sizes.get(table) : random.nextDouble(0.05, 1) * TABLE_BYTES_PER_NODE);
            cores.put(name, splitsItself ? loads.get(table) : random.nextDouble(0.05, 0.6) * PRIMARY_CORES_PER_NODE);
        }
    }

    private List<Double> zipf(double total) {
        int count = TABLES - UNSPLIT;
        double sum =
                IntStream.rangeClosed(1, count).mapToDouble(rank -> 1.0 / rank).sum();
        var parts = new ArrayList<Double>();
        IntStream.rangeClosed(1, count).forEach(rank -> parts.add(total / sum / rank));
        Collections.shuffle(parts, random);
        return parts;
    }

    /** The zones get nodes of the same sizes. */
    private NodeInfo newNode() {
        int number = units.size();
        var id = new NodeId("n" + (number + 1));
        units.put(id, 2 + number / 3 % 3);
        return NodeInfo.unregistered(
                id, "i" + number, "h" + number, 1, 2, 3, "z" + number % 3, weighted ? units.get(id) : 1);
    }

    void join(int nodes) {
        for (int node = 0; node < nodes; node++) {
            cluster.apply(new TopologyCommand.RegisterNode(newNode()));
        }
    }

    /** Lets the sizes and the loads grow from nothing. */
    void grow(int steps) {
        for (int done = 1; done <= steps; done++) {
            grown = (double) done / steps;
            run(1);
        }
    }

    /** Runs until the topology has not changed for longer than any wait or rest of the balancer. */
    void settle() {
        for (int steps = 0, quiet = 0; quiet < STEPS_PER_HOUR; steps++) {
            assertThat(steps).as("steps until the cluster is settled").isLessThan(24 * STEPS_PER_HOUR);
            Topology before = cluster.topology;
            run(1);
            quiet = cluster.topology == before ? quiet + 1 : 0;
        }
    }

    /** Returns the changes of these steps. */
    List<Change> run(int steps) {
        int first = changes.size();
        for (int done = 0; done < steps; done++, step++) {
            cluster.step();
            Topology before = measured;
            for (Move move : cluster.topology.moves().inProgress()) {
                begun(move, before);
            }
            for (PartitionInfo partition : cluster.topology.partitions()) {
                assertThat(partition.voters().stream()
                                        .map(before::zoneOf)
                                        .distinct()
                                        .count()
                                == 3)
                        .as("%s has a voter in each zone", partition.id())
                        .isTrue();
                before.partition(partition.id())
                        .map(PartitionInfo::preferredPrimary)
                        .filter(from -> !from.equals(partition.preferredPrimary()))
                        .ifPresent(from -> changes.add(
                                new Change(step, partition.id(), false, from, partition.preferredPrimary())));
            }
        }
        return List.copyOf(changes.subList(first, changes.size()));
    }

    private void begun(Move move, Topology before) {
        PartitionInfo partition = before.partition(move.partition()).orElseThrow();
        NodeId to = move.to().orElseThrow();
        bytesMoved += bytesOf(partition);
        assertThat(!cluster.down.contains(to) && before.node(to).orElseThrow().takesReplicas())
                .as("the target of %s takes replicas", move)
                .isTrue();
        // A node can grow beyond the watermark by itself. It then still takes empty partitions, such as a coordinator.
        int percent = bytesOf(partition) == 0 ? 100 : DiskCapacity.WATERMARK_PERCENT + 2;
        assertThat(storedOn(to) + bytesOf(partition))
                .as("the bytes on the target of %s", move)
                .isLessThan(units.get(to) * BYTES_PER_UNIT * percent / 100.0);
        if (move.cause() == MoveCause.MOVE_CAUSE_BALANCE) {
            changes.add(new Change(step, move.partition(), true, move.from().orElseThrow(), to));
        }
    }

    private double partOf(PartitionInfo partition, Map<String, Double> ofTables) {
        return partition.id().isCoordinator()
                ? 0
                : grown
                        * ofTables.getOrDefault(partition.id().table(), 0.0)
                        * SplitPoints.buckets(partition.slots())
                        / KeyHash.BUCKETS;
    }

    private long bytesOf(PartitionInfo partition) {
        return (long) partOf(partition, bytes);
    }

    private double storedOn(NodeId node) {
        return measured.partitionsOn(node).stream().mapToLong(this::bytesOf).sum();
    }

    private double coresOn(NodeId node) {
        return measured.partitionsOn(node).stream()
                .mapToDouble(partition -> partOf(partition, cores)
                        * (partition.primary().map(Primary::node).equals(Optional.of(node)) ? 1 : SECONDARY))
                .sum();
    }

    /** As on real nodes, the load of a partition is unknown just after a split or a change of its primary. */
    ClusterUsage usage() {
        Topology previous = measured;
        measured = cluster.topology;
        var nodes = new HashMap<NodeId, NodeUsage>();
        var available = new HashMap<NodeId, Long>();
        var withIdleCore = new HashSet<NodeId>();
        for (NodeId node : liveNodes()) {
            available.put(node, 0L);
            if (random.nextDouble() >= missing) {
                long capacity = units.get(node) * BYTES_PER_UNIT;
                var usage =
                        new NodeUsage(capacity, (long) storedOn(node), units.get(node) * CORES_PER_UNIT, coresOn(node));
                nodes.put(node, usage);
                available.put(node, DiskCapacity.available(capacity - usage.storedBytes(), usage.storedBytes()));
                if (usage.cores() - usage.usedCores() >= 1) {
                    withIdleCore.add(node);
                }
            }
        }
        var sizes = new HashMap<PartitionId, Long>();
        var partitions = new HashMap<PartitionId, PartitionUsage>();
        for (PartitionInfo partition : measured.partitions()) {
            PartitionId id = partition.id();
            long size = (long) (bytesOf(partition) * (1 + noise / 5 * random.nextDouble(-1, 1)));
            double load = partOf(partition, cores) * (1 + noise * random.nextDouble(-1, 1));
            if (partition.voters().stream().anyMatch(nodes::containsKey)) {
                sizes.put(id, size);
            }
            if (partition
                    .primary()
                    .map(Primary::node)
                    .filter(nodes::containsKey)
                    .isPresent()) {
                long bucket = size / SplitPoints.buckets(partition.slots());
                var usage = new PartitionUsage(id, partition.slots(), size, bucket, Math.min(1, load / 4));
                boolean isKnown = previous.partition(id)
                        .filter(old -> old.slots().equals(partition.slots())
                                && old.primary().equals(partition.primary()))
                        .isPresent();
                partitions.put(id, isKnown ? usage.withLoad(new PartitionLoad(load, SECONDARY * load)) : usage);
            }
        }
        return new ClusterUsage(new DiskCapacity(available, sizes), partitions, Set.copyOf(withIdleCore))
                .withNodes(nodes);
    }

    long storedBytes() {
        return 3 * measured.partitions().stream().mapToLong(this::bytesOf).sum();
    }

    private List<NodeId> liveNodes() {
        return measured.nodes().stream()
                .map(NodeInfo::id)
                .filter(node -> !cluster.down.contains(node))
                .toList();
    }

    /** The highest CPU usage of a node, relative to its cores, as a multiple of the cluster's. */
    double busiest() {
        return highest(this::coresOn);
    }

    double fullest() {
        return highest(this::storedOn);
    }

    private double highest(ToDoubleFunction<NodeId> used) {
        var nodes = liveNodes().stream()
                .filter(node -> measured.node(node).orElseThrow().takesReplicas())
                .toList();
        double mean = nodes.stream().mapToDouble(used).sum()
                / nodes.stream().mapToInt(units::get).sum();
        return nodes.stream()
                        .mapToDouble(node -> used.applyAsDouble(node) / units.get(node))
                        .max()
                        .orElseThrow()
                / mean;
    }

    /** The tables grow, four of them swap their loads, a node fails, another is drained, and six join. */
    void liveThrough(Runnable whenSettled) {
        noise = 0.1;
        grow(6 * STEPS_PER_HOUR);
        calmDown(whenSettled);

        var names = new ArrayList<>(cores.keySet());
        names.removeIf(name -> !cluster.topology.table(name).orElseThrow().isSharded());
        Collections.shuffle(names, random);
        for (int pair = 0; pair < 4; pair += 2) {
            cores.put(names.get(pair), cores.put(names.get(pair + 1), cores.get(names.get(pair))));
        }
        run(3);
        cluster.newOrchestrator();
        calmDown(whenSettled);

        cluster.down.add(new NodeId("n4"));
        cluster.admin(AdminRequests.drainNode(new NodeId("n8"), Optional.empty()));
        run(3);
        join(6);
        run(3);
        cluster.newOrchestrator();
        calmDown(whenSettled);
    }

    private void calmDown(Runnable whenSettled) {
        run(STEPS_PER_HOUR);
        noise = 0;
        settle();
        whenSettled.run();
        noise = 0.1;
    }

    @Override
    public String toString() {
        return "step %d: %d partitions, busiest %.2f, fullest %.2f, moved %.1f of %.1f TiB, %d transfers, %d moves"
                .formatted(
                        step,
                        measured.partitions().stream()
                                .filter(one -> bytesOf(one) > 0)
                                .count(),
                        busiest(),
                        fullest(),
                        bytesMoved / 1024.0 / GIB,
                        storedBytes() / 1024.0 / GIB,
                        changes.stream().filter(change -> !change.isMove()).count(),
                        changes.stream().filter(Change::isMove).count());
    }
}
