/**
 * The applied entries of the replicas' binlogs: reading them, and removing them. Start with
 * {@link io.aitta.partition.replica.binlog.ChangeLog}, which serves watches, backups and snapshot transfers from the
 * {@code LogCache} or the journal ({@code BinlogHistory}). {@code Checkpointer} flushes the store, after which
 * {@code BinlogRetention} decides which entries stay. New entries are written by {@code ReplicaLog}, in the parent
 * package.
 */
package io.aitta.partition.replica.binlog;
