package io.aitta.client;

import com.google.protobuf.ByteString;
import java.util.Collections;
import java.util.Iterator;
import java.util.NoSuchElementException;

/**
 * Iterates over the entries of a scan. It buffers one page, and blocks for the next when that is exhausted. Methods
 * throw {@link AittaException}, and may be called again afterwards. Not thread-safe.
 *
 * <p>SCAN_EXPIRED means that the scan was too slow or a node was lost. {@linkplain ScanOptions#relaxed Relaxed} scans
 * continue in this case.
 */
public final class Scan implements Iterator<ScanEntry>, AutoCloseable {
    private final AittaTable table;
    private final KeyRange range;
    private final ScanOptions options;
    private Iterator<ScanEntry> page = Collections.emptyIterator();
    private ByteString cursor = ByteString.EMPTY;
    /** How many entries may still be fetched; 0 after the last page. */
    private long left;

    Scan(AittaTable table, KeyRange range, ScanOptions options) {
        this.table = table;
        this.range = range;
        this.options = options;
        this.left = options.limit();
    }

    @Override
    public boolean hasNext() {
        while (!page.hasNext() && left > 0) {
            ScanPage fetched =
                    table.scanPage(range, options.limit(left), cursor).await();
            page = fetched.entries().iterator();
            cursor = fetched.cursor();
            left = fetched.isLast() ? 0 : left - fetched.entries().size();
        }
        return page.hasNext();
    }

    @Override
    public ScanEntry next() {
        if (!hasNext()) {
            throw new NoSuchElementException("the scan is complete");
        }
        return page.next();
    }

    /** Closes the scan: there are no further entries. */
    @Override
    public void close() {
        left = 0;
        page = Collections.emptyIterator();
    }
}
