package io.aitta.redis.port.commands;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.watch.LockBarrier;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.proto.record.v1.RedisQuery;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.RedisQueries;
import io.aitta.redis.port.RedisQueries.Call;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.LongFunction;
import java.util.stream.IntStream;

/**
 * A WAIT or WAITAOF for more replicas than the majority that every acknowledged write has already reached. It asks the
 * primaries of the selected table for their applied indexes behind a {@link LockBarrier}, which cover the client's writes, and then polls the nodes
 * until enough replicas have applied their logs up to those indexes. Afterwards the client can read its own writes from
 * these replicas with READONLY.
 */
public final class WaitCommand {
    private static final long MAX_PAUSE_MILLIS = 100;

    /** The value in {@link #targets} for a partition whose primary has not responded yet. No replica can reach it. */
    private static final long UNKNOWN = Long.MAX_VALUE;

    private final Request request;
    private final long wanted;
    private final List<PartitionId> partitions;
    private final RedisQuery query;

    /** For each partition, the log index that its replicas must reach. Polls do not overlap, so it needs no lock. */
    private final long[] targets;

    private final CompletableFuture<Void> finished = new CompletableFuture<>();

    /** The number of replicas, besides the primary, that are known to have the client's writes. */
    private volatile long reached;

    private WaitCommand(Request request, long wanted, long guaranteed) {
        this.request = request;
        this.wanted = wanted;
        this.reached = guaranteed;
        var table = request.table();
        partitions = IntStream.range(0, table.partitions()).mapToObj(table::id).toList();
        query = RedisQueries.query(request, Lists.transform(partitions, id -> ByteString.copyFromUtf8(id.encoded())));
        targets = partitions.stream().mapToLong(id -> UNKNOWN).toArray();
    }

    /**
     * @param timeoutMillis the client's timeout; 0 for none. If the request deadline comes first, the wait fails with
     *     an error
     * @param guaranteed the number of replicas, besides the primary, that have every acknowledged write
     * @param toReply builds the reply from the number of replicas that have the writes
     */
    public static Plan plan(
            Request request, long wanted, long timeoutMillis, long guaranteed, LongFunction<Reply> toReply) {
        // As in Redis, WAIT does not block within a transaction.
        if (wanted <= guaranteed || request.isQueued()) {
            return toReply.apply(guaranteed);
        }
        var wait = new WaitCommand(request, wanted, guaranteed);
        return new Plan.Async(() -> wait.start(timeoutMillis).thenApply(toReply::apply));
    }

    private CompletableFuture<Long> start(long timeoutMillis) {
        long deadlineMillis = request.services.node().deadline().get().toMillis();
        boolean timesOutFirst = timeoutMillis > 0 && timeoutMillis <= deadlineMillis;
        poll(1);
        return finished.completeOnTimeout(null, timesOutFirst ? timeoutMillis : deadlineMillis, TimeUnit.MILLISECONDS)
                .thenApply(done -> {
                    long replicas = reached;
                    if (replicas < wanted && !timesOutFirst) {
                        throw new RedisException("ERR only " + replicas + " of " + wanted + " replicas have the writes"
                                + " after " + deadlineMillis + " ms, the longest time that a command may wait; ask for"
                                + " fewer replicas, or give a shorter timeout");
                    }
                    return replicas;
                });
    }

    private void poll(long pauseMillis) {
        if (finished.isDone()) {
            return;
        }
        readTargets()
                .thenCompose(read -> RedisQueries.run(request, query, WaitCommand::respond, true, Reservation.NONE))
                .whenComplete((responses, failure) -> {
                    if (failure != null) {
                        finished.completeExceptionally(failure);
                        return;
                    }
                    reached = Math.max(reached, replicasAtTargets(responses));
                    if (reached >= wanted) {
                        finished.complete(null);
                    } else {
                        CompletableFuture.delayedExecutor(
                                        pauseMillis,
                                        TimeUnit.MILLISECONDS,
                                        request.services.fragments().tasks())
                                .execute(() -> poll(Math.min(2 * pauseMillis, MAX_PAUSE_MILLIS)));
                    }
                });
    }

    /** Reads the applied index of each primary that has not responded yet. After a rejection, the next poll retries. */
    private CompletableFuture<Void> readTargets() {
        var access = request.services.node().partitions();

        return CompletableFuture.allOf(IntStream.range(0, targets.length)
                .filter(i -> targets[i] == UNKNOWN)
                .mapToObj(i -> new LockBarrier(access, partitions.get(i), request.services.deadline())
                        .pass()
                        .thenApply(ChangesReply.Page::index)
                        .exceptionally(WaitCommand::unknownIfRejected)
                        .thenAccept(index -> targets[i] = index)
                        .toCompletableFuture())
                .toArray(CompletableFuture[]::new));
    }

    private static long unknownIfRejected(Throwable failure) {
        if (failure.getCause() instanceof ApiException) {
            return UNKNOWN;
        }
        throw new CompletionException(failure.getCause());
    }

    /** The smallest number, over all partitions, of replicas besides the primary that have applied the target. */
    private long replicasAtTargets(List<RedisReply> responses) {
        return IntStream.range(0, targets.length)
                        .mapToLong(i -> responses.stream()
                                .filter(ofNode -> ofNode.getElements(i).getInteger() >= targets[i])
                                .count())
                        .min()
                        .orElse(0)
                - 1;
    }

    /** The applied index of this node's replica of each partition that the arguments name. */
    public static RedisReply respond(Call call) {
        var indexes = Replies.array();
        for (int i = 1; i < call.size(); i++) {
            long index = call.services.node().partitions().localAppliedIndex(PartitionId.parse(call.text(i)));
            indexes.addElements(Replies.integer(index));
        }
        return indexes.build();
    }
}
