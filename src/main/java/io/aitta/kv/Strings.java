package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ValueType;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The string type, for gRPC and Redis alike. Methods throw {@link Rejected} before they write, for example if the key
 * holds a collection. A time to live applies only to a new key; an existing one keeps its expiry time.
 */
public final class Strings {
    private Strings() {}

    /** The value of a key; empty if the key is missing. */
    public static Optional<ByteString> get(KeySpace keys, ByteString key) throws Rejected {
        return keys.get(key, ValueType.VALUE_TYPE_STRING).map(StoredValue::getValue);
    }

    /**
     * Writes bytes into a value, and returns its new length.
     *
     * @param offset where the bytes go; a gap before them is filled with zero bytes. Empty: at the end
     * @param maxBytes the maximum size of the resulting value
     */
    public static int write(
            KeySpace keys, ByteString key, OptionalLong offset, ByteString bytes, long maxBytes, long timeToLiveMillis)
            throws Rejected {
        var old = get(keys, key).orElse(ByteString.EMPTY);
        long begin = offset.orElse(old.size());
        long end = begin + bytes.size();
        if (Long.compareUnsigned(begin, maxBytes) > 0 || Long.compareUnsigned(end, maxBytes) > 0) {
            throw new Rejected(
                    ErrorReason.VALUE_TOO_LARGE,
                    "the value has " + old.size() + " bytes and would have " + Long.toUnsignedString(end)
                            + "; a value has at most " + Long.toUnsignedString(maxBytes));
        }
        var before = begin <= old.size()
                ? old.substring(0, (int) begin)
                : old.concat(ByteString.copyFrom(new byte[(int) begin - old.size()]));
        var value = before.concat(bytes).concat(end < old.size() ? old.substring((int) end) : ByteString.EMPTY);
        keys.put(key, value, keys.keptExpiry(key, timeToLiveMillis), offset.isEmpty() ? "append" : "setrange");
        return value.size();
    }

    /** Adds to an integer, and returns the sum. A missing key counts as 0. */
    public static long increment(KeySpace keys, ByteString key, long amount, long timeToLiveMillis) throws Rejected {
        long sum = Decimal.add(get(keys, key), amount);
        keys.put(key, ByteString.copyFromUtf8(Long.toString(sum)), keys.keptExpiry(key, timeToLiveMillis), "incrby");
        return sum;
    }
}
