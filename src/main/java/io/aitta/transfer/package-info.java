/**
 * Moves rows with bounded memory. Start with {@link io.aitta.transfer.Pump}, which has the window, the order, the
 * counts and the {@link io.aitta.transfer.Checkpoint} for all of these:
 *
 * <pre>
 *   import FILE       FileRows   -&gt; RowWriter
 *   import redis://   RedisRows  -&gt; RowWriter
 *   export FILE       TableRows  -&gt; ExportFile
 *   export redis://   PartitionRows -&gt; RedisDatabase
 *   restore           BackupRows -&gt; RestoreTarget    (in the package backup)
 * </pre>
 *
 * <p>{@code RowFormat} defines the file formats. {@link io.aitta.transfer.redis.RedisFollower} does not use a
 * {@code Pump}: its writes are not idempotent, so each partition stores its own position, in the same operation as the
 * changes. In the other direction, {@link io.aitta.transfer.redis.RedisExporter} uses a {@code Pump} for the first
 * copy and then follows the binlogs, and Redis stores the position.
 */
package io.aitta.transfer;
