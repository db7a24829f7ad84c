package io.aitta.kv.rows;

import io.aitta.proto.record.v1.ApplyStateRecordOrBuilder;
import io.aitta.proto.record.v1.Effects;

/**
 * A log entry in the form in which a replica applies it. A secondary gets it by {@link #decode}. The primary has it
 * already, because it has written the same changes through {@link RowLayout#write} while it evaluated the entry.
 *
 * @param changedRows what {@link RowLayout#write} writes for the changes of {@code effects}, in their order
 */
public record DecodedEntry(Effects effects, RowBatch changedRows) {

    /** @throws IllegalArgumentException as {@link EffectsCodec#decode} */
    public static DecodedEntry decode(byte[] entry) {
        return of(EffectsCodec.decode(entry));
    }

    static DecodedEntry of(Effects effects) {
        var rows = new RowBatch();
        effects.getChangesList().forEach(change -> RowLayout.write(change, rows));
        return new DecodedEntry(effects, rows);
    }

    /**
     * All rows that the entry writes in a replica with this state. The rows of the write sessions and of the
     * {@link OrderedIndex} are added to {@link #changedRows}, so this method must be called only once.
     */
    public RowBatch completeRows(ApplyStateRecordOrBuilder replica) {
        int firstBucket = SlotRanges.of(replica).firstBucket();
        effects.getSessionsList().forEach(update -> RowLayout.write(update, firstBucket, changedRows));
        if (replica.getOrderedIndex()) {
            OrderedIndex.update(effects, changedRows);
        }
        return changedRows;
    }
}
