package io.aitta.tools.backup.restore;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowSink;
import io.aitta.kv.types.HashValue;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.transfer.scratch.ScratchRows;
import java.io.IOException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * The rows of one partition in a temporary database, while changes are applied to them. Each key has a database row
 * with its last event. For a collection or a chunked string, that event's {@code index} field holds an id under which
 * the elements or chunks are stored. So removing such a key need not delete its elements: they just become unreachable.
 * Not thread-safe.
 */
final class ReplayedRows {
    /** The id that prefixes the database rows of the keys themselves. The ids of collections start above it. */
    private static final long KEYS = 0;

    private interface Visitor {
        void visit(ByteString name, byte[] row) throws IOException;
    }

    private final ScratchRows database;
    private long lastId = KEYS;

    /** @param database must be empty */
    ReplayedRows(ScratchRows database) {
        this.database = database;
    }

    void set(Event event) {
        database.put(row(KEYS, event.getKey()), event.toByteArray());
    }

    void remove(ByteString key) {
        database.delete(row(KEYS, key));
    }

    /**
     * Changes the expiry time of a key. In a full backup, this event also has a collection's type and metadata.
     *
     * @return false if the key does not exist
     */
    boolean expire(Event event) throws IOException {
        var before = find(event.getKey());
        if (before != null) {
            set(before.toBuilder()
                    .clearExpiresAtMillis()
                    .clearLease()
                    .mergeFrom(event)
                    .setKind(before.getKind())
                    .setIndex(before.getIndex())
                    .build());
        }
        return before != null;
    }

    void changeFields(Event event) throws IOException {
        var before = find(event.getKey());
        long id = before == null || before.getKind() == Event.Kind.KIND_SET ? ++lastId : before.getIndex();
        // The binlog has a large string as a whole when it is set, but later changes to it as chunks. So split the
        // value into chunks first.
        if (before != null && before.getKind() == Event.Kind.KIND_SET && isString(event)) {
            var chunks = new HashMap<ByteString, ByteString>();
            Chunks.split(before.getValue(), chunks::put);
            for (var chunk : chunks.entrySet()) {
                database.put(row(id, chunk.getKey()), chunk.getValue().toByteArray());
            }
        }
        for (var range : event.getDeletedRangesList()) {
            deleteRange(row(id, range.getFrom()), row(id, range.getTo()));
        }
        for (var field : event.getFieldsList()) {
            if (field.hasValue()) {
                database.put(row(id, field.getName()), field.getValue().toByteArray());
            } else {
                database.delete(row(id, field.getName()));
            }
        }
        set(event.toBuilder()
                .setKind(Event.Kind.KIND_EXPIRY_CHANGED)
                .setIndex(id)
                .clearFields()
                .clearDeletedRanges()
                .build());
    }

    void removeRange(KeySpan span) {
        for (KeySpan part : LeaseKeys.around(span)) {
            deleteRange(row(KEYS, part.from()), row(part.to().isEmpty() ? KEYS + 1 : KEYS, part.to()));
        }
    }

    /** Writes the stored rows of all keys, in any order. */
    void writeTo(RowEncoder encoder, RowSink sink) throws IOException {
        visit(KEYS, (key, row) -> {
            var header = Event.parseFrom(row);
            if (header.getKind() == Event.Kind.KIND_SET) {
                encoder.writeString(header, sink);
            } else {
                var collection = encoder.collection(header, sink);
                visit(header.getIndex(), collection::add);
                collection.finish();
            }
        });
    }

    void forEach(ChangeReplay.Rows rows) throws IOException {
        visit(KEYS, (key, row) -> {
            var header = Event.parseFrom(row);
            if (header.getKind() != Event.Kind.KIND_SET && isOrdinaryString(header)) {
                rows.row(assembled(header));
                return;
            }
            rows.row(header);
            if (header.getKind() != Event.Kind.KIND_SET) {
                visit(header.getIndex(), (name, value) -> {
                    var event = Event.newBuilder()
                            .setKind(Event.Kind.KIND_FIELDS_CHANGED)
                            .setKey(key);
                    if (hasExpiringFields(header)) {
                        addExpiryTime(event, header.getIndex(), name);
                    }
                    event.addFieldsBuilder().setName(name).setValue(ByteString.copyFrom(value));
                    rows.row(event.build());
                });
            }
        });
    }

    static boolean hasExpiringFields(Event header) {
        return header.getType() == ValueType.VALUE_TYPE_HASH
                && !header.getValue().isEmpty();
    }

    /**
     * Adds a hash field's expiry time, if it has one, to the field's event. The expiry times of a hash are stored after
     * all its values, but must be restored together with them.
     */
    private void addExpiryTime(Event.Builder event, long id, ByteString name) {
        var timeRow = HashValue.timeRowOf(name);
        byte[] time = timeRow.isEmpty() ? null : database.reader().get(row(id, timeRow.get()));
        if (time != null) {
            event.addFieldsBuilder().setName(timeRow.get()).setValue(ByteString.copyFrom(time));
        }
    }

    private static boolean isString(Event event) {
        return event.getType() == ValueType.VALUE_TYPE_STRING;
    }

    /** Whether a header is that of a chunked string that fits into memory. A large bitmap is passed on like a collection. */
    static boolean isOrdinaryString(Event header) {
        return isString(header) && !Chunks.isLargeBitmap(header.getValue());
    }

    private Event assembled(Event header) throws IOException {
        var string = new Chunks.Assembler(0, Chunks.lengthIn(header.getValue()));
        visit(header.getIndex(), (name, chunk) -> string.add(name, UnsafeByteOperations.unsafeWrap(chunk)));
        return asString(header, string);
    }

    /** Returns the event that sets a chunked string as a whole. */
    static Event asString(Event header, Chunks.Assembler string) {
        return header.toBuilder()
                .setKind(Event.Kind.KIND_SET)
                .setValue(string.bytes())
                .build();
    }

    private void visit(long id, Visitor visitor) throws IOException {
        var failure = new AtomicReference<IOException>();
        database.reader().visit(row(id, ByteString.EMPTY), row(id + 1, ByteString.EMPTY), false, (key, row) -> {
            try {
                visitor.visit(ByteString.copyFrom(key).substring(Long.BYTES), row);
                return true;
            } catch (IOException e) {
                failure.set(e);
                return false;
            }
        });
        if (failure.get() != null) {
            throw failure.get();
        }
    }

    private void deleteRange(byte[] from, byte[] to) {
        if (Arrays.compareUnsigned(from, to) < 0) {
            database.deleteRange(from, to);
        }
    }

    /** The last event of the key; null if the key does not exist. */
    private @Nullable Event find(ByteString key) throws IOException {
        byte[] row = database.reader().get(row(KEYS, key));
        return row == null ? null : Event.parseFrom(row);
    }

    private static byte[] row(long id, ByteString name) {
        return BigEndian.encode(id, Long.BYTES).concat(name).toByteArray();
    }
}
