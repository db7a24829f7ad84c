/**
 * A node's data on disk. {@link io.aitta.storage.journal} holds the binlogs, which are synced before a write is
 * acknowledged. {@link io.aitta.storage.rocksdb} holds the applied state, which is flushed periodically and brought up
 * to date from the binlogs after a crash. Start with the journal.
 *
 * <p>An entry counts once it is fsynced. The store needs no write-ahead log: data and the applied index are written
 * together, and after a restart the binlog is replayed from there. {@code Checkpointer} flushes the store periodically,
 * or earlier under heavy traffic, and {@code Binlogs} purges the entries that are no longer needed.
 *
 * <p>When a node is low on disk space, primaries reject operations that add data. Deleting still works, and so do
 * changes of the topology.
 */
package io.aitta.storage;
