package io.aitta.tools.transfer.redis;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.strings.HyperLogLog;
import io.aitta.redis.json.JsonBudget;
import io.aitta.redis.json.JsonException;
import io.aitta.redis.json.JsonInput;
import io.aitta.tools.transfer.ItemHash;
import java.util.Optional;

/**
 * What a {@link Comparison} has read of one key on one side, in constant space. It leaves out what a faithful copy
 * need not share with the original: the order in which a server lists elements or JSON members, the text of a score, the encoding of a
 * HyperLogLog, and of a stream its statistics, delivery times and counts, idle consumers and idempotent ids.
 */
sealed interface KeySummary {
    /** The expiry time of a key that never expires. */
    long NEVER = Long.MAX_VALUE;

    /**
     * How much the expiry times of a key may differ. An import without {@code --follow} copies the remaining time to
     * live, so the time that the write takes is added.
     */
    long TOLERANCE_MILLIS = 2_000;

    /** The key does not exist, or is about to expire. */
    record Missing() implements KeySummary {}

    record Unreadable(String reason) implements KeySummary {}

    /**
     * @param expiresAtMillis in Unix milliseconds; or {@link #NEVER}; or {@link #SOME_TIME}
     * @param hash the sum of the elements' hashes
     */
    record Value(ValueType type, long expiresAtMillis, long elements, long hash) implements KeySummary {
        /** The expiry time of a key in a Redis before version 7, which neither shows nor replicates the exact time. */
        static final long SOME_TIME = NEVER - 1;

        private boolean expiresLike(Value other) {
            if (expiresAtMillis == NEVER || other.expiresAtMillis == NEVER) {
                return expiresAtMillis == other.expiresAtMillis;
            }
            return other.expiresAtMillis == SOME_TIME
                    || Math.abs(expiresAtMillis - other.expiresAtMillis) <= TOLERANCE_MILLIS;
        }
    }

    /** Says how the two sides of a key differ; empty if they are equal. */
    static Optional<String> difference(KeySummary table, KeySummary redis) {
        if (table instanceof Unreadable failed) {
            return Optional.of("cannot be read from the table: " + failed.reason);
        } else if (redis instanceof Unreadable failed) {
            return Optional.of("cannot be read from Redis: " + failed.reason);
        } else if (!(table instanceof Value inTable)) {
            return redis instanceof Value ? Optional.of("is only in Redis") : Optional.empty();
        } else if (!(redis instanceof Value inRedis)) {
            return Optional.of("is only in the table");
        } else if (inTable.type != inRedis.type) {
            return Optional.of("has the type " + ValueTypes.name(inTable.type) + " in the table, and "
                    + ValueTypes.name(inRedis.type) + " in Redis");
        } else if (inTable.elements != inRedis.elements) {
            return Optional.of(
                    "has " + inTable.elements + " elements in the table, and " + inRedis.elements + " in Redis");
        } else if (inTable.hash != inRedis.hash) {
            return Optional.of("has different values");
        } else {
            return inTable.expiresLike(inRedis) ? Optional.empty() : Optional.of("has different expiry times");
        }
    }

    /** Collects the elements of one key. Those of a list must be added in order. */
    final class Builder {
        private final long horizonMillis;
        private ValueType type = ValueType.VALUE_TYPE_UNSPECIFIED;
        private long elements;
        private long hash;

        /**
         * @param horizonMillis keys and fields that expire by this time count as missing. Both sides use the same time,
         *     so it does not matter which is read first, or whose clock is ahead
         */
        Builder(long horizonMillis) {
            this.horizonMillis = horizonMillis;
        }

        void add(ValueType of, Element element) {
            type = of;
            compared(element).ifPresent(items -> {
                hash += ItemHash.start(items.items()).getAsLong();
                elements++;
            });
        }

        private Optional<Element> compared(Element element) {
            return switch (type) {
                case VALUE_TYPE_STRING ->
                    Optional.of(HyperLogLog.registersOf(element.get(0))
                            .map(registers -> Element.of("registers", registers))
                            .orElse(element));
                case VALUE_TYPE_LIST -> Optional.of(Element.of(elements, element.get(0)));
                // Adding zero turns -0 into 0, as some encodings of Redis do.
                case VALUE_TYPE_SORTED_SET ->
                    Optional.of(Element.of(element.get(0), Double.doubleToLongBits(element.score() + 0.0)));
                case VALUE_TYPE_HASH ->
                    Optional.of(element)
                            .filter(field -> field.expiresAtMillis() == 0 || field.expiresAtMillis() > horizonMillis);
                case VALUE_TYPE_STREAM -> comparedOfStream(element);
                case VALUE_TYPE_JSON -> Optional.of(Element.of(comparedOfDocument(element.get(0))));
                default -> Optional.of(element);
            };
        }

        /** Redis reorders an object when it deletes a member. Text that Aitta cannot parse differs in any case. */
        private static ByteString comparedOfDocument(ByteString text) {
            try {
                var root = JsonInput.parse(text, SizeLimits.MAX_REQUEST, JsonBudget.unlimited());
                root.sortMembers();
                return root.text();
            } catch (JsonException beyondLimits) {
                return text;
            }
        }

        /** See {@link Element} for the items. */
        private static Optional<Element> comparedOfStream(Element element) {
            int items = switch (element.text(0)) {
                case "entry" -> element.items().size();
                case "state" -> 2;
                case "group", "released" -> 3;
                case "pending" -> 4;
                default -> 0;
            };
            return items == 0
                    ? Optional.empty()
                    : Optional.of(new Element(element.items().subList(0, items)));
        }

        /** @param expiryTime the reply of PEXPIRETIME: -1 if the key never expires, and -2 if it is missing */
        KeySummary build(long expiryTime) {
            long expiresAtMillis = expiryTime == -1 ? NEVER : expiryTime;
            return elements == 0 || expiresAtMillis <= horizonMillis
                    ? new Missing()
                    : new Value(type, expiresAtMillis, elements, hash);
        }
    }
}
