package io.aitta.partition.watch;

import io.aitta.kv.rows.KeySpan;
import java.util.function.Consumer;

/** A watcher's request for the changes of one partition. Only the partition's {@link ChangeTail} uses it. */
final class ChangeRequest {
    final KeySpan span;
    final int maxBytes;
    /** The log index up to which the watcher has seen changes. */
    final long askedAfter;
    /**
     * The index up to which the log was searched without finding a change in the span. It starts at
     * {@link #askedAfter}. The watcher reads it from any thread and puts it into its token, so it must never pass a
     * change, not even one that is in the response.
     */
    volatile long after;
    /**
     * The {@link System#nanoTime()} since which the lookups for this request have been failing; 0 if the last lookup
     * did not fail.
     */
    long failingSinceNanos;
    /** Whether the request needs a lookup, or has one in progress. Read from any thread. */
    volatile boolean isBehind;

    private final Consumer<ChangeAccess.Response> then;

    ChangeRequest(long after, KeySpan span, int maxBytes, Consumer<ChangeAccess.Response> then) {
        this.askedAfter = after;
        this.after = after;
        this.span = span;
        this.maxBytes = maxBytes;
        this.then = then;
    }

    void respond(ChangeAccess.Response response) {
        then.accept(response);
    }
}
