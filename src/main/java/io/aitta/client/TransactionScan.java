package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Iterator;
import java.util.NoSuchElementException;

/**
 * A scan in {@link AittaTable#transact}: merges the pages of the table with the writes that the function made before the
 * scan began. Each page that is fetched becomes a condition. So pages are fetched only when they are needed, and without a
 * limit they begin small: a function that stops after a few entries does not conflict with writes far beyond them.
 */
final class TransactionScan implements Iterator<ScanEntry> {
    private static final int FIRST_PAGE_SIZE = 16;
    private static final int PAGE_GROWTH = 4;

    private final Runnable checkUsable;
    private final ReadSet reads;
    private final WriteBuffer writes;
    private final KeyRange range;
    private final ScanOptions options;
    private final Comparator<ByteString> order;

    /** The entries of the last page that were not returned yet, without those that the function has deleted. */
    private final ArrayDeque<ScanEntry> stored = new ArrayDeque<>();
    /** The keys that the function has set, and that were not returned yet. */
    private final ArrayDeque<ByteString> written;

    private ByteString cursor = ByteString.EMPTY;
    private boolean hasMorePages;
    /** The number of entries to ask for in the next page, unless the options allow fewer. */
    private long pageSize;

    private long left;

    /**
     * @param checkUsable throws if the attempt may not read any more
     * @param writes a {@linkplain WriteBuffer#copyFor copy} for this range
     */
    TransactionScan(Runnable checkUsable, ReadSet reads, WriteBuffer writes, KeyRange range, ScanOptions options) {
        this.checkUsable = checkUsable;
        this.reads = reads;
        this.writes = writes;
        this.range = range;
        this.options = options;
        boolean isReverse = options.request().getReverse();
        order = isReverse ? KeyRange.ORDER.reversed() : KeyRange.ORDER;
        var keys = this.writes.setKeys();
        written = new ArrayDeque<>(isReverse ? keys.reversed() : keys);
        hasMorePages = !writes.covers(range);
        left = options.limit();
        pageSize = left == ScanOptions.DEFAULT.limit() ? FIRST_PAGE_SIZE : Math.min(left, Integer.MAX_VALUE);
    }

    @Override
    public boolean hasNext() {
        checkUsable.run();
        while (left > 0 && stored.isEmpty() && hasMorePages) {
            fetch();
            checkUsable.run();
        }
        return left > 0 && !(stored.isEmpty() && written.isEmpty());
    }

    private void fetch() {
        int size = (int) Math.min(pageSize, options.pageSize());
        // Entries that the function has deleted do not count, so the scan may need more than its limit.
        boolean mayEnd = !writes.hasDeletions();
        ScanOptions ofPage = options.pageSize(size).limit(mayEnd ? left : size).endingAtLimit(mayEnd);
        ScanPage page = reads.page(range, ofPage, cursor);
        for (ScanEntry entry : page.entries()) {
            // An overwritten entry stays, because it shows that the table has no other keys before it.
            if (!writes.covers(entry.key()) || writes.value(entry.key()).isPresent()) {
                stored.add(entry);
            }
        }
        cursor = page.cursor();
        hasMorePages = !page.isLast();
        pageSize = Math.min(pageSize * PAGE_GROWTH, Integer.MAX_VALUE);
    }

    @Override
    public ScanEntry next() {
        if (!hasNext()) {
            throw new NoSuchElementException("the scan is complete");
        }
        left--;
        if (written.isEmpty()
                || !stored.isEmpty() && order.compare(stored.getFirst().key(), written.getFirst()) < 0) {
            return stored.removeFirst();
        }
        ByteString key = written.removeFirst();
        if (!stored.isEmpty() && stored.getFirst().key().equals(key)) {
            stored.removeFirst();
        }
        VersionedValue value = writes.value(key).orElseThrow();
        if (options.request().getKeysOnly()) {
            value = new VersionedValue(ByteString.EMPTY, value.version(), value.timeToLive(), value.lease());
        }
        return new ScanEntry(key, value, ValueType.VALUE_TYPE_STRING, 0);
    }
}
