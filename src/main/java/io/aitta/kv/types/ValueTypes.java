package io.aitta.kv.types;

import com.google.protobuf.ByteString;
import io.aitta.kv.stream.StreamElements;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ValueType;
import java.util.EnumSet;
import java.util.Optional;

/** The type, the type name and the length of a stored value, for code that handles values of all types. */
public final class ValueTypes {
    private ValueTypes() {}

    public static ValueType of(StoredValue stored) {
        return stored.getFields() == 0 ? ValueType.VALUE_TYPE_STRING : stored.getType();
    }

    /** The name that Redis's TYPE returns. */
    public static String name(ValueType type) {
        return switch (type) {
            case VALUE_TYPE_STRING, VALUE_TYPE_UNSPECIFIED -> "string";
            case VALUE_TYPE_HASH -> "hash";
            case VALUE_TYPE_SET -> "set";
            case VALUE_TYPE_LIST -> "list";
            case VALUE_TYPE_SORTED_SET -> "zset";
            case VALUE_TYPE_STREAM -> "stream";
            case VALUE_TYPE_ARRAY -> "array";
            case UNRECOGNIZED -> "unknown";
        };
    }

    /** The inverse of {@link #name}. */
    public static Optional<ValueType> named(String name) {
        return EnumSet.range(ValueType.VALUE_TYPE_STRING, ValueType.VALUE_TYPE_ARRAY).stream()
                .filter(type -> name(type).equals(name))
                .findAny();
    }

    /**
     * The number of elements of a collection. This differs from the number of rows: sets and sorted sets, for example,
     * have two rows for each member. The fields of a hash count until they are removed, even if they have expired.
     */
    public static long length(Value header) {
        return switch (header.type()) {
            case VALUE_TYPE_SET -> header.fields() / 2;
            case VALUE_TYPE_SORTED_SET -> SortedSetValue.size(header.fields(), metadata(header));
            case VALUE_TYPE_HASH ->
                HashValue.Summary.of(header.type(), metadata(header)).fields(header.fields());
            case VALUE_TYPE_STREAM -> StreamElements.length(metadata(header));
            default -> header.fields();
        };
    }

    private static ByteString metadata(Value header) {
        return ElementCodec.withoutGeneration(header.type(), ByteString.copyFrom(header.bytes()));
    }
}
