package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.TestSplits;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;

/**
 * The orchestrator of a {@link ShellWorld}. It splits partitions at random moments, and unlike the real one does not
 * wait for earlier splits. Each node learns of a change at its own time.
 */
final class ShellTopology {
    private static final long MILLI = 1_000_000;
    private static final int MAX_SPLITS = 6;

    private final ShellWorld world;
    private final Collection<ShellNode> nodes;
    private List<PartitionInfo> table;

    /** Null until a table with transactions has split. */
    private PartitionInfo coordinator;

    ShellTopology(ShellWorld world, Collection<ShellNode> nodes) {
        this.world = world;
        this.nodes = nodes;
        table = List.of(PartitionInfo.bootstrapped(new PartitionId("p", 3, 0), List.copyOf(world.ids())));
        nodes.forEach(node -> node.learn(table));
    }

    List<PartitionInfo> partitions() {
        return table;
    }

    PartitionId anyPartition() {
        return table.get(world.random.nextInt(table.size())).id();
    }

    /** The partitions, and the coordinator if there is one. */
    List<PartitionInfo> groups() {
        return Stream.concat(table.stream(), Stream.ofNullable(coordinator)).toList();
    }

    /** Often the coordinator, since every transaction needs it. */
    PartitionId anyGroup() {
        return coordinator != null && world.random.nextInt(3) == 0 ? coordinator.id() : anyPartition();
    }

    void splitWithin(long nanos) {
        if (world.hasTransactions) {
            // An early split, so that most of the trouble meets transactions across partitions.
            world.time.after(world.random.nextLong(nanos / 4), this::split);
        }
        for (int left = 1 + world.random.nextInt(MAX_SPLITS); left > 0; left--) {
            world.time.after(world.random.nextLong(nanos), this::split);
        }
    }

    void split() {
        var parent = anyPartition();
        world.trace("split of %s into %d", parent, table.size());
        if (world.hasTransactions && coordinator == null) {
            coordinator = PartitionInfo.bootstrapped(parent.coordinator(), List.copyOf(world.ids()));
        }
        publish(TestSplits.halve(table, parent.partition()));
    }

    void elected(PartitionId id, Primary primary) {
        if (!id.table().equals(table.get(0).id().table())) {
            // A test has placed this partition itself.
            return;
        }
        if (primary.term().isNewerThan(group(id).term())) {
            world.trace("%s has %s", id, primary);
            replace(group(id).withPrimary(primary));
        }
    }

    PartitionInfo group(PartitionId id) {
        return id.isCoordinator() ? coordinator : table.get(id.partition());
    }

    void replace(PartitionInfo group) {
        var next = new ArrayList<>(table);
        if (group.id().isCoordinator()) {
            coordinator = group;
        } else {
            next.set(group.id().partition(), group);
        }
        publish(next);
    }

    private void publish(List<PartitionInfo> next) {
        table = next;
        for (var node : nodes) {
            long most = world.random.nextBoolean() || world.isQuiet() ? 10 : 1_500;
            world.time.after(world.random.nextLong(most * MILLI), () -> node.learn(groups()));
        }
    }
}
