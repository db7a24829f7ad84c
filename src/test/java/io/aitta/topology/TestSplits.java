package io.aitta.topology;

import io.aitta.common.SlotRange;
import java.util.ArrayList;
import java.util.List;

/** Splits for tests that have no orchestrator. */
public final class TestSplits {
    private TestSplits() {}

    /** The partitions of a table after one of them has given the upper half of its slots to a child. */
    public static List<PartitionInfo> halve(List<PartitionInfo> table, int partition) {
        var parent = table.get(partition);
        var slots = parent.slots();
        int middle = (slots.first() + slots.last()) / 2;
        var next = new ArrayList<>(table);
        next.set(partition, parent.withSlots(new SlotRange(slots.first(), middle)));
        next.add(parent.child(table.size(), new SlotRange(middle + 1, slots.last())));
        return List.copyOf(next);
    }
}
