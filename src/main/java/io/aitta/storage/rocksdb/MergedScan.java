package io.aitta.storage.rocksdb;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.Selection;
import io.aitta.storage.rocksdb.MergedBlocks.Block;
import io.aitta.storage.rocksdb.MergedBlocks.Row;
import io.aitta.storage.rocksdb.MergedBlocks.Size;
import io.aitta.storage.rocksdb.MergedBlocks.State;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;

/**
 * Lets the pages of a scan in key order share their seeks. A pass through the buckets seeks in each of them, however few rows it reads.
 * So a page that continues an earlier one reads a <em>block</em> of several pages, which the following pages find in the
 * {@link RowCache}. Each block is larger than the last, up to a limit.
 *
 * <p>A block serves only the state of the replica in which it was read. So a scan that meets a new state with each page reads nothing
 * in vain. Blocks are copies in the heap: a scan that is abandoned holds nothing, and an evicted block only costs another pass.
 */
final class MergedScan implements ScannedRows {
    private static final int GROWTH = 8;

    /** A block takes at most this much for each bucket, which is 2 MiB for a whole table. */
    private static final int MAX_BYTES_PER_BUCKET = 8 << 10;

    /** A cache must hold this many blocks. A smaller one would evict each block before its use. */
    private static final int MIN_CACHED_BLOCKS = 8;

    private final RowCache cache;
    private final RowSnapshot snapshot;
    private final Selection selection;

    private Block block;

    /** The index in the {@link #block} of the row that {@link #next} moves to. */
    private int next;

    /** The key after which this page began, or after which it continued in a further block. */
    private ByteString after;

    private MergedScan(RowCache cache, RowSnapshot snapshot, Selection selection, Block block, ByteString after) {
        this.cache = cache;
        this.snapshot = snapshot;
        this.selection = selection;
        this.block = block;
        this.after = after;
        next = indexAfter(after);
    }

    /** Whether the selection's rows are merged from several buckets, and there is a cache for them. */
    static boolean serves(RowCache cache, Selection selection) {
        return selection.ordered()
                && bucketsOf(selection) > 1
                && cache.cleanCapacity() >= (long) MIN_CACHED_BLOCKS * maxBytesOf(selection);
    }

    /** The rows after a key; null unless an earlier page has reached that key in the same state. */
    static @Nullable MergedScan resume(RowCache cache, RowSnapshot snapshot, Selection selection, ByteString after) {
        return blocksIn(cache.clean.getIfPresent(keyOf(snapshot, selection)))
                .find(State.of(snapshot.applyState()), after)
                .map(block -> new MergedScan(cache, snapshot, selection, block, after))
                .orElse(null);
    }

    /** Notes a page that was read by itself, so that the next one can {@link #resume}. */
    static void notePage(
            RowCache cache,
            RowSnapshot snapshot,
            Selection selection,
            @Nullable ByteString after,
            ReplicaStore.Page page) {
        if (after != null || page.next() != null) {
            long bytes = page.rows().stream()
                    .mapToLong(row -> row.bytes() + Row.OVERHEAD)
                    .sum();
            var keys = between(selection, after, page.next());
            var size = new Size(page.rows().size(), bytes);
            var passed = new Block(State.of(snapshot.applyState()), keys, List.of(), false, size);
            keep(cache, keyOf(snapshot, selection), passed, null);
        }
    }

    @Override
    public boolean next() throws RocksDBException {
        if (next == block.rows().size() && !block.isLast()) {
            readBlock();
        }
        return next++ < block.rows().size();
    }

    @Override
    public byte[] rowKey() {
        return block.rows().get(next - 1).key();
    }

    @Override
    public byte[] value() {
        return block.rows().get(next - 1).value();
    }

    @Override
    public int valueLength() {
        return value().length;
    }

    /**
     * The new block begins with this page's rows of the old one. A node that merges several partitions discards the last rows of
     * a page, and asks for them again.
     */
    private void readBlock() throws RocksDBException {
        var rows = new ArrayList<>(block.rows().subList(indexAfter(after), next));
        ByteString from = after;
        after = rows.isEmpty() ? after : RowLayout.keyIn(rows.getLast().key());
        next = rows.size();

        int maxBytes = maxBytesOf(selection);
        int wanted = block.size().rowsOfNext(GROWTH, maxBytes);
        var scan = new BucketScan(snapshot, RowLayout.VALUE, selection, RowLayout.value(after));
        // The number of rows is the limit, unless the rows have become larger.
        scan.readAhead(wanted, 2 * maxBytes);
        long bytes = 0;
        boolean hasMore = scan.next();
        for (; hasMore && rows.size() - next < wanted && bytes <= maxBytes; hasMore = scan.next()) {
            rows.add(new Row(scan.rowKey(), scan.value()));
            bytes += rows.getLast().bytes();
        }

        var keys = between(
                selection, from, hasMore ? RowLayout.keyIn(rows.getLast().key()) : null);
        var read = new Block(block.state(), keys, rows, !hasMore, new Size(rows.size() - next, bytes));
        keep(cache, keyOf(snapshot, selection), read, block);
        block = read;
    }

    private int indexAfter(ByteString key) {
        var order = selection.reverse() ? RowLayout.ORDER_ACROSS_BUCKETS.reversed() : RowLayout.ORDER_ACROSS_BUCKETS;
        int found = Collections.binarySearch(Lists.transform(block.rows(), Row::key), RowLayout.value(key), order);
        return found < 0 ? -found - 1 : found + 1;
    }

    private static KeySpan between(Selection selection, @Nullable ByteString after, @Nullable ByteString last) {
        var keys = after == null ? selection.span() : selection.span().beyond(after, selection.reverse());
        return last == null ? keys : keys.upTo(last, selection.reverse());
    }

    private static void keep(RowCache cache, RowCache.Key key, Block added, @Nullable Block passed) {
        cache.clean.asMap().compute(key, (_, old) -> blocksIn(old).plus(added, passed));
    }

    private static MergedBlocks blocksIn(RowCache.@Nullable Clean cached) {
        return cached instanceof MergedBlocks blocks ? blocks : MergedBlocks.NONE;
    }

    /** The negated data id keeps these keys apart from those of {@link CachedRows}, whose ids are positive. */
    private static RowCache.Key keyOf(RowSnapshot snapshot, Selection selection) {
        var span = selection.span();
        var bytes = ByteBuffer.allocate(
                        3 + Integer.BYTES + span.from().size() + span.to().size())
                .put((byte) (selection.reverse() ? 1 : 0))
                .put((byte) selection.slots().firstBucket())
                .put((byte) selection.slots().lastBucket())
                .putInt(span.from().size());
        span.from().copyTo(bytes);
        span.to().copyTo(bytes);
        return new RowCache.Key(-Integer.toUnsignedLong(snapshot.applyState().getDataId()), bytes.array());
    }

    private static int maxBytesOf(Selection selection) {
        return MAX_BYTES_PER_BUCKET * bucketsOf(selection);
    }

    private static int bucketsOf(Selection selection) {
        return selection.slots().lastBucket() - selection.slots().firstBucket() + 1;
    }
}
