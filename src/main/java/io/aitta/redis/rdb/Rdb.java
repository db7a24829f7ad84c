package io.aitta.redis.rdb;

import static com.google.common.base.Preconditions.checkArgument;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_HASH;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_LIST;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SET;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SORTED_SET;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_STREAM;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_STRING;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.stream.Stream;

/**
 * A DUMP payload: an encoding byte, the value, the RDB version and a CRC-64. Reads the encodings of Redis 4 to 8.8 and Valkey 9.1, and
 * writes the simplest one for each type, which all later versions accept too.
 */
public record Rdb(ValueType type, List<Element> elements) {
    /** The newest servers whose encodings this class can read, as text for error messages. */
    public static final String NEWEST_SERVERS = "Redis 8.8 and Valkey 9.1";

    static final int STRING = 0;
    static final int LIST = 1;
    static final int SET = 2;
    static final int HASH = 4;
    static final int ZSET = 5;
    private static final int SET_INTSET = 11;
    private static final int ZSET_ZIPLIST = 12;
    private static final int HASH_ZIPLIST = 13;
    private static final int LIST_ZIPLISTS = 14;
    private static final int HASH_LISTPACK = 16;
    private static final int ZSET_LISTPACK = 17;
    private static final int LIST_LISTPACKS = 18;
    private static final int SET_LISTPACK = 20;

    // Hashes in which fields expire.
    static final int EXPIRING_HASH_OF_VALKEY = 22;
    static final int EXPIRING_HASH = 24;
    private static final int EXPIRING_HASH_LISTPACK = 25;

    /** Marks a quicklist node that holds one large item instead of a listpack. */
    private static final int PLAIN_NODE = 1;

    private static final int FOOTER_BYTES = Short.BYTES + Long.BYTES;

    public static boolean hasValidChecksum(ByteString payload) {
        int end = payload.size() - Long.BYTES;
        return payload.size() > FOOTER_BYTES
                && new RdbInput(payload.substring(end), 0, bytes -> {}).littleEndian(Long.BYTES)
                        == crc(payload.substring(0, end));
    }

    /**
     * Decodes a DUMP payload.
     *
     * @param payload must have a {@linkplain #hasValidChecksum valid checksum}, but may otherwise be malicious
     * @param maxBytes the limit for the size of the decoded value
     * @param memory is called with the bytes of heap that are about to be allocated, and may throw
     * @throws IllegalArgumentException if the payload is malformed, or {@link TooLarge} if the value exceeds the limit
     */
    public static Rdb decode(ByteString payload, int maxBytes, LongConsumer memory) {
        var in = new RdbInput(payload.substring(0, payload.size() - FOOTER_BYTES), maxBytes, memory);
        var value = read(in, in.unsignedByte());
        return new Rdb(value.type(), value.elements().toList());
    }

    /** A value whose elements are read from the input as they are consumed, so that it may be larger than memory. */
    public record StreamedValue(ValueType type, Stream<Element> elements) {}

    static StreamedValue read(RdbInput in, int encoding) {
        return switch (encoding) {
            case STRING -> new StreamedValue(VALUE_TYPE_STRING, Stream.of(new Element(List.of(in.string()))));
            case LIST -> of(VALUE_TYPE_LIST, 1, in.lazily(() -> List.of(in.string())));
            case LIST_ZIPLISTS -> of(VALUE_TYPE_LIST, 1, in.lazily(in::ziplist));
            case LIST_LISTPACKS ->
                of(
                        VALUE_TYPE_LIST,
                        1,
                        in.lazily(() -> in.length() == PLAIN_NODE ? List.of(in.string()) : in.listpack()));
            case SET -> of(VALUE_TYPE_SET, 1, in.lazily(() -> List.of(in.string())));
            case SET_INTSET -> of(VALUE_TYPE_SET, 1, in.intset());
            case SET_LISTPACK -> of(VALUE_TYPE_SET, 1, in.listpack());
            case HASH -> of(VALUE_TYPE_HASH, 2, in.lazily(() -> List.of(in.string(), in.string())));
            case HASH_ZIPLIST -> of(VALUE_TYPE_HASH, 2, in.ziplist());
            case HASH_LISTPACK -> of(VALUE_TYPE_HASH, 2, in.listpack());
            case EXPIRING_HASH_OF_VALKEY, EXPIRING_HASH, EXPIRING_HASH_LISTPACK ->
                new StreamedValue(VALUE_TYPE_HASH, expiringFields(in, encoding));
            case ZSET -> of(VALUE_TYPE_SORTED_SET, 2, in.lazily(() -> List.of(in.string(), in.score())));
            case ZSET_ZIPLIST -> of(VALUE_TYPE_SORTED_SET, 2, in.ziplist());
            case ZSET_LISTPACK -> of(VALUE_TYPE_SORTED_SET, 2, in.listpack());
            case RdbStreams.REDIS_5,
                    RdbStreams.REDIS_7,
                    RdbStreams.REDIS_7_2,
                    RdbStreams.REDIS_8_6,
                    RdbStreams.REDIS_8_8 -> new StreamedValue(VALUE_TYPE_STREAM, RdbStreams.read(in, encoding));
            case RdbArrays.ENCODING -> new StreamedValue(ValueType.VALUE_TYPE_ARRAY, RdbArrays.read(in));
            case RdbJson.MODULE_VALUE -> document(in, in.length());
            default ->
                throw new IllegalArgumentException(
                        "RDB type " + encoding + " is not supported. Aitta knows the types of " + NEWEST_SERVERS
                                + "; delete the key, or copy with 'aitta import redis://HOST' without --follow");
        };
    }

    static StreamedValue document(RdbInput in, long moduleId) {
        return of(ValueType.VALUE_TYPE_JSON, 1, List.of(RdbJson.read(in, moduleId)));
    }

    private static Stream<Element> expiringFields(RdbInput in, int encoding) {
        if (encoding == EXPIRING_HASH_OF_VALKEY) {
            // Valkey stores the expiry time -1 for a field that never expires, where an element has 0.
            return in.lazily(() -> Element.field(in.string(), in.string(), Math.max(0, in.littleEndian(Long.BYTES))));
        }
        long firstMillis = in.littleEndian(Long.BYTES);
        if (encoding == EXPIRING_HASH_LISTPACK) {
            return packedExpiringFields(in);
        }
        return in.lazily(() -> {
            // The expiry time is relative: 0 means never, and 1 means firstMillis, the earliest time in the hash.
            long offset = in.length();
            return Element.field(in.string(), in.string(), offset == 0 ? 0 : firstMillis + offset - 1);
        });
    }

    static Stream<Element> packedExpiringFields(RdbInput in) {
        var items = in.listpack();
        checkArgument(items.size() % 3 == 0, "a listpack is corrupt");
        return Lists.partition(items, 3).stream()
                .map(Element::new)
                .map(field -> Element.field(field.get(0), field.get(1), field.number(2)));
    }

    static StreamedValue of(ValueType type, int width, List<ByteString> items) {
        return new StreamedValue(type, Lists.partition(items, width).stream().map(Element::new));
    }

    private static StreamedValue of(ValueType type, int width, Stream<List<ByteString>> parts) {
        return new StreamedValue(
                type,
                parts.flatMap(items -> Lists.partition(items, width).stream()).map(Element::new));
    }

    public ByteString encode() {
        var out = new RdbOutput();
        var encoder = RdbEncoder.of(type, RdbEncoder.Dialect.REDIS_7, Section::inMemory);
        elements.forEach(encoder::add);
        encoder.writeTo(out.oneByte(encoder.encoding()));
        out.littleEndian(encoder.version().number(), Short.BYTES);
        return out.littleEndian(crc(out.written()), Long.BYTES).written();
    }

    static long crc(ByteString bytes) {
        return Crc64.update(0, bytes);
    }

    /** The payload may be valid, but its value does not fit into one write. */
    public static final class TooLarge extends IllegalArgumentException {
        private static final long serialVersionUID = 1L;

        TooLarge() {
            super("the value is too large");
        }
    }
}
