/**
 * Creates and verifies backups, as a client of the cluster ({@code aitta.v1.Backup}). A location has full backups, which
 * {@link io.aitta.tools.backup.BackupCreator} makes, and one log of all changes ({@code BackupLog}), which
 * {@code ChangeShipper} writes. Start with {@link io.aitta.tools.backup.ScheduledBackup}, which runs the shipper once, or with
 * {@link io.aitta.tools.backup.ContinuousBackup}, which keeps it running. The subpackage {@code restore} loads a backup into a
 * cluster, and {@code legacy} reads the formats that are no longer written.
 *
 * <p>A restore is exact, or fails. Three rules see to that. A position names one history
 * ({@link io.aitta.common.Fingerprint}), and each batch continues the one before ({@link io.aitta.tools.backup.LogChain}).
 * Order comes from batch numbers and log indexes, and a time is a label within one
 * {@link io.aitta.tools.backup.ClockPeriod}. And {@code RestoreDrill} checks the result end to end.
 *
 * <p>{@link io.aitta.tools.backup.BackupRepository} has the layout of the files, and says why concurrent runs are safe. The
 * layout is the same in a directory and in S3: only the {@link io.aitta.tools.backup.BackupStorage} differs, which
 * {@code io.aitta.tools.s3} implements for S3. {@code EncryptedStorage} wraps either one, and is the only place that
 * encrypts and authenticates. docs/operating/backup.md describes usage and limits.
 */
package io.aitta.tools.backup;
