package io.aitta.api.watch;

import io.aitta.common.SlotRange;
import io.aitta.kv.SlotRanges;
import io.aitta.proto.record.v1.Split;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Where the changes of some slots continue: in a partition's log, after an index at which it owned them. A watch learns
 * of splits from the logs alone, so it does not matter which topology its node has.
 */
record WatchPosition(int partition, SlotRange slots, long index) {
    WatchPosition at(long newIndex) {
        return new WatchPosition(partition, slots, newIndex);
    }

    Optional<WatchPosition> within(SlotRange wanted) {
        return slots.intersection(wanted).map(both -> new WatchPosition(partition, both, index));
    }

    /** The positions that replace this one if the entry at its index is a split: the parent's, the child's, or both. */
    List<WatchPosition> after(Split split) {
        var departing = SlotRanges.decode(split.getSlots());
        var parent = within(new SlotRange(0, departing.first() - 1));
        var child = new WatchPosition(split.getChild(), slots, index).within(departing);
        return Stream.concat(parent.stream(), child.stream()).toList();
    }
}
