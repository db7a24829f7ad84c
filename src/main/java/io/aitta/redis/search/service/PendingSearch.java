package io.aitta.redis.search.service;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.SearchReply;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.search.schema.Schema;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;

/** A command on an index, from its arrival at the primary to its one response. Thread-safe. */
final class PendingSearch {

    /** A search ends this long before its deadline, so that its client gets the reason, and not just a timeout. */
    private static final long MARGIN_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /**
     * FT.INFO waits for this many steps of a build, which take about a second. A small index is complete by then, as it
     * is at once in Redis. Steps are counted instead of time, because on a cold node one step may take that long.
     */
    private static final int INFO_WAIT_STEPS = 50;

    final Query.Search query;
    final Arguments call;
    final long deadlineNanos;
    /** Takes the CPU time of the query in nanoseconds, which counts as the load of its partition. */
    final LongConsumer cost;

    private final CompletableFuture<Optional<BulkReply>> response = new CompletableFuture<>();
    private volatile String delay = "the node is busy with other searches or indexes";

    private final long halfTimeNanos;

    /** Only the indexer uses this field. */
    private int waitedSteps;

    PendingSearch(
            Query.Search query,
            long nowNanos,
            long deadlineNanos,
            LongConsumer cost,
            Consumer<Optional<BulkReply>> then) {
        this.cost = cost;
        this.query = query;
        this.halfTimeNanos = nowNanos + (deadlineNanos - nowNanos) / 2;
        this.call = new Arguments(query.arguments().get(0).toStringUtf8(), query.arguments());
        this.deadlineNanos = deadlineNanos - 2 * MARGIN_NANOS;
        response.orTimeout(deadlineNanos - MARGIN_NANOS - nowNanos, TimeUnit.NANOSECONDS)
                .exceptionally(timeout -> Optional.of(
                        new Rejection(ErrorReason.OVERLOADED, "the search was not served in time, because " + delay)))
                .thenAccept(then);
    }

    ByteString indexName() {
        return call.bytes(isCursor() ? 2 : 1);
    }

    boolean isInfo() {
        return call.word(0).equals("FT.INFO");
    }

    /** Notes that the index is behind, and returns whether FT.INFO should still wait for the index. */
    boolean continueWaiting(boolean isBuilt, long nowNanos) {
        // A built index has up to a second to catch up in each step.
        waitedSteps += isBuilt ? INFO_WAIT_STEPS / 2 : 1;
        return waitedSteps < INFO_WAIT_STEPS && nowNanos - halfTimeNanos < 0;
    }

    boolean isCursor() {
        return call.word(0).equals("FT.CURSOR");
    }

    /** The options are parsed later, so a value that looks like the option counts too. */
    boolean mayOpenCursor() {
        String option = "WITHCURSOR";
        return call.word(0).equals("FT.AGGREGATE")
                && IntStream.range(3, call.size())
                        .anyMatch(i -> call.bytes(i).size() == option.length()
                                && call.word(i).equals(option));
    }

    boolean isDone() {
        return response.isDone();
    }

    /** @param reason why the search still waits, for the error at its deadline */
    void delayedBy(String reason) {
        delay = reason;
    }

    void answer(RedisReply reply) {
        response.complete(Optional.of(new SearchReply.Answered(reply)));
    }

    void fail(RedisException error) {
        answer(Replies.error(error));
    }

    /** Replies as Redis does. Libraries match these texts. */
    void failAsUnknown() {
        fail(new RedisException(isInfo() ? "Unknown index name" : indexName().toStringUtf8() + ": no such index"));
    }

    void reject(ErrorReason reason, String message) {
        response.complete(Optional.of(new Rejection(reason, message)));
    }

    void reject(RejectionCause cause, String message) {
        response.complete(Optional.of(new Rejection(cause, message)));
    }

    /** Has the search routed again, because this replica has stopped or lost its rows. */
    void reroute() {
        response.complete(Optional.empty());
    }

    /**
     * Fails this search if its index covers keys that the caller may not read. Leaving those documents out would not be enough,
     * because scores, counts and expanded terms depend on all documents.
     *
     * @return whether the search has failed
     */
    boolean failIfDenied(Schema schema, String table) {
        boolean isDenied = !query.readable().includesAll(KeyPrefixes.of(schema.prefixes()));
        if (isDenied) {
            // The index's prefixes may be those of another user, so the message does not name them.
            fail(new RedisException(
                    ErrorReason.PERMISSION_DENIED,
                    "NOPERM the user lacks the grant 'read-only:" + table
                            + "', or one for each key prefix of the index"));
        }
        return isDenied;
    }

    /** Who may continue a cursor that this search opens: a caller with the same grants for the same partition. */
    String cursorScope(PartitionId partition) {
        return partition.encoded() + query.readable();
    }
}
