package io.aitta.cli.tools.transfer;

import io.aitta.common.KeyHash;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupPosition;
import java.util.Map;
import java.util.TreeMap;

/**
 * How far an export to Redis is. {@link RedisDatabase} stores it as JSON.
 *
 * @param clusterId with the table's name and epoch, identifies the logs that the positions refer to
 * @param session identifies the connection that has written the state. A request of an earlier one is rejected
 * @param follows whether the changes after the copy are wanted
 * @param nextSlot the slots from this one on are not copied yet
 * @param positions by partition, the last log entry that Redis has, for all slots before {@code nextSlot}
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
        var position = positions.get(partition);
        return BackupPosition.newBuilder()
                .setTableEpoch(tableEpoch)
                .setIndex(position.index)
                .setTerm(position.term)
                .build();
    }

    ExportState inSession(String next) {
        return new ExportState(clusterId, table, tableEpoch, next, follows, nextSlot, positions, rows);
    }

    /** The state after the copy of the partition that begins with {@code nextSlot}. */
    ExportState afterCopy(int partition, BackupEnd end, long keys) {
        return after(partition, end, end.getLastSlot() + 1, keys);
    }

    /** The state after some changes of a partition. The child of a split among them continues from that entry. */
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
