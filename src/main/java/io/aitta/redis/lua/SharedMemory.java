package io.aitta.redis.lua;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;

/**
 * Bounds the memory of all large scripts in this process, however many threads run them. When their total exceeds the
 * capacity, the largest script is aborted, {@linkplain Sandbox#setExpendable expendable} scripts first. That script frees
 * its memory only when its current instruction ends, so meanwhile the total may exceed the capacity, up to twice the
 * capacity. Thread-safe.
 */
final class SharedMemory {
    private static final Comparator<Map.Entry<Limits, Long>> BY_NEXT_VICTIM = Comparator.comparing(
                    (Map.Entry<Limits, Long> claim) -> claim.getKey().isExpendable())
            .thenComparing(Map.Entry.comparingByValue());

    @GuardedBy("this")
    private final Map<Limits, Long> claims = new HashMap<>();

    /**
     * Sets the total bytes that a script may hold. If the capacity is exceeded, this aborts the script or larger ones.
     */
    synchronized void claim(Limits script, long bytes, long capacity) {
        var running = new HashMap<>(claims);
        running.put(script, bytes);
        if (sum(running) > 2 * capacity) {
            abort(script, capacity);
        }
        running.keySet().removeIf(Limits::isAborted);
        while (sum(running) > capacity) {
            var victim = Collections.max(running.entrySet(), BY_NEXT_VICTIM).getKey();
            abort(victim, capacity);
            running.remove(victim);
        }
        if (!script.isAborted()) {
            claims.put(script, bytes);
        }
    }

    /** Removes a script's claim. Once this method returns, no other script's claim can abort that script. */
    synchronized void release(Limits script) {
        claims.remove(script);
    }

    private static void abort(Limits script, long capacity) {
        script.abort(new Limits.Exceeded(
                "its share of the " + (capacity >> 20) + " MiB of memory for all scripts that run on the node"));
    }

    private static long sum(Map<Limits, Long> claims) {
        return claims.values().stream().mapToLong(Long::longValue).sum();
    }
}
