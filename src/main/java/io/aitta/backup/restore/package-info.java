/**
 * Restores tables from a backup. Start with {@link io.aitta.backup.restore.Restore}, which verifies the files that
 * {@code RestorePlanner} has chosen, and writes their rows to a {@code RestoreTarget}. {@code ChangeReplay} computes a
 * partition's rows from a full backup and the later changes. {@code StagedLog} first sorts the log of a continuous
 * backup by partition, and {@code TransactionCut} ends it where no transaction is divided.
 * {@link io.aitta.backup.restore.RowsAtCut} serves an export from a full backup.
 * {@link io.aitta.backup.restore.RestoreDrill} does the same without a cluster, and compares the
 * result with the digests of a later full backup. {@code ReadBack} compares the restored tables with what was written,
 * and {@code Omissions} names what a restore keeps or cannot set.
 */
package io.aitta.backup.restore;
