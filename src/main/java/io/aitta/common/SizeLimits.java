package io.aitta.common;

import java.util.List;
import java.util.function.ToLongFunction;

/**
 * Internal sizes that several layers share, in bytes. Clients see none of them: the limits for clients, on values and
 * on requests, are in {@code LimitSettings}. {@code SizeLimitsTest} checks how they depend on each other.
 */
public final class SizeLimits {
    /** The approximate heap size of one decoded element of a response, in addition to the element's content. */
    public static final int DECODED_ELEMENT = 112;

    private SizeLimits() {}

    /**
     * The request limit of an operation that carries none, such as the cluster's own operations. It is also the request
     * limit that goes with a value limit of 16 MiB.
     */
    public static final int DEFAULT_REQUEST = 64 << 20;

    /** The highest value of {@code aitta.limits.value-bytes}. */
    public static final int MAX_VALUE = 256 << 20;

    /** The highest value of {@code aitta.limits.request-bytes}: the largest value, and an eighth for its keys. */
    public static final int MAX_REQUEST = MAX_VALUE + MAX_VALUE / 8;

    /**
     * The upper bound for any log entry, binlog row or message. It has space for the changes and the outcome of one
     * operation of the maximum size, and for some small operations beside it.
     */
    public static final int ENTRY = 2 * MAX_REQUEST + (16 << 20);

    /**
     * The maximum size of a frame on a replication connection, and of a message in Pekko's remoting: application.conf
     * passes it as {@code maximum-frame-size}. Larger messages use the bulk connection.
     */
    public static final int FRAME = 2 << 20;

    /** The maximum overhead of a log entry in a row or a message. */
    public static final int ENTRY_OVERHEAD = 32;

    /**
     * The maximum size of the entries in one message to a secondary, which writes them as one row. A larger entry is
     * sent on its own.
     */
    public static final int APPEND = 900_000;

    /**
     * The maximum size of a log entry with several operations. An entry may exceed it by its last operation, if that
     * was slow to evaluate, and by the records of evicted write sessions.
     */
    public static final int BATCH = 640 << 10;

    /** Once an entry's operations have read and written this many bytes, further operations wait for the next entry. */
    public static final int ENTRY_WORK = 16 << 20;

    /** The approximate size of the elements in a page of a collection, or in a chunk of a large reply. */
    public static final int FIELDS_READ = 256 << 10;

    /** The approximate size at which a message between nodes is flushed. */
    public static final int MESSAGE = 1 << 20;

    /**
     * Finds how many items fit into a message, from position {@code from} on. The first one always fits.
     *
     * @return the position after the last item that fits
     */
    public static <T> int fittingEnd(List<T> items, int from, ToLongFunction<T> size, long maxBytes) {
        long bytes = 0;
        for (int i = from; i < items.size(); i++) {
            bytes += size.applyAsLong(items.get(i));
            if (bytes > maxBytes && i > from) {
                return i;
            }
        }
        return items.size();
    }
}
