package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.KeySpan;
import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * One search index of a replica, with its outstanding work: the changed keys that its {@link Documents} do not reflect
 * yet, and the part of the store that its build has not scanned.
 */
public final class Index<D extends Documents> {

    public enum Phase {
        /** The files have not been verified since the indexer started. */
        UNVERIFIED,
        BUILDING,
        BUILT
    }

    /** @param since the first entry that has changed the key since it was last indexed */
    private record Pending(long since, boolean isExpiryOnly) {}

    private record Deletion(long since, KeySpan span) {}

    /** The heap of a pending key or deletion, besides its bytes. */
    private static final int PENDING_BYTES = 128;

    /** The keys that a build reads with one iterator. */
    private static final int SCAN_KEYS = 64;

    private static final long NONE = Long.MAX_VALUE;

    private final Definition definition;
    private final D documents;
    private final LongSupplier clock;

    /** Invariant: in the order of {@link Pending#since}. */
    private Map<ByteString, Pending> pending = new LinkedHashMap<>();

    private ArrayDeque<Deletion> deletions = new ArrayDeque<>(1);
    private long pendingBytes;

    private Phase phase = Phase.UNVERIFIED;
    private BuildPosition build = BuildPosition.START;

    /** The first entry whose keys may be missing from the last commit. Invariant: at most the first pending entry. */
    private long uncommittedFrom = NONE;

    /** Whether the documents or the build position differ from the last commit. */
    private boolean isDirty;

    /** A moving average of the time that one pending key takes. */
    private double nanosPerKey = 100_000;

    Index(Definition definition, D documents, LongSupplier clock) {
        this.definition = definition;
        this.documents = documents;
        this.clock = clock;
    }

    public Definition definition() {
        return definition;
    }

    public D documents() {
        return documents;
    }

    public Phase phase() {
        return phase;
    }

    /** The part of the store that the build has scanned, from 0 to 1. */
    public double progress() {
        return build.progress();
    }

    public int pendingKeys() {
        return pending.size();
    }

    /** An estimate of the time that the pending keys will take. */
    public long backlogNanos() {
        return (long) (pending.size() * nanosPerKey);
    }

    long pendingBytes() {
        return pendingBytes;
    }

    boolean hasPending() {
        return !pending.isEmpty() || !deletions.isEmpty();
    }

    boolean isDirty() {
        return isDirty;
    }

    /** The last entry that a checkpoint may include, as far as this index is concerned. */
    long committedThrough() {
        return uncommittedFrom - 1;
    }

    // ---- following the log --------------------------------------------------------------------------------------

    /** @param key must not refer to the bytes of a log entry, which it would keep on the heap */
    void changed(long entry, ByteString key, boolean isExpiryOnly) {
        var before = pending.get(key);
        if (before == null) {
            pending.put(key, new Pending(entry, isExpiryOnly));
            pendingBytes += PENDING_BYTES + key.size();
        } else if (before.isExpiryOnly() && !isExpiryOnly) {
            pending.put(key, new Pending(before.since(), false));
        }
        uncommittedFrom = Math.min(uncommittedFrom, entry);
    }

    void deleted(long entry, KeySpan span) {
        deletions.add(new Deletion(entry, span));
        pendingBytes += bytesOf(span);
        uncommittedFrom = Math.min(uncommittedFrom, entry);
    }

    private static long bytesOf(KeySpan span) {
        return (long) PENDING_BYTES + span.from().size() + span.to().size();
    }

    // ---- working ------------------------------------------------------------------------------------------------

    /** @param followed the entry up to which {@link #changed} has been called */
    void verify(long followed) {
        if (phase == Phase.UNVERIFIED) {
            var committed = documents.recover();
            build = committed.orElse(BuildPosition.START);
            phase = build.isDone() ? Phase.BUILT : Phase.BUILDING;
            if (committed.isEmpty()) {
                // Until the first commit, a power cut may bring deleted files back, and these must not miss entries.
                isDirty = true;
                uncommittedFrom = Math.min(uncommittedFrom, followed + 1);
            }
        }
    }

    /** Indexes pending keys, the oldest first, until the clock reaches a time. Always makes some progress. */
    void catchUp(ReplicaView view, long untilNanos) {
        Invariant.check(phase != Phase.UNVERIFIED, "an index is written before its files are verified");
        isDirty |= hasPending();
        // A deletion must not follow the update of a key that was written after the deletion.
        while (!deletions.isEmpty()) {
            var span = deletions.remove().span();
            documents.delete(span);
            pendingBytes -= bytesOf(span);
        }
        long now = clock.getAsLong();
        for (var keys = pending.entrySet().iterator(); keys.hasNext(); ) {
            var next = keys.next();
            if (next.getValue().isExpiryOnly()) {
                documents.updateExpiry(next.getKey(), view);
            } else {
                documents.update(next.getKey(), view);
            }
            pendingBytes -= PENDING_BYTES + next.getKey().size();
            keys.remove();
            long before = now;
            now = clock.getAsLong();
            nanosPerKey += (now - before - nanosPerKey) / 256;
            if (now - untilNanos >= 0) {
                break;
            }
        }
        if (!hasPending()) {
            // These collections never shrink, and a table may have 10,000 indexes.
            pending = new LinkedHashMap<>();
            deletions = new ArrayDeque<>(1);
        }
        Invariant.check(hasPending() || pendingBytes == 0, "%d bytes are pending without a key", pendingBytes);
    }

    /**
     * Continues the build until the clock reaches a time. Each slice may read another snapshot: a key that changes
     * behind the build's position is in the log, and becomes pending.
     */
    void build(ReplicaView view, long untilNanos) {
        while (phase == Phase.BUILDING) {
            isDirty = true;
            var keys = build.nextKeys(view.rows(), definition.schema(), SCAN_KEYS);
            for (var key : keys) {
                documents.update(key, view);
                build = build.after(key);
                if (clock.getAsLong() - untilNanos >= 0) {
                    return;
                }
            }
            build = keys.size() < SCAN_KEYS ? build.nextBucket() : build;
            phase = build.isDone() ? Phase.BUILT : Phase.BUILDING;
            if (clock.getAsLong() - untilNanos >= 0) {
                return;
            }
        }
    }

    /**
     * Refreshes an index that is built and has no pending keys.
     *
     * @return false if hash fields have expired, whose keys are now pending
     */
    boolean refresh(ReplicaView view) {
        Invariant.check(phase == Phase.BUILT && !hasPending(), "an incomplete index is made visible");
        documents.refresh();
        documents.staleKeys(view.nowMillis()).forEach(key -> changed(view.index() + 1, key, false));
        return !hasPending();
    }

    void commit() {
        Invariant.check(phase != Phase.UNVERIFIED, "an index is committed before its files are verified");
        documents.commit(build);
        isDirty = false;
        long firstKey =
                pending.isEmpty() ? NONE : pending.values().iterator().next().since();
        uncommittedFrom = Math.min(
                firstKey, deletions.isEmpty() ? NONE : deletions.element().since());
    }

    /** Frees the memory of the documents, without losing work. */
    void close() {
        if (phase != Phase.UNVERIFIED) {
            commit();
        }
        documents.close();
    }

    /** Has the files verified again before their next use. */
    void suspect() {
        close();
        phase = Phase.UNVERIFIED;
    }
}
