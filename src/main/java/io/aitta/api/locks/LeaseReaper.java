package io.aitta.api.locks;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import com.google.protobuf.ByteString;
import io.aitta.api.leases.LeaseService;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.Claim;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.jspecify.annotations.Nullable;

/**
 * Ends the leases of crashed holders, of keys and of locks alike. Each node with a replica of {@code _meta} runs one. Like a lock's waiter, it
 * measures a lease from the time at which it first saw the record's version, so a restart makes a lease longer, and never shorter.
 *
 * <p>A forced recovery or a failover loses the lease records. The reapers then store how much time has passed since. Until that
 * exceeds its lease, {@link RecordWaiters} grants no lock, and no key of a lease is deleted.
 *
 * <p>Deterministic, and not thread-safe.
 */
public final class LeaseReaper {
    /** Limits the attempts in flight. Further leases wait for a later pass. */
    private static final int MAX_ATTEMPTS = 1_000;

    /** The time for an attempt to end a lease, before this node or another begins the next one. */
    private static final long RETRY_NANOS = SECONDS.toNanos(2);

    /** After this time, a table that the node does not know has been dropped, and is not just newer than the node's topology. */
    private static final long DROPPED_NANOS = SECONDS.toNanos(60);

    static final ByteString RECOVERY_AGES = LockKeys.LEASES.concat(ByteString.copyFromUtf8("/since-recovery-"));

    private record Seen(long version, long nanos) {}

    private record Attempt(CompletableFuture<?> result, long nanos) {}

    /** @param nanos a time by which the recovery had happened */
    private record Recovery(int number, long nanos) {}

    private Map<ByteString, Seen> seen = Map.of();

    /** The attempts that are in flight or recent, by the keys of their records. */
    private final Map<ByteString, Attempt> attempts = new HashMap<>();

    /** Null if {@code _meta} has had no recovery. */
    private @Nullable Recovery recovery;

    /** The key in {@code _meta} with a lower bound of the milliseconds since a recovery. A missing key means 0. */
    static ByteString ageKey(int recovery) {
        return RECOVERY_AGES.concat(ByteString.copyFromUtf8(Integer.toString(recovery)));
    }

    /**
     * Runs one pass. A later one repeats whatever fails, and need not wait for the result.
     *
     * @param rows the keys that begin with {@link LockKeys#LEASES}, however stale
     * @param nowNanos on a monotonic clock, after the rows were read
     * @param recoveries those of {@code _meta}
     */
    public CompletableFuture<Void> reap(
            List<Row> rows, long nowNanos, int recoveries, Leases locks, KeyLeases keyLeases) {
        attempts.values().removeIf(attempt -> attempt.result.isDone() && nowNanos - attempt.nanos >= RETRY_NANOS);
        long inFlight = attempts.values().stream()
                .filter(attempt -> !attempt.result.isDone())
                .count();
        long ageMillis = recoveries == 0 ? Long.MAX_VALUE : storedAge(rows, recoveries);
        var writes = new ArrayList<CompletableFuture<?>>();
        var stillSeen = new HashMap<ByteString, Seen>();
        for (Row row : rows) {
            if (row.key().startsWith(LeaseRecord.USED_BYTES)) {
                if (LeaseRecord.numberIn(valueOf(row)) == 0) {
                    writes.add(locks.run()
                            .apply(LeaseRecord.removalOfZero(row.key()))
                            .toCompletableFuture());
                }
            } else if (!row.key().startsWith(RECOVERY_AGES)) {
                Seen before = seen.get(row.key());
                long version = row.value().version();
                Seen since = before != null && before.version == version ? before : new Seen(version, nowNanos);
                stillSeen.put(row.key(), since);
                var record = new Unchanged(
                        LockKeys.ofLease(row.key()), LockKeys.claimIn(valueOf(row)), version, nowNanos - since.nanos);
                if (record.isDue(ageMillis)
                        && inFlight + writes.size() < MAX_ATTEMPTS
                        && !attempts.containsKey(row.key())) {
                    var result = record.end(locks, keyLeases, recoveries).toCompletableFuture();
                    attempts.put(row.key(), new Attempt(result, nowNanos));
                    writes.add(result);
                }
            }
        }
        seen = stillSeen;
        if (ageMillis < LeaseService.MAX_MILLIS) {
            writes.add(storeAge(recoveries, ageMillis, nowNanos, locks));
        }
        return CompletableFuture.allOf(writes.toArray(CompletableFuture<?>[]::new));
    }

    /** A record that has had a version for at least this many nanoseconds. */
    private record Unchanged(LockKeys keys, Claim claim, long version, long nanos) {
        /** A lock of release 0.6.0 can have any name, and that must not stop the reaper. */
        private boolean isOfLock() {
            return !keys.isOfLease();
        }

        boolean isDue(long millisSinceRecovery) {
            boolean isOver = nanos >= MILLISECONDS.toNanos(claim.getLeaseMillis());
            if (isOfLock()) {
                return isOver;
            }
            return (KeyLeases.hasEnded(claim) ? nanos >= RETRY_NANOS : isOver)
                    && millisSinceRecovery >= claim.getLeaseMillis();
        }

        CompletionStage<?> end(Leases locks, KeyLeases keyLeases, int recoveries) {
            return isOfLock()
                    ? locks.expire(keys, claim, version)
                    : keyLeases.expire(keys, claim, version, recoveries, nanos >= DROPPED_NANOS);
        }
    }

    private static long storedAge(List<Row> rows, int recovery) {
        ByteString key = ageKey(recovery);
        return rows.stream()
                .filter(row -> row.key().equals(key))
                .mapToLong(row -> LeaseRecord.numberIn(valueOf(row)))
                .findAny()
                .orElse(0);
    }

    private static ByteString valueOf(Row row) {
        return ByteString.copyFrom(row.value().bytes());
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
                        .addThenOperations(LockKeys.set(key.key(), age))
                        .build())
                .toCompletableFuture();
    }
}
