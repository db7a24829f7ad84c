package io.aitta.kv;

import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ValueType;

/** What code that handles values of any type needs to know about each. */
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
            case UNRECOGNIZED -> "unknown";
        };
    }

    /** The number of elements of a collection with so many rows. Sets and sorted sets also have an index row for each. */
    public static long length(ValueType type, long rows) {
        return type == ValueType.VALUE_TYPE_SET || type == ValueType.VALUE_TYPE_SORTED_SET ? rows / 2 : rows;
    }
}
