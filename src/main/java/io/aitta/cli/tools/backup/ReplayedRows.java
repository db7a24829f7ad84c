package io.aitta.cli.tools.backup;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.FieldKey;
import io.aitta.kv.KeySpan;
import io.aitta.proto.v1.Event;
import java.io.IOException;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteOptions;

/**
 * The rows of one partition in a temporary database, while changes are applied to them. Each field of a hash has a row
 * (see {@link FieldKey}). After these comes a row for each key, with its last event. Not thread-safe.
 */
final class ReplayedRows implements AutoCloseable {
    private static final ByteString FIELD = ByteString.copyFrom(new byte[] {0});
    private static final ByteString KEY = ByteString.copyFrom(new byte[] {1});
    private static final ByteString END = ByteString.copyFrom(new byte[] {2});

    private final RocksDB database;
    private final WriteOptions unlogged = new WriteOptions().setDisableWAL(true);
    private boolean hasFields;

    /** @param database an empty database, which {@link #close} closes */
    ReplayedRows(RocksDB database) {
        this.database = database;
    }

    void set(Event event) throws RocksDBException {
        removeFields(event.getKey());
        put(event);
    }

    void remove(ByteString key) throws RocksDBException {
        removeFields(key);
        database.delete(unlogged, row(KEY, key));
    }

    /** Removes the fields of a hash one by one. Removing them as a range would slow down every later read. */
    private void removeFields(ByteString key) throws RocksDBException {
        if (hasFields) {
            var prefix = FieldKey.prefixOf(key);
            try (var fields = database.newIterator()) {
                for (fields.seek(row(FIELD, prefix));
                        fields.isValid() && ByteString.copyFrom(fields.key()).startsWith(FIELD.concat(prefix));
                        fields.next()) {
                    database.delete(unlogged, fields.key());
                }
                fields.status();
            }
        }
    }

    /** Changes the expiry time of a key. Returns false if the key does not exist. */
    boolean expire(Event event) throws RocksDBException, InvalidProtocolBufferException {
        byte[] before = database.get(row(KEY, event.getKey()));
        if (before == null) {
            return false;
        }
        var row = Event.parseFrom(before).toBuilder()
                .setVersion(event.getVersion())
                .clearExpiresAtMillis();
        if (event.hasExpiresAtMillis()) {
            row.setExpiresAtMillis(event.getExpiresAtMillis());
        }
        put(row.build());
        return true;
    }

    void changeFields(Event event) throws RocksDBException {
        hasFields = true;
        for (var field : event.getFieldsList()) {
            byte[] row = row(FIELD, new FieldKey(event.getKey(), field.getName()).row());
            if (field.hasValue()) {
                database.put(unlogged, row, field.getValue().toByteArray());
            } else {
                database.delete(unlogged, row);
            }
        }
        // Store the hash's key as an EXPIRY_CHANGED event without fields, as a full backup does.
        put(event.toBuilder()
                .setKind(Event.Kind.KIND_EXPIRY_CHANGED)
                .clearFields()
                .build());
    }

    void removeRange(KeySpan span) throws RocksDBException {
        database.deleteRange(
                unlogged, row(KEY, span.from()), span.to().isEmpty() ? END.toByteArray() : row(KEY, span.to()));
        database.deleteRange(
                unlogged,
                row(FIELD, FieldKey.boundOf(span.from())),
                span.to().isEmpty() ? KEY.toByteArray() : row(FIELD, FieldKey.boundOf(span.to())));
    }

    void forEach(ChangeReplay.Rows rows) throws RocksDBException, IOException {
        try (var all = database.newIterator()) {
            for (all.seekToFirst(); all.isValid(); all.next()) {
                var row = ByteString.copyFrom(all.key());
                if (row.startsWith(FIELD)) {
                    var field = FieldKey.of(row.substring(1));
                    var event = Event.newBuilder()
                            .setKind(Event.Kind.KIND_FIELDS_CHANGED)
                            .setKey(field.key());
                    event.addFieldsBuilder().setName(field.name()).setValue(ByteString.copyFrom(all.value()));
                    rows.row(event.build());
                } else {
                    rows.row(Event.parseFrom(all.value()));
                }
            }
            all.status();
        }
    }

    private void put(Event event) throws RocksDBException {
        database.put(unlogged, row(KEY, event.getKey()), event.toByteArray());
    }

    private static byte[] row(ByteString kind, ByteString key) {
        return kind.concat(key).toByteArray();
    }

    @Override
    public void close() {
        unlogged.close();
        database.close();
    }
}
