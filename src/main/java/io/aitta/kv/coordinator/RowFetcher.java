package io.aitta.kv.coordinator;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.coordinator.WantedRows.Range;
import io.aitta.kv.coordinator.WantedRows.Read;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;

/**
 * Fetches the rows that one {@link WaitingAttempt} misses, and decides which other rows come with the same response:
 *
 * <ul>
 *   <li>If the missing row was declared or guessed, the next rows that were declared or guessed.
 *   <li>Otherwise, once a partition has caused many round trips, the locked rows on both sides of the missing row. Those
 *       are the other elements of its collection, and in a partition that is locked as a whole also the keys with similar names.
 * </ul>
 *
 * <p>Not thread-safe.
 */
final class RowFetcher {
    /** A small request gains nothing from reading ahead, which may have to skip the tombstones of a queue. */
    private static final int ROUND_TRIPS_BEFORE_READ_AHEAD = 16;

    /**
     * The rows to read ahead on each side of a missing row. Reading them takes about as long as a round trip, so a
     * useless read-ahead at most doubles the cost of a fetch.
     */
    private static final int READ_AHEAD_ROWS = 128;

    private static final int READ_AHEAD_BYTES = 32 << 10;

    private final RowSource source;
    private final TurnRows rows;
    private final LongSupplier clock;
    private final LongSupplier nanosLeft;
    private final Runnable claimMemory;

    /** The reads from other nodes so far, by partition. */
    private final Multiset<Integer> roundTrips = HashMultiset.create();

    /**
     * @param nanosLeft how much longer the attempt may run
     * @param claimMemory is called after each response, and may throw {@link io.aitta.kv.space.WorkMemory.Exhausted}
     */
    RowFetcher(RowSource source, TurnRows rows, LongSupplier clock, LongSupplier nanosLeft, Runnable claimMemory) {
        this.source = source;
        this.rows = rows;
        this.clock = clock;
        this.nanosLeft = nanosLeft;
        this.claimMemory = claimMemory;
    }

    /** Adds a locked row to the turn's fetched rows. Returns false if the partition is down, or the time is up. */
    boolean fetch(LockSet lockSet, byte[] rowKey) {
        var key = UnsafeByteOperations.unsafeWrap(rowKey);
        return send(
                lockSet,
                lockSet.wantedRows
                        .beginningWith(key)
                        .orElseGet(() -> new Read(List.of(key), readAhead(lockSet, rowKey, rowKey))));
    }

    /** Like {@link #fetch(LockSet, byte[])}, for the beginning of a locked range: at least one row, if there is any. */
    boolean fetch(LockSet lockSet, Range range) {
        return send(lockSet, lockSet.wantedRows.beginningWith(range).orElseGet(() -> {
            var ranges =
                    readAhead(lockSet, range.from().toByteArray(), range.to().toByteArray());
            ranges.add(0, range.inOneResponse());
            return new Read(List.of(), ranges);
        }));
    }

    /** The unknown locked rows just before {@code from}, and from {@code to} on. */
    private List<Range> readAhead(LockSet lockSet, byte[] from, byte[] to) {
        var ranges = new ArrayList<Range>(3);
        // Stop reading ahead when the cache is half full, so that speculative rows do not evict those that a trial has
        // requested.
        if (roundTrips.count(lockSet.participant.id) < ROUND_TRIPS_BEFORE_READ_AHEAD || rows.fetched.isHalfFull()) {
            return ranges;
        }
        int count = Math.max(1, Math.min(READ_AHEAD_ROWS, READ_AHEAD_BYTES / rows.fetched.averageRowBytes()));
        lockSet.lockedAround(from).ifPresent(locked -> {
            Range.of(rows.fetched.gapStart(from, locked.from()), from, true, count)
                    .ifPresent(ranges::add);
            Range.of(to, rows.fetched.gapEnd(to, locked.to()), false, count).ifPresent(ranges::add);
        });
        return ranges;
    }

    private boolean send(LockSet lockSet, Read read) {
        long leftNanos = nanosLeft.getAsLong();
        if (leftNanos <= 0 || lockSet.outage() != null) {
            return false;
        }
        var message = lockSet.messageFor(read);
        if (!source.isLocal(message.partition(), message.index())) {
            roundTrips.add(message.partition());
        }
        var response = source.read(message, Math.min(leftNanos, message.timeoutNanos()));
        if (response instanceof TurnMessage.RowsRead found) {
            rows.fetched.evictIfFull();
            lockSet.receive(read, found.rows(), rows.fetched, clock.getAsLong());
            claimMemory.run();
            return lockSet.outage() == null;
        } else if (nanosLeft.getAsLong() > 0) {
            lockSet.fail(((TurnMessage.Failed) response).why(), clock.getAsLong());
        }
        return false;
    }

    int roundTrips() {
        return roundTrips.size();
    }
}
