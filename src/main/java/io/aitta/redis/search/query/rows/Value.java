package io.aitta.redis.search.query.rows;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.search.query.syntax.Decimals;
import java.util.List;

/** The value of a property or an expression. A property that a document lacks has no value, which is not {@link Null}. */
public sealed interface Value {

    /** The approximate heap size of a value, in addition to its content. */
    int BYTES = 64;

    enum Null implements Value {
        INSTANCE
    }

    record Numeric(double number) implements Value {
        public Numeric {
            // -0.0 and 0.0 must be one group.
            number += 0.0;
        }
    }

    record Text(ByteString bytes) implements Value {}

    record Items(List<Value> items) implements Value {}

    static Value of(double number) {
        return new Numeric(number);
    }

    static Value of(boolean isTrue) {
        return of(isTrue ? 1 : 0);
    }

    static Value of(ByteString bytes) {
        return new Text(bytes);
    }

    static Value of(String text) {
        return of(ByteString.copyFromUtf8(text));
    }

    /** Returns NaN if the value is not a number, and is no text of one. As in Redis, the empty text is 0. */
    default double toNumber() {
        if (this instanceof Text text) {
            return text.bytes().isEmpty() ? 0 : Decimals.parse(text.bytes().toStringUtf8());
        }
        return this instanceof Numeric numeric ? numeric.number() : Double.NaN;
    }

    default boolean isNumber() {
        return this instanceof Numeric || !Double.isNaN(toNumber());
    }

    /** Null and a list have the empty text. */
    default ByteString toText() {
        if (this instanceof Numeric numeric) {
            return ByteString.copyFromUtf8(Decimals.format(numeric.number()));
        }
        return this instanceof Text text ? text.bytes() : ByteString.EMPTY;
    }

    default boolean isTrue() {
        if (this instanceof Numeric numeric) {
            return numeric.number() != 0;
        }
        return this instanceof Items list ? !list.items().isEmpty() : !toText().isEmpty();
    }

    default long heapBytes() {
        if (this instanceof Items list) {
            return BYTES + list.items().stream().mapToLong(Value::heapBytes).sum();
        }
        return (long) BYTES + (this instanceof Text text ? text.bytes().size() : 0);
    }

    default RedisReply toReply() {
        if (this instanceof Items list) {
            var array = Replies.array();
            list.items().forEach(item -> array.addElements(item.toReply()));
            return array.build();
        }
        return this == Null.INSTANCE ? Replies.NIL : Replies.bulk(toText());
    }

    /** A total order: null, then numbers, texts and lists. */
    static int compare(Value one, Value other) {
        return switch (one) {
            case Numeric first when other instanceof Numeric second -> Double.compare(first.number(), second.number());
            case Text first
            when other instanceof Text second ->
                ByteString.unsignedLexicographicalComparator().compare(first.bytes(), second.bytes());
            case Items first
            when other instanceof Items second -> {
                for (int i = 0;
                        i < Math.min(first.items().size(), second.items().size());
                        i++) {
                    int order = compare(first.items().get(i), second.items().get(i));
                    if (order != 0) {
                        yield order;
                    }
                }
                yield Integer.compare(first.items().size(), second.items().size());
            }
            default -> Integer.compare(rank(one), rank(other));
        };
    }

    private static int rank(Value value) {
        return value == Null.INSTANCE ? 0 : value instanceof Numeric ? 1 : value instanceof Text ? 2 : 3;
    }
}
