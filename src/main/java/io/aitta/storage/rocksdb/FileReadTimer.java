package io.aitta.storage.rocksdb;

import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;
import org.rocksdb.PerfContext;
import org.rocksdb.PerfLevel;

/**
 * Reports to {@link DiskLatency} how long an operation on RocksDB has waited for files. The duration of the whole
 * operation would be misleading: with cold CPU caches, a get takes 300 microseconds, of which only 40 are spent reading
 * from the page cache.
 *
 * <p>RocksDB's timers make a get a quarter slower, so only a sample of the operations is timed. The timers belong to a
 * thread, so one thread must start and stop an instance, inside the {@link CloseGuard}. A timer never resets the
 * thread's perf counters, and restores the perf level when it stops, so it does not disturb other users of the
 * counters.
 */
final class FileReadTimer {
    private static final int OPERATIONS_PER_SAMPLE = 16;

    private static final FileReadTimer NOT_SAMPLED = new FileReadTimer(null);

    private final @Nullable Engine engine;

    /** RocksDB's counters of this thread, which need no closing. Null unless the timer is running. */
    private @Nullable PerfContext counters;

    private PerfLevel levelAtStart;
    private long nanosAtStart;
    private long blocksAtStart;

    @SuppressWarnings("NullAway.Init") // start sets levelAtStart for every timer that runs.
    private FileReadTimer(@Nullable Engine engine) {
        this.engine = engine;
    }

    static FileReadTimer start(Engine engine) {
        if (ThreadLocalRandom.current().nextInt(OPERATIONS_PER_SAMPLE) != 0) {
            return NOT_SAMPLED;
        }
        var timer = new FileReadTimer(engine);
        timer.counters = engine.db().getPerfContext();
        timer.levelAtStart = engine.db().getPerfLevel();
        timer.nanosAtStart = timer.counters.getBlockReadTime();
        timer.blocksAtStart = timer.counters.getBlockReadCount();
        engine.db().setPerfLevel(PerfLevel.ENABLE_TIME_EXCEPT_FOR_MUTEX);
        return timer;
    }

    /** Whether the operation is in the sample, and the timer has not been stopped. */
    boolean isRunning() {
        return counters != null;
    }

    /** Stops the timer and reports the sample. Only the first call has an effect. */
    void stop() {
        if (engine != null && counters != null) {
            engine.db().setPerfLevel(levelAtStart);
            engine.latency()
                    .record(counters.getBlockReadTime() - nanosAtStart, counters.getBlockReadCount() - blocksAtStart);
            counters = null;
        }
    }
}
