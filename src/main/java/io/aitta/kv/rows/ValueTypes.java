package io.aitta.kv.rows;

import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ValueType;
import java.util.EnumSet;
import java.util.Optional;

/** The type of a stored value and the name of that type, for code that handles values of all types. */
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
            case VALUE_TYPE_JSON -> "ReJSON-RL";
            case UNRECOGNIZED -> "unknown";
        };
    }

    /** The inverse of {@link #name}, in any case. */
    public static Optional<ValueType> named(String name) {
        return EnumSet.range(ValueType.VALUE_TYPE_STRING, ValueType.VALUE_TYPE_JSON).stream()
                .filter(type -> name(type).equalsIgnoreCase(name))
                .findAny();
    }
}
