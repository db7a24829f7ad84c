package io.aitta.tools.transfer.redis;

import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.tools.transfer.BinlogCursor;
import io.aitta.tools.transfer.BinlogCursor.Position;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The progress of an export to Redis. {@link RedisDatabase} stores it in Redis, as JSON.
 *
 * @param clusterId the exported cluster. Together with the table's name and creation epoch, it identifies the binlogs
 *     that the positions refer to
 * @param session a random id of the exporter's connection that has written the state, and the number of the batch. It
 *     makes the state differ after each batch, so that Redis rejects a late request from an earlier connection, and
 *     any batch whose predecessor it has lost
 * @param follows whether the export also applies the changes that follow the initial copy
 * @param nextSlot the first slot that has not been copied yet. Invariant: each slot before it was copied once
 * @param positions for each partition that has been copied, the last log entry that Redis has. Invariant: a
 *     position only advances
 * @param rows the number of keys and changes that were written
 * @param intactOn the {@linkplain RedisDatabase#checkServer server's stamp} at a time when Redis lacked nothing: at
 *     the start, or before a comparison whose differences were all repaired. Null if release 0.2.0 has begun the export
 */
record ExportState(
        String clusterId,
        String table,
        long tableEpoch,
        String session,
        boolean follows,
        int nextSlot,
        Map<Integer, Position> positions,
        long rows,
        @Nullable String intactOn) {
    boolean hasAllSlots() {
        return nextSlot == KeyHash.SLOTS;
    }

    BinlogCursor cursorOf(int partition) {
        var position = positions.get(partition);
        if (position == null) {
            throw Invariant.broken("partition %d is followed before it is copied", partition);
        }
        return new BinlogCursor(table, tableEpoch, partition, position);
    }

    ExportState inSession(String next) {
        return new ExportState(clusterId, table, tableEpoch, next, follows, nextSlot, positions, rows, intactOn);
    }

    ExportState withIntactOn(String stamp) {
        return new ExportState(clusterId, table, tableEpoch, session, follows, nextSlot, positions, rows, stamp);
    }

    /** Returns the state after the copy of the next partition, whose first slot is {@code nextSlot}. */
    ExportState afterCopy(int partition, BackupEnd end) {
        Invariant.check(
                end.getFirstSlot() == nextSlot, "a copy begins at slot %d instead of %d", end.getFirstSlot(), nextSlot);
        return after(partition, Position.of(end), Map.of(), end.getLastSlot() + 1);
    }

    ExportState plusRows(long more) {
        return new ExportState(
                clusterId, table, tableEpoch, session, follows, nextSlot, positions, rows + more, intactOn);
    }

    /**
     * Returns the state after a batch of changes of a partition. If the batch has a split, the child is followed from
     * the split's log entry on.
     */
    ExportState afterChanges(int partition, BinlogCursor.Advanced read, long changes) {
        long from = cursorOf(partition).position().index();
        long to = read.end().index();
        // Commands such as RPUSH must not be applied twice.
        Invariant.check(changes == 0 ? to >= from : to > from, "the changes up to entry %d follow entry %d", to, from);
        return after(partition, read.end(), read.splits(), nextSlot).plusRows(changes);
    }

    private ExportState after(int partition, Position end, Map<Integer, Long> splits, int slot) {
        var next = new TreeMap<>(positions);
        next.put(partition, end);
        splits.forEach((child, splitIndex) -> next.putIfAbsent(child, end.ofChild(splitIndex)));
        return new ExportState(clusterId, table, tableEpoch, session, follows, slot, next, rows, intactOn);
    }
}
