package io.aitta.client;

import com.google.protobuf.ByteString;
import java.util.Collections;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.concurrent.Executor;
import java.util.concurrent.Flow;
import java.util.function.Function;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.jspecify.annotations.Nullable;

/**
 * The entries of a scan: use them in a for-each loop, as a {@link #stream}, as an iterator, or {@link #subscribe}. An iterator buffers one page, and blocks for the
 * next when that is exhausted. Its methods throw {@link AittaException}, and may be called again afterwards. An
 * iterator is not thread-safe.
 *
 * <p>SCAN_EXPIRED means that the scan was too slow or a node was lost. {@linkplain ScanOptions#relaxed Relaxed} scans
 * continue in this case.
 */
@SuppressWarnings("IterableAndIterator") // Each call of iterator() returns a new one.
public final class Scan implements Iterator<ScanEntry>, Iterable<ScanEntry>, Flow.Publisher<ScanEntry>, AutoCloseable {
    private final TableReader table;
    private final KeyRange range;
    private final ScanOptions options;
    private final Executor callbacks;
    private Iterator<ScanEntry> page = Collections.emptyIterator();
    private ByteString cursor = ByteString.EMPTY;
    /** How many entries may still be fetched; 0 after the last page. */
    private long left;

    Scan(TableReader table, KeyRange range, ScanOptions options, Executor callbacks) {
        this.table = table;
        this.range = range;
        this.options = options;
        this.callbacks = callbacks;
        this.left = options.limit();
    }

    /** Scans the range from its beginning, independently of this iterator. The result needs no closing. */
    @Override
    public Scan iterator() {
        return new Scan(table, range, options, callbacks);
    }

    /** Like {@link #iterator}. The stream fetches each page only when it needs its first entry. */
    public Stream<ScanEntry> stream() {
        return StreamSupport.stream(Spliterators.spliteratorUnknownSize(iterator(), Spliterator.ORDERED), false);
    }

    @Override
    public boolean hasNext() {
        while (!page.hasNext() && left > 0) {
            advanceTo(fetch().await());
        }
        return page.hasNext();
    }

    private AittaFuture<ScanPage> fetch() {
        return table.scanPage(range, options.limit(left).endingAtLimit(), cursor);
    }

    private void advanceTo(ScanPage fetched) {
        page = fetched.entries().iterator();
        cursor = fetched.cursor();
        left = fetched.isLast() ? 0 : left - fetched.entries().size();
    }

    @Override
    public ScanEntry next() {
        if (!hasNext()) {
            throw new NoSuchElementException("the scan is complete");
        }
        return page.next();
    }

    /**
     * Scans the range from its beginning, for this subscriber alone and independently of the iterator. A page is fetched
     * when the subscriber has asked for more entries than it has got. The subscriber runs on the {@linkplain
     * AittaClient.Builder#callbackExecutor callback executor}, and a failure reaches it as an {@link AittaException}.
     * Thread-safe.
     */
    @Override
    public void subscribe(Flow.Subscriber<? super ScanEntry> subscriber) {
        subscribe(subscriber, Function.identity());
    }

    <T> void subscribe(Flow.Subscriber<? super T> subscriber, Function<ScanEntry, T> convert) {
        PullSubscription.start(iterator().new Pages(), convert, subscriber, callbacks);
    }

    /** Closes the iterator: it has no further entries. Subscriptions end when they are cancelled. */
    @Override
    public void close() {
        left = 0;
        page = Collections.emptyIterator();
    }

    /** Advances this scan without blocking. */
    private final class Pages implements PullSubscription.Source<ScanEntry> {
        private Runnable onChange = () -> {};
        /** The request for the next page; null if there is none. */
        private @Nullable AittaFuture<ScanPage> fetching;

        @Override
        public void open(Runnable onChange) {
            this.onChange = onChange;
        }

        @Override
        public boolean isExhausted() {
            if (fetching != null && fetching.isDone()) {
                advanceTo(fetching.await());
                fetching = null;
            }
            return !page.hasNext() && left <= 0;
        }

        @Override
        public @Nullable ScanEntry poll() {
            if (page.hasNext()) {
                return page.next();
            }
            if (fetching == null) {
                fetching = fetch();
                fetching.whenComplete((fetched, failure) -> onChange.run());
            }
            return null;
        }

        @Override
        public void close() {
            Scan.this.close();
        }
    }
}
