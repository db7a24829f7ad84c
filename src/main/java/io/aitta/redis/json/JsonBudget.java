package io.aitta.redis.json;

import io.aitta.kv.space.KeySpace;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongConsumer;

/**
 * Charges the time and the memory of work on JSON to the request that causes the work. Any method of this package that
 * does such work may throw whatever the request's limits throw. Not thread-safe.
 */
public final class JsonBudget {
    /** Reading the clock costs as much as several steps. */
    private static final int STEPS_PER_CHECK = 1 << 10;

    /** Scanning or copying this many bytes counts as one step. */
    private static final int BYTES_PER_STEP = 64;

    /**
     * The memory limit of a command, as a multiple of the request size limit. Replacing a document of the maximum size
     * needs about half of it.
     */
    private static final int MEMORY_FACTOR = 3;

    /** The heap for compiled regular expressions, beyond which all of them are forgotten. */
    private static final int MAX_REGEX_BYTES = 4 << 20;

    private final Runnable checkTime;
    private final LongConsumer memory;
    private final Map<String, Regex> regexes = new HashMap<>();
    private int regexBytes;
    private int steps;

    /**
     * @param checkTime throws if the request's time is up
     * @param memory is called with the bytes that are about to be allocated, and throws if there are too many
     */
    public JsonBudget(Runnable checkTime, LongConsumer memory) {
        this.checkTime = checkTime;
        this.memory = memory;
    }

    /**
     * The budget of one command. A small path can select millions of values, so the command has a limit of its own.
     *
     * @param maxBytes see {@link KeySpace#maxBytes}
     */
    public static JsonBudget of(KeySpace keys, int maxBytes) {
        long limit = (long) MEMORY_FACTOR * maxBytes;
        long[] held = {0};
        return new JsonBudget(keys::checkTime, bytes -> {
            held[0] += bytes;
            if (held[0] > limit) {
                throw new JsonException.Limit("the JSON command needs more than " + limit + " bytes of memory;"
                        + " use a path that enters fewer values, or smaller documents");
            }
            keys.hold(bytes);
        });
    }

    /** For tools outside a node. */
    public static JsonBudget unlimited() {
        return new JsonBudget(() -> {}, bytes -> {});
    }

    void step() {
        scan(0);
    }

    void scan(int bytes) {
        steps += 1 + bytes / BYTES_PER_STEP;
        for (; steps >= STEPS_PER_CHECK; steps -= STEPS_PER_CHECK) {
            checkTime.run();
        }
    }

    /** Compiles a regular expression, unless this request has done so recently. */
    Regex regex(String source) {
        var regex = regexes.get(source);
        if (regex == null) {
            regex = Regex.compile(source);
            scan(regex.heapBytes);
            if (regexBytes + regex.heapBytes > MAX_REGEX_BYTES) {
                regexes.clear();
                regexBytes = 0;
            }
            regexes.put(source, regex);
            regexBytes += regex.heapBytes;
        }
        return regex;
    }

    void hold(long bytes) {
        memory.accept(bytes);
        step();
    }
}
