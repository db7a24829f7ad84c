/**
 * Restores tables from a backup. Start with {@link io.aitta.backup.restore.Restore}, which chooses the backup, verifies
 * it, and writes its rows to a {@code RestoreTarget}. {@code ChangeReplay} computes a partition's rows from a full
 * backup and the later changes. For a restore to a point in time, {@code StagedLog} first sorts the log of a continuous
 * backup by partition.
 */
package io.aitta.backup.restore;
