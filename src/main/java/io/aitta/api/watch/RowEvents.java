package io.aitta.api.watch;

import static com.google.protobuf.CodedOutputStream.computeByteArraySize;
import static com.google.protobuf.CodedOutputStream.computeBytesSize;
import static com.google.protobuf.CodedOutputStream.computeEnumSize;
import static com.google.protobuf.CodedOutputStream.computeInt64Size;
import static com.google.protobuf.CodedOutputStream.computeUInt32Size;
import static com.google.protobuf.CodedOutputStream.computeUInt64Size;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnknownFieldSet;
import com.google.protobuf.UnsafeByteOperations;
import com.google.protobuf.WireFormat;
import io.aitta.proto.v1.BackupEvents;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;

/**
 * Encodes the rows of a store as the events of a full backup. It writes protobuf's wire format directly, because building
 * an {@link Event} for a small key costs more than reading the key from RocksDB.
 *
 * @param encoded a {@link BackupEvents}
 * @param count the number of its events
 */
public record RowEvents(ByteString encoded, int count) {
    /** The maximum size of a collection's rows in one event. A larger row gets its own event. */
    private static final int FIELDS_BYTES = 64 << 10;

    /** An upper bound on the tags, lengths and numbers of one row's event. */
    private static final int MAX_OVERHEAD_BYTES = 48;

    /** Makes one event for each key. Consecutive rows of a collection share events of limited size. */
    public static RowEvents of(List<Row> rows) {
        int maxBytes = 0;
        for (Row row : rows) {
            maxBytes += MAX_OVERHEAD_BYTES + row.key().size() + contentBytes(row);
        }
        byte[] buffer = new byte[maxBytes];
        var out = CodedOutputStream.newInstance(buffer);
        int count = 0;
        try {
            for (int next = 0; next < rows.size(); count++) {
                if (rows.get(next).field() == null) {
                    writeKey(rows.get(next++), out);
                } else {
                    var fields = fieldsFrom(rows, next);
                    writeFields(fields, out);
                    next += fields.size();
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException("the events are larger than their upper bound", e);
        }
        return new RowEvents(UnsafeByteOperations.unsafeWrap(buffer, 0, out.getTotalBytesWritten()), count);
    }

    /** A record that is only good for being serialized: it carries its events undecoded, so its getters do not show them. */
    BackupRecord toWireRecord() {
        var events =
                UnknownFieldSet.Field.newBuilder().addLengthDelimited(encoded).build();
        return BackupRecord.newBuilder()
                .setUnknownFields(UnknownFieldSet.newBuilder()
                        .addField(BackupRecord.EVENTS_FIELD_NUMBER, events)
                        .build())
                .build();
    }

    public BackupEvents decode() {
        try {
            return BackupEvents.parseFrom(encoded);
        } catch (InvalidProtocolBufferException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static int contentBytes(Row row) {
        return (row.field() == null ? 0 : row.field().size()) + row.value().bytes().length;
    }

    /** The rows of a collection that share an event with the row at {@code first}. */
    private static List<Row> fieldsFrom(List<Row> rows, int first) {
        long bytes = contentBytes(rows.get(first));
        int end = first + 1;
        for (; end < rows.size(); end++) {
            Row row = rows.get(end);
            bytes += contentBytes(row);
            if (row.field() == null
                    || bytes > FIELDS_BYTES
                    || !row.key().equals(rows.get(first).key())) {
                break;
            }
        }
        return rows.subList(first, end);
    }

    private static void writeKey(Row row, CodedOutputStream out) throws IOException {
        var value = row.value();
        boolean isHeader = value.fields() > 0;
        long expiry = value.expiresAtMillis();
        int rest = computeByteArraySize(Event.VALUE_FIELD_NUMBER, value.bytes())
                + computeUInt64Size(Event.VERSION_FIELD_NUMBER, value.version())
                + (expiry == 0 ? 0 : computeInt64Size(Event.EXPIRES_AT_MILLIS_FIELD_NUMBER, expiry))
                + (value.lease() == 0 ? 0 : computeUInt64Size(Event.LEASE_FIELD_NUMBER, value.lease()));
        beginEvent(
                isHeader ? Event.Kind.KIND_EXPIRY_CHANGED_VALUE : Event.Kind.KIND_SET_VALUE, row, isHeader, rest, out);
        out.writeByteArray(Event.VALUE_FIELD_NUMBER, value.bytes());
        out.writeUInt64(Event.VERSION_FIELD_NUMBER, value.version());
        if (expiry != 0) {
            out.writeInt64(Event.EXPIRES_AT_MILLIS_FIELD_NUMBER, expiry);
        }
        if (value.lease() != 0) {
            out.writeUInt64(Event.LEASE_FIELD_NUMBER, value.lease());
        }
    }

    private static void writeFields(List<Row> fields, CodedOutputStream out) throws IOException {
        int rest = 0;
        for (Row row : fields) {
            int size = fieldSize(row);
            rest += computeUInt32Size(Event.FIELDS_FIELD_NUMBER, size) + size;
        }
        // The type tells a restore that this event has all rows of a packed collection, and that the event for the
        // collection's key follows.
        beginEvent(
                Event.Kind.KIND_FIELDS_CHANGED_VALUE,
                fields.get(0),
                fields.get(0).value().isCollection(),
                rest,
                out);
        for (Row row : fields) {
            beginMessage(Event.FIELDS_FIELD_NUMBER, fieldSize(row), out);
            out.writeBytes(HashField.NAME_FIELD_NUMBER, requireNonNull(row.field()));
            out.writeByteArray(HashField.VALUE_FIELD_NUMBER, row.value().bytes());
        }
    }

    private static int fieldSize(Row row) {
        return computeBytesSize(HashField.NAME_FIELD_NUMBER, requireNonNull(row.field()))
                + computeByteArraySize(HashField.VALUE_FIELD_NUMBER, row.value().bytes());
    }

    /** @param restBytes the size of the event's fields that the caller writes */
    private static void beginEvent(int kind, Row row, boolean hasType, int restBytes, CodedOutputStream out)
            throws IOException {
        int type = hasType ? row.value().type().getNumber() : 0;
        int size = computeEnumSize(Event.KIND_FIELD_NUMBER, kind)
                + computeBytesSize(Event.KEY_FIELD_NUMBER, row.key())
                + (hasType ? computeEnumSize(Event.TYPE_FIELD_NUMBER, type) : 0);
        beginMessage(BackupEvents.EVENTS_FIELD_NUMBER, size + restBytes, out);
        out.writeEnum(Event.KIND_FIELD_NUMBER, kind);
        out.writeBytes(Event.KEY_FIELD_NUMBER, row.key());
        if (hasType) {
            out.writeEnum(Event.TYPE_FIELD_NUMBER, type);
        }
    }

    private static void beginMessage(int field, int size, CodedOutputStream out) throws IOException {
        out.writeTag(field, WireFormat.WIRETYPE_LENGTH_DELIMITED);
        out.writeUInt32NoTag(size);
    }
}
