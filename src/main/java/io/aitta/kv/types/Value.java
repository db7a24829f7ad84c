package io.aitta.kv.types;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.ValueType;
import java.util.OptionalLong;

/**
 * The value of a key, or the header of its collection, whose rows are read separately.
 *
 * @param bytes the string, from empty up to the table's size limit, or a collection's metadata; must not be modified
 * @param version the revision of the partition in which the key was last written, above 0
 * @param expiresAtMillis wall-clock time from which the key counts as missing; 0 means never
 * @param fields number of rows of the collection; 0 for a string. {@code ReplicaStore.View.everything} returns
 *     the header of a chunked string instead of its bytes. Other reads do so only for a large bitmap
 * @param lease the tag of the key's lease, which only backups need; 0 if it has none
 */
public record Value(byte[] bytes, long version, long expiresAtMillis, long fields, ValueType type, long lease) {
    public Value(byte[] bytes, long version, long expiresAtMillis, long fields, ValueType type) {
        this(bytes, version, expiresAtMillis, fields, type, 0);
    }

    public Value(byte[] bytes, long version, long expiresAtMillis) {
        this(bytes, version, expiresAtMillis, 0, ValueType.VALUE_TYPE_STRING);
    }

    public static Value of(StoredValue stored) {
        return new Value(
                stored.getValue().toByteArray(),
                stored.getVersion(),
                stored.getExpiresAtMillis(),
                stored.getFields(),
                ValueTypes.of(stored),
                stored.getLease());
    }

    /**
     * The remaining time to live that a client gets for a value.
     *
     * @param expiresAtMillis 0 or {@link Long#MAX_VALUE}: never
     * @return at least 1, even if the value has expired since, because it existed when it was read; empty if the value
     *     never expires
     */
    public static OptionalLong remainingMillis(long expiresAtMillis, long nowMillis) {
        if (expiresAtMillis == 0 || expiresAtMillis == Long.MAX_VALUE) {
            return OptionalLong.empty();
        }
        return OptionalLong.of(Math.max(1, expiresAtMillis - nowMillis));
    }

    /** Whether this is the header of a chunked string, and lacks its bytes. */
    public boolean isHeaderOfString() {
        return type == ValueType.VALUE_TYPE_STRING && fields > 0;
    }

    /** The length of a string in bytes, even if this is only its header. */
    public int length() {
        return isHeaderOfString() ? Chunks.lengthIn(ByteString.copyFrom(bytes)) : bytes.length;
    }

    /**
     * The entry of a scan, without the remaining time to live.
     *
     * @param length see {@link CollectionCodec#length}
     */
    public ScanEntry.Builder toScanEntry(ByteString key, long length) {
        return ScanEntry.newBuilder()
                .setKey(key)
                .setValue(
                        isCollection() || isHeaderOfString()
                                ? ByteString.EMPTY
                                : UnsafeByteOperations.unsafeWrap(bytes))
                .setType(type)
                .setVersion(version)
                .setFields(length);
    }

    public boolean isCollection() {
        return type != ValueType.VALUE_TYPE_STRING;
    }
}
