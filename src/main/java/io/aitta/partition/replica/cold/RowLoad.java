package io.aitta.partition.replica.cold;

import io.aitta.kv.Trial;
import io.aitta.kv.rows.RowReader;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiPredicate;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the rows of some requests, and loads them concurrently, in passes. Each pass runs the requests' {@link Trial}s
 * as if every row outside the heap were missing, and then reads all those rows at once. So the first pass of an HMGET
 * finds the hash's header, and the second finds all its fields. A range of rows is read by the trial itself. In the
 * last pass, the trials read each row from the disk themselves, so that even a long chain of dependent reads is loaded.
 *
 * <p>No thread waits for another: the thread that finishes a step last begins the next step.
 */
final class RowLoad {
    private static final Logger LOG = LoggerFactory.getLogger(RowLoad.class);
    private static final int MAX_PASSES = 4;

    /** No further pass begins after this long, so that slow requests are not run again and again. */
    private static final long PASSES_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    /**
     * The maximum heap for the row keys of one load, enough for about 10,000 short keys. The request itself reads any
     * further rows.
     */
    private static final int MAX_KEY_BYTES = 3 << 19;

    /**
     * The heap bytes that tracking a key takes beyond the key itself: a map entry, a queue node, a {@link ByteBuffer}
     * and an array header.
     */
    private static final int KEY_OVERHEAD = 128;

    private final ColdReads.Source replica;
    private final ReplicaStore store;
    private final Executor threads;
    private final int maxTasks;
    private final long deadlineNanos;
    private final Runnable then;
    private final long begunNanos;

    /** For each row key, the number of the pass that first asked for the row. */
    private final Map<ByteBuffer, Integer> found = new ConcurrentHashMap<>();

    private final AtomicInteger keyBytes = new AtomicInteger();

    /**
     * @param maxTasks how many tasks the load may have queued or running, so that a large request takes turns with the others
     */
    RowLoad(ColdReads.Source replica, Executor threads, int maxTasks, long deadlineNanos, Runnable then) {
        this.replica = replica;
        this.store = replica.store();
        this.threads = threads;
        this.maxTasks = maxTasks;
        this.deadlineNanos = deadlineNanos;
        this.then = then;
        this.begunNanos = replica.clock().nanos();
    }

    void start(List<Trial> trials) {
        threads.execute(() -> pass(1, trials));
    }

    private void pass(int pass, List<Trial> trials) {
        var missing = new ConcurrentLinkedQueue<byte[]>();
        var unfinished = new ConcurrentLinkedQueue<Trial>();
        Consumer<Trial> run = trial -> {
            var rows = new GuessedRows(pass, missing);
            if (trial.run(rows) && rows.hasGuessed) {
                unfinished.add(trial);
            }
        };
        Runnable next = () -> {
            if (unfinished.isEmpty() || replica.clock().nanos() - begunNanos > PASSES_NANOS) {
                then.run();
            } else {
                pass(pass + 1, List.copyOf(unfinished));
            }
        };
        forEach(trials, run, () -> forEach(List.copyOf(missing), this::load, next));
    }

    private void load(byte[] rowKey) {
        try {
            replica.stalls().watch(() -> {
                store.load(rowKey);
                return null;
            });
        } catch (StoreException failure) {
            // The request reads the row itself, and reports the failure.
            LOG.debug("A row of {} was not loaded", replica.id(), failure);
        }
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
                    if (deadlineNanos - replica.clock().nanos() > 0) {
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
     * The rows as one trial sees them in one pass. A row that is neither in the heap nor loaded by an earlier pass is
     * guessed to be absent, and its key is recorded for loading.
     */
    private final class GuessedRows implements RowReader {
        private final RowReader rows = store.rows();
        private final int pass;
        private final Queue<byte[]> missing;
        boolean hasGuessed;

        GuessedRows(int pass, Queue<byte[]> missing) {
            this.pass = pass;
            this.missing = missing;
        }

        @Override
        public byte @Nullable [] get(byte[] key) {
            var wrapped = ByteBuffer.wrap(key);
            if (pass == MAX_PASSES || found.getOrDefault(wrapped, pass) < pass || store.isInHeap(key)) {
                return rows.get(key);
            }
            if (keyBytes.get() > MAX_KEY_BYTES) {
                throw new NotCached();
            }
            if (found.putIfAbsent(wrapped, pass) == null) {
                keyBytes.addAndGet(key.length + KEY_OVERHEAD);
                missing.add(key);
            }
            hasGuessed = true;
            return null;
        }

        @Override
        public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
            return rows.visit(from, to, reverse, visitor);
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
