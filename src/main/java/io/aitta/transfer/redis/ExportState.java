package io.aitta.transfer.redis;

import static java.util.Objects.requireNonNull;

import io.aitta.common.KeyHash;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupPosition;
import java.util.Map;
import java.util.TreeMap;

/**
 * The progress of an export to Redis. {@link RedisDatabase} stores it in Redis, as JSON.
 *
 * @param clusterId the exported cluster. Together with the table's name and creation epoch, it identifies the binlogs
 *     that the positions refer to
 * @param session a random id of the exporter's connection that has written the state. It makes the state differ for
 *     each connection, so that a late request from an earlier connection is rejected
 * @param follows whether the export also applies the changes that follow the initial copy
 * @param nextSlot the first slot that has not been copied yet; all slots before it have been
 * @param positions for each partition that has been copied, the last log entry that Redis has
 * @param rows the number of keys and changes that were written
 */
record ExportState(
        String clusterId,
        String table,
        long tableEpoch,
        String session,
        boolean follows,
        int nextSlot,
        Map<Integer, Position> positions,
        long rows) {
    record Position(long index, long term) {}

    boolean hasAllSlots() {
        return nextSlot == KeyHash.SLOTS;
    }

    BackupPosition positionOf(int partition) {
        var position = requireNonNull(positions.get(partition), "the partition has not been copied");
        return BackupPosition.newBuilder()
                .setTableEpoch(tableEpoch)
                .setIndex(position.index)
                .setTerm(position.term)
                .build();
    }

    ExportState inSession(String next) {
        return new ExportState(clusterId, table, tableEpoch, next, follows, nextSlot, positions, rows);
    }

    /** Returns the state after the copy of the next partition, whose first slot is {@code nextSlot}. */
    ExportState afterCopy(int partition, BackupEnd end, long keys) {
        return after(partition, end, end.getLastSlot() + 1, keys);
    }

    /**
     * Returns the state after a batch of changes of a partition. If the batch has a split, the child is followed from
     * the split's log entry on.
     */
    ExportState afterChanges(int partition, BackupEnd end, long changes) {
        return after(partition, end, nextSlot, changes);
    }

    private ExportState after(int partition, BackupEnd end, int slot, long moreRows) {
        long term = end.getPosition().getTerm();
        long index = end.hasLastIndex() ? end.getLastIndex() : end.getPosition().getIndex();
        var next = new TreeMap<>(positions);
        next.put(partition, new Position(index, term));
        end.getSplitsMap().forEach((child, splitIndex) -> next.putIfAbsent(child, new Position(splitIndex, term)));
        return new ExportState(clusterId, table, tableEpoch, session, follows, slot, next, rows + moreRows);
    }
}
