package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import java.util.Optional;
import java.util.function.UnaryOperator;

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

    /**
     * A stored row as users know it: a set's member with an empty value, a sorted set's member with its score as text,
     * or the name that the type has given it with its value. Empty for a row of an index. A deleted row has no value.
     */
    public static Optional<HashField> visible(ValueType type, HashField row) {
        if (type == ValueType.VALUE_TYPE_HASH || row.getName().size() < Elements.GENERATION_BYTES) {
            return Optional.of(row);
        }
        var name = row.getName().substring(Elements.GENERATION_BYTES);
        return switch (type) {
            case VALUE_TYPE_SET ->
                SetValue.memberOf(name).map(member -> decoded(row, member, number -> ByteString.EMPTY));
            case VALUE_TYPE_SORTED_SET ->
                SortedSetValue.memberOf(name).map(member -> decoded(row, member, ValueTypes::scoreText));
            default -> Optional.of(decoded(row, name, value -> value));
        };
    }

    private static HashField decoded(HashField row, ByteString name, UnaryOperator<ByteString> value) {
        var field = HashField.newBuilder().setName(name);
        return (row.hasValue() ? field.setValue(value.apply(row.getValue())) : field).build();
    }

    /** A restore can write any rows, and those must not fail the watchers. */
    private static ByteString scoreText(ByteString stored) {
        return stored.size() == Scores.BYTES
                ? ByteString.copyFromUtf8(Scores.format(Scores.decode(stored, 0)))
                : stored;
    }
}
