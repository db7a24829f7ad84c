package io.aitta.config;

import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;

/**
 * The limits for a single request, and for all requests of a node together; the section {@code aitta.limits}.
 * reference.conf describes each limit, and the error when it is exceeded.
 *
 * @param keyBytes the configured maximum size of a key; 0 for {@code auto}. {@link #maxKeyBytes} is the limit in effect
 * @param valueBytes the maximum size of a value, element or published message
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
     * The request size limit must be at least this multiple of the value size limit. A sorted set stores each member
     * twice, and a hash field may have both a name and a value of maximum size.
     */
    private static final int VALUES_PER_REQUEST = 4;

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
     * byte takes two bytes. So the rows of the largest value take up to three times its size, which is within
     * {@link #VALUES_PER_REQUEST}. With keys of 16 KiB they would take five times its size.
     */
    private static final int AUTO_KEY_BYTES = 8 << 10;

    private static final int MIN_AUTO_KEY_BYTES = 1 << 10;

    public int maxKeyBytes() {
        return keyBytes > 0
                ? keyBytes
                : Math.max(MIN_AUTO_KEY_BYTES, Math.min(AUTO_KEY_BYTES, requestBytes / VALUES_PER_REQUEST));
    }

    /** Whether the request size limit is below its default, because of a small heap or a setting. */
    public boolean isLowered() {
        return requestBytes < SizeLimits.DEFAULT_REQUEST;
    }

    /** @throws ConfigException if this process has too little heap for {@link #requestBytes} */
    public void requireHeap() {
        long needed = (long) REQUESTS_PER_HEAP * requestBytes;
        if (needed > heapBytes()) {
            throw new ConfigException(
                    "aitta.limits.request-bytes = " + requestBytes + " needs a heap of " + (needed >> 20)
                            + " MiB, and this process has " + (heapBytes() >> 20)
                            + " MiB. Raise -Xmx, or lower that setting and"
                            + " aitta.limits.value-bytes");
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
        long memory = section.longBytes("memory", 0, 1L << 40);
        int value = size(section, "value-bytes", SizeLimits.MAX_REQUEST / VALUES_PER_REQUEST);
        int request = size(section, "request-bytes", SizeLimits.MAX_REQUEST);
        if (request == 0) {
            long fitting = Math.min(
                    heapBytes() / (hasSqlJournal ? REQUESTS_PER_HEAP_WITH_SQL : REQUESTS_PER_HEAP),
                    memory == 0 ? Long.MAX_VALUE : memory / REQUESTS_PER_BUDGET);
            request = Math.max(VALUES_PER_REQUEST * value, (int)
                    Long.highestOneBit(Math.min(fitting, SizeLimits.DEFAULT_REQUEST)));
        }
        var limits = new LimitSettings(
                size(section, "key-bytes", 32 << 10),
                value > 0 ? value : Math.min(request, SizeLimits.DEFAULT_REQUEST) / VALUES_PER_REQUEST,
                section.integer("keys-per-request", 1, 1_000_000),
                request,
                section.integer("in-flight-requests", 1, 1_000_000),
                memory,
                section.integer("watch-streams", 0, 1_000_000),
                section.integer("pipeline-streams", 0, 1_000_000),
                section.integer("pipeline-calls", 1, 1_000_000));
        section.require(
                request >= VALUES_PER_REQUEST * Math.max(limits.maxKeyBytes(), limits.valueBytes),
                "request-bytes",
                "auto, or at least four times key-bytes and four times value-bytes");
        section.require(
                memory == 0 || memory >= 2L * limits.valueBytes,
                "memory",
                "0, or at least twice aitta.limits.value-bytes (" + limits.valueBytes + ")");
        return limits;
    }

    /** Reads a size in bytes; 0 if the setting is {@code auto}. */
    private static int size(ConfigSection section, String key, int max) {
        return section.string(key).equals("auto") ? 0 : section.bytes(key, 1, max);
    }
}
