package io.aitta.partition.watch;

import io.aitta.kv.KeySpan;
import java.util.function.Consumer;

/** A watcher's request for the changes of one partition. Only the partition's {@link ChangeTail} uses it. */
final class ChangeRequest {
    final KeySpan span;
    final int maxBytes;
    /** The log index up to which the watcher has seen changes. */
    final long askedAfter;
    /** Changes up to this index were checked, and none matched. */
    long after;
    /** Since when its own reads fail; 0 if they do not. */
    long failingSinceNanos;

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
