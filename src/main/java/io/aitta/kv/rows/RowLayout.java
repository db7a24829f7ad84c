package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.ApplyStateRecordOrBuilder;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.SessionUpdate;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Comparator;
import java.util.function.BiConsumer;

/**
 * How a partition's state is laid out in sorted rows, and which rows a change writes. A row's key starts with one byte
 * for its bucket ({@link KeyHash}), so that a split moves no rows, and one for its type:
 *
 * <pre>
 * bucket 1 client-id slot   StoredSession: some outcomes of a write session, in the partition's first bucket
 * bucket 2 key name         StoredField: an element of a collection or a chunk of a string, see FieldKey
 * bucket 3 key              StoredValue: a small string, or the header of a collection or of a string in Chunks
 * bucket 4 time key         empty: the expiry index
 * 0      5 key              StoredValue: a copy of the key's row of type 3, if there is an OrderedIndex
 * bucket 6 window hash      StoredRequest: the outcome of a write with a request id, see RequestRows
 * </pre>
 *
 * A small collection has no rows of type 2, because its header holds them: see {@code PackedRows}.
 *
 * <p>The {@code slot} numbers the rows of one session, and is not a hash slot. It has four bytes. The {@code time}, in
 * Unix milliseconds, has eight. Both are big-endian.
 *
 * <p>The definitions of search indexes are rows of type 9 in bucket 0: see {@link IndexRows}.
 *
 * <p>{@link #rowsOf} is all that a replica does to apply a log entry. It reads nothing and cannot fail.
 */
public final class RowLayout {
    public static final byte SESSION = 1;
    public static final byte FIELD = 2;
    public static final byte VALUE = 3;
    public static final byte EXPIRY = 4;
    public static final byte ORDERED = 5;
    public static final byte REQUEST = 6;
    public static final byte INDEXES = 9;

    /** The length of the prefix of every row key: one byte for the bucket and one for the row type. */
    public static final int PREFIX_BYTES = 2;

    /**
     * The length of a collection's generation: the lowest bytes of the version at which the collection was created. In
     * most types of collections, the metadata and the row names begin with it.
     */
    public static final int GENERATION_BYTES = Short.BYTES;

    /** Compares row keys without their bucket and type, to merge the rows of one type from several buckets. */
    public static final Comparator<byte[]> ORDER_ACROSS_BUCKETS =
            (a, b) -> Arrays.compareUnsigned(a, PREFIX_BYTES, a.length, b, PREFIX_BYTES, b.length);

    private static final byte[] EMPTY_ROW = new byte[0];

    /** Receives row writes, in the order in which they take effect. It may keep the arrays. */
    public interface Writer {
        void put(byte[] key, byte[] row);

        void delete(byte[] key);

        /** @param to exclusive, and after {@code from} */
        void deleteRange(byte[] from, byte[] to);
    }

    /**
     * An entry of the expiry index, which says that the key was written with this {@link Expiry#dueMillis}. The entry
     * may be stale: the key may have been deleted or have another expiry time by now.
     */
    public record ExpiryEntry(long expiresAtMillis, ByteString key) {
        /** @throws IndexOutOfBoundsException if the row key is too short */
        public static ExpiryEntry of(byte[] rowKey) {
            int keyAt = PREFIX_BYTES + Long.BYTES;
            return new ExpiryEntry(
                    ByteBuffer.wrap(rowKey).getLong(PREFIX_BYTES),
                    UnsafeByteOperations.unsafeWrap(rowKey, keyAt, rowKey.length - keyAt));
        }

        public byte[] rowKey() {
            byte[] rowKey = withKey(EXPIRY, Long.BYTES, key, 0);
            BigEndian.write(expiresAtMillis, Long.BYTES, rowKey, PREFIX_BYTES);
            return rowKey;
        }
    }

    private RowLayout() {}

    /** The rows that a log entry writes in a replica with this state. */
    public static RowBatch rowsOf(Effects effects, ApplyStateRecordOrBuilder replica) {
        return DecodedEntry.of(effects).completeRows(replica);
    }

    public static void write(Change change, Writer rows) {
        if (change.getIsSuperseded()) {
            return;
        }
        var key = change.getKey();
        if (change.getStaleExpiryMillis() != 0) {
            rows.delete(new ExpiryEntry(change.getStaleExpiryMillis(), key).rowKey());
        }
        if (change.getDropsAllFields() && change.getKind() != Change.Kind.RANGE_DELETED) {
            deleteFields(bucketFor(key), KeySpan.ofKey(key), rows);
        }
        for (var name : change.getDroppedFieldsList()) {
            rows.delete(field(key, name));
        }
        if (change.hasIndex()) {
            IndexRows.write(change.getIndex(), rows);
        }
        switch (change.getKind()) {
            case SET, EXPIRY_CHANGED, FIELDS_CHANGED -> writeValue(change, rows);
            case DELETE, EXPIRED -> rows.delete(value(key));
            case RANGE_DELETED -> deleteSpan(change, LeaseKeys.sparedBy(change, rows));
            case KIND_UNSPECIFIED, UNRECOGNIZED -> RequestRows.write(change, rows);
        }
    }

    public static boolean deletesAllKeys(Change change) {
        return change.getKind() == Change.Kind.RANGE_DELETED
                && change.getKey().isEmpty()
                && change.getTo().isEmpty();
    }

    private static void deleteSpan(Change change, Writer rows) {
        if (deletesAllKeys(change)) {
            deleteAll(SlotRanges.decode(change.getSlots()), change.getKeepsRequests(), rows);
        }
        var span = new KeySpan(change.getKey(), change.getTo());
        for (int bucket : change.getDroppedBucketsList()) {
            rows.deleteRange(valuesStart(bucket, span), valuesEnd(bucket, span));
            if (change.getDropsAllFields()) {
                deleteFields(bucket, span, rows);
            }
        }
        change.getDroppedKeysList().forEach(key -> rows.delete(value(key)));
    }

    /** Deletes the rows of all keys. The sessions, which sort first, stay. */
    private static void deleteAll(SlotRange slots, boolean keepsRequests, Writer rows) {
        byte[] from = end(slots.firstBucket(), SESSION);
        if (!keepsRequests) {
            IndexRows.deleteAllButSeal(from, end(slots.lastBucket(), EXPIRY), rows);
            return;
        }
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            IndexRows.deleteAllButSeal(from, start(bucket, REQUEST), rows);
            from = end(bucket, REQUEST);
        }
    }

    private static void deleteFields(int bucket, KeySpan span, Writer rows) {
        rows.deleteRange(fieldsStart(bucket, span), fieldsEnd(bucket, span));
    }

    private static void writeValue(Change change, Writer rows) {
        var key = change.getKey();
        if (change.getPackedRows().isEmpty()) {
            writeFields(change, rows);
        }
        long dueMillis = Expiry.dueMillis(change);
        if (dueMillis != 0) {
            rows.put(new ExpiryEntry(dueMillis, key).rowKey(), EMPTY_ROW);
        }
        var value = change.getValue();
        int type = change.getTypeValue();
        // The log entry has the whole string, because watchers get it. A large string is split into chunks here.
        if (change.getKind() == Change.Kind.SET && change.getFieldCount() > 0) {
            Chunks.split(change.getValue(), (name, chunk) -> writeField(key, name, chunk, rows));
            type = ValueType.VALUE_TYPE_STRING_VALUE;
            value = Chunks.metadata(value.size());
        }
        rows.put(value(key), RowCodec.encodeValue(change, value, type));
    }

    private static void writeFields(Change change, Writer rows) {
        var key = change.getKey();
        for (var range : change.getDeletedRangesList()) {
            rows.deleteRange(field(key, range.getFrom()), field(key, range.getTo()));
        }
        for (HashField field : change.getUnpackedFieldsList()) {
            writeField(key, field.getName(), field.getValue(), rows);
        }
        for (HashField field : change.getFieldsList()) {
            if (field.hasValue()) {
                writeField(key, field.getName(), field.getValue(), rows);
            } else {
                rows.delete(field(key, field.getName()));
            }
        }
    }

    private static void writeField(ByteString key, ByteString name, ByteString value, Writer rows) {
        rows.put(field(key, name), RowCodec.encodeField(value));
    }

    static void write(SessionUpdate update, int bucket, Writer rows) {
        for (int slot : update.getDeletedSlotsList()) {
            rows.delete(session(bucket, update.getClientId(), slot));
        }
        if (!update.getRow().isEmpty()) {
            rows.put(
                    session(bucket, update.getClientId(), update.getSlot()),
                    update.getRow().toByteArray());
        }
    }

    // ---- row keys -----------------------------------------------------------------------------------------------

    /** The key before all rows of a type in a bucket. */
    public static byte[] start(int bucket, byte type) {
        return new byte[] {(byte) bucket, type};
    }

    /** The key after all rows of a type in a bucket. */
    public static byte[] end(int bucket, byte type) {
        return start(bucket, (byte) (type + 1));
    }

    /** The smallest row key that sorts after {@code rowKey}. */
    public static byte[] after(byte[] rowKey) {
        return Arrays.copyOf(rowKey, rowKey.length + 1);
    }

    /** A key above {@code first} and not above {@code last}, halfway between them in the first byte that differs. */
    public static byte[] between(byte[] first, byte[] last) {
        int at = Arrays.mismatch(first, last);
        int low = at == first.length ? -1 : Byte.toUnsignedInt(first[at]);
        byte[] middle = Arrays.copyOf(last, at + 1);
        middle[at] = (byte) ((low + Byte.toUnsignedInt(last[at]) + 1) / 2);
        return middle;
    }

    public static byte[] value(ByteString key) {
        return withKey(VALUE, 0, key, 0);
    }

    public static byte[] valuesStart(int bucket, KeySpan span) {
        return row(bucket, VALUE, span.from());
    }

    public static byte[] valuesEnd(int bucket, KeySpan span) {
        return span.to().isEmpty() ? end(bucket, VALUE) : row(bucket, VALUE, span.to());
    }

    public static byte[] field(ByteString key, ByteString name) {
        if (FieldKey.boundOf(key).size() != key.size()) {
            return row(bucketFor(key), FIELD, new FieldKey(key, name).row());
        }
        // The key needs no escaping, so the row key can be put together in place.
        byte[] rowKey = withKey(FIELD, 0, key, FieldKey.END_OF_KEY_BYTES + name.size());
        name.copyTo(rowKey, rowKey.length - name.size());
        return rowKey;
    }

    /** A row key in the bucket of {@code key}, with this many zero bytes before and after that key. */
    private static byte[] withKey(byte type, int bytesBefore, ByteString key, int bytesAfter) {
        int keyAt = PREFIX_BYTES + bytesBefore;
        byte[] rowKey = new byte[keyAt + key.size() + bytesAfter];
        key.copyTo(rowKey, keyAt);
        rowKey[0] = (byte) KeyHash.bucketOf(rowKey, keyAt, keyAt + key.size());
        rowKey[1] = type;
        return rowKey;
    }

    public static byte[] fieldsStart(int bucket, KeySpan span) {
        return row(bucket, FIELD, FieldKey.boundOf(span.from()));
    }

    public static byte[] fieldsEnd(int bucket, KeySpan span) {
        return span.to().isEmpty() ? end(bucket, FIELD) : row(bucket, FIELD, FieldKey.boundOf(span.to()));
    }

    /** The key before the entries of a bucket's expiry index with this time. */
    public static byte[] expiryBound(int bucket, long millis) {
        return ByteBuffer.allocate(PREFIX_BYTES + Long.BYTES)
                .put(start(bucket, EXPIRY))
                .putLong(millis)
                .array();
    }

    public static byte[] session(int bucket, ByteString clientId, int slot) {
        var bytes = ByteBuffer.allocate(PREFIX_BYTES + clientId.size() + Integer.BYTES)
                .put(start(bucket, SESSION));
        clientId.copyTo(bytes);
        return bytes.putInt(slot).array();
    }

    /** Visits the rows of all write sessions of the partition that owns these hash slots. */
    public static void visitSessions(RowReader rows, SlotRange slots, BiConsumer<byte[], byte[]> visitor) {
        rows.visit(start(slots.firstBucket(), SESSION), end(slots.firstBucket(), SESSION), (key, row) -> {
            visitor.accept(key, row);
            return true;
        });
    }

    /** Visits the rows of one session. */
    public static void visitSession(
            RowReader rows, int bucket, ByteString clientId, BiConsumer<byte[], byte[]> visitor) {
        rows.visit(session(bucket, clientId, 0), session(bucket, clientId, Integer.MAX_VALUE), (key, row) -> {
            // The range can also contain rows of another client, if one of the two client ids is a prefix of the other.
            if (clientIdOf(key).equals(clientId)) {
                visitor.accept(key, row);
            }
            return true;
        });
    }

    public static ByteString clientIdOf(byte[] sessionKey) {
        return ByteString.copyFrom(sessionKey, PREFIX_BYTES, sessionKey.length - PREFIX_BYTES - Integer.BYTES);
    }

    public static int slotOf(byte[] sessionKey) {
        return ByteBuffer.wrap(sessionKey).getInt(sessionKey.length - Integer.BYTES);
    }

    public static byte[] row(int bucket, byte type, ByteString rest) {
        byte[] bytes = Arrays.copyOf(start(bucket, type), PREFIX_BYTES + rest.size());
        rest.copyTo(bytes, PREFIX_BYTES);
        return bytes;
    }

    public static int bucketOf(byte[] rowKey) {
        return Byte.toUnsignedInt(rowKey[0]);
    }

    public static byte typeOf(byte[] rowKey) {
        return rowKey[1];
    }

    /** The part of a row key after the bucket and the type, as a view. For a value row, this is the client's key. */
    public static ByteString keyIn(byte[] rowKey) {
        return UnsafeByteOperations.unsafeWrap(rowKey, PREFIX_BYTES, rowKey.length - PREFIX_BYTES);
    }

    private static int bucketFor(ByteString key) {
        return KeyHash.bucketOf(key.toByteArray());
    }
}
