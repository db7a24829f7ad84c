package io.aitta.platform.config;

import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The limits for a single request, and for all requests of a node together; the section {@code aitta.limits}.
 * reference.conf describes each limit, and the error when it is exceeded.
 *
 * @param keyBytes the configured maximum size of a key; 0 for {@code auto}. {@link #maxKeyBytes} is the limit in effect
 * @param valueBytes the maximum size of a value or element; see also {@link #nameBytes}
 * @param requestBytes the maximum size of a request, change or reply
 * @param memoryBytes the memory budget for all clients; 0 for a quarter of the heap
 */
public record LimitSettings(
        int keyBytes,
        int valueBytes,
        int keysPerRequest,
        int requestBytes,
        int inFlightRequests,
        long memoryBytes,
        int watchStreams,
        int pipelineStreams,
        int pipelineCalls) {
    /**
     * The request size limit is at least this multiple of the limits for keys and {@linkplain #nameBytes names}. A new
     * score for a member of a sorted set writes the member three times.
     */
    private static final int NAMES_PER_REQUEST = 4;

    /** The automatic limit for values, if the heap allows it. */
    private static final int AUTO_VALUE_BYTES = 64 << 20;

    /**
     * The heap must be at least this multiple of the request size limit. A primary holds up to eight copies of a write,
     * and its node is also a secondary of other partitions.
     */
    private static final int REQUESTS_PER_HEAP = 16;

    /**
     * Replaces {@link #REQUESTS_PER_HEAP} in the automatic limit if the journal is a SQL database, which makes further
     * copies of a write.
     */
    private static final int REQUESTS_PER_HEAP_WITH_SQL = 64;

    private static final int REQUESTS_PER_BUDGET = 4;

    /**
     * Web servers accept URLs of about this size. Each 8 KiB chunk of a large string repeats the key, in which a zero
     * byte takes two bytes. So the rows of a value take up to three times its size, and a value of {@link #nameBytes}
     * fits into a request with any key. With keys of 16 KiB the rows would take five times its size.
     */
    private static final int AUTO_KEY_BYTES = 8 << 10;

    private static final int MIN_AUTO_KEY_BYTES = 1 << 10;

    public int maxKeyBytes() {
        return keyBytes > 0
                ? keyBytes
                : Math.max(MIN_AUTO_KEY_BYTES, Math.min(AUTO_KEY_BYTES, requestBytes / NAMES_PER_REQUEST));
    }

    /**
     * The maximum size of a field's name, of a member of a set or sorted set, and of a published message. Unlike a value,
     * each of these is written or queued several times.
     */
    public int nameBytes() {
        return Math.min(valueBytes, requestBytes / NAMES_PER_REQUEST);
    }

    /** Whether the value size limit is below its default for a large heap, because of a smaller heap or a setting. */
    public boolean isLowered() {
        return valueBytes < AUTO_VALUE_BYTES;
    }

    /** @throws ConfigException if this process has too little heap for {@link #requestBytes} and {@link #valueBytes} */
    public void requireHeap() {
        // GETSET puts two values into one log entry, even where the request size limit is lower than that.
        long needed = (long) REQUESTS_PER_HEAP * Math.max(requestBytes, 2L * valueBytes);
        if (needed > heapBytes()) {
            throw new ConfigException("aitta.limits.request-bytes = " + requestBytes + " with value-bytes = "
                    + valueBytes + " needs a heap of " + (needed >> 20)
                    + " MiB, and this process has " + (heapBytes() >> 20)
                    + " MiB. Raise -Xmx, or lower these settings");
        }
    }

    /**
     * The maximum heap size plus an eighth. Some collectors leave their survivor space out of the reported size, and
     * the result must not be below {@code -Xmx}.
     */
    private static long heapBytes() {
        long reported = HeapShare.heapBytes();
        return reported + reported / 8;
    }

    static LimitSettings read(ConfigSection section, boolean hasSqlJournal) {
        return read(section, hasSqlJournal, heapBytes());
    }

    static LimitSettings read(ConfigSection section, boolean hasSqlJournal, long heapBytes) {
        long memory = section.longBytes("memory", 0, 1L << 40);
        int value = size(section, "value-bytes", SizeLimits.MAX_VALUE);
        int request = size(section, "request-bytes", SizeLimits.MAX_REQUEST);
        if (request == 0) {
            long fitting = Math.min(
                    heapBytes / (hasSqlJournal ? REQUESTS_PER_HEAP_WITH_SQL : REQUESTS_PER_HEAP),
                    memory == 0 ? Long.MAX_VALUE : memory / REQUESTS_PER_BUDGET);
            request = Math.max(automaticRequest(fitting), automaticRequest(value, heapBytes));
        }
        if (value == 0) {
            long fitting = memory == 0 ? request : Math.min(request, memory / 2);
            value = largeValueFor(fitting).orElse(Math.min(request, SizeLimits.DEFAULT_REQUEST) / NAMES_PER_REQUEST);
        }
        var limits = new LimitSettings(
                size(section, "key-bytes", 32 << 10),
                value,
                section.integer("keys-per-request", 1, 1_000_000),
                request,
                section.integer("in-flight-requests", 1, 1_000_000),
                memory,
                section.integer("watch-streams", 0, 1_000_000),
                section.integer("pipeline-streams", 0, 1_000_000),
                section.integer("pipeline-calls", 1, 1_000_000));
        section.require(
                request >= Math.max(NAMES_PER_REQUEST * limits.maxKeyBytes(), requestFor(value)),
                "request-bytes",
                "auto, or at least four times key-bytes and an eighth more than value-bytes");
        section.require(
                memory == 0 || memory >= 2L * limits.valueBytes,
                "memory",
                "0, or at least twice aitta.limits.value-bytes (" + limits.valueBytes + ")");
        return limits;
    }

    /** The automatic request size limit, if the memory suffices for requests of {@code fittingBytes}. */
    private static int automaticRequest(long fittingBytes) {
        return largeValueFor(fittingBytes).map(LimitSettings::requestForTwo).orElse((int)
                Long.highestOneBit(fittingBytes));
    }

    /** The request size limit that a configured value size needs. If the heap allows it, names may have that size too. */
    private static int automaticRequest(int valueBytes, long heapBytes) {
        int withNames = NAMES_PER_REQUEST * valueBytes;
        boolean fits = withNames <= heapBytes / REQUESTS_PER_HEAP;
        return Math.min(SizeLimits.MAX_REQUEST, fits ? withNames : requestForTwo(valueBytes));
    }

    /** The automatic limit for values; empty if requests of this size are too small for more than 16 MiB. */
    private static Optional<Integer> largeValueFor(long requestBytes) {
        return Stream.of(AUTO_VALUE_BYTES, AUTO_VALUE_BYTES / 2)
                .filter(value -> requestForTwo(value) <= requestBytes)
                .findFirst();
    }

    /** The smallest request that holds a value. The extra eighth suffices for a key of 900 bytes in each chunk. */
    private static int requestFor(int valueBytes) {
        return valueBytes + valueBytes / 8;
    }

    /** LMOVE reads its item twice, and a string in a script may have half the size of a request. */
    private static int requestForTwo(int valueBytes) {
        return 2 * requestFor(valueBytes);
    }

    /** Reads a size in bytes; 0 if the setting is {@code auto}. */
    private static int size(ConfigSection section, String key, int max) {
        return section.string(key).equals("auto") ? 0 : section.bytes(key, 1, max);
    }
}
