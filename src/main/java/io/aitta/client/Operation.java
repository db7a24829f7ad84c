package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.TransactionOperation;
import java.time.Duration;
import java.util.function.Consumer;

/**
 * One operation of a {@link Transaction}. It behaves like the {@link AittaTable} method of the same name. Text in keys
 * and values is stored in UTF-8. Immutable.
 */
public final class Operation {
    private final ByteString key;
    private final TransactionOperation message;

    /** @param kind fills in the message with the operation and its key */
    private Operation(ByteString key, Consumer<TransactionOperation.Builder> kind) {
        var builder = TransactionOperation.newBuilder();
        kind.accept(builder);
        this.key = key;
        this.message = builder.build();
    }

    private static ByteString utf8(String text) {
        return Utf8.encode(text);
    }

    public static Operation get(ByteString key) {
        return new Operation(key, builder -> builder.getGetBuilder().setKey(key));
    }

    public static Operation get(String key) {
        return get(utf8(key));
    }

    /** Stores a value with the table's default time to live. */
    public static Operation set(ByteString key, ByteString value) {
        return new Operation(key, builder -> builder.getSetBuilder().setKey(key).setValue(value));
    }

    /** Stores a value with the table's default time to live. */
    public static Operation set(String key, String value) {
        return set(utf8(key), utf8(value));
    }

    /** @param timeToLive must be positive; rounded up to milliseconds */
    public static Operation set(ByteString key, ByteString value, Duration timeToLive) {
        long millis = Millis.of("a time to live", timeToLive);
        return new Operation(
                key,
                builder -> builder.getSetBuilder().setKey(key).setValue(value).setTimeToLiveMillis(millis));
    }

    /** @param timeToLive must be positive; rounded up to milliseconds */
    public static Operation set(String key, String value, Duration timeToLive) {
        return set(utf8(key), utf8(value), timeToLive);
    }

    /**
     * Stores a value with the time to live and the lease of these options.
     *
     * @throws IllegalArgumentException if the options have a condition, or ask for the previous value
     */
    public static Operation set(ByteString key, ByteString value, SetOptions options) {
        var request = options.unconditional();
        return new Operation(key, builder -> {
            var set = builder.getSetBuilder().setKey(key).setValue(value).setLease(request.getLease()).setKeepLease(request.getKeepLease());
            if (request.hasTimeToLiveMillis()) {
                set.setTimeToLiveMillis(request.getTimeToLiveMillis());
            }
        });
    }

    /** See {@link #set(ByteString, ByteString, SetOptions)}. */
    public static Operation set(String key, String value, SetOptions options) {
        return set(utf8(key), utf8(value), options);
    }

    /** Stores a value that never expires, whatever the table's default is. */
    public static Operation setNeverExpiring(ByteString key, ByteString value) {
        return new Operation(
                key,
                builder -> builder.getSetBuilder().setKey(key).setValue(value).setTimeToLiveMillis(0));
    }

    /** See {@link #setNeverExpiring(ByteString, ByteString)}. */
    public static Operation setNeverExpiring(String key, String value) {
        return setNeverExpiring(utf8(key), utf8(value));
    }

    public static Operation delete(ByteString key) {
        return new Operation(key, builder -> builder.getDeleteBuilder().setKey(key));
    }

    public static Operation delete(String key) {
        return delete(utf8(key));
    }

    public static Operation append(ByteString key, ByteString value) {
        return new Operation(
                key, builder -> builder.getAppendBuilder().setKey(key).setValue(value));
    }

    public static Operation append(String key, String value) {
        return append(utf8(key), utf8(value));
    }

    /** @param amount may be negative, or 0 */
    public static Operation increment(ByteString key, long amount) {
        return new Operation(
                key, builder -> builder.getIncrementBuilder().setKey(key).setAmount(amount));
    }

    /** @param amount may be negative, or 0 */
    public static Operation increment(String key, long amount) {
        return increment(utf8(key), amount);
    }

    /** @param timeToLive must be positive; rounded up to milliseconds */
    public static Operation expire(ByteString key, Duration timeToLive) {
        long millis = Millis.of("a time to live", timeToLive);
        return new Operation(
                key, builder -> builder.getExpireBuilder().setKey(key).setTimeToLiveMillis(millis));
    }

    /** @param timeToLive must be positive; rounded up to milliseconds */
    public static Operation expire(String key, Duration timeToLive) {
        return expire(utf8(key), timeToLive);
    }

    public static Operation persist(ByteString key) {
        return new Operation(key, builder -> builder.getPersistBuilder().setKey(key));
    }

    public static Operation persist(String key) {
        return persist(utf8(key));
    }

    /**
     * Reads the keys of a range, in the order of their bytes.
     *
     * @throws IllegalArgumentException if the options have a page size, or are relaxed or with a condition
     */
    public static Operation scan(KeyRange range, ScanOptions options) {
        return new Operation(
                range.routingKey(),
                builder -> builder.setScan(options.operation().setRange(range.toProto())));
    }

    /** Counts the keys of a range exactly. */
    public static Operation count(KeyRange range) {
        return new Operation(
                range.routingKey(), builder -> builder.getCountBuilder().setRange(range.toProto()));
    }

    /** Removes all keys of a range, which must not be the whole table. */
    public static Operation deleteRange(KeyRange range) {
        return new Operation(
                range.routingKey(), builder -> builder.getDeleteRangeBuilder().setRange(range.toProto()));
    }

    /** The key by which the operation is routed. */
    ByteString key() {
        return key;
    }

    TransactionOperation message() {
        return message;
    }
}
