/**
 * Scans, and requests that count or remove all keys of a range or with a hash tag.
 *
 * <p>Start reading at {@link io.aitta.api.scan.ScanService}, then {@link io.aitta.api.scan.RangeService}.
 *
 * <p>Scans go through a table bucket by bucket, and through each bucket by key, so a position keeps its meaning when a
 * partition splits ({@code TableScan}). Each query names its slots, and a replica that lacks any of them rejects it;
 * {@code SlotReader} then asks their new owners. The replica that serves a partition's first page keeps its RocksDB
 * snapshot while the scan is open ({@code OpenScans}), and the cursor names it. An ordered scan, in either direction,
 * merges the buckets of a partition ({@code BucketScan}), and then the partitions ({@code OrderedPage}). The condition
 * that a page is unchanged follows from its entries and from the cursors before and after it, so replicas know nothing
 * of it. A Redis cursor is too small to hold a key, so it names the node that remembers the position
 * ({@code ScanCursors}).
 *
 * <p>{@code SnapshotService} takes snapshots of a whole table. A scan at one keeps nothing else, and any replica may serve its pages.
 * The watches that list their keys share their snapshots ({@code ListingSnapshots}).
 *
 * <p>A page within a hash tag takes one seek. Any other ordered page takes one for each of the 256 buckets, and a query
 * to each partition, unless the table has an {@code OrderedIndex}. Its cost does not depend on the size of the range.
 * Later pages of the same state of a partition share their seeks ({@code MergedScan}).
 *
 * <p>An exact count is a scan whose pages hold sums instead of keys ({@code ExactCount}). Keys with the same hash tag
 * share a bucket but are not adjacent, so they are counted in that way, and removed one by one ({@code TaggedKeys}).
 */
package io.aitta.api.scan;
