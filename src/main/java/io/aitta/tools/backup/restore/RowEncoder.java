package io.aitta.tools.backup.restore;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.RowCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowSink;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.List;

/**
 * Turns the events of a backup back into stored rows, with a new version. A key keeps its expiry time, even one that seems to have
 * passed: only its partition judges that. Thread-safe.
 */
final class RowEncoder {
    private static final byte[] EMPTY_ROW = {};

    private final long version;

    RowEncoder(long version) {
        this.version = version;
    }

    static void writeElement(ByteString key, ByteString name, ByteString value, RowSink sink) {
        sink.put(RowLayout.field(key, name), RowCodec.encodeField(value));
    }

    /**
     * Writes the row of a key, and its entry of the expiry index.
     *
     * @param fields the number of the key's rows; 0 for a plain string
     * @param packed those rows if they are packed, otherwise empty
     */
    void writeKey(Event key, long fields, List<HashField> packed, RowSink values, RowSink expiry) {
        var builder = StoredValue.newBuilder()
                .setValue(key.getValue())
                .setVersion(version)
                .setLease(key.getLease())
                .setExpiresAtMillis(key.getExpiresAtMillis());
        if (fields > 0) {
            builder.setFields(fields).setTypeValue(key.getTypeValue()).setPackedRows(PackedRows.pack(packed));
        }
        StoredValue row = builder.build();
        long dueMillis = Expiry.dueMillis(row);
        if (dueMillis != 0) {
            expiry.put(new RowLayout.ExpiryEntry(dueMillis, key.getKey()).rowKey(), EMPTY_ROW);
        }
        values.put(RowLayout.value(key.getKey()), row.toByteArray());
    }

    /** Writes a string from the log, which has even a large one as a whole. */
    void writeString(Event set, RowSink sink) {
        int length = set.getValue().size();
        if (length <= Chunks.MAX_UNCHUNKED) {
            writeKey(set, 0, List.of(), sink, sink);
            return;
        }
        Chunks.split(set.getValue(), (name, chunk) -> writeElement(set.getKey(), name, chunk, sink));
        var header = set.toBuilder().setType(ValueType.VALUE_TYPE_STRING).setValue(Chunks.metadata(length));
        writeKey(header.build(), Chunks.count(length), List.of(), sink, sink);
    }

    ChangedCollection collection(Event header, RowSink sink) {
        return new ChangedCollection(header, sink);
    }

    /** Writes a collection of which the log does not tell whether it was packed. It is packed if it is small. Not thread-safe. */
    final class ChangedCollection {
        private final Event header;
        private final RowSink sink;
        private final List<HashField> packed = new ArrayList<>();
        private long rows;
        private long bytes;

        private ChangedCollection(Event header, RowSink sink) {
            this.header = header;
            this.sink = sink;
        }

        /** Takes the rows in the order of their names. */
        void add(ByteString name, byte[] value) {
            rows++;
            bytes += name.size() + value.length;
            packed.add(HashField.newBuilder()
                    .setName(name)
                    .setValue(UnsafeByteOperations.unsafeWrap(value))
                    .build());
            if (!PackedRows.fits(header.getType(), header.getKey(), rows, bytes)) {
                packed.forEach(row -> writeElement(header.getKey(), row.getName(), row.getValue(), sink));
                packed.clear();
            }
        }

        /** A collection without rows does not exist. */
        void finish() {
            if (rows > 0) {
                writeKey(header, rows, packed, sink, sink);
            }
        }
    }
}
