package io.aitta.tools.backup;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Chunks;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.transfer.ItemHash;
import java.util.List;

/**
 * The digest of a partition's stored rows: keys, types, values, expiry times, leases, and all rows of collections, including
 * their indexes. It is the sum of a 64-bit hash of each row. So it does not depend on the order of the rows, and the
 * digest of a partition is the sum of those of its segments. Manifests store it, so it must never change.
 *
 * <p>The digest of {@code aitta check --deep} cannot serve here. It includes write sessions and versions, which a
 * backup does not restore, and it needs one snapshot for the whole partition.
 */
public final class RowDigest {
    private RowDigest() {}

    /** The share of one event of a full backup in the digest. */
    public static long of(Event event) {
        var key = event.getKey();
        long sum = 0;
        if (event.getKind() == Event.Kind.KIND_FIELDS_CHANGED) {
            for (HashField row : event.getFieldsList()) {
                sum += ofRow(key, row.getName(), row.getValue());
            }
            return sum;
        }
        if (event.getKind() != Event.Kind.KIND_SET) {
            return ofKey(event, event.getType(), event.getValue());
        }
        // The binlog has a large string as a whole, and the store has it in chunks. So every string counts as chunks.
        var value = event.getValue();
        for (int index = 0; index < Chunks.count(value.size()); index++) {
            sum += ofRow(key, Chunks.name(index), Chunks.chunkOf(value, index));
        }
        return sum + ofKey(event, ValueType.VALUE_TYPE_STRING, Chunks.metadata(value.size()));
    }

    private static long ofKey(Event event, ValueType type, ByteString metadata) {
        var hash = ItemHash.start(List.of(event.getKey(), metadata))
                .putInt(type.getNumber())
                .putLong(event.getExpiresAtMillis());
        return (event.getLease() == 0 ? hash : hash.putLong(event.getLease())).getAsLong();
    }

    /** The zero bytes at the end of a chunk do not count, because the store may leave them out. */
    private static long ofRow(ByteString key, ByteString name, ByteString value) {
        // A row arrives before its key's type is known. A string has at most 2^16 chunks.
        boolean mayBeChunk = name.size() == Integer.BYTES && name.byteAt(0) == 0 && name.byteAt(1) == 0;
        int length = value.size();
        while (mayBeChunk && length > 0 && value.byteAt(length - 1) == 0) {
            length--;
        }
        if (mayBeChunk && length == 0) {
            return 0;
        }
        return ItemHash.start(List.of(key, name, value.substring(0, length))).getAsLong();
    }
}
