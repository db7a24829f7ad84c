package io.aitta.api.locks;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.aitta.api.ApiException;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The keys of a lock, as a node has last read them.
 *
 * @param key the lock's own key
 * @param lease its lease record
 * @param tableBytes the size of all lease records of its table
 * @param millisSinceRecovery for how long at least no lease record has been lost
 */
record LockView(
        ResponseHeader header,
        Holding key,
        Holding lease,
        long tableBytes,
        long millisSinceRecovery,
        TransactionResult queue,
        WaitingLine line) {
    /**
     * One version of a key that has a claim, or a missing key.
     *
     * @param seenNanos when the node first got this version. That is later than the time at which the holder sent its write
     * @param blocksMillis for how long after that time the claim keeps the lock
     */
    record Holding(long version, Optional<Claim> claim, long seenNanos, long blocksMillis) {
        private static Holding of(TransactionResult read, boolean counts, @Nullable Holding before, long nowNanos) {
            Optional<Claim> claim = LockKeys.claimIn(read);
            boolean isSame = before != null && before.version == read.getVersion() && before.claim.equals(claim);
            return new Holding(
                    read.getVersion(),
                    claim,
                    before != null && isSame ? before.seenNanos : nowNanos,
                    counts ? leaseMillisOf(claim) : 0);
        }

        boolean has(Claim other) {
            return claim.equals(Optional.of(other));
        }

        long nanosUntilFree(long nowNanos) {
            return MILLISECONDS.toNanos(blocksMillis) - (nowNanos - seenNanos);
        }

        /** A holder renews after a fifth of its lease, so one that has not done so after half of it is probably gone. */
        long nanosUntilOverdue(long nowNanos) {
            return nanosUntilFree(nowNanos) - MILLISECONDS.toNanos(blocksMillis) / 2;
        }
    }

    /**
     * @param table ends with the reads of the lock's key and of its queue
     * @param meta the response to {@link LeaseRecord#read}
     * @throws ApiException if the key holds other data
     */
    static LockView of(TransactionResponse table, TransactionResponse meta, @Nullable LockView before, long nowNanos) {
        TransactionResult key = table.getResults(table.getResultsCount() - 2);
        TransactionResult queue = table.getResults(table.getResultsCount() - 1);
        return new LockView(
                table.getHeader(),
                Holding.of(key, !LockKeys.needsLease(key), before == null ? null : before.key, nowNanos),
                Holding.of(meta.getResults(0), true, before == null ? null : before.lease, nowNanos),
                LeaseRecord.numberIn(meta.getResults(1).getValue()),
                meta.getResultsCount() == 2
                        ? Long.MAX_VALUE
                        : LeaseRecord.numberIn(meta.getResults(2).getValue()),
                queue,
                new WaitingLine(queue.getValue().toStringUtf8()));
    }

    private static long leaseMillisOf(Optional<Claim> claim) {
        return claim.map(Claim::getLeaseMillis).orElse(0L);
    }

    /** The key whose version shows whether the holder still renews. */
    Holding holder() {
        return lease.claim.isPresent() ? lease : key;
    }

    boolean isHeldBy(Claim claim) {
        return key.has(claim) || lease.has(claim);
    }

    /**
     * Whether no other claim can still be in use. A holder whose record was lost in a recovery has the lease in the lock's key. If
     * that was lost too, the lease of the new claim stands in for it.
     */
    boolean isFreeFor(Claim claim, long nowNanos) {
        return (key.has(claim) || key.nanosUntilFree(nowNanos) <= 0)
                && (lease.has(claim) || lease.nanosUntilFree(nowNanos) <= 0)
                && (lease.claim.isPresent()
                        || millisSinceRecovery >= Math.max(claim.getLeaseMillis(), leaseMillisOf(key.claim)));
    }
}
