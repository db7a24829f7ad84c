package io.aitta.kv;

import io.aitta.common.Invariant;
import io.aitta.kv.types.HashValue;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import java.util.List;
import java.util.function.BooleanSupplier;

/**
 * Makes writers pay for expiry: for each key or field that they give an expiry time, the following entries remove two
 * expired keys or fields, if there are any, before they accept further operations that write expiry times. So no write
 * rate can make expired keys pile up. Operations that write no expiry time can go into the same entries as the
 * removals, unless they are queued behind an operation that has to wait. Not thread-safe.
 */
final class ExpiryDebt {
    /**
     * How many expired keys must be removed for each expiry time that is written. More than one, so that a backlog of
     * expired keys shrinks while clients write.
     */
    private static final int REMOVALS_PER_WRITE = 2;

    /**
     * A removal of expired keys runs only when this many are owed, because each search for expired keys looks at all
     * buckets. The partition's writes wait for a removal, so under light traffic it stays about this small.
     */
    private static final int MIN_REMOVALS = 128;

    /** The limit of one removal. Only large entries, which heavy traffic causes, incur so much debt at once. */
    private static final int MAX_REMOVALS = 2_000;

    /**
     * While the rows of the expired keys are being prefetched, writes of expiry times continue until
     * {@link #owedRemovals} reaches this number. The removal then runs, even if it has to wait for the disk.
     */
    private static final int MAX_OWED_REMOVALS = 10 * MAX_REMOVALS;

    /** If a removal of expired keys still misses rows after this many prefetches in a row, it waits for the disk. */
    private static final int MAX_REMOVAL_PREFETCHES = 2;

    /** Which operations of requests an entry accepts. */
    enum Admission {
        ALL,
        /** A removal is still due. The entry ends before the first operation that writes an expiry time. */
        WITHOUT_EXPIRY_TIMES,
        /** A removal is still due, and evaluating the requests would be in vain. */
        NOTHING
    }

    private final Deferral deferral;

    /**
     * How many expired keys or fields must still be removed to pay for the expiry times that have been written.
     * Invariant: never negative.
     */
    private long owedRemovals;

    /**
     * Whether an operation was postponed until the owed removals are done. Until then, entries contain no requests, so
     * that the operation is not evaluated again and again.
     */
    private boolean isWriterWaiting;

    /**
     * How many prefetches were started for the next removal of expired keys. {@link #isRemovalPrefetched} tells whether
     * the last prefetch has finished.
     */
    private int removalPrefetches;

    private BooleanSupplier isRemovalPrefetched = () -> true;

    ExpiryDebt(Deferral deferral) {
        this.deferral = deferral;
    }

    static long expiryTimesIn(List<Change> changes) {
        long times = 0;
        for (var change : changes) {
            times += (change.getExpiresAtMillis() == 0 ? 0 : 1) + HashValue.timesIn(change);
        }
        return times;
    }

    /** Adds the debt for the changes of a complete entry. */
    void incur(List<Change> changes) {
        owedRemovals += expiryTimesIn(changes) * REMOVALS_PER_WRITE;
    }

    /** Adds a removal of expired keys to a new entry if one is due, and returns what else the entry accepts. */
    Admission payInto(EntryBuilder entry) {
        if (isRemovalDue() && !entry.hasDelivery()) {
            removeExpired(entry);
        }
        if (!isRemovalDue()) {
            isWriterWaiting = false;
            return Admission.ALL;
        }
        return entry.hasRemoval() && !isWriterWaiting ? Admission.WITHOUT_EXPIRY_TIMES : Admission.NOTHING;
    }

    /** Keeps requests out of the following entries until the owed removals are done. */
    void postponeRequests() {
        isWriterWaiting = true;
    }

    private boolean isRemovalDue() {
        return owedRemovals >= MAX_OWED_REMOVALS || owedRemovals >= MIN_REMOVALS && isRemovalPrefetched.getAsBoolean();
    }

    private void removeExpired(EntryBuilder entry) {
        int limit = (int) Math.min(owedRemovals, MAX_REMOVALS);
        var removal = Operation.newBuilder()
                .setRemoveExpired(RemoveExpiredOperation.newBuilder().setLimit(limit))
                .build();
        var execution =
                entry.execute(removal, removalPrefetches < MAX_REMOVAL_PREFETCHES && owedRemovals < MAX_OWED_REMOVALS);
        if (execution instanceof Delayed delayed) {
            if (delayed.reason() == WriteDelay.COLD_ROWS) {
                removalPrefetches++;
                // Prefetch the rows for a removal of the maximum size, because the debt keeps growing during the
                // prefetch.
                isRemovalPrefetched = deferral.prefetch(Operations.removeExpired(MAX_REMOVALS));
            }
            return;
        }
        removalPrefetches = 0;
        if (!(execution instanceof Execution.Completed ran)) {
            Invariant.checkKind(execution, execution instanceof Execution.Failed);
            // A removal that fails must not block the writers for ever.
            owedRemovals = 0;
            return;
        }
        int lookedAt = ran.outcome().getRemoveExpired().getLookedAt();
        Invariant.check(
                lookedAt <= owedRemovals, "a removal pays for %d keys, but %d are owed", lookedAt, owedRemovals);
        boolean mayBeMore = lookedAt == limit || lookedAt > 0 && entry.shouldYield();
        owedRemovals = mayBeMore ? owedRemovals - lookedAt : 0;
        entry.commit();
        if (lookedAt > 0) {
            entry.countRemoval();
        }
    }
}
