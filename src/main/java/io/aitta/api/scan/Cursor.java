package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.TableRoutes;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.Seals;
import io.aitta.proto.v1.ErrorReason;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * The position at which a scan continues. Clients get it as opaque bytes. Besides the components, these contain a
 * format version, a checksum, the hash of the cluster id, the topology epoch in which the table was created, and the
 * checksum of the range, so that a cursor of another scan is rejected.
 *
 * @param slots the scan continues at the first of these slots. If there is a snapshot, all of them are read from it
 * @param after the last key that was read; null to start at the beginning of the first slot's bucket
 * @param partition the partition that holds the snapshot. It may have been split since the snapshot was taken
 * @param snapshot the name of the snapshot; empty if there is none yet
 */
public record Cursor(SlotRange slots, @Nullable ByteString after, int partition, String snapshot) {
    private static final byte VERSION = 3;
    private static final int CHECKSUM_AT = 1;
    private static final int BODY_AT = CHECKSUM_AT + Integer.BYTES;

    static Cursor at(SlotRange slots, @Nullable ByteString after) {
        return new Cursor(slots, after, 0, "");
    }

    ByteString encode(TableRoutes table, ResolvedRange part) {
        byte[] where = snapshot.getBytes(StandardCharsets.UTF_8);
        int length = BODY_AT + Long.BYTES + 5 * Integer.BYTES + where.length + 1 + (after == null ? 0 : after.size());
        var bytes = ByteBuffer.allocate(length)
                .put(VERSION)
                .putInt(0)
                .putInt(table.clusterHash())
                .putLong(table.tableEpoch())
                .putInt(part.checksum())
                .putShort((short) slots.first())
                .putShort((short) slots.last())
                .putInt(partition)
                .putInt(where.length)
                .put(where)
                .put((byte) (after == null ? 0 : 1));
        if (after != null) {
            after.copyTo(bytes);
        }
        bytes.putInt(CHECKSUM_AT, checksum(bytes.array()));
        return ByteString.copyFrom(bytes.array());
    }

    /** @throws ApiException if the cursor does not come from a response for the same table and range */
    static Cursor decode(ByteString encoded, TableRoutes table, ResolvedRange part) {
        byte[] array = encoded.toByteArray();
        if (array.length < BODY_AT || array[0] != VERSION) {
            throw bad("it was not created by this release");
        }
        var bytes = ByteBuffer.wrap(array);
        if (bytes.getInt(CHECKSUM_AT) != checksum(array)) {
            throw bad("it was changed after it was created");
        }
        bytes.position(BODY_AT);
        try {
            if (bytes.getInt() != table.clusterHash()) {
                throw bad("it belongs to another cluster");
            }
            long tableEpoch = bytes.getLong();
            if (table.hasReplaced(tableEpoch)) {
                throw replaced(table);
            } else if (tableEpoch != table.tableEpoch()) {
                throw bad("it belongs to another table, or to an earlier one of this name");
            }
            if (bytes.getInt() != part.checksum()) {
                throw bad("it belongs to a scan of another table, range, order or snapshot");
            }
            return decodePlace(bytes, part);
        } catch (BufferUnderflowException | NegativeArraySizeException tooShort) {
            throw bad("it is cut off");
        }
    }

    private static Cursor decodePlace(ByteBuffer bytes, ResolvedRange part) {
        int first = bytes.getShort();
        int last = bytes.getShort();
        int partition = bytes.getInt();
        int snapshotBytes = bytes.getInt();
        if (snapshotBytes > bytes.remaining()) {
            throw bad("it is cut off");
        }
        byte[] snapshot = new byte[snapshotBytes];
        bytes.get(snapshot);
        boolean hasAfter = bytes.get() != 0;
        ByteString after = hasAfter ? ByteString.copyFrom(bytes) : null;
        boolean isInside = first <= last
                && part.slots().contains(first)
                && part.slots().contains(last)
                && partition >= 0
                && partition < KeyHash.BUCKETS;
        if (!isInside || bytes.hasRemaining() || after != null && !part.span().contains(after)) {
            throw bad("it points outside of the range");
        }
        return new Cursor(new SlotRange(first, last), after, partition, new String(snapshot, StandardCharsets.UTF_8));
    }

    private static int checksum(byte[] bytes) {
        var crc = new CRC32C();
        crc.update(bytes, 0, CHECKSUM_AT);
        crc.update(bytes, BODY_AT, bytes.length - BODY_AT);
        return (int) crc.getValue();
    }

    static ApiException replaced(TableRoutes table) {
        return ApiException.inField(
                ErrorReason.BAD_CURSOR,
                "cursor",
                Seals.replaced(table.name()) + " during the scan; start the scan again, without a cursor");
    }

    private static ApiException bad(String why) {
        return ApiException.inField(
                ErrorReason.BAD_CURSOR,
                "cursor",
                "cannot continue from this cursor: " + why
                        + "; send a cursor from an earlier response for this table and range, or none to start again");
    }
}
