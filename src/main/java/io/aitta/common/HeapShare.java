package io.aitta.common;

import java.util.Locale;

/**
 * The division of a node's heap. Memory that grows with clients, requests or data is charged to one of these shares, and
 * is limited for the whole node, because tables split by themselves and nobody chooses the number of partitions.
 *
 * <p>The shares add up to seven eighths of the heap. The rest is for the fixed cost of the node and of its replicas,
 * for the garbage collector, and for prefetching the rows of large cold requests ({@code ColdReads#memory}). A request
 * that is larger than its share may still be admitted, if no other request uses that share.
 */
public enum HeapShare {
    /** Connections, requests and unsent responses. The default of {@code aitta.limits.memory}. */
    CLIENTS(16),
    /** Rows that are read often, or were just written. It limits the default of {@code aitta.store.row-cache}. */
    ROW_CACHE(8),
    /**
     * Search: open indexes, changed keys that wait to be indexed, and queries. This share is a part of
     * {@link #ROW_CACHE}, which lends it only while the node has an index.
     */
    SEARCH(4),
    /**
     * Applied log entries, for watchers and lagging replicas. Up to half of it holds the decoded changes of watched partitions.
     * Evicted entries are read from the binlog.
     */
    LOG_CACHE(1),
    /** The write sessions that primaries cache to deduplicate retries. Evicted sessions are read from the store. */
    SESSIONS(1),
    /**
     * The keys that primaries have removed recently, which Redis's WATCH must notice. When such a record is evicted,
     * the transactions whose WATCH is older than the record are aborted, and reads by an older watermark are repeated.
     */
    REMOVALS(1),
    /** Blocked commands, and the timers of leases and locks, at primaries. When the share is full, further ones are rejected. */
    WAITERS(2),
    /** Writes that wait to be appended to a replica's log. When the share is full, further writes are rejected. */
    WRITE_QUEUES(6),
    /**
     * The effects of uncommitted log entries, and the write sets that coordinators have yet to deliver. When the share is full, a primary appends an entry only after its
     * previous entry has committed, and the new entry is charged to {@link #LARGE_WRITES} unless it has only a few
     * kilobytes.
     */
    UNCOMMITTED(1),
    /** Large reads in progress. When the share is full, further large reads are rejected. */
    LARGE_READS(5),
    /**
     * Large writes in progress, with the several copies that each needs. When the share is full, further large writes
     * are rejected.
     */
    LARGE_WRITES(4),
    /**
     * Pub/sub: 3/8 of the share for messages that wait to be sent, 3/8 for messages that are not confirmed yet, and 1/4
     * for channel names.
     */
    PUB_SUB(4),
    /**
     * The chunks of snapshots in flight, divided among the node's transfers. Each transfer may always have one chunk in
     * flight.
     */
    SNAPSHOTS(1),
    /** Messages from other nodes that are being received: half for bulk data, a quarter each for requests and the cluster port. */
    PEERS(4),
    /**
     * Raft's messages that wait to be sent. When the share is nearly full, messages for the slowest nodes are dropped
     * and resent later.
     */
    SEND_QUEUES(2);

    private static final int PARTS_PER_HEAP = 64;

    private final int parts;

    HeapShare(int parts) {
        this.parts = parts;
    }

    /** The maximum heap of this process, in bytes. */
    public static long heapBytes() {
        // The JVM reports Long.MAX_VALUE if it has no limit.
        return Math.min(Runtime.getRuntime().maxMemory(), 1L << 40);
    }

    /** The size of this share in this process, in bytes. */
    public long bytes() {
        return bytesOf(heapBytes());
    }

    /** The size of this share in a heap of {@code heapBytes}, in bytes. */
    public long bytesOf(long heapBytes) {
        return heapBytes * parts / PARTS_PER_HEAP;
    }

    /** The name in metrics and in the API, such as {@code row_cache}. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }
}
