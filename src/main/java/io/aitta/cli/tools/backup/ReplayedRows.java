package io.aitta.cli.tools.backup;

import com.google.protobuf.ByteString;
import io.aitta.kv.Elements;
import io.aitta.kv.KeySpan;
import io.aitta.proto.v1.Event;
import java.io.IOException;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.Slice;
import org.rocksdb.WriteOptions;

/**
 * The rows of one partition in a temporary database, while changes are applied to them. Each key has a row with its last
 * event. For a collection, that event's {@code index} is an id under which its element rows are stored. So removing
 * a key only abandons them. Not thread-safe.
 */
final class ReplayedRows implements AutoCloseable {
    /** The id under which the keys are stored. */
    private static final long KEYS = 0;

    private interface Visitor {
        void visit(ByteString name, byte[] row) throws RocksDBException, IOException;
    }

    private final RocksDB database;
    private final WriteOptions unlogged = new WriteOptions().setDisableWAL(true);
    private long lastId = KEYS;

    /** @param database an empty database, which {@link #close} closes */
    ReplayedRows(RocksDB database) {
        this.database = database;
    }

    void set(Event event) throws RocksDBException {
        database.put(unlogged, row(KEYS, event.getKey()), event.toByteArray());
    }

    void remove(ByteString key) throws RocksDBException {
        database.delete(unlogged, row(KEYS, key));
    }

    /**
     * Changes the expiry time of a key. In a full backup, this event also has a collection's type and metadata.
     *
     * @return false if the key does not exist
     */
    boolean expire(Event event) throws RocksDBException, IOException {
        var before = find(event.getKey());
        if (before != null) {
            set(before.toBuilder()
                    .clearExpiresAtMillis()
                    .mergeFrom(event)
                    .setKind(before.getKind())
                    .setIndex(before.getIndex())
                    .build());
        }
        return before != null;
    }

    void changeFields(Event event) throws RocksDBException, IOException {
        var before = find(event.getKey());
        long id = before == null || before.getKind() == Event.Kind.KIND_SET ? ++lastId : before.getIndex();
        for (var range : event.getDeletedRangesList()) {
            database.deleteRange(unlogged, row(id, range.getFrom()), row(id, range.getTo()));
        }
        for (var field : event.getFieldsList()) {
            if (field.hasValue()) {
                database.put(
                        unlogged, row(id, field.getName()), field.getValue().toByteArray());
            } else {
                database.delete(unlogged, row(id, field.getName()));
            }
        }
        set(event.toBuilder()
                .setKind(Event.Kind.KIND_EXPIRY_CHANGED)
                .setIndex(id)
                .clearFields()
                .clearDeletedRanges()
                .build());
    }

    void removeRange(KeySpan span) throws RocksDBException {
        database.deleteRange(unlogged, row(KEYS, span.from()), row(span.to().isEmpty() ? KEYS + 1 : KEYS, span.to()));
    }

    void forEach(ChangeReplay.Rows rows) throws RocksDBException, IOException {
        visit(KEYS, (key, row) -> {
            var header = Event.parseFrom(row);
            rows.row(header);
            if (header.getKind() != Event.Kind.KIND_SET) {
                visit(header.getIndex(), (name, value) -> {
                    var event = Event.newBuilder()
                            .setKind(Event.Kind.KIND_FIELDS_CHANGED)
                            .setKey(key);
                    event.addFieldsBuilder().setName(name).setValue(ByteString.copyFrom(value));
                    rows.row(event.build());
                });
            }
        });
    }

    private void visit(long id, Visitor visitor) throws RocksDBException, IOException {
        try (var end = new Slice(row(id + 1, ByteString.EMPTY));
                var options = new ReadOptions().setIterateUpperBound(end);
                var rows = database.newIterator(options)) {
            for (rows.seek(row(id, ByteString.EMPTY)); rows.isValid(); rows.next()) {
                visitor.visit(ByteString.copyFrom(rows.key()).substring(Long.BYTES), rows.value());
            }
            rows.status();
        }
    }

    /** Null if the key does not exist. */
    private Event find(ByteString key) throws RocksDBException, IOException {
        byte[] row = database.get(row(KEYS, key));
        return row == null ? null : Event.parseFrom(row);
    }

    private static byte[] row(long id, ByteString name) {
        return Elements.bigEndian(id, Long.BYTES).concat(name).toByteArray();
    }

    @Override
    public void close() {
        unlogged.close();
        database.close();
    }
}
