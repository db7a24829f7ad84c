package io.aitta.api;

import io.aitta.common.SlotRange;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.Split;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The point from which a watch continues for a range of slots: after {@code index} in the log of {@code partition},
 * which owned the {@code slots} at that index. A watch learns of splits from the logs alone, so it does not matter how
 * recent its node's topology is.
 */
public record WatchPosition(int partition, SlotRange slots, long index) {
    public WatchPosition at(long newIndex) {
        return new WatchPosition(partition, slots, newIndex);
    }

    public Optional<WatchPosition> within(SlotRange wanted) {
        return slots.intersection(wanted).map(both -> new WatchPosition(partition, both, index));
    }

    /**
     * The positions that replace this one when the entry at its index is a split: one in the parent, one in the child,
     * or both, depending on which of them own the watched slots afterwards.
     */
    public List<WatchPosition> after(Split split) {
        var departing = SlotRanges.decode(split.getSlots());
        var parent = within(new SlotRange(0, departing.first() - 1));
        var child = new WatchPosition(split.getChild(), slots, index).within(departing);
        return Stream.concat(parent.stream(), child.stream()).toList();
    }
}
