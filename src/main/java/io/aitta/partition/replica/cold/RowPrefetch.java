package io.aitta.partition.replica.cold;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.kv.Trial;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.WorkMemory;
import io.aitta.storage.rocksdb.DiskLatency;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiPredicate;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the rows of some requests, and reads them into the caches concurrently, in passes. Each pass runs the requests'
 * {@link Trial}s as if every row outside the heap were missing, and then reads all those rows at once. So the first
 * pass of an HMGET finds the hash's header, and the second finds all its fields.
 *
 * <p>A trial always starts from the beginning, so each pass must get much further than the one before:
 *
 * <ul>
 *   <li>A trial that has run out of time or of guesses gets eight times as much of both. It does not get all at once,
 *       because a script may loop for ever on an invented row.
 *   <li>A trial that has found few rows for its work follows a chain of dependent reads, or fails on invented rows. In
 *       the next pass it reads twice as many rows from the disk itself as it has used so far, before it guesses again.
 * </ul>
 *
 * <p>The prefetch ends when every trial has run to its end without a guess, or when the {@link PrefetchTime} is up. No
 * thread waits for another: the thread that finishes a step last begins the next step.
 */
final class RowPrefetch {
    private static final Logger LOG = LoggerFactory.getLogger(RowPrefetch.class);

    /** Trials do not guess in this pass, so that a prefetch ends even if other writes keep changing what it needs. */
    private static final int LAST_PASS = 16;

    /** Up to this pass, trials guess however few rows they find: a command needs a header, and then its elements. */
    private static final int GUESSING_PASSES = 3;

    private static final int EFFORT_GROWTH = 8;

    /** How many rows a trial may guess in one pass, at the least effort. */
    private static final int GUESSES = 10_000;

    /**
     * The cost of one disk read, in reads of rows in memory. Each pass repeats all reads of its trial, so guessing pays
     * off only if the trial finds at least one missing row in this many reads.
     */
    private static final int READS_PER_GUESS = 32;

    /** If a pass finds fewer missing rows than this, its thread handoffs cost more than its parallel reads save. */
    private static final int FEW_GUESSES = 8;

    private static final int MIN_WAITS = 64;

    /** A trial reads its first few ranges itself, because finding out whether a range is cached costs an iterator. */
    private static final int UNCHECKED_RANGES = 8;

    /** How many bytes of a guessed range are read: two blocks. The next pass reads the rest, if it needs more. */
    private static final int RANGE_BYTES = 16 << 10;

    /**
     * The heap for the keys of guessed rows is claimed in increments of this size. The first increment needs no claim.
     */
    private static final int KEY_INCREMENT_BYTES = 3 << 19;

    /**
     * The heap bytes that tracking a key takes beyond the key itself: a map entry, a queue node, a {@link ByteBuffer},
     * a task and an array header.
     */
    private static final int KEY_OVERHEAD = 152;

    /**
     * A trial, and what it may do in its next pass.
     *
     * @param effort see {@link Trial#run}
     * @param waits how many rows the trial reads from the disk itself, before it guesses
     */
    private record Search(Trial trial, int effort, long waits) {
        boolean isLong() {
            return effort > 1 || waits > 0;
        }
    }

    private final ColdReads.Source replica;
    private final ReplicaStore store;
    private final DiskLatency disk;
    private final Executor threads;
    private final int maxTasks;
    private final PrefetchTime time;
    private final Runnable then;

    /** For each row key, or start of a range, the number of the pass that first asked for it. */
    private final Map<ByteBuffer, Integer> found = new ConcurrentHashMap<>();

    /** The number of groups of trials that are in a pass. */
    private final AtomicInteger groups = new AtomicInteger(1);

    @GuardedBy("this")
    private final WorkMemory.Claim keyMemory;

    @GuardedBy("this")
    private long keyBytes;

    /**
     * @param maxTasks how many tasks the prefetch may have queued or running, so that a large request does not starve
     *     the others
     * @param keyMemory an empty claim, which the prefetch closes
     */
    RowPrefetch(
            ColdReads.Source replica,
            DiskLatency disk,
            Executor threads,
            int maxTasks,
            PrefetchTime time,
            WorkMemory.Claim keyMemory,
            Runnable then) {
        this.replica = replica;
        this.store = replica.store();
        this.disk = disk;
        this.threads = threads;
        this.maxTasks = maxTasks;
        this.time = time;
        this.keyMemory = keyMemory;
        this.then = then;
    }

    void start(List<Trial> trials) {
        threads.execute(() ->
                pass(1, trials.stream().map(trial -> new Search(trial, 1, 0)).toList()));
    }

    private void pass(int pass, List<Search> searches) {
        var missing = new ConcurrentLinkedQueue<Runnable>();
        var unfinished = new ConcurrentLinkedQueue<Search>();
        Consumer<Search> run = search -> {
            var rows = new GuessedRows(pass, search, missing);
            rows.nextSearch(search.trial.run(rows, search.effort))
                    .ifPresentOrElse(unfinished::add, search.trial::onFinished);
        };
        Runnable next = () -> {
            if (!unfinished.isEmpty() && pass < LAST_PASS && !time.isUp()) {
                continueWith(pass + 1, List.copyOf(unfinished));
            } else if (groups.decrementAndGet() == 0) {
                end();
            }
        };
        forEach(searches, run, () -> forEach(List.copyOf(missing), this::prefetch, next));
    }

    /** Long trials continue in a group of their own, so that the others do not wait for their passes. */
    private void continueWith(int pass, List<Search> searches) {
        var longOnes = searches.stream().filter(Search::isLong).toList();
        if (longOnes.isEmpty() || longOnes.size() == searches.size()) {
            pass(pass, searches);
            return;
        }
        groups.incrementAndGet();
        threads.execute(() -> pass(pass, longOnes));
        pass(pass, searches.stream().filter(search -> !search.isLong()).toList());
    }

    private void end() {
        synchronized (this) {
            keyMemory.close();
        }
        then.run();
    }

    private void prefetch(Runnable read) {
        try {
            replica.stalls().watch(() -> {
                read.run();
                return null;
            });
        } catch (StoreException failure) {
            // The request reads the row itself, and reports the failure.
            LOG.debug("A row of {} was not prefetched", replica.id(), failure);
        }
    }

    private void prefetchStartOf(byte[] from, byte[] to, boolean reverse) {
        var bytes = new AtomicInteger();
        store.rows().visit(from, to, reverse, (key, row) -> bytes.addAndGet(key.length + row.length) < RANGE_BYTES);
    }

    /** Returns false if the node has no memory for tracking another key. */
    private synchronized boolean reserveKey(int bytes) {
        if (keyBytes + bytes + KEY_OVERHEAD > KEY_INCREMENT_BYTES + keyMemory.bytes()) {
            try {
                keyMemory.add(KEY_INCREMENT_BYTES);
            } catch (WorkMemory.Exhausted full) {
                return false;
            }
        }
        keyBytes += bytes + KEY_OVERHEAD;
        return true;
    }

    /** Runs an action for each item, on this I/O thread and others, and then {@code next}. */
    private <T> void forEach(List<T> items, Consumer<T> action, Runnable next) {
        if (items.isEmpty()) {
            next.run();
            return;
        }
        var left = new AtomicInteger(items.size());
        var begun = new AtomicInteger();
        var task = new Runnable() {
            @Override
            public void run() {
                int item = begun.getAndIncrement();
                try {
                    if (!time.isUp()) {
                        action.accept(items.get(item));
                    }
                } finally {
                    if (item + maxTasks < items.size()) {
                        threads.execute(this);
                    }
                    if (left.decrementAndGet() == 0) {
                        next.run();
                    }
                }
            }
        };
        for (int others = Math.min(items.size(), maxTasks) - 1; others > 0; others--) {
            threads.execute(task);
        }
        task.run();
    }

    /**
     * The rows as one trial sees them in one pass. A row that is neither in the heap nor prefetched by an earlier pass
     * is guessed to be absent, and is read after this pass. Likewise, a range that is not cached is guessed to be
     * empty.
     */
    private final class GuessedRows implements RowReader {
        private final RowReader rows = store.rows();
        private final int pass;
        private final Search search;
        private final Queue<Runnable> missing;
        private long reads;
        private long ranges;
        private long waits;
        private long guesses;
        private boolean isOutOfGuesses;

        GuessedRows(int pass, Search search, Queue<Runnable> missing) {
            this.pass = pass;
            this.search = search;
            this.missing = missing;
        }

        /** The trial's next pass, by the rules of the class comment; empty if another pass would find nothing. */
        Optional<Search> nextSearch(Trial.End end) {
            boolean isCut = isOutOfGuesses || end == Trial.End.OUT_OF_TIME;
            boolean mayGetFurther = isCut && (search.effort < Trial.FULL_EFFORT || guesses + waits > 0);
            if (!mayGetFurther && (guesses == 0 || end == Trial.End.INDEPENDENT)) {
                return Optional.empty();
            }
            int effort = isCut ? Math.min(EFFORT_GROWTH * search.effort, Trial.FULL_EFFORT) : search.effort;
            boolean keepsGuessing = pass < GUESSING_PASSES
                    || isCut && waits == 0
                    || guesses >= Math.max(FEW_GUESSES, reads / READS_PER_GUESS);
            return Optional.of(new Search(search.trial, effort, keepsGuessing ? 0 : Math.max(MIN_WAITS, 2 * reads)));
        }

        @Override
        public byte @Nullable [] get(byte[] key) {
            reads++;
            if (!wasPrefetched(key) && !store.isInHeap(key)) {
                if (guess(key, 0, () -> store.prefetch(key))) {
                    return null;
                }
                // An ordinary read would cache the row only if it is hot.
                store.prefetch(key);
            }
            return rows.get(key);
        }

        @Override
        public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
            reads++;
            byte[] start = reverse ? to : from;
            boolean isGuessed = ++ranges > UNCHECKED_RANGES
                    && !wasPrefetched(start)
                    && !isStartCached(from, to, reverse)
                    && guess(start, to.length, () -> prefetchStartOf(from, to, reverse));
            return !isGuessed && rows.visit(from, to, reverse, visitor);
        }

        private boolean wasPrefetched(byte[] key) {
            return found.getOrDefault(ByteBuffer.wrap(key), pass) < pass;
        }

        private boolean isStartCached(byte[] from, byte[] to, boolean reverse) {
            try {
                disk.withoutWaiting(() -> rows.visit(from, to, reverse, (key, row) -> false));
                return true;
            } catch (NotCached cold) {
                return false;
            }
        }

        /**
         * Decides about a row or range that is not in memory.
         *
         * @param moreBytes the heap that {@code read} keeps besides the key
         * @return true if {@code read} will run after the pass; false if the trial must wait for the disk now
         * @throws NotCached to end the trial
         */
        private boolean guess(byte[] key, int moreBytes, Runnable read) {
            isOutOfGuesses = guesses >= (long) GUESSES * search.effort;
            if (isOutOfGuesses || time.isUp()) {
                throw new NotCached();
            }
            var wrapped = ByteBuffer.wrap(key);
            if (pass == LAST_PASS
                    || waits < search.waits
                    || !found.containsKey(wrapped) && !reserveKey(key.length + moreBytes)) {
                time.countRow();
                waits++;
                return false;
            }
            if (found.putIfAbsent(wrapped, pass) == null) {
                time.countRow();
                missing.add(read);
            }
            guesses++;
            return true;
        }

        /**
         * Does not report corruption to the node, because rows that were guessed to be absent contradict real rows even
         * in a healthy store.
         */
        @Override
        public Failure corrupt(String evidence) {
            return new Failure(evidence, null);
        }
    }
}
