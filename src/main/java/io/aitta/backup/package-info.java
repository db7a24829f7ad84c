/**
 * Creates, verifies and restores backups, as a client of the cluster ({@code aitta.v1.Backup}). Start with
 * {@link io.aitta.backup.BackupCreator} and {@link io.aitta.backup.restore.Restore}.
 * {@link io.aitta.backup.ContinuousBackup} adds a log of all changes ({@code BackupLog}), which
 * {@code ChangeShipper} writes and {@code StagedLog} prepares for a restore.
 * {@link io.aitta.backup.BackupRepository} has the layout, and says why concurrent runs are safe. It is the same
 * in a directory and in S3: only {@code BackupStorage} differs. docs/BACKUP.md describes usage and limits.
 */
package io.aitta.backup;
