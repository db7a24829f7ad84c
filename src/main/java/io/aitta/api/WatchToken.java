package io.aitta.api;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.Seals;
import io.aitta.proto.v1.ErrorReason;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.zip.CRC32C;

/**
 * The position of a watch. Clients get it as opaque bytes: a format version, a checksum of the table's name and the
 * remaining bytes, a hash of the cluster id, the table epoch, the table's number of forced recoveries, and a
 * {@link WatchPosition} for each watched partition. These let a node detect a token from another cluster or table,
 * whose log indexes would be meaningless here.
 *
 * @param positions at least one; their slot ranges are adjacent and in ascending order
 */
public record WatchToken(TableRoutes table, List<WatchPosition> positions) {
    private static final byte VERSION = 4;
    private static final int BODY_AT = 1 + Integer.BYTES;

    public ByteString encode() {
        var body = new ByteArrayOutputStream();
        var out = CodedOutputStream.newInstance(body);
        try {
            out.writeFixed32NoTag(table.clusterHash());
            out.writeUInt64NoTag(table.tableEpoch());
            out.writeUInt32NoTag(table.recoveries());
            out.writeUInt32NoTag(positions.get(0).slots().first());
            for (var position : positions) {
                out.writeUInt32NoTag(position.partition());
                out.writeUInt32NoTag(position.slots().last());
                out.writeUInt64NoTag(position.index());
            }
            out.flush();
        } catch (IOException impossible) {
            throw new UncheckedIOException(impossible);
        }
        var bytes = ByteBuffer.allocate(BODY_AT + body.size())
                .put(VERSION)
                .putInt(checksum(table, body.toByteArray()))
                .put(body.toByteArray());
        return UnsafeByteOperations.unsafeWrap(bytes.flip());
    }

    /** @throws ApiException with BAD_TOKEN if the token does not belong to this table, or TOKEN_EXPIRED */
    public static WatchToken decode(ByteString encoded, TableRoutes table) {
        if (encoded.size() < BODY_AT || encoded.byteAt(0) != VERSION) {
            throw bad("it was not created by this release");
        }
        var body = encoded.substring(BODY_AT);
        if (encoded.asReadOnlyByteBuffer().getInt(1) != checksum(table, body.toByteArray())) {
            throw bad("it belongs to another table, or was changed after it was created");
        }
        try {
            var in = body.newCodedInput();
            if (in.readFixed32() != table.clusterHash()) {
                throw bad("it belongs to another cluster");
            }
            long tableEpoch = in.readUInt64();
            int recoveries = in.readUInt32();
            if (tableEpoch > table.tableEpoch()
                    || tableEpoch == table.tableEpoch() && recoveries > table.recoveries()) {
                throw ApiException.of(
                        ErrorReason.PARTITION_NOT_FOUND,
                        "this node does not know the table of the token yet; try again, or ask another node");
            }
            if (tableEpoch != table.tableEpoch()) {
                throw bad(
                        table.hasReplaced(tableEpoch)
                                ? Seals.replaced(table.name())
                                : "it belongs to an earlier table of this name");
            }
            if (recoveries != table.recoveries()) {
                throw expiredByRecovery();
            }
            return new WatchToken(table, positions(in));
        } catch (IOException cutOff) {
            throw bad("it is cut off");
        }
    }

    /** Decodes the positions. They may name partitions that this node's topology does not have yet. */
    private static List<WatchPosition> positions(CodedInputStream in) throws IOException {
        var positions = new ArrayList<WatchPosition>();
        var named = new HashSet<Integer>();
        int first = in.readUInt32();
        do {
            int partition = in.readUInt32();
            int last = in.readUInt32();
            long index = in.readUInt64();
            boolean hasSlots = 0 <= first && first <= last && last < KeyHash.SLOTS;
            if (!hasSlots || partition < 0 || partition >= KeyHash.BUCKETS || index < 0 || !named.add(partition)) {
                throw bad("it points outside of the table");
            }
            positions.add(new WatchPosition(partition, new SlotRange(first, last), index));
            first = last + 1;
        } while (!in.isAtEnd());
        return positions;
    }

    SlotRange slots() {
        return new SlotRange(
                positions.getFirst().slots().first(),
                positions.getLast().slots().last());
    }

    /**
     * Returns this token narrowed to the wanted slots.
     *
     * @throws ApiException with BAD_TOKEN if the token does not cover all of them
     */
    public WatchToken only(SlotRange wanted) {
        if (!slots().contains(wanted)) {
            throw bad("it belongs to a watch of other keys");
        }
        return new WatchToken(
                table,
                positions.stream()
                        .flatMap(position -> position.within(wanted).stream())
                        .toList());
    }

    private static int checksum(TableRoutes table, byte[] body) {
        var crc = new CRC32C();
        crc.update(table.name().getBytes(StandardCharsets.UTF_8));
        crc.update(0);
        crc.update(body);
        return (int) crc.getValue();
    }

    /**
     * The error for a watch whose table has had a forced recovery. A recovery reuses log indexes, so a watch that
     * continued would skip new changes.
     */
    public static ApiException expiredByRecovery() {
        return ApiException.of(
                ErrorReason.TOKEN_EXPIRED,
                "a partition of the table was recovered by force, which may have undone changes; watch without a token,"
                        + " and read the keys again");
    }

    private static ApiException bad(String why) {
        return ApiException.inField(
                ErrorReason.BAD_TOKEN,
                "token",
                "cannot continue from this token: " + why + "; send a token from the same watch, or none");
    }
}
