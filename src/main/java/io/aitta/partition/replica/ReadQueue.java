package io.aitta.partition.replica;

import io.aitta.common.Exceptions;
import io.aitta.kv.ReadTime;
import io.aitta.kv.Seals;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.cold.IoThreads;
import io.aitta.partition.replica.cold.PrefetchTime;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.platform.metrics.TransactionMetrics;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * A bounded queue of reads waiting for a replica. A read waits until {@link ReadGate} can serve it, it can be
 * forwarded to the primary, or its deadline passes. Used only by the replica's actor.
 */
final class ReadQueue {
    /**
     * How long a session read waits for entries that are already in this replica's log. Asking the primary takes about
     * as long and costs more.
     */
    static final Duration SESSION_TIMEOUT = Duration.ofMillis(10);

    /**
     * How long a read of several keys waits for a locked key. The router may have coalesced the reads of different
     * clients into it, and these must not all wait for one long lock. After the rejection, the router sends each
     * client's read again separately.
     */
    private static final long SHARED_LOCK_WAIT_NANOS = Duration.ofMillis(100).toNanos();

    private final LocalReplica local;
    private final ReplicaRefs refs;
    private final BulkReader bulkReads;
    private final ColdReads coldReads;
    private final TransactionMetrics transactions;
    private final ReplicaLimits limits;
    /** Reads that wait for the lease, or for a primary to which they can be forwarded, in arrival order. */
    private final ArrayDeque<Replica.Read> forPrimary = new ArrayDeque<>();
    /** Session reads waiting for this replica to apply more of the log. */
    private final PriorityQueue<Replica.Read> sessions =
            new PriorityQueue<>(Comparator.comparingLong(ReadQueue::sessionIndex));

    /** Reads that wait at the primary for the release of a lock, in arrival order. */
    private final ArrayDeque<Replica.Read> atLock = new ArrayDeque<>();
    /**
     * The locks that existed when the reads in {@link #atLock} were tried. These reads are tried again only when the
     * locks have changed.
     */
    private LockedKeys triedLocks = LockedKeys.NONE;

    /** Reads that wait at the primary for the next log entry, in arrival order: see {@link ReadTime}. */
    private final ArrayDeque<Replica.Read> atExpiry = new ArrayDeque<>();
    /** The applied index before the first read in {@link #atExpiry} was tried. */
    private long triedIndex;

    /** The number of reads whose rows the I/O threads are prefetching. */
    private final AtomicInteger prefetching = new AtomicInteger();

    ReadQueue(
            LocalReplica local,
            ReplicaLimits limits,
            ReplicaRefs refs,
            BulkReader bulkReads,
            ColdReads coldReads,
            TransactionMetrics transactions) {
        this.local = local;
        this.refs = refs;
        this.bulkReads = bulkReads;
        this.coldReads = coldReads;
        this.transactions = transactions;
        this.limits = limits;
    }

    private static long sessionIndex(Replica.Read read) {
        return ((ReadLevel.Session) read.level()).index();
    }

    boolean isEmpty() {
        return forPrimary.isEmpty() && sessions.isEmpty() && atLock.isEmpty() && atExpiry.isEmpty();
    }

    /** Whether reads wait for a log entry with a later time. The caller must see to it that one is proposed. */
    boolean waitsForEntry() {
        return !atExpiry.isEmpty();
    }

    boolean sessionsWait() {
        return !sessions.isEmpty();
    }

    /** Serves, rejects or queues an incoming read. */
    void onRead(Replica.Read read) {
        if (read.isLate(local.nowNanos())) {
            rejectLate(read);
            return;
        }
        if (respond(read, local.reads().permissions().asChosen(read.level()))) {
            return;
        }
        int size = forPrimary.size() + sessions.size();
        if (size >= limits.queuedReads()) {
            read.reject(ErrorReason.OVERLOADED, "partition " + local.id() + " has " + size + " reads waiting");
        } else {
            (local.reads().permissions().isAboutToReach(read.level()) ? sessions : forPrimary).add(read);
        }
    }

    private static void rejectLate(Replica.Read read) {
        read.reject(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the read was begun");
    }

    /** Serves session reads that this replica has caught up with. */
    void serveSessions() {
        long reached = local.appliedIndex();
        while (!sessions.isEmpty() && sessionIndex(sessions.peek()) <= reached) {
            var read = sessions.remove();
            if (!respond(read, read.level())) {
                forPrimary.add(read);
            }
        }
    }

    /**
     * Serves all waiting reads as the primary.
     *
     * @return false if the lease has to be renewed first
     */
    boolean serveAll() {
        letSessionsWaitForPrimary();
        if (!atLock.isEmpty() && !local.reads().lockedKeys().message().equals(triedLocks.message())) {
            tryAgain(atLock);
        }
        if (!atExpiry.isEmpty() && local.appliedIndex() != triedIndex) {
            tryAgain(atExpiry);
        }
        try {
            return serveInOrder();
        } finally {
            local.readsWaitAtLock = !atLock.isEmpty();
        }
    }

    /** Moves the reads that have waited at a lock or an expiry to the front of {@link #forPrimary}. */
    private void tryAgain(ArrayDeque<Replica.Read> waiting) {
        while (!waiting.isEmpty()) {
            forPrimary.addFirst(waiting.removeLast());
        }
    }

    private boolean serveInOrder() {
        while (!forPrimary.isEmpty()) {
            var read = forPrimary.peekFirst();
            if (read.isLate(local.nowNanos())) {
                rejectLate(read);
            } else if (!respond(read, read.level())) {
                return false;
            }
            forPrimary.removeFirst();
        }
        return true;
    }

    /** The hop count of the first read that is waiting for a primary; 0 if there is none. */
    int hopsOfFirst() {
        return forPrimary.isEmpty() ? 0 : forPrimary.peekFirst().hops();
    }

    /**
     * Moves all session reads to {@link #forPrimary}, because this replica is the primary or will apply no more
     * entries.
     */
    void letSessionsWaitForPrimary() {
        forPrimary.addAll(sessions);
        sessions.clear();
    }

    /** Removes all reads waiting for a primary. */
    void drainForPrimary(Consumer<Replica.Read> to) {
        tryAgain(atLock);
        tryAgain(atExpiry);
        local.readsWaitAtLock = false;
        while (!forPrimary.isEmpty()) {
            to.accept(forPrimary.removeFirst());
        }
    }

    /** Rejects reads after their deadline. Session reads that have waited long enough now wait for the primary. */
    void expire(long nowNanos, String message) {
        Predicate<Replica.Read> rejectedIfLate = read -> {
            boolean isLate = read.isLate(nowNanos);
            if (isLate) {
                read.reject(ErrorReason.NO_PRIMARY, message);
            }
            return isLate;
        };
        atLock.removeIf(read -> rejectIfLateAtLock(read, nowNanos));
        local.readsWaitAtLock = !atLock.isEmpty();
        atExpiry.removeIf(read -> rejectIfLateAtExpiry(read, nowNanos));
        forPrimary.removeIf(rejectedIfLate);
        sessions.removeIf(rejectedIfLate);
        sessions.removeIf(read -> {
            boolean hasTimedOut = nowNanos - read.sinceNanos() >= SESSION_TIMEOUT.toNanos();
            if (hasTimedOut) {
                forPrimary.add(read);
            }
            return hasTimedOut;
        });
    }

    private static boolean rejectIfLateAtLock(Replica.Read read, long nowNanos) {
        boolean isShared =
                read.query() instanceof Query.Keys keys && keys.gets().size() > 1;
        boolean isLate = read.isLate(nowNanos) || isShared && nowNanos - read.sinceNanos() >= SHARED_LOCK_WAIT_NANOS;
        if (isLate) {
            read.reject(new Rejection(RejectionCause.LOCK_WAIT_ENDED, KeyLocked.TIMEOUT_MESSAGE));
        }
        return isLate;
    }

    private static boolean rejectIfLateAtExpiry(Replica.Read read, long nowNanos) {
        boolean isLate = read.isLate(nowNanos);
        if (isLate) {
            read.reject(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the expiry of a key was logged");
        }
        return isLate;
    }

    /** Rejects the reads that wait for a log entry, because none can be written. */
    void rejectAtExpiry(ErrorReason reason, String why) {
        while (!atExpiry.isEmpty()) {
            atExpiry.removeFirst().reject(reason, "a key has expired, and that cannot be logged: " + why);
        }
    }

    void rejectAll(ErrorReason reason, String message) {
        letSessionsWaitForPrimary();
        drainForPrimary(read -> read.reject(reason, message));
    }

    /**
     * Serves a read if this replica may. If the store cannot read a value and no other replica can, only this read is
     * rejected. The replica keeps running, because it can still order writes and read other values.
     *
     * @return whether the read was served, started or rejected, or waits at a lock or an expiry
     */
    private boolean respond(Replica.Read read, ReadLevel level) {
        if (local.reads().permissions().isSealedFor(level)) {
            read.reject(ErrorReason.TABLE_PAUSED, Seals.message(SealLevel.SEAL_LEVEL_ALL));
            return true;
        }
        var locksBefore = local.reads().lockedKeys();
        if (local.reads().waitsForLock(read.query(), level)) {
            return waitAtLock(read, locksBefore);
        }
        long indexBefore = local.appliedIndex();
        long nowMillis = local.millisAt(read.sinceNanos());
        if (local.reads().waitsForEntry(read.query(), level, nowMillis)) {
            return waitAtExpiry(read, indexBefore);
        }
        if (!(read.query() instanceof Query.Keys keys)) {
            return rejectingFailures(read, () -> local.callStore(() -> startBulk(read, level)));
        }
        try {
            Supplier<Optional<ReadGate.Result>> fromCaches =
                    () -> coldReads.withoutWaiting(() -> local.reads().readFirst(keys.gets(), level, nowMillis));
            return rejectingFailures(read, () -> sendIfPresent(read, local.callStore(fromCaches)));
        } catch (RowReader.NotCached cold) {
            setAside(read, keys, level);
            return true;
        } catch (KeyLocked locked) {
            return locked.isByExpiry() ? waitAtExpiry(read, indexBefore) : waitAtLock(read, locksBefore);
        }
    }

    /** @return false if this replica is not the primary */
    private boolean waitAtExpiry(Replica.Read read, long indexBefore) {
        if (!local.isPrimary()) {
            return false;
        }
        if (atExpiry.size() >= limits.queuedReads()) {
            read.reject(
                    ErrorReason.OVERLOADED, "partition " + local.id() + " has " + atExpiry.size() + " reads waiting");
            return true;
        }
        if (atExpiry.isEmpty()) {
            triedIndex = indexBefore;
        }
        atExpiry.add(read);
        return true;
    }

    /**
     * Queues a read that needs a locked key, if this replica is the primary. Any other replica forwards the read to the
     * primary, which is the first to learn that the lock is released, and can make the coordinator leave a gap between
     * two turns.
     *
     * @param locksBefore the locks before the read was tried
     * @return false if this replica is not the primary
     */
    private boolean waitAtLock(Replica.Read read, LockedKeys locksBefore) {
        if (!local.isPrimary()) {
            return false;
        }
        if (atLock.size() >= limits.queuedReads()) {
            read.reject(
                    ErrorReason.OVERLOADED,
                    "partition " + local.id() + " has " + atLock.size() + " reads waiting for locked keys");
            return true;
        }
        if (atLock.isEmpty()) {
            triedLocks = locksBefore;
        }
        atLock.add(read);
        local.readsWaitAtLock = true;
        transactions.lockWaited(local.id());
        return true;
    }

    /**
     * Hands a read that has missed the caches to the I/O threads, which prefetch its rows. The thread that finishes
     * last serves the read, and waits for the disk if a row is still missing.
     */
    private void setAside(Replica.Read read, Query.Keys keys, ReadLevel level) {
        if (prefetching.get() >= limits.queuedReads()) {
            read.reject(
                    ErrorReason.OVERLOADED,
                    "partition " + local.id() + " has " + limits.queuedReads() + " reads waiting for the disk");
            return;
        }
        prefetching.incrementAndGet();
        var trials = local.trials().ofReads(keys.gets());
        var time = PrefetchTime.until(read.deadlineNanos(), local::nowNanos);
        coldReads.prefetch(local.rowSource(), trials, IoThreads.Priority.REQUEST, time, () -> {
            prefetching.decrementAndGet();
            if (read.isLate(local.nowNanos())) {
                read.reject(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed while the read waited for the disk");
            } else if (!rejectingFailures(read, () -> sendIfPresent(read, readUnlessLocked(read, keys, level)))) {
                requeue(read);
            }
        });
    }

    private Optional<ReadGate.Result> readUnlessLocked(Replica.Read read, Query.Keys keys, ReadLevel level) {
        try {
            return local.reads().readFirst(keys.gets(), level, local.millisAt(read.sinceNanos()));
        } catch (KeyLocked locked) {
            return Optional.empty();
        }
    }

    private boolean sendIfPresent(Replica.Read read, Optional<ReadGate.Result> found) {
        found.ifPresent(values -> local.respond(read, values, () -> requeue(read)));
        return found.isPresent();
    }

    /**
     * Runs {@code serve} and returns its result. If it fails, rejects the read and returns true, because the read then
     * has its response. Thread-safe.
     */
    private boolean rejectingFailures(Replica.Read read, BooleanSupplier serve) {
        try {
            return serve.getAsBoolean();
        } catch (WrongPartition wrong) {
            read.reject(ErrorReason.WRONG_PARTITION, Exceptions.messageOf(wrong));
            return true;
        } catch (WorkMemory.Exhausted busy) {
            read.reject(ErrorReason.OVERLOADED, WorkMemory.Exhausted.MESSAGE);
            return true;
        } catch (StoreException failure) {
            read.reject(local.reads().unreadable(failure));
            return true;
        }
    }

    /**
     * Starts a read in {@link BulkReader}, and returns whether it was started. The callbacks run on other threads, so
     * they must not touch the queues.
     */
    private boolean startBulk(Replica.Read read, ReadLevel level) {
        long freshIndex = local.reads()
                .permissions()
                .read(ReadLevel.LEASE, leased -> local.progress().newestIndex(), _ -> {})
                .orElse(0L);
        Consumer<Optional<BulkReply>> then =
                result -> result.ifPresentOrElse(reply -> send(read, freshIndex, reply), () -> requeue(read));
        return bulkReads.tryStart(local, read.query(), level, read.deadlineNanos(), then);
    }

    /**
     * Submits a read again, after the replica has lost the right to serve it. The read is sent through Cluster Sharding
     * and not straight to the actor, because this replica may have stopped.
     */
    private void requeue(Replica.Read read) {
        if (read.hops() < Replica.MAX_HOPS) {
            read.forward(refs.of(local.id(), local.node()));
        } else {
            read.reject(ErrorReason.NO_PRIMARY, "no replica of " + local.id() + " stayed fresh enough during the read");
        }
    }

    private static void send(Replica.Read read, long freshIndex, BulkReply reply) {
        read.replyTo().tell(new Replica.ReadResult(read.correlation(), freshIndex, reply));
    }
}
