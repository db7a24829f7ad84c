package io.aitta.storage.journal;

import io.aitta.common.Invariant;
import io.aitta.common.SizeLimits;
import io.aitta.common.round.Handoff;
import io.aitta.common.round.Round;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The only writer of a {@link SegmentLog}. All writes that arrive during a commit go into the next one
 * together and are fsynced once, so the cost hardly grows with the number of replicas. A write never waits for others
 * to join it, and is never rejected because of a long queue: a replica would treat that as a failure of the journal.
 *
 * <p>A future succeeds only after its write is durable. If a commit fails, all writes fail until the log is repaired.
 * After a broken invariant, they fail until the node is restarted.
 *
 * <p>A commit runs on the writer's own thread, or on a replica's thread that has nothing else to do ({@link Handoff}).
 * Futures complete on the committing thread, so their callbacks must not block.
 */
final class SegmentWriter implements AutoCloseable {
    /** A group commit takes no further write once it has this size. */
    static final int GROUP_BYTES = 4 << 20;

    private static final Logger LOG = LoggerFactory.getLogger(SegmentWriter.class);
    /**
     * The maximum size of one write. A write of this size still fits in a maximum-size segment when it is added to a
     * full group commit.
     */
    private static final long MAX_WRITE_BYTES = SizeLimits.ENTRY;

    private static final long MIN_CLEANING_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    /**
     * The maximum sleep time of the writer. The writer is woken at the end of the {@link Round} that has queued a
     * write, so this bounds the delay if that round hangs.
     */
    private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final SegmentLog log;
    private final SegmentCleaner cleaner;
    private final JournalSettings settings;
    private final JournalMetrics metrics;
    private final Queue<Write<?>> queue = new ConcurrentLinkedQueue<>();
    private final Thread thread = new Thread(this::run, "aitta-journal-writer");

    /** Held by the thread that uses the log or the cleaner. That thread checks the queue again after it has unlocked. */
    private final Lock writing = new ReentrantLock();

    private final Handoff wake = new Handoff() {
        @Override
        public void run() {
            LockSupport.unpark(thread);
        }

        @Override
        public void runHere() {
            // An interrupted thread would close the segment's file by writing to it.
            if (Thread.currentThread().isInterrupted() || commitUnlessBusy()) {
                run();
            }
        }
    };

    private volatile boolean closing;
    /** The {@link System#nanoTime} at which the work in progress started; null if the writer is idle. */
    private volatile @Nullable Long busySinceNanos;

    private sealed interface State {}

    private record Writing() implements State {}

    /** A write has failed. All writes fail until a repair succeeds. */
    private record Failed(Throwable cause, long repairAtNanos) implements State {}

    /**
     * An internal error has made the index unreliable. A repair or the cleaner would act on that index, and could
     * delete live records. So the files are left alone, and all writes fail. The node's next start builds a new index
     * from the files.
     */
    private record Halted(String reason) implements State {}

    /** Invariant: {@link Halted} is a final state. */
    private volatile State state = new Writing();

    private static final class Write<T> {
        final String persistenceId;
        final long bytes;
        final Function<List<SegmentRecord>, T> change;
        final CompletableFuture<T> future = new CompletableFuture<>();

        /** Null until the change has run, and for a change without a result. */
        @Nullable
        T result;

        Write(String persistenceId, long bytes, Function<List<SegmentRecord>, T> change) {
            this.persistenceId = persistenceId;
            this.bytes = bytes;
            this.change = change;
        }

        void addTo(List<SegmentRecord> frame) {
            int before = frame.size();
            try {
                result = change.apply(frame);
            } catch (JournalException rejected) {
                frame.subList(before, frame.size()).clear();
                future.completeExceptionally(rejected);
            }
        }

        void succeed() {
            future.complete(result);
        }
    }

    SegmentWriter(SegmentLog log, JournalSettings settings, JournalMetrics metrics, Corruption corruption) {
        this.log = log;
        this.cleaner = new SegmentCleaner(log, settings, corruption);
        this.settings = settings;
        this.metrics = metrics;
        thread.start();
    }

    /**
     * Queues a change of one binlog.
     *
     * @param bytes an upper bound on the size of the change's events and snapshots
     * @param change runs on the committing thread, when the index shows all earlier changes of this binlog. It adds its
     *     records to the list, or throws {@link JournalException} to fail only this change
     */
    <T> CompletableFuture<T> submit(String persistenceId, long bytes, Function<List<SegmentRecord>, T> change) {
        if (bytes > MAX_WRITE_BYTES) {
            return CompletableFuture.failedFuture(new JournalException(
                    "a write of " + bytes + " bytes is too large; the journal takes at most " + MAX_WRITE_BYTES));
        }
        var write = new Write<>(persistenceId, bytes, change);
        queue.add(write);
        if (closing && queue.remove(write)) {
            write.future.completeExceptionally(new JournalException("the journal is closed"));
        }
        Round.atEnd(wake);
        return write.future;
    }

    void onLowSpace() {
        cleaner.onLowSpace();
        wake.run();
    }

    JournalEngine.Status status() {
        Long busySince = busySinceNanos;
        return new JournalEngine.Status(
                queue.size(),
                queue.stream().mapToLong(write -> write.bytes).sum(),
                busySince == null ? 0 : Math.max(0, System.nanoTime() - busySince),
                failure().map(JournalException::rootMessage));
    }

    /** Why writes fail; empty if they do not. */
    private Optional<Throwable> failure() {
        var now = state;
        if (now instanceof Halted halted) {
            // Leave out the cause. If the cause is a broken invariant of the journal, a replica would mistake it for
            // one of its own, and report that its data may be wrong.
            return Optional.of(new JournalException(halted.reason()));
        }
        return now instanceof Failed failed ? Optional.of(failed.cause()) : Optional.empty();
    }

    private void run() {
        boolean isCleaning = true;
        while (!closing || !queue.isEmpty()) {
            if (queue.isEmpty() && !isCleaning) {
                LockSupport.parkNanos(
                        state instanceof Failed failed ? failed.repairAtNanos() - System.nanoTime() : IDLE_NANOS);
            }
            if (Thread.interrupted()) {
                LOG.error("The journal's writer was interrupted, which should never happen; it continues");
            }
            writing.lock();
            try {
                isCleaning = work(true);
            } finally {
                writing.unlock();
            }
        }
    }

    /** Commits one group on the calling thread, and returns whether that leaves work for the writer's own thread. */
    private boolean commitUnlessBusy() {
        if (!writing.tryLock()) {
            return false;
        }
        boolean hasMore;
        try {
            hasMore = closing || work(false) || state instanceof Failed;
        } finally {
            writing.unlock();
        }
        return hasMore || !queue.isEmpty();
    }

    /**
     * @param mayClean false on a replica's thread, where the committed writes would wait for the cleaner
     * @return whether the cleaner may have more to do
     */
    private boolean work(boolean mayClean) {
        var group = new ArrayList<Write<?>>();
        long begun = System.nanoTime();
        busySinceNanos = begun;
        try {
            gather(group);
            // Repair without waiting for a write, because replicas recovering from a failure read first.
            if (state instanceof Failed failed && begun - failed.repairAtNanos() >= 0) {
                log.repair();
                state = new Writing();
                LOG.info("The journal can be written again");
            }
            if (!(state instanceof Writing)) {
                fail(group);
                return false;
            }
            commit(group);
            if (!mayClean) {
                return cleaner.isDue();
            }
            // The cleaner gets as much time as the writes, so that it keeps up with them.
            busySinceNanos = System.nanoTime();
            return cleaner.step(Math.max(MIN_CLEANING_NANOS, System.nanoTime() - begun));
        } catch (IOException | RuntimeException | Error e) {
            // Even after an Error, notify the callers and keep running, because this thread is never restarted.
            state = stateAfter(e);
            fail(group);
            return false;
        } finally {
            busySinceNanos = null;
        }
    }

    private State stateAfter(Throwable failure) {
        if (state instanceof Halted) {
            return state;
        }
        if (state instanceof Writing) {
            metrics.failed();
        }
        if (failure instanceof Invariant.Broken || !log.isRepairable()) {
            LOG.error("The journal takes no more writes. Restart the node, and please report this as a bug", failure);
            return new Halted("an internal error has stopped it (" + JournalException.rootMessage(failure)
                    + "); restart the node");
        }
        if (state instanceof Writing) {
            LOG.error("Writing to the journal failed; nothing is acknowledged until it is repaired", failure);
        } else {
            Invariant.checkKind(state, state instanceof Failed);
            LOG.error("The journal still cannot be written: {}", failure.toString());
        }
        return new Failed(failure, System.nanoTime() + settings.reopenDelay().toNanos());
    }

    /**
     * Collects queued writes for one group commit, in order. A second write to the same binlog ends the group, because
     * it must see the effect of the first write in the index.
     */
    private void gather(List<Write<?>> group) {
        var binlogs = new HashSet<String>();
        long bytes = 0;
        Write<?> next;
        while (bytes < GROUP_BYTES && (next = queue.peek()) != null && binlogs.add(next.persistenceId)) {
            if (queue.remove(next)) {
                group.add(next);
                bytes += next.bytes;
            }
        }
    }

    private void commit(List<Write<?>> group) throws IOException {
        long begun = System.nanoTime();
        var frame = new ArrayList<SegmentRecord>();
        group.forEach(write -> write.addTo(frame));
        if (!frame.isEmpty()) {
            log.append(frame);
            metrics.wrote(group.size(), System.nanoTime() - begun - log.syncNanos(), log.syncNanos());
        }
        Round.run(() -> group.forEach(Write::succeed));
    }

    private void fail(List<Write<?>> group) {
        var cause = failure().orElseThrow();
        group.forEach(write -> write.future.completeExceptionally(JournalException.writeFailed(cause)));
    }

    /** Drains the queue, then closes the log. Idempotent. */
    @Override
    public synchronized void close() {
        if (closing) {
            return;
        }
        closing = true;
        wake.run();
        try {
            thread.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new JournalException("closing the journal was interrupted", e);
        }
        // The thread of a replica may still be committing the last group.
        writing.lock();
        try (log) {
            if (state instanceof Writing) {
                log.markEnd();
            }
        } catch (IOException e) {
            throw new JournalException("closing the journal failed: " + e.getMessage(), e);
        } finally {
            writing.unlock();
        }
    }
}
