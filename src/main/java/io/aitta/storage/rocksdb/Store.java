package io.aitta.storage.rocksdb;

import io.aitta.common.PartitionId;
import io.aitta.kv.space.WorkMemory;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The applied state of all replicas of a node, on disk. It has no write-ahead log of its own, because the binlog is the
 * log. After a crash, the entries applied since the last {@link #flush()} may be missing, but an entry is never partly
 * applied: a replica's data and its apply state always match.
 *
 * <p>Thread-safe. Every method may block on the disk and throws {@link StoreException} when the disk fails.
 */
public interface Store extends AutoCloseable {
    /**
     * The store of one replica; the same object for the same partition until it is dropped. Created empty if there is
     * none.
     */
    ReplicaStore replica(PartitionId partition);

    /**
     * Like {@link #replica}, but creates nothing. A caller that has seen a parent's apply state after a split is sure
     * to find the child.
     */
    Optional<ReplicaStore> find(PartitionId partition);

    /** The partitions that have data now. */
    Set<PartitionId> partitions();

    /** Makes everything durable that was applied or installed before the call. */
    void flush();

    /**
     * Removes all data of a replica, if there is any. Its space is freed immediately, or soon after by compaction.
     */
    void drop(PartitionId partition);

    /** The approximate size on disk, in bytes. */
    long sizeBytes();

    /**
     * How far flushes and compactions are behind: from 0, if they keep up, to 1. RocksDB does not stall writes within
     * this range, so the caller has to slow them down. Cheap.
     */
    double backlog();

    /** The heap that the node's large reads share. */
    WorkMemory workMemory();

    /** The store's current metrics. Cheap. */
    StoreStatistics statistics();

    /**
     * The approximate size of each existing replica in bytes, on disk and in memory. Too expensive to call per request.
     */
    Map<PartitionId, Long> replicaBytes();

    /** The part of {@link #replicaBytes} in each of the replica's buckets, in order; empty if there is no such replica. */
    long[] bucketBytes(PartitionId partition);

    /** Waits for readers, flushes and closes. Idempotent. */
    @Override
    void close();
}
