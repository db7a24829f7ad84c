package io.aitta.api.locks;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.Claim;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Frees the locks of crashed holders while nobody waits for them. Each node with a replica of {@code _meta} runs one. Like a waiter, it
 * measures a lease from the time at which it first saw the record's version, so a restart makes a lease longer, and never shorter.
 *
 * <p>A forced recovery or a failover loses the lease records. The reapers then store how much time has passed since, and
 * {@link LockWaiters} grants no lock until that exceeds its lease.
 *
 * <p>Deterministic, and not thread-safe.
 */
public final class LeaseReaper {
    /** Limits the transactions in flight. Further leases wait for a later pass. */
    private static final int MAX_EXPIRED_PER_PASS = 1_000;

    private static final ByteString RECOVERY_AGES = LockKeys.LEASES.concat(ByteString.copyFromUtf8("/since-recovery-"));

    private record Seen(long version, long nanos) {}

    /** @param nanos a time by which the recovery had happened */
    private record Recovery(int number, long nanos) {}

    private Map<ByteString, Seen> seen = Map.of();

    /** Null if {@code _meta} has had no recovery. */
    private @Nullable Recovery recovery;

    /** The key in {@code _meta} with a lower bound of the milliseconds since a recovery. A missing key means 0. */
    static ByteString ageKey(int recovery) {
        return RECOVERY_AGES.concat(ByteString.copyFromUtf8(Integer.toString(recovery)));
    }

    /**
     * Runs one pass. The next one repeats whatever fails.
     *
     * @param rows the keys that begin with {@link LockKeys#LEASES}, however stale
     * @param nowNanos on a monotonic clock, after the rows were read
     * @param recoveries those of {@code _meta}
     */
    public CompletableFuture<Void> reap(List<Row> rows, long nowNanos, int recoveries, Leases leases) {
        var writes = new ArrayList<CompletableFuture<?>>();
        var stillSeen = new HashMap<ByteString, Seen>();
        long storedAgeMillis = 0;
        for (Row row : rows) {
            var value = ByteString.copyFrom(row.value().bytes());
            if (row.key().startsWith(RECOVERY_AGES)) {
                storedAgeMillis = row.key().equals(ageKey(recoveries)) ? LeaseRecord.numberIn(value) : storedAgeMillis;
                continue;
            } else if (row.key().startsWith(LeaseRecord.USED_BYTES)) {
                if (LeaseRecord.numberIn(value) == 0) {
                    writes.add(leases.run()
                            .apply(LeaseRecord.removalOfZero(row.key()))
                            .toCompletableFuture());
                }
                continue;
            }
            Seen before = seen.get(row.key());
            long version = row.value().version();
            Seen since = before != null && before.version == version ? before : new Seen(version, nowNanos);
            stillSeen.put(row.key(), since);
            Claim claim = LockKeys.claimIn(value);
            if (nowNanos - since.nanos >= MILLISECONDS.toNanos(claim.getLeaseMillis())
                    && writes.size() < MAX_EXPIRED_PER_PASS) {
                writes.add(leases.expire(LockKeys.ofLease(row.key()), claim, version)
                        .toCompletableFuture());
            }
        }
        seen = stillSeen;
        if (recoveries > 0 && storedAgeMillis < LockService.MAX_LEASE_MILLIS) {
            writes.add(storeAge(recoveries, storedAgeMillis, nowNanos, leases));
        }
        return CompletableFuture.allOf(writes.toArray(CompletableFuture<?>[]::new));
    }

    private CompletableFuture<?> storeAge(int number, long storedMillis, long nowNanos, Leases leases) {
        long nanos = nowNanos - MILLISECONDS.toNanos(storedMillis);
        if (recovery == null || recovery.number != number || nanos - recovery.nanos < 0) {
            recovery = new Recovery(number, nanos);
        }
        var key = new LockKeys(PartitionId.META.table(), ageKey(number));
        var age = ByteString.copyFromUtf8(Long.toString(NANOSECONDS.toMillis(nowNanos - recovery.nanos)));
        return leases.run()
                .apply(key.transaction()
                        .addThenOperations(LockKeys.set(key.key(), age, 0))
                        .build())
                .toCompletableFuture();
    }
}
