package io.aitta.kv.rows;

import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.ApplyStateRecordOrBuilder;
import io.aitta.proto.record.v1.Slots;

/**
 * Converts a {@link SlotRange} to and from its stored form. This is not part of {@code SlotRange}, because the client
 * library uses that class and does not include the record formats.
 */
public final class SlotRanges {
    private SlotRanges() {}

    /** The slots that a replica owns. */
    public static SlotRange of(ApplyStateRecordOrBuilder replica) {
        return replica.hasSlots() ? decode(replica.getSlots()) : SlotRange.ALL;
    }

    public static SlotRange decode(Slots slots) {
        return new SlotRange(slots.getFirst(), slots.getLast());
    }

    public static Slots encode(SlotRange range) {
        return Slots.newBuilder().setFirst(range.first()).setLast(range.last()).build();
    }
}
