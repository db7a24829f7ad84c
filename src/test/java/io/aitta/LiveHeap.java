package io.aitta;

import java.lang.management.ManagementFactory;

/** Measures the reachable objects of this JVM. */
public final class LiveHeap {
    /** The serial collector leaves up to 5 % of garbage in place, except in every fourth full collection. */
    private static final int COLLECTIONS = 4;

    private LiveHeap() {}

    public static long bytes() {
        long least = Long.MAX_VALUE;
        for (int i = 0; i < COLLECTIONS; i++) {
            System.gc();
            long used = ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
            least = Math.min(least, used);
        }
        return least;
    }
}
