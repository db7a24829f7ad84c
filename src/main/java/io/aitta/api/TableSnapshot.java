package io.aitta.api;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.SlotRange;
import io.aitta.kv.Seals;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.proto.record.v1.SnapshotHandle;
import io.aitta.proto.v1.ErrorReason;

/**
 * All that a node must know to read at a snapshot. Clients get it as opaque bytes, so no node but the replicas keeps any state.
 *
 * @param name under which the replicas have {@linkplain io.aitta.kv.Pins pinned} their states
 * @param timeMillis the latest time in these states. All partitions expire keys by it, so that the keys which a transaction has
 *     given one time to live are all present, or all absent
 * @param positions of the pinned states, with the partitions as they were then
 */
public record TableSnapshot(ByteString name, long timeMillis, WatchToken positions) {
    public ByteString encode() {
        return SnapshotHandle.newBuilder()
                .setTable(positions.table().name())
                .setTableEpoch(positions.table().tableEpoch())
                .setName(name)
                .setTimeMillis(timeMillis)
                .setWatchToken(positions.encode())
                .build()
                .toByteString();
    }

    /** @throws ApiException with BAD_SNAPSHOT, or with SNAPSHOT_EXPIRED if the table was replaced or recovered by force */
    public static TableSnapshot decode(ByteString encoded, TableRoutes table) {
        SnapshotHandle handle;
        try {
            handle = SnapshotHandle.parseFrom(encoded);
        } catch (InvalidProtocolBufferException malformed) {
            throw notOf(table);
        }
        if (handle.getName().isEmpty() || !handle.getTable().equals(table.name())) {
            throw notOf(table);
        } else if (handle.getTableEpoch() < table.tableEpoch()) {
            throw gone(
                    table.hasReplaced(handle.getTableEpoch()) ? Seals.replaced(table.name()) : "its table was dropped");
        }
        try {
            return new TableSnapshot(
                    handle.getName(), handle.getTimeMillis(), WatchToken.decode(handle.getWatchToken(), table));
        } catch (ApiException error) {
            throw switch (error.reason()) {
                case BAD_TOKEN -> notOf(table);
                case TOKEN_EXPIRED -> gone("a partition of the table was recovered by force");
                default -> error;
            };
        }
    }

    /** How to read the partition that owns these slots now. */
    public ReadLevel levelFor(SlotRange slots) {
        // Without such a position, the router rejects the read for its slots.
        var position = positions.positions().stream()
                .filter(pinned -> pinned.slots().overlaps(slots))
                .findFirst()
                .orElse(positions.positions().getFirst());
        return new ReadLevel.Pinned(name, positions.slots(), position.partition(), position.index(), timeMillis);
    }

    /** The error for a request with a snapshot that its method cannot use. */
    public static ApiException notReadable() {
        return ApiException.inField(
                ErrorReason.BAD_SNAPSHOT,
                "header.snapshot",
                "only Get, Exists, TimeToLive, MultiGet, Scan, ScanPage and Count can read at a snapshot");
    }

    private static ApiException notOf(TableRoutes table) {
        return ApiException.inField(
                ErrorReason.BAD_SNAPSHOT,
                "snapshot",
                "this is no snapshot of the table '" + table.name() + "' in this cluster; send one from TakeSnapshot");
    }

    private static ApiException gone(String why) {
        return ApiException.of(ErrorReason.SNAPSHOT_EXPIRED, "the snapshot is gone: " + why + "; take a new one");
    }
}
