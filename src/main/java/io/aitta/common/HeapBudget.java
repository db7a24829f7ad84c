package io.aitta.common;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.EnumMap;
import java.util.Map;
import java.util.function.LongSupplier;
import java.util.function.ToLongFunction;

/** The limit and the current use of each {@link HeapShare} on one node. Thread-safe. */
public final class HeapBudget {
    private record Meter(long limitBytes, LongSupplier usedBytes) {}

    private final Map<HeapShare, HeapPool> pools = new EnumMap<>(HeapShare.class);

    @GuardedBy("this")
    private final Map<HeapShare, Meter> meters = new EnumMap<>(HeapShare.class);

    /** The budget for the heap of this process. */
    public HeapBudget() {
        this(HeapShare::bytes);
    }

    public HeapBudget(ToLongFunction<HeapShare> limitBytes) {
        for (var share : HeapShare.values()) {
            var pool = new HeapPool(limitBytes.applyAsLong(share));
            pools.put(share, pool);
            meters.put(share, new Meter(pool.limitBytes(), pool::usedBytes));
        }
    }

    /** The pool that counts a share's use. A share whose owner counts for itself uses {@link #measure} instead. */
    public HeapPool pool(HeapShare share) {
        return requireNonNull(pools.get(share));
    }

    /**
     * Makes a share report the numbers of its owner, such as a cache that weighs its entries, instead of those of its
     * pool.
     *
     * @param limitBytes differs from the share's size if a setting overrides it
     * @param usedBytes called on any thread; must not block
     */
    public synchronized void measure(HeapShare share, long limitBytes, LongSupplier usedBytes) {
        meters.put(share, new Meter(limitBytes, usedBytes));
    }

    public long limitBytes(HeapShare share) {
        return meter(share).limitBytes();
    }

    public long usedBytes(HeapShare share) {
        return meter(share).usedBytes().getAsLong();
    }

    private synchronized Meter meter(HeapShare share) {
        return requireNonNull(meters.get(share));
    }
}
