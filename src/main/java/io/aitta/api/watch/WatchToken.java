package io.aitta.api.watch;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.api.ApiException;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ErrorReason;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.zip.CRC32C;

/**
 * The position of a watch. Clients get it as opaque bytes: a version, a checksum of the rest and of the table's name,
 * the cluster, the table's epoch and partition count, and the log index of each watched partition. With these the node
 * detects a token of another cluster or table, whose indexes would be meaningless here.
 *
 * @param indexes by partition; at least one
 */
record WatchToken(TableRoutes table, SortedMap<Integer, Long> indexes) {
    private static final byte VERSION = 2;
    private static final int BODY_AT = 1 + Integer.BYTES;

    ByteString encode() {
        var body = new ByteArrayOutputStream();
        var out = CodedOutputStream.newInstance(body);
        try {
            out.writeFixed32NoTag(table.clusterHash());
            out.writeUInt64NoTag(table.tableEpoch());
            out.writeUInt32NoTag(table.partitions());
            out.writeUInt32NoTag(indexes.size());
            for (var place : indexes.entrySet()) {
                // If the whole table is watched, the partition numbers are omitted.
                if (indexes.size() < table.partitions()) {
                    out.writeUInt32NoTag(place.getKey());
                }
                out.writeUInt64NoTag(place.getValue());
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

    /** @throws ApiException with BAD_TOKEN if the token does not belong to this table */
    static WatchToken decode(ByteString encoded, TableRoutes table) {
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
            if (tableEpoch > table.knownEpoch()) {
                throw ApiException.of(
                        ErrorReason.PARTITION_NOT_FOUND,
                        "this node does not know the table of the token yet; try again, or ask another node");
            }
            if (tableEpoch != table.tableEpoch() || in.readUInt32() != table.partitions()) {
                throw bad("it belongs to an earlier table of this name");
            }
            return new WatchToken(table, indexes(in, table.partitions()));
        } catch (IOException cutOff) {
            throw bad("it is cut off");
        }
    }

    private static SortedMap<Integer, Long> indexes(CodedInputStream in, int partitions) throws IOException {
        int count = in.readUInt32();
        if (count < 1 || count > partitions) {
            throw bad("it names " + Integer.toUnsignedString(count) + " partitions");
        }
        var indexes = new TreeMap<Integer, Long>();
        for (int i = 0; i < count; i++) {
            int partition = count < partitions ? in.readUInt32() : i;
            long index = in.readUInt64();
            if (partition < 0 || partition >= partitions || index < 0 || indexes.put(partition, index) != null) {
                throw bad("it points outside of the table");
            }
        }
        if (!in.isAtEnd()) {
            throw bad("it is too long");
        }
        return indexes;
    }

    /** @throws ApiException with BAD_TOKEN if one of these partitions is missing in the token */
    WatchToken only(List<PartitionId> wanted) {
        var some = new TreeMap<Integer, Long>();
        for (var partition : wanted) {
            var index = indexes.get(partition.partition());
            if (index == null) {
                throw bad("it belongs to a watch of fewer partitions");
            }
            some.put(partition.partition(), index);
        }
        return new WatchToken(table, some);
    }

    private static int checksum(TableRoutes table, byte[] body) {
        var crc = new CRC32C();
        crc.update(table.name().getBytes(StandardCharsets.UTF_8));
        crc.update(0);
        crc.update(body);
        return (int) crc.getValue();
    }

    private static ApiException bad(String why) {
        return ApiException.inField(
                ErrorReason.BAD_TOKEN,
                "token",
                "cannot continue from this token: " + why + "; send a token from the same watch, or none");
    }
}
