/**
 * Imports and exports rows with bounded memory, as a client of the cluster. This package has the file formats
 * ({@code RowFormat}), and the subpackage {@code redis} has the transfers from and to Redis.
 *
 * <p>Start with {@link io.aitta.tools.transfer.Pump}, which limits the writes in flight, keeps their order, counts them and
 * saves the {@link io.aitta.tools.transfer.Checkpoint} for all of these sources and sinks:
 *
 * <pre>
 *   import FILE       FileRows      -&gt; RowWriter
 *   import redis://   RedisRows     -&gt; RowWriter
 *   export FILE       TableRows     -&gt; ExportFile      (large collections: KeySnapshots)
 *   export redis://   PartitionRows -&gt; RedisDatabase
 * </pre>
 *
 * <p>To read a text file, a {@code RecordReader} splits it into named fields. {@code KeyValueMapping} makes rows of them, or
 * {@code RecordMapping} if the user has named the key.
 *
 * <p>{@link io.aitta.tools.transfer.RdbWriter} writes RDB files, and needs no pump.
 *
 * <p>The tools that follow a table, the continuous backup and the export to Redis, read its binlogs with a
 * {@link io.aitta.tools.transfer.BinlogCursor}. {@link io.aitta.kv.space.Turns} says where they may stop without dividing a
 * transaction across partitions.
 */
package io.aitta.tools.transfer;
