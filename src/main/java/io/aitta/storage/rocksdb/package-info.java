/**
 * The store: the applied state of all replicas of a node, in one RocksDB without a write-ahead log. Start with the
 * interfaces {@link io.aitta.storage.rocksdb.Store} and {@link io.aitta.storage.rocksdb.ReplicaStore}. {@code RowKeys}
 * describes the key layout, and {@code RocksReplica} applies entries and installs snapshots.
 *
 * <p>A write-back row cache lies between a replica and RocksDB, and is invisible outside of this package. Applied rows
 * stay in the heap ({@code DirtyRows}, {@code RowVersions}) for a few hundred entries, until they fill their
 * share of memory, or until they are needed in RocksDB for a
 * flush, a view, or a change that bypasses the cache. {@code CachedRows} states the rules that keep the cache
 * consistent, and {@code RowCache} bounds its memory. The cache also keeps the ranges that are read again and again,
 * such as the head of a queue ({@code CacheAdmission}, {@code RangeFill}). It keeps the rows that a scan in key
 * order has read for its next pages too ({@code MergedScan}). All these are copies in the heap, because
 * an iterator that is kept for reuse would pin memtables and files.
 *
 * <p>While the disk is slow, a thread can ask to read only what the caches have ({@code DiskLatency}). The caller then
 * has other threads prefetch the missing rows.
 *
 * <p>A row's key is a data id, a bucket, a type and the client's key ({@code RowKeys}, {@code RowLayout}). So a replica
 * is one range of rows, and a split only divides that range: it writes two apply states and a copy of the write
 * sessions. A snapshot is ingested under a new data id, and installed by switching the apply state to it. The price is
 * a seek into each of the 256 buckets for a key range without a hash tag. {@code ExpiryIndex} avoids those seeks for
 * expired keys, and {@code RangeDeletion} avoids most of the range tombstones.
 *
 * <p>If flushes or compactions fall behind, {@code WritePacer} lets writes wait in their primary's queue, so that
 * RocksDB does not block the thread that also votes.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Whether a disk has free space for a write: {@code DiskMonitor}, {@code DiskSpaceTracker}, {@code Replica}.
 * </ul>
 */
package io.aitta.storage.rocksdb;
