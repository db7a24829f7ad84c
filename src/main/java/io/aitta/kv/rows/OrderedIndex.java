package io.aitta.kv.rows;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.ApplyStateRecordOrBuilder;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import java.util.List;

/**
 * A copy of all {@link RowLayout#VALUE} rows in key order, so that an ordered scan takes one seek instead of one for each
 * bucket. A single-partition table may have it from its creation to its first split, which drops it.
 *
 * <p>The rows in the buckets stay, although they could be left out of a table that never splits: cursors, hash tags and
 * range deletions rely on them, and so the table can still be sharded without moving a row. Each replica derives the
 * copies from the rows of an entry, so neither the evaluator nor the binlog knows of the copies.
 */
public final class OrderedIndex {
    private static final int BUCKET = 0;

    private OrderedIndex() {}

    /**
     * Whether a selection should be read from the ordered index: the replica has the index, and the selection is
     * ordered and covers all slots. Keys that share a hash tag are in one bucket, so they need only one seek without
     * the index.
     */
    public static boolean serves(ApplyStateRecordOrBuilder replica, Selection selection) {
        return replica.getOrderedIndex()
                && selection.ordered()
                && selection.slots().equals(SlotRange.ALL);
    }

    /** Selects the {@link RowLayout#ORDERED} rows of an ordered selection. They are in one bucket, so they need no merge. */
    public static Selection select(Selection keys) {
        return new Selection(keys.span(), SlotRange.ofBuckets(BUCKET, BUCKET), keys.mode());
    }

    /** The key of the copy of a key's value row. */
    public static byte[] row(ByteString key) {
        return RowLayout.row(BUCKET, RowLayout.ORDERED, key);
    }

    /** Adds the index updates for a log entry to {@code rows}, which must already contain the entry's other rows. */
    static void update(Effects effects, RowBatch rows) {
        if (effects.hasSplit()) {
            delete(KeySpan.ALL, rows);
            return;
        }
        for (Change change : effects.getChangesList()) {
            // Only ranges that are dropped from buckets need a range tombstone here. Other deletions have a tombstone
            // for each key, which is copied below, or one range tombstone for the whole partition.
            if (change.getDroppedBucketsCount() > 0) {
                delete(new KeySpan(change.getKey(), change.getTo()), LeaseKeys.sparedBy(change, rows));
            }
        }
        for (byte[] key : List.copyOf(rows.rows().keySet())) {
            if (RowLayout.typeOf(key) == RowLayout.VALUE) {
                // The row may be RowBatch.TOMBSTONE.
                rows.put(row(RowLayout.keyIn(key)), requireNonNull(rows.rows().get(key)));
            }
        }
    }

    private static void delete(KeySpan span, RowLayout.Writer rows) {
        rows.deleteRange(
                row(span.from()), span.to().isEmpty() ? RowLayout.end(BUCKET, RowLayout.ORDERED) : row(span.to()));
    }
}
