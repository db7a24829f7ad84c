package io.aitta.kv;

import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.rows.RequestRows;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.HashValue;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.RemoveExpiredOutcome;
import io.aitta.proto.record.v1.StoredValue;
import java.util.List;
import java.util.Optional;

/**
 * The operation that removes expired keys, and expired fields of hashes, in the order of the expiry index. They read as
 * missing already, so the work is optional: the operation stops early when its budget is used up or a row is not in
 * memory, and keeps what it has done until then. It also forgets the request ids that have expired.
 */
final class ExpiryRemoval {
    private ExpiryRemoval() {}

    /**
     * Removes nothing while the partition imports from a Redis server: see {@link LiveImportState}.
     *
     * @param limit how many entries of the expiry index to look at, where each removed field counts as one entry
     * @throws RowReader.NotCached only if nothing has been removed
     */
    static RemoveExpiredOutcome run(WriteView keys, int limit) {
        int lookedAt = 0;
        int removed = 0;
        for (var entry : dueEntries(keys, limit)) {
            try {
                int fields = removeFields(keys, entry, limit - lookedAt);
                removed += fields == 0 && removeKey(keys, entry) ? 1 : 0;
                lookedAt += Math.max(1, fields);
            } catch (RowReader.NotCached cold) {
                if (lookedAt == 0) {
                    throw cold;
                }
                // Stop here, but keep the earlier removals. This key is untouched, because a removal reads all rows of
                // a key before it writes any.
                keys.yieldNow();
            }
            if (lookedAt == limit || keys.shouldYield()) {
                break;
            }
        }
        forgetOldRequests(keys);
        return RemoveExpiredOutcome.newBuilder()
                .setRemoved(removed)
                .setLookedAt(lookedAt)
                .build();
    }

    private static List<ExpiryEntry> dueEntries(WriteView keys, int limit) {
        var locked = keys.rows().locked();
        if (keys.following().isPresent() || locked.isAll()) {
            return List.of();
        }
        var due = new DueEntries(keys.rows(), keys.slots(), keys.clockMillis()).take(limit);
        // The coordinator may have read a locked key before it expired, and may yet write it. A later removal gets it.
        return locked.isEmpty()
                ? due
                : due.stream().filter(entry -> !locked.contains(entry.key())).toList();
    }

    /**
     * Removes the expired fields of a hash, if a due entry belongs to a hash that has not expired as a whole. The entry
     * then moves to the next expiry time of the key or of a remaining field.
     *
     * @return the number of removed fields, at most {@code limit}
     */
    private static int removeFields(WriteView keys, ExpiryEntry entry, int limit) {
        var key = entry.key();
        return rowOf(keys, entry)
                .filter(header -> !Expiry.isExpired(header, keys.nowMillis()))
                .map(header -> new HashValue(Elements.of(keys, key, header)).removeExpired(limit, key.size()))
                .orElse(0);
    }

    /**
     * Deletes a due entry, and also the entry's key, unless the entry is stale.
     *
     * @return whether the key was deleted
     */
    private static boolean removeKey(WriteView keys, ExpiryEntry entry) {
        var expired = rowOf(keys, entry).filter(row -> Expiry.isExpired(row, keys.nowMillis()));
        if (expired.isPresent()) {
            keys.deleteExpired(entry.key(), expired.get());
        } else {
            deleteStale(keys, entry);
        }
        return expired.isPresent();
    }

    /** Deletes an entry of the expiry index that no longer belongs to its key. This does not count as a write. */
    private static void deleteStale(WriteView keys, ExpiryEntry entry) {
        keys.log(Change.newBuilder()
                .setKey(entry.key())
                .setStaleExpiryMillis(entry.expiresAtMillis())
                .build());
    }

    /**
     * The row of the key that an expiry index entry refers to, expired or not; empty if the entry is stale, because the
     * key was deleted or has another expiry time now.
     */
    private static Optional<StoredValue> rowOf(WriteView keys, ExpiryEntry entry) {
        return keys.storedRow(entry.key()).filter(value -> Expiry.dueMillis(value) == entry.expiresAtMillis());
    }

    /** Deletes the windows of {@link RequestRows} that have been kept for long enough, or logs how long they have been kept. */
    private static void forgetOldRequests(WriteView keys) {
        if (!keys.rows().locked().isAll()) {
            keys.requests()
                    .dueChange()
                    .ifPresent(change -> keys.log(
                            change.setSlots(SlotRanges.encode(keys.slots())).build()));
        }
    }
}
