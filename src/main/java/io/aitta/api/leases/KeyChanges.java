package io.aitta.api.leases;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.protobuf.ByteString;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.record.v1.Change;
import java.util.concurrent.CompletableFuture;

/** Waits for the next change of a lock's key. Thread-safe. */
record KeyChanges(ChangeAccess changes, Routing routing) {
    /** Without a change request, as just after a split, the lock is read this often. */
    private static final long POLL_NANOS = MILLISECONDS.toNanos(100);

    /**
     * Completes when the key may have changed after a log index of its partition, or else after the delay. Completing the result earlier
     * releases the change request and the timer.
     *
     * @return the key's new value, as a hint; empty if that is not known
     */
    CompletableFuture<ByteString> next(String table, ByteString key, long afterIndex, long delayNanos) {
        var changed = new CompletableFuture<ByteString>().completeOnTimeout(ByteString.EMPTY, delayNanos, NANOSECONDS);
        TableRoutes routes = routing.now().find(table);
        if (routes == null) {
            return changed.completeOnTimeout(ByteString.EMPTY, POLL_NANOS, NANOSECONDS);
        }
        var request = changes.changes(routes.idOf(key), afterIndex, KeySpan.ofKey(key), 1, response -> {
            if (response instanceof ChangeAccess.Response.Changed found) {
                changed.complete(found.changes().entries().stream()
                        .flatMap(entry -> entry.changes().getChangesList().stream())
                        .filter(change -> change.getKey().equals(key))
                        .map(Change::getValue)
                        .reduce(ByteString.EMPTY, (earlier, later) -> later));
            } else {
                changed.completeOnTimeout(ByteString.EMPTY, POLL_NANOS, NANOSECONDS);
            }
        });
        changed.whenComplete((result, failure) -> request.withdraw());
        return changed;
    }
}
