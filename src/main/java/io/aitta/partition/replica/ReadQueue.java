package io.aitta.partition.replica;

import io.aitta.common.Exceptions;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.partition.replica.ReplicaContext.ReplicaLimits;
import io.aitta.partition.replica.cold.IoThreads;
import io.aitta.partition.replica.cold.LoadTime;
import io.aitta.partition.replica.requests.PartitionAccess.BulkReply;
import io.aitta.partition.replica.requests.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.requests.Query;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * A bounded queue of reads waiting for a replica. A read waits until {@link ReadGate} can serve it, it can be
 * forwarded to the primary, or its deadline passes. Used only by the {@link Replica} actor.
 */
final class ReadQueue {
    /**
     * How long a session read waits for entries that are already in this replica's log. Asking the primary takes about
     * as long and costs more.
     */
    static final Duration SESSION_TIMEOUT = Duration.ofMillis(10);

    private final LocalReplica local;
    private final ReplicaContext context;
    private final ReplicaLimits limits;
    /** Reads that wait for the lease, or for a primary to which they can be forwarded, in arrival order. */
    private final ArrayDeque<Replica.Read> forPrimary = new ArrayDeque<>();
    /** Session reads waiting for this replica to apply more of the log. */
    private final PriorityQueue<Replica.Read> sessions =
            new PriorityQueue<>(Comparator.comparingLong(ReadQueue::sessionIndex));

    /** The number of reads whose rows the I/O threads are loading. */
    private final AtomicInteger loading = new AtomicInteger();

    ReadQueue(LocalReplica local, ReplicaContext context) {
        this.local = local;
        this.context = context;
        this.limits = context.limits();
    }

    private static long sessionIndex(Replica.Read read) {
        return ((ReadLevel.Session) read.level()).index();
    }

    boolean isEmpty() {
        return forPrimary.isEmpty() && sessions.isEmpty();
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
        if (respond(read, local.reads().asChosen(read.level()))) {
            return;
        }
        int size = forPrimary.size() + sessions.size();
        if (size >= limits.queuedReads()) {
            read.reject(ErrorReason.OVERLOADED, "partition " + local.id() + " has " + size + " reads waiting");
        } else {
            (local.reads().isAboutToReach(read.level()) ? sessions : forPrimary).add(read);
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

    void rejectAll(ErrorReason reason, String message) {
        letSessionsWaitForPrimary();
        drainForPrimary(read -> read.reject(reason, message));
    }

    /**
     * Serves a read if this replica may. If the store cannot read a value and no other replica can, only this read is
     * rejected. The replica keeps running, because it can still order writes and read other values.
     *
     * @return whether the read was served, started or rejected
     */
    private boolean respond(Replica.Read read, ReadLevel level) {
        if (!(read.query() instanceof Query.Keys keys)) {
            return rejectingFailures(read, () -> local.resources().stalls().watch(() -> startBulk(read, level)));
        }
        try {
            Supplier<Optional<ReadGate.Reading>> fromCaches =
                    () -> local.resources().coldReads().withoutWaiting(() -> local.reads()
                            .readFirst(keys.gets(), level));
            return rejectingFailures(
                    read, () -> sendIfPresent(read, local.resources().stalls().watch(fromCaches)));
        } catch (RowReader.NotCached cold) {
            setAside(read, keys, level);
            return true;
        }
    }

    /**
     * Hands a read that has missed the caches to the I/O threads, which load its rows. The thread that finishes last
     * serves the read, and waits for the disk if a row is still missing.
     */
    private void setAside(Replica.Read read, Query.Keys keys, ReadLevel level) {
        if (loading.get() >= limits.queuedReads()) {
            read.reject(
                    ErrorReason.OVERLOADED,
                    "partition " + local.id() + " has " + limits.queuedReads() + " reads waiting for the disk");
            return;
        }
        loading.incrementAndGet();
        var trials = local.trials().ofReads(keys.gets());
        var time = LoadTime.until(read.deadlineNanos(), local::nowNanos);
        local.loadRows(trials, IoThreads.Priority.REQUEST, time, () -> {
            loading.decrementAndGet();
            if (read.isLate(local.nowNanos())) {
                read.reject(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed while the read waited for the disk");
            } else if (!rejectingFailures(
                    read, () -> sendIfPresent(read, local.reads().readFirst(keys.gets(), level)))) {
                requeue(read);
            }
        });
    }

    private static boolean sendIfPresent(Replica.Read read, Optional<ReadGate.Reading> found) {
        found.ifPresent(values -> send(read, values));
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
            var rejection = local.reads().unreadable(failure);
            read.reject(rejection.reason(), rejection.message());
            return true;
        }
    }

    /**
     * Starts a read in {@link BulkReader}, and returns whether it was started. The callbacks run on other threads, so
     * they must not touch the queues.
     */
    private boolean startBulk(Replica.Read read, ReadLevel level) {
        long freshIndex = local.reads()
                .read(ReadLevel.STRONG, leased -> local.progress().newestIndex(), unused -> {})
                .orElse(0L);
        Consumer<Optional<BulkReply>> then =
                result -> result.ifPresentOrElse(reply -> send(read, freshIndex, reply), () -> requeue(read));
        return context.bulkReads().tryStart(local, read.query(), level, read.deadlineNanos(), then);
    }

    /**
     * Submits a read again, after the replica has lost the right to serve it. The read is sent through Cluster Sharding
     * and not straight to the actor, because this replica may have stopped.
     */
    private void requeue(Replica.Read read) {
        if (read.hops() < Replica.MAX_HOPS) {
            read.forward(context.refs().of(local.id(), local.node()));
        } else {
            read.reject(ErrorReason.NO_PRIMARY, "no replica of " + local.id() + " stayed fresh enough during the read");
        }
    }

    private static void send(Replica.Read read, long freshIndex, BulkReply reply) {
        read.replyTo().tell(new Replica.ReadResult(read.correlation(), freshIndex, reply));
    }

    private static void send(Replica.Read read, ReadGate.Reading reading) {
        read.replyTo()
                .tell(new Replica.ReadValues(
                        read.correlation(), reading.index(), reading.strong(), List.copyOf(reading.outcomes())));
    }
}
