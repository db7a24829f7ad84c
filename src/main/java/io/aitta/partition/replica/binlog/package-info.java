/**
 * Reads the applied entries of the replicas' binlogs. Start with {@link io.aitta.partition.replica.binlog.ChangeLog},
 * which serves watches, backups and snapshot transfers from the {@code LogCache} or the journal
 * ({@code BinlogHistory}). New entries are written by {@code BinlogWriter}, in the parent package.
 */
package io.aitta.partition.replica.binlog;
