package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.SessionUpdate;
import io.aitta.proto.record.v1.StoredField;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.HashField;
import java.nio.ByteBuffer;
import java.util.Arrays;

/**
 * How a partition's state is laid out in sorted rows, and which rows a change writes. The first byte of a row's key is
 * its type:
 *
 * <pre>
 *   1 client-id slot      StoredSession: some outcomes of a session
 *   2 key name            StoredField: a field of a hash, see FieldKey
 *   3 key                 StoredValue: a value, or the header of a hash
 *   4 time key            empty: the expiry index
 * </pre>
 *
 * A slot has four bytes and a time, in milliseconds, has eight; both are big-endian.
 *
 * <p>{@link #rowsOf} is all that a replica does to apply a log entry. It reads nothing and cannot fail.
 */
public final class RowLayout {
    public static final byte SESSION = 1;
    public static final byte FIELD = 2;
    public static final byte VALUE = 3;
    public static final byte EXPIRY = 4;

    private static final byte[] EMPTY_ROW = new byte[0];

    /** Receives row writes, in the order in which they take effect. It may keep the arrays. */
    public interface Writer {
        void put(byte[] key, byte[] row);

        void delete(byte[] key);

        /** @param to exclusive, and after {@code from} */
        void deleteRange(byte[] from, byte[] to);
    }

    /** An entry of the expiry index: the key was written with this expiry time. It may have another one by now. */
    public record ExpiryEntry(long expiresAtMillis, ByteString key) {
        /** @throws IndexOutOfBoundsException if the row key is too short */
        public static ExpiryEntry of(byte[] rowKey) {
            int keyAt = 1 + Long.BYTES;
            return new ExpiryEntry(
                    ByteBuffer.wrap(rowKey).getLong(1),
                    UnsafeByteOperations.unsafeWrap(rowKey, keyAt, rowKey.length - keyAt));
        }

        public byte[] rowKey() {
            var bytes =
                    ByteBuffer.allocate(1 + Long.BYTES + key.size()).put(EXPIRY).putLong(expiresAtMillis);
            key.copyTo(bytes);
            return bytes.array();
        }
    }

    private RowLayout() {}

    /** The rows that a log entry writes. */
    public static RowBatch rowsOf(Effects effects) {
        var rows = new RowBatch();
        effects.getChangesList().forEach(change -> write(change, rows));
        effects.getSessionsList().forEach(update -> write(update, rows));
        return rows;
    }

    static void write(Change change, Writer rows) {
        var key = change.getKey();
        if (change.getStaleExpiryMillis() != 0) {
            rows.delete(new ExpiryEntry(change.getStaleExpiryMillis(), key).rowKey());
        }
        boolean isRange = change.getKind() == Change.Kind.RANGE_DELETED;
        if (change.getDropsAllFields()) {
            var span = isRange ? new KeySpan(key, change.getTo()) : KeySpan.ofKey(key);
            rows.deleteRange(fieldsStart(span), fieldsEnd(span));
        }
        for (var name : change.getDroppedFieldsList()) {
            rows.delete(field(key, name));
        }
        switch (change.getKind()) {
            case SET, EXPIRY_CHANGED, FIELDS_CHANGED -> writeValue(change, rows);
            case DELETE, EXPIRED -> rows.delete(value(key));
            case RANGE_DELETED -> rows.deleteRange(value(key), valuesEnd(new KeySpan(key, change.getTo())));
            case KIND_UNSPECIFIED, UNRECOGNIZED -> {}
        }
    }

    private static void writeValue(Change change, Writer rows) {
        var key = change.getKey();
        for (var range : change.getDeletedRangesList()) {
            rows.deleteRange(field(key, range.getFrom()), field(key, range.getTo()));
        }
        for (HashField field : change.getFieldsList()) {
            if (field.hasValue()) {
                var stored = StoredField.newBuilder().setValue(field.getValue());
                rows.put(field(key, field.getName()), stored.build().toByteArray());
            } else {
                rows.delete(field(key, field.getName()));
            }
        }
        if (change.getExpiresAtMillis() != 0) {
            rows.put(new ExpiryEntry(change.getExpiresAtMillis(), key).rowKey(), EMPTY_ROW);
        }
        var stored = StoredValue.newBuilder()
                .setValue(change.getValue())
                .setVersion(change.getVersion())
                .setExpiresAtMillis(change.getExpiresAtMillis())
                .setType(change.getType())
                .setFields(change.getFieldCount());
        rows.put(value(key), stored.build().toByteArray());
    }

    private static void write(SessionUpdate update, Writer rows) {
        for (int slot : update.getDeletedSlotsList()) {
            rows.delete(session(update.getClientId(), slot));
        }
        if (!update.getRow().isEmpty()) {
            rows.put(
                    session(update.getClientId(), update.getSlot()),
                    update.getRow().toByteArray());
        }
    }

    // ---- row keys -----------------------------------------------------------------------------------------------

    /** The key before all rows of a type. */
    public static byte[] start(byte type) {
        return new byte[] {type};
    }

    /** The key after all rows of a type. */
    public static byte[] end(byte type) {
        return new byte[] {(byte) (type + 1)};
    }

    /** The first possible key after this one. */
    public static byte[] after(byte[] rowKey) {
        return Arrays.copyOf(rowKey, rowKey.length + 1);
    }

    public static byte[] value(ByteString key) {
        return typed(VALUE, key);
    }

    /** The key after the values of a span. */
    public static byte[] valuesEnd(KeySpan span) {
        return span.to().isEmpty() ? end(VALUE) : value(span.to());
    }

    static byte[] field(ByteString key, ByteString name) {
        return typed(FIELD, new FieldKey(key, name).row());
    }

    private static byte[] fieldsStart(KeySpan span) {
        return typed(FIELD, FieldKey.boundOf(span.from()));
    }

    /** The key after the fields of all keys in a span. */
    static byte[] fieldsEnd(KeySpan span) {
        return span.to().isEmpty() ? end(FIELD) : typed(FIELD, FieldKey.boundOf(span.to()));
    }

    private static byte[] session(ByteString clientId, int slot) {
        var bytes = ByteBuffer.allocate(1 + clientId.size() + Integer.BYTES).put(SESSION);
        clientId.copyTo(bytes);
        return bytes.putInt(slot).array();
    }

    static ByteString clientIdOf(byte[] sessionKey) {
        return ByteString.copyFrom(sessionKey, 1, sessionKey.length - 1 - Integer.BYTES);
    }

    static int slotOf(byte[] sessionKey) {
        return ByteBuffer.wrap(sessionKey).getInt(sessionKey.length - Integer.BYTES);
    }

    private static byte[] typed(byte type, ByteString rest) {
        var bytes = new byte[1 + rest.size()];
        bytes[0] = type;
        rest.copyTo(bytes, 1);
        return bytes;
    }
}
