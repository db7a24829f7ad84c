package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * A change of a key, or of a range of keys.
 *
 * @param key the key; with {@link Kind#RANGE_DELETED} the first key of the range
 * @param value the new value with {@link Kind#SET}, else empty
 * @param version the version of this change
 * @param expiresAt when the key expires, by the servers' clocks, with {@link Kind#SET} and {@link Kind#EXPIRY_CHANGED};
 *     empty if it never expires
 * @param to with {@link Kind#RANGE_DELETED} the first key after the range; empty if the range has no end
 * @param slots with {@link Kind#RANGE_DELETED} the slots in which the range was removed, else the key's own. Each
 *     partition reports its part of a removal: see {@link #affects}
 * @param type with {@link Kind#FIELDS_CHANGED} the type of the collection
 * @param command with {@link Kind#FIELDS_CHANGED} what was done, as Redis names its keyspace event, such as {@code lpush}
 * @param fields with {@link Kind#FIELDS_CHANGED} the changed elements: see {@link Event#getFieldsList}
 * @param timestamp the time of the change, by the clock of the partition's primary
 * @param partition the partition of the key (zero-based)
 * @param index the log index of the change in its partition
 */
public record Change(
        Kind kind,
        ByteString key,
        ByteString value,
        long version,
        Optional<Instant> expiresAt,
        ByteString to,
        SlotRange slots,
        ValueType type,
        String command,
        List<HashField> fields,
        Instant timestamp,
        int partition,
        long index) {
    public enum Kind {
        /** The key has a new value. */
        SET,
        /** The key was removed. */
        DELETE,
        /** The key was removed after it expired. It was already invisible to reads. */
        EXPIRED,
        /** The key's time to live changed, but not its value. */
        EXPIRY_CHANGED,
        /** All keys of a range were removed from some slots. */
        RANGE_DELETED,
        /** A hash, list, set, sorted set or stream was created or changed. */
        FIELDS_CHANGED,
        /** A kind that this release of the client does not know. */
        OTHER
    }

    /** Whether this is a change of the given key, or the removal of a range that includes it. */
    public boolean affects(ByteString other) {
        if (kind != Kind.RANGE_DELETED) {
            return key.equals(other);
        }
        var order = ByteString.unsignedLexicographicalComparator();
        return order.compare(key, other) <= 0
                && (to.isEmpty() || order.compare(other, to) < 0)
                && slots.contains(KeyHash.slotOf(other.toByteArray()));
    }

    private static SlotRange slotsOf(Event event) {
        if (event.getKind() == Event.Kind.KIND_RANGE_DELETED) {
            return new SlotRange(event.getFirstSlot(), event.getLastSlot());
        }
        return SlotRange.ofKey(event.getKey().toByteArray());
    }

    static Change of(Event event) {
        return new Change(
                kind(event.getKind()),
                event.getKey(),
                event.getValue(),
                event.getVersion(),
                event.hasExpiresAtMillis()
                        ? Optional.of(Instant.ofEpochMilli(event.getExpiresAtMillis()))
                        : Optional.empty(),
                event.getTo(),
                slotsOf(event),
                event.getType(),
                event.getCommand(),
                event.getFieldsList(),
                Instant.ofEpochMilli(event.getTimestampMillis()),
                event.getPartition(),
                event.getIndex());
    }

    private static Kind kind(Event.Kind kind) {
        return switch (kind) {
            case KIND_SET -> Kind.SET;
            case KIND_DELETE -> Kind.DELETE;
            case KIND_EXPIRED -> Kind.EXPIRED;
            case KIND_EXPIRY_CHANGED -> Kind.EXPIRY_CHANGED;
            case KIND_RANGE_DELETED -> Kind.RANGE_DELETED;
            case KIND_FIELDS_CHANGED -> Kind.FIELDS_CHANGED;
            case KIND_UNSPECIFIED, UNRECOGNIZED -> Kind.OTHER;
        };
    }
}
