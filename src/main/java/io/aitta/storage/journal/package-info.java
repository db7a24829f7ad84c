/**
 * The binlogs of a node's replicas, in Pekko Persistence. Start with {@link io.aitta.storage.journal.Journal}. It has
 * two engines: {@code SegmentJournal} is behind our own plugins, and {@code SqlJournal} behind Pekko Persistence JDBC.
 *
 * <p>The binlogs of tables share one log of append-only segment files ({@code SegmentLog}), with an index of runs in
 * memory, and an index file for each old segment, so that neither the heap nor the time of a restart grows with the
 * number of events. Recovery removes a last commit that a crash has torn, and treats any other invalid data as
 * corruption ({@code SegmentScanner}). It discards corrupt rows that a checkpoint and the store have made expendable
 * ({@code CorruptRecords}). After a failed fsync the commit is removed, and never synced again. The oldest segment is
 * deleted when its entries are purged; if an idle or lagging replica pins it, {@code SegmentCleaner} writes its entries
 * again. The binlog of the topology is in H2, through Pekko Persistence JDBC; its payloads are opaque bytes. One
 * setting puts all binlogs into H2 or PostgreSQL ({@code SqlJournal}).
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Whether a binlog's end is torn or corrupt; when its space is freed: {@code SegmentScanner}; {@code SegmentCleaner}.
 *   <li>What follows a failed write or a broken invariant: {@code SegmentWriter}.
 *   <li>Whether PostgreSQL has lost commits; what becomes of a lost connection's session: {@code PostgresDatabase}.
 *   <li>In which rows an entry is: {@code History}. Which entries are kept: {@code BinlogRetention}, in {@code partition.replica}.
 * </ul>
 */
package io.aitta.storage.journal;
