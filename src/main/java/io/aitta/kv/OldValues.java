package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.PackedRows;
import io.aitta.kv.types.Strings;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.ChangeOrBuilder;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Adds to a change what replicas and watchers must know about the value that the change replaces or deletes.
 */
record OldValues(WriteView keys, EventOptions events) {
    /**
     * The deletion of a collection lists its rows only if their names total at most this many bytes. Otherwise it uses
     * a range tombstone. See {@link Elements#FEW_ROWS}.
     */
    private static final int LISTED_NAME_BYTES = 8 << 10;

    /** A larger previous value is omitted, so that an event with a new value of the same size stays well below gRPC's limit. */
    private static final int MAX_PREVIOUS_BYTES = 1 << 20;

    /** Previous values take at most this part of an operation's size limit, so that a deletion never exceeds that limit. */
    private static final int PREVIOUS_SHARE_DIVISOR = 4;

    /** The row that a change of the kind SET overwrites; empty if there is none, or if the change does not depend on it. */
    Optional<StoredValue> overwritten(ChangeOrBuilder set) {
        if (!keys.mayHoldCollections() && set.getExpiresAtMillis() == 0 && !events.needOldValue()) {
            return Optional.empty();
        }
        return keys.storedRow(set.getKey());
    }

    /**
     * Adds to a change what is needed to replace the old value: the deletion of its rows and of its expiry index entry.
     *
     * <p>If the old value had expired, the sweeper will never find it, so this change carries the keyspace event
     * {@code expired}, and that value as the previous one. A separate change would have the same version, and a watcher
     * that skips repeated versions would miss the new value.
     */
    void overwrite(StoredValue old, Change.Builder change) {
        change.setReplacesExpired(
                events.announcesExpired() && Expiry.hasPassed(old.getExpiresAtMillis(), keys.nowMillis()));
        dropFields(old, replaceExpiry(old, addPrevious(old, change)));
    }

    /** Adds to a change what is needed to delete the old value. */
    Change.Builder remove(StoredValue old, Change.Builder change) {
        return dropFields(old, addPrevious(old, change).setStaleExpiryMillis(Expiry.dueMillis(old)));
    }

    /**
     * Adds the string that a change replaces, patches or removes, expired or not. No other event will report that string, so
     * every such change must pass through here.
     */
    Change.Builder addPrevious(StoredValue old, Change.Builder change) {
        if (!events.hasPreviousValues() || ValueTypes.of(old) != ValueType.VALUE_TYPE_STRING) {
            return change;
        }
        var previous = change.getPreviousBuilder().setVersion(old.getVersion());
        long spareBytes =
                keys.rows().maxBytes() / PREVIOUS_SHARE_DIVISOR - keys.rows().operationLogBytes();
        if (Chunks.length(old) > Math.min(MAX_PREVIOUS_BYTES, spareBytes)) {
            previous.setIsOmitted(true);
        } else {
            previous.setValue(Strings.whole(keys, change.getKey(), old).getValue());
        }
        return change;
    }

    /** Makes a change discard the value that its key had before the operation, instead of a superseded value. */
    Change ofOldValue(Change discarding) {
        var change = discarding.toBuilder()
                .clearDroppedFields()
                .clearDropsAllFields()
                .clearPrevious()
                .clearStaleExpiryMillis();
        if (discarding.getKind() == Change.Kind.SET) {
            overwritten(change).ifPresent(old -> dropFields(old, replaceExpiry(old, addPrevious(old, change))));
        } else {
            keys.storedRow(change.getKey()).ifPresent(old -> remove(old, change));
        }
        return change.build();
    }

    /**
     * Makes a change delete the key's old entry in the expiry index, if the change writes an entry with another time.
     * If the new value does not expire, the old entry stays until it is due. Stale entries must be tolerated anyway,
     * because a plain set does not always read the old value.
     */
    static Change.Builder replaceExpiry(StoredValue old, Change.Builder change) {
        long oldMillis = Expiry.dueMillis(old);
        long newMillis = Expiry.dueMillis(change);
        return newMillis != 0 && newMillis != oldMillis ? change.setStaleExpiryMillis(oldMillis) : change;
    }

    Change.Builder dropFields(StoredValue old, Change.Builder change) {
        return PackedRows.separateRows(old) == 0
                ? change
                : dropFields(Elements.fewNames(keys, change.getKey(), old), change);
    }

    static Change.Builder dropFields(@Nullable List<ByteString> names, Change.Builder change) {
        boolean isListed =
                names != null && names.stream().mapToInt(ByteString::size).sum() <= LISTED_NAME_BYTES;
        return isListed ? change.addAllDroppedFields(names) : change.setDropsAllFields(true);
    }
}
