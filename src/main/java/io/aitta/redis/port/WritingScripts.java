package io.aitta.redis.port;

import io.aitta.proto.record.v1.RedisRequest;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The scripts whose {@linkplain io.aitta.kv.ReadAttempts read attempts} were declined lately, usually because they wrote. Their next
 * calls go straight to the lane, which saves the attempt. This is only a hint: both paths run any script correctly.
 *
 * <p>The number of calls that skip the attempt doubles with each decline in a row. It counts calls and not time, so
 * that a script that always writes wastes few attempts, however rarely it is called. Thread-safe.
 */
public final class WritingScripts {
    /** A script that always writes wastes less than 1 % of its calls. One that has stopped writing is a read after this many. */
    static final int MAX_SKIPPED_CALLS = 128;

    /** This many take 400 KB. At the limit all are dropped, which costs each script eight more attempts. */
    private static final int MAX_SCRIPTS = 4_096;

    /** @param left how many of the {@code calls} have not been made yet */
    private record Skipped(int calls, AtomicInteger left) {
        Skipped(int calls) {
            this(calls, new AtomicInteger(calls));
        }
    }

    /** By {@link #keyOf}. */
    private final Map<Integer, Skipped> skipped = new ConcurrentHashMap<>();

    /** Counts a call, and returns whether the call should skip its read attempt. */
    boolean skipsAttempt(RedisRequest request) {
        var known = skipped.get(keyOf(request));
        return known != null && known.left.getAndUpdate(left -> Math.max(0, left - 1)) > 0;
    }

    void onCompleted(RedisRequest request) {
        skipped.remove(keyOf(request));
    }

    void onDeclined(RedisRequest request) {
        int key = keyOf(request);
        if (key == 0) {
            return;
        }
        if (skipped.size() >= MAX_SCRIPTS) {
            skipped.clear();
        }
        skipped.compute(
                key, (same, known) -> new Skipped(known == null ? 1 : Math.min(2 * known.calls, MAX_SKIPPED_CALLS)));
    }

    /** A hash of the table, the scripts, and the commands that call the scripts; 0 if the request has no script. */
    private static int keyOf(RedisRequest request) {
        int hash = 0;
        for (var command : request.getCommandsList()) {
            if (command.hasScript()) {
                hash = 31 * hash + command.getScript().getSha().hashCode();
                hash = 31 * hash + command.getArguments(0).hashCode();
            }
        }
        return hash == 0 ? 0 : (31 * request.getTable().getName().hashCode() + hash) | 1;
    }
}
