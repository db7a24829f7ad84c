package io.aitta.redis.rdb;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_HASH;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_LIST;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SORTED_SET;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The encodings that only Redis before 4.0 and the release candidates of Redis 7.4 have written. They are read in files, but not in DUMP
 * payloads, where type 22 is that of Valkey.
 */
final class OldEncodings {
    private static final int ZSET_WITH_TEXT_SCORES = 3;
    private static final int HASH_ZIPMAP = 9;
    private static final int LIST_ZIPLIST = 10;
    private static final int EXPIRING_HASH = 22;
    private static final int EXPIRING_HASH_LISTPACK = 23;

    /** In a zipmap, this byte precedes a length of four bytes. */
    private static final int LONG_LENGTH = 254;

    private OldEncodings() {}

    /** Reads a value of a file that Redis has written. Returns null, and reads nothing, if the encoding is not one of these. */
    static Rdb.@Nullable StreamedValue read(RdbInput in, int encoding) {
        return switch (encoding) {
            case ZSET_WITH_TEXT_SCORES ->
                new Rdb.StreamedValue(
                        VALUE_TYPE_SORTED_SET, in.lazily(() -> new Element(List.of(in.string(), textScore(in)))));
            case HASH_ZIPMAP -> new Rdb.StreamedValue(VALUE_TYPE_HASH, zipmap(in.nested(in.string())));
            case LIST_ZIPLIST -> Rdb.of(VALUE_TYPE_LIST, 1, in.ziplist());
            case EXPIRING_HASH ->
                new Rdb.StreamedValue(VALUE_TYPE_HASH, in.lazily(() -> {
                    long expiresAtMillis = in.length();
                    return Element.field(in.string(), in.string(), expiresAtMillis);
                }));
            case EXPIRING_HASH_LISTPACK -> new Rdb.StreamedValue(VALUE_TYPE_HASH, Rdb.packedExpiringFields(in));
            default -> null;
        };
    }

    private static ByteString textScore(RdbInput in) {
        int length = in.unsignedByte();
        return switch (length) {
            case 253 -> throw new IllegalArgumentException("a score is not a number");
            case 254 -> ByteString.copyFromUtf8(Double.toString(Double.POSITIVE_INFINITY));
            case 255 -> ByteString.copyFromUtf8(Double.toString(Double.NEGATIVE_INFINITY));
            default -> in.take(length);
        };
    }

    private static Stream<Element> zipmap(RdbInput in) {
        in.take(1); // the number of fields, which stops counting at 254
        return Stream.generate(in::unsignedByte)
                .takeWhile(first -> first != RdbInput.END)
                .map(first -> {
                    var name = in.take(zipmapLength(in, first));
                    long valueBytes = zipmapLength(in, in.unsignedByte());
                    int unusedBytes = in.unsignedByte();
                    var value = in.take(valueBytes);
                    in.take(unusedBytes);
                    return new Element(List.of(name, value));
                });
    }

    private static long zipmapLength(RdbInput in, int first) {
        return first == LONG_LENGTH ? in.littleEndian(Integer.BYTES) : first;
    }
}
