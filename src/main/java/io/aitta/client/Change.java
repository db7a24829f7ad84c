package io.aitta.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.Patch;
import io.aitta.proto.v1.ValueType;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * A change of a key, or of a range of keys.
 *
 * @param key the key; with {@link Kind#RANGE_DELETED} the first key of the range
 * @param value the new value with {@link Kind#SET}; with {@link Kind#LISTED} as in a {@link ScanEntry}; else empty
 * @param version the version of this change
 * @param expiresAt when the key expires, by the servers' clocks, with {@link Kind#SET}, {@link Kind#LISTED} and
 *     {@link Kind#EXPIRY_CHANGED}; empty if it never expires
 * @param to with {@link Kind#RANGE_DELETED} the first key after the range; empty if the range has no end
 * @param slots with {@link Kind#RANGE_DELETED} the slots in which the range was removed, else the key's own. Each
 *     partition reports a range removal separately, for its own slots: see {@link #affects}
 * @param type with {@link Kind#FIELDS_CHANGED} the type of the collection; with {@link Kind#LISTED} that of the value
 * @param command with {@link Kind#FIELDS_CHANGED} and {@link Kind#PATCHED} the name of the Redis keyspace event, such
 *     as {@code lpush}
 * @param fields with {@link Kind#FIELDS_CHANGED} the changed elements: see {@link Event#getFieldsList}
 * @param length with {@link Kind#PATCHED} the new length of the value in bytes, else 0
 * @param patches with {@link Kind#PATCHED} the ranges of the value that contain all changed bytes: see {@link #patch}
 * @param timestamp the time of the change, by the clock of the partition's primary
 * @param partition the partition of the key (zero-based)
 * @param index the log index of the change in its partition
 * @param previous if the table has the option {@code previous_values}, the string that a {@link Kind#SET}, {@link
 *     Kind#DELETE} or {@link Kind#EXPIRED} has replaced or removed, without its time to live; empty if there was none,
 *     or if it is omitted
 * @param isPreviousOmitted whether there was such a string, but it is left out for its size: see {@link
 *     io.aitta.proto.v1.PreviousValue#getIsOmitted}
 * @param continues whether the next change belongs to the same transaction, script or command. The changes up to and
 *     including the next one without this flag are all that it has changed among the watched keys of this partition
 * @param leaseEnded with {@link Kind#DELETE}, whether the key has gone with its lease, which was revoked or has run out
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
        long length,
        List<Patch> patches,
        Instant timestamp,
        int partition,
        long index,
        Optional<VersionedValue> previous,
        boolean isPreviousOmitted,
        boolean continues,
        boolean leaseEnded) {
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
        /**
         * A part of a value of more than 16 KiB was changed, for example by an append. The change contains only the
         * modified bytes. To get the whole value, use {@link Change#patch}, or read the key and skip the changes up to
         * the version that was read.
         */
        PATCHED,
        /**
         * The key existed when a watch {@linkplain WatchTarget#withListing with a listing} began. The timestamp, the
         * partition and the index have no meaning.
         */
        LISTED,
        /** All keys have been listed. No other component has a meaning. */
        END_OF_LISTING,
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

    /**
     * The value after a change of kind {@link Kind#PATCHED}.
     *
     * @param previous the value just before this change; empty if the key was missing
     * @throws IllegalStateException if the change has another kind
     * @throws IllegalArgumentException if {@code previous} is longer than the new value, and so cannot be its predecessor
     */
    public ByteString patch(ByteString previous) {
        if (kind != Kind.PATCHED) {
            throw new IllegalStateException("a change of kind " + kind + " has no patches");
        }
        if (previous.size() > length) {
            throw new IllegalArgumentException("the previous value has " + previous.size() + " bytes, but had at most "
                    + length + " before this change; read the key again");
        }
        byte[] bytes = new byte[Math.toIntExact(length)];
        previous.copyTo(bytes, 0);
        patches.forEach(patch -> patch.getData().copyTo(bytes, Math.toIntExact(patch.getOffset())));
        return UnsafeByteOperations.unsafeWrap(bytes);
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
                event.getLength(),
                event.getPatchesList(),
                Instant.ofEpochMilli(event.getTimestampMillis()),
                event.getPartition(),
                event.getIndex(),
                Results.previous(event.hasPrevious() && !event.getPrevious().getIsOmitted(), event.getPrevious()),
                event.getPrevious().getIsOmitted(),
                event.getContinues(),
                event.getLeaseEnded());
    }

    private static Kind kind(Event.Kind kind) {
        return switch (kind) {
            case KIND_SET -> Kind.SET;
            case KIND_DELETE -> Kind.DELETE;
            case KIND_EXPIRED -> Kind.EXPIRED;
            case KIND_EXPIRY_CHANGED -> Kind.EXPIRY_CHANGED;
            case KIND_RANGE_DELETED -> Kind.RANGE_DELETED;
            case KIND_FIELDS_CHANGED -> Kind.FIELDS_CHANGED;
            case KIND_PATCHED -> Kind.PATCHED;
            case KIND_LISTED -> Kind.LISTED;
            case KIND_END_OF_LISTING -> Kind.END_OF_LISTING;
            case KIND_UNSPECIFIED, UNRECOGNIZED -> Kind.OTHER;
        };
    }
}
