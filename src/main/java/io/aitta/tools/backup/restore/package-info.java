/**
 * Restores tables from a backup. Start with {@link io.aitta.tools.backup.restore.Restore}, which loads the files that
 * {@code RestorePlanner} has chosen into new generations of the tables, and then switches to them.
 *
 * <ul>
 *   <li>{@code StagedLog} sorts the log of a continuous backup by partition, and {@code TransactionCut} ends it where no transaction
 *       is divided.
 *   <li>{@code ChangeReplay} computes the keys that have changed since the full backup.
 *   <li>{@code StoredRows} merges them into the other rows, which it copies without decoding them, for a {@code TableLoader}.
 *   <li>{@link io.aitta.tools.backup.restore.RestoreDrill} computes the same rows without a cluster, and compares them with the digests of a
 *       later full backup.
 *   <li>{@link io.aitta.tools.backup.restore.RowsAtCut} serves an export from a full backup.
 * </ul>
 */
package io.aitta.tools.backup.restore;
