package io.aitta.kv;

import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;

/** How a data entry changes a replica's apply state, apart from its index and term. */
public final class ApplyStates {
    private ApplyStates() {}

    /** @throws IllegalArgumentException if the entry splits off anything but the highest of the owned buckets */
    public static ApplyStateRecord.Builder advance(ApplyStateRecord.Builder state, Effects effects) {
        for (Change change : effects.getChangesList()) {
            if (change.getFieldCount() > 0 || RowLayout.deletesAllKeys(change)) {
                state.setMayHoldCollections(change.getFieldCount() > 0);
            }
        }
        if (effects.hasSplit()) {
            var owned = SlotRanges.of(state);
            var departing = SlotRanges.decode(effects.getSplit().getSlots());
            if (departing.last() != owned.last() || departing.first() % KeyHash.SLOTS_PER_BUCKET != 0) {
                throw new IllegalArgumentException("cannot split " + departing + " off " + owned);
            }
            state.setSlots(SlotRanges.encode(new SlotRange(owned.first(), departing.first() - 1)))
                    .clearOrderedIndex();
        }
        return state.setTimestampMillis(effects.getTimestampMillis())
                .setRevision(effects.getRevision())
                .setSessionFloorMillis(effects.getSessionFloorMillis());
    }
}
