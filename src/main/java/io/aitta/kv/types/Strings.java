package io.aitta.kv.types;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ValueType;
import java.util.Locale;
import java.util.Optional;

/**
 * The string type, for gRPC and Redis alike. Methods throw {@link Rejected} before they write, for example if the key
 * holds a collection. A time to live applies only to a new key; an existing one keeps its expiry time.
 */
public final class Strings {
    private Strings() {}

    /** The value of a key; empty if the key is missing. */
    public static Optional<ByteString> get(KeySpace keys, ByteString key) throws Rejected {
        return keys.get(key, ValueType.VALUE_TYPE_STRING).map(row -> bytes(keys, key, row));
    }

    /** Like {@link #get}, but empty for a collection too. */
    public static Optional<ByteString> getIfString(KeySpace keys, ByteString key) {
        return keys.get(key)
                .filter(row -> ValueTypes.of(row) == ValueType.VALUE_TYPE_STRING)
                .map(row -> bytes(keys, key, row));
    }

    private static ByteString bytes(KeySpace keys, ByteString key, StoredValue row) {
        return whole(keys, key, row).getValue();
    }

    /**
     * See {@link Chunks#whole}.
     *
     * @throws MeteredRows.LimitExceeded if the string {@link #isTooLargeToRead}
     */
    public static StoredValue whole(KeySpace keys, ByteString key, StoredValue row) {
        if (!Chunks.isChunked(row)) {
            return row;
        } else if (isTooLargeToRead(keys, row)) {
            throw tooLargeToRead(Chunks.length(row));
        }
        keys.hold(Chunks.length(row));
        return Chunks.whole(keys.rows(), key, row);
    }

    /** Whether a key's row is that of a large bitmap which exceeds the size limit of a reply. */
    public static boolean isTooLargeToRead(KeySpace keys, StoredValue row) {
        return Chunks.isLargeBitmap(row) && !fitsReply(keys, Chunks.length(row));
    }

    /** A view of values has the header of a string only if the replica has found the string too large. */
    static boolean fitsReply(KeySpace keys, int bytes) {
        return keys.hasRows() && bytes <= keys.rows().maxBytes();
    }

    public static MeteredRows.LimitExceeded tooLargeToRead(long bytes) {
        return new MeteredRows.LimitExceeded(
                ErrorReason.RESPONSE_TOO_LARGE,
                String.format(
                        Locale.ROOT,
                        "%,d bytes of a bitmap are more than one request may read at once (aitta.limits.request-bytes); read"
                                + " it in smaller parts, with the Redis command GETRANGE",
                        bytes));
    }

    /** Whether a key exists and has this value. */
    public static boolean isEqual(KeySpace keys, ByteString key, ByteString expected) throws Rejected {
        return keys.get(key, ValueType.VALUE_TYPE_STRING)
                .filter(row -> Chunks.length(row) == expected.size())
                .filter(row -> bytes(keys, key, row).equals(expected))
                .isPresent();
    }

    /**
     * Appends bytes to a value, and returns its new length.
     *
     * @param maxBytes the maximum size of the resulting value
     */
    public static int append(KeySpace keys, ByteString key, ByteString bytes, int maxBytes, long timeToLiveMillis)
            throws Rejected {
        var string = StringValue.open(keys, key, timeToLiveMillis);
        long end = (long) string.length() + bytes.size();
        if (end > maxBytes) {
            throw new Rejected(
                    ErrorReason.VALUE_TOO_LARGE,
                    "the value has " + string.length() + " bytes and would have " + end + "; a value has at most "
                            + maxBytes);
        }
        string.write(string.length(), bytes);
        string.save(KeyspaceEvent.APPEND);
        return string.length();
    }

    /** Adds to an integer, and returns the sum. A missing key counts as 0. */
    public static long increment(KeySpace keys, ByteString key, long amount, long timeToLiveMillis) throws Rejected {
        long sum = Decimal.add(get(keys, key), amount);
        var text = ByteString.copyFromUtf8(Long.toString(sum));
        keys.put(key, text, keys.keptExpiry(key, timeToLiveMillis), KeyspaceEvent.INCRBY);
        return sum;
    }
}
