package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.TestSplits;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;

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

    void splitWithin(long nanos) {
        for (int left = 1 + world.random.nextInt(MAX_SPLITS); left > 0; left--) {
            world.time.after(world.random.nextLong(nanos), () -> {
                var parent = anyPartition();
                world.trace("split of %s into %d", parent, table.size());
                publish(TestSplits.halve(table, parent.partition()));
            });
        }
    }

    void elected(PartitionId id, Primary primary) {
        if (!id.table().equals(table.get(0).id().table())) {
            // A test has placed this partition itself.
            return;
        }
        var known = table.get(id.partition());
        if (primary.term().isNewerThan(known.term())) {
            world.trace("%s has %s", id, primary);
            var next = new ArrayList<>(table);
            next.set(id.partition(), known.withPrimary(primary));
            publish(next);
        }
    }

    private void publish(List<PartitionInfo> next) {
        table = next;
        for (var node : nodes) {
            long most = world.random.nextBoolean() || world.isQuiet() ? 10 : 1_500;
            world.time.after(world.random.nextLong(most * MILLI), () -> node.learn(table));
        }
    }
}
