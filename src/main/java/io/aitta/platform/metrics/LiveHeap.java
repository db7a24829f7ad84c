package io.aitta.platform.metrics;

import com.google.common.collect.EvictingQueue;
import com.sun.management.GarbageCollectorMXBean;
import com.sun.management.GcInfo;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.lang.management.MemoryType;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.function.LongSupplier;

/**
 * The heap that stays in use after garbage collection: the lowest such value of the last minute. A single measurement
 * would be misleading, because most collections leave the garbage in the old generation, and a large request fills the
 * heap for a moment. Thread-safe.
 */
public final class LiveHeap {
    static final int SAMPLES = 60;

    private final LongSupplier afterLastCollection;
    private final Queue<Long> samples = EvictingQueue.create(SAMPLES);

    LiveHeap() {
        this(new LastCollection());
    }

    LiveHeap(LongSupplier afterLastCollection) {
        this.afterLastCollection = afterLastCollection;
    }

    /** Records the heap in use after the last collection. Call this about once a second. */
    public synchronized void sample() {
        samples.add(afterLastCollection.getAsLong());
    }

    /** The lowest of the samples, in bytes; 0 during the first minute, and until the first collection. */
    public synchronized long bytes() {
        return samples.size() < SAMPLES ? 0 : Collections.min(samples);
    }

    /** The heap in use after the JVM's last collection. Not thread-safe. */
    static final class LastCollection implements LongSupplier {
        private final List<GarbageCollectorMXBean> collectors = ManagementFactory.getGarbageCollectorMXBeans().stream()
                .filter(GarbageCollectorMXBean.class::isInstance)
                .map(GarbageCollectorMXBean.class::cast)
                .toList();
        private final List<String> heapPools = ManagementFactory.getMemoryPoolMXBeans().stream()
                .filter(pool -> pool.getType() == MemoryType.HEAP)
                .map(MemoryPoolMXBean::getName)
                .toList();

        private long collections;
        private long bytes;

        @Override
        public long getAsLong() {
            long count = collectors.stream()
                    .mapToLong(GarbageCollectorMXBean::getCollectionCount)
                    .sum();
            if (count != collections) {
                collections = count;
                bytes = collectors.stream()
                        .map(GarbageCollectorMXBean::getLastGcInfo)
                        .filter(Objects::nonNull)
                        // Skip the pauses of concurrent collectors, which report no heap sizes.
                        .filter(collection -> usedAfter(collection) > 0)
                        .max(Comparator.comparingLong(GcInfo::getEndTime))
                        .map(this::usedAfter)
                        .orElse(0L);
            }
            return bytes;
        }

        private long usedAfter(GcInfo collection) {
            return collection.getMemoryUsageAfterGc().entrySet().stream()
                    .filter(pool -> heapPools.contains(pool.getKey()))
                    .mapToLong(pool -> pool.getValue().getUsed())
                    .sum();
        }
    }
}
