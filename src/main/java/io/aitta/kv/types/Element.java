package io.aitta.kv.types;

import com.google.common.base.Preconditions;
import com.google.protobuf.ByteString;
import java.util.List;
import java.util.stream.Stream;

/**
 * An element of a value, independent of how it is stored. Values move in this form between the store, export files,
 * backups, Redis servers and DUMP payloads.
 *
 * <pre>
 * string, list, set   value
 * a large string      offset bytes: see {@link io.aitta.redis.types.StringParts}
 * hash                field value [expires-at-millis]
 * zset                member score
 * ReJSON-RL           the whole text of the JSON document, as its only element
 * array               index value
 *                     "next" index, if ARINSERT does not write to index 0 next; after the values
 * stream              "entry" id field value ...
 *                     "group" name last-delivered-id entries-read
 *                     "consumer" group name seen-millis active-millis
 *                     "pending" group id consumer delivered-millis deliveries
 *                     "released" group id deliveries order
 *                     "idempotency" duration-seconds max-ids-per-producer ids-added duplicates
 *                     "idempotent" id producer name, after "idempotency"
 *                     "state" last-id entries-added max-deleted-id
 * </pre>
 *
 * Numbers are text, with -1 for unknown. Entries are in order, and a group precedes its consumers and pending entries.
 */
public record Element(List<ByteString> items) {
    private static final int ITEM_OVERHEAD = 16;

    /**
     * Creates an element from its items.
     *
     * @param items each a {@code ByteString}, or any other object, whose {@code toString()} is stored as UTF-8
     */
    public static Element of(Object... items) {
        return new Element(Stream.of(items)
                .map(item -> item instanceof ByteString bytes ? bytes : ByteString.copyFromUtf8(item.toString()))
                .toList());
    }

    /** @param expiresAtMillis in Unix milliseconds; 0 for never */
    public static Element field(ByteString name, ByteString value, long expiresAtMillis) {
        return expiresAtMillis == 0 ? of(name, value) : of(name, value, expiresAtMillis);
    }

    /** The expiry time of a hash's field; 0 for never. */
    public long expiresAtMillis() {
        long millis = items.size() > 2 ? number(2) : 0;
        Preconditions.checkArgument(millis >= 0, "an expiry time is negative");
        return millis;
    }

    public Element and(List<ByteString> more) {
        return new Element(Stream.concat(items.stream(), more.stream()).toList());
    }

    public ByteString get(int position) {
        Preconditions.checkArgument(position < items.size(), "an element has too few items");
        return items.get(position);
    }

    public String text(int position) {
        return get(position).toStringUtf8();
    }

    public long number(int position) {
        return Long.parseLong(text(position));
    }

    /** The score of a sorted set's member. */
    public double score() {
        double score = Double.parseDouble(text(1).replace("inf", "Infinity"));
        Preconditions.checkArgument(!Double.isNaN(score), "a score is not a number");
        return score;
    }

    public List<ByteString> from(int position) {
        return items.subList(position, items.size());
    }

    /** The approximate size of this element in a message, in bytes. */
    public long bytes() {
        long bytes = 0;
        for (ByteString item : items) {
            bytes += item.size() + ITEM_OVERHEAD;
        }
        return bytes;
    }
}
