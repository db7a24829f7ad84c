package io.aitta.api.scan;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.api.keys.MultiWrite;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.api.keys.ReadFreshness;
import io.aitta.api.keys.RequestValidator;
import io.aitta.common.PartitionId;
import io.aitta.kv.KeySpan;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.CountReply;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.CountResponse;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.DeleteRangeResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FlushRequest;
import io.aitta.proto.v1.FlushResponse;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Removes or counts the keys of a range, in all of its partitions at the same time. With a hash tag, only the tag's
 * partition is searched.
 */
public record RangeService(PartitionAccess partitions, Routing routing, RequestValidator checks) {
    private static final String AGAIN = "send the same request again to do the rest";

    public CompletionStage<DeleteRangeResponse> deleteRange(DeleteRangeRequest request, Call call) {
        TableRoutes table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        if (ResolvedRange.isWhole(request.getRange())) {
            throw ResolvedRange.bad("range", "an empty range is the whole table; use Flush to remove all of its keys");
        }
        ResolvedRange part = ResolvedRange.of(request.getRange(), table, checks.limits());
        if (part.tag() != null) {
            return new TaggedKeys(partitions, table.id(part.first()), part, call)
                    .remove(() -> new MultiWrite(routing, table), checks.acknowledgement(request.getHeader()))
                    .thenApply(position -> DeleteRangeResponse.newBuilder()
                            .setHeader(routing.now().header(List.of(position)))
                            .build());
        }
        return remove(part.span(), table, part.first(), part.last(), request.getHeader(), call)
                .thenApply(header ->
                        DeleteRangeResponse.newBuilder().setHeader(header).build());
    }

    public CompletionStage<FlushResponse> flush(FlushRequest request, Call call) {
        TableRoutes table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        return remove(KeySpan.ALL, table, 0, table.partitions() - 1, request.getHeader(), call)
                .thenApply(
                        header -> FlushResponse.newBuilder().setHeader(header).build());
    }

    public CompletionStage<CountResponse> count(CountRequest request, Call call) {
        TableRoutes table = routing.now().table(request.getTable());
        ResolvedRange part = ResolvedRange.of(request.getRange(), table, checks.limits());
        var freshness =
                ReadFreshness.of(request.getConsistency(), request.getMaxStalenessMillis(), request.getHeader(), table);
        if (part.tag() != null) {
            return countTagged(table.id(part.first()), part, freshness, call);
        }
        var counts = new ArrayList<CompletableFuture<CountReply>>();
        for (int partition = part.first(); partition <= part.last(); partition++) {
            counts.add(partitions
                    .count(table.id(partition), part.span(), freshness.of(partition), call.deadlineNanos())
                    .toCompletableFuture());
        }
        return CompletableFuture.allOf(counts.toArray(CompletableFuture[]::new)).thenApply(all -> {
            var response = CountResponse.newBuilder().setExact(true);
            var positions = new ArrayList<Position>();
            for (int i = 0; i < counts.size(); i++) {
                var counted = counted(counts.get(i).join());
                positions.add(RoutingTable.position(table.id(part.first() + i), counted.index()));
                response.setKeys(response.getKeys() + counted.estimate().keys())
                        .setBytes(response.getBytes() + counted.estimate().bytes())
                        .setExact(response.getExact() && counted.estimate().exact());
            }
            return response.setHeader(routing.now().header(positions)).build();
        });
    }

    /** Counts the keys one by one, because there is no estimate for a hash tag. */
    private CompletionStage<CountResponse> countTagged(
            PartitionId partition, ResolvedRange part, ReadFreshness freshness, Call call) {
        var response = CountResponse.newBuilder().setExact(true);
        var level = freshness.of(partition.partition());
        return new TaggedKeys(partitions, partition, part, call)
                .visit(level, false, rows -> {
                    for (Row row : rows) {
                        response.setKeys(response.getKeys() + 1)
                                .setBytes(response.getBytes()
                                        + row.key().size()
                                        + row.value().bytes().length);
                    }
                    return CompletableFuture.completedFuture(null);
                })
                .thenApply(index -> response.setHeader(
                                routing.now().header(List.of(RoutingTable.position(partition, index))))
                        .build());
    }

    private static CountReply.Counted counted(CountReply reply) {
        if (reply instanceof Rejection rejected) {
            throw ApiException.of(rejected);
        }
        return (CountReply.Counted) reply;
    }

    private CompletionStage<ResponseHeader> remove(
            KeySpan span, TableRoutes table, int first, int last, RequestHeader header, Call call) {
        var acknowledgement = checks.acknowledgement(header);
        var writes = new MultiWrite(routing, table);
        for (int partition = first; partition <= last; partition++) {
            writes.addForPartition(partition, slots -> Operations.deleteRange(span, RequestValidator.stamp(header, 0)));
        }
        return writes.run(partitions, acknowledgement, call).thenApply(done -> {
            checkRemoved(done.responses(), table, first, call);
            return routing.now().header(done.positions());
        });
    }

    /**
     * Checks that all partitions have removed the keys. If every partition rejected, nothing has changed. If only some
     * did, the outcome is unknown. Retrying the request removes the rest, unless a partition rejected its session or
     * sequence number.
     *
     * @param responses one for each partition, from {@code first} on
     * @throws ApiException if a partition has not removed its keys
     */
    private static void checkRemoved(List<WriteReply> responses, TableRoutes table, int first, Call call) {
        int failed = 0;
        boolean isUnknown = false;
        ApiException worst = null;
        int worstPartition = first;
        for (int i = 0; i < responses.size(); i++) {
            try {
                PartitionRequest.outcome(responses.get(i), Outcome.getDefaultInstance(), call);
            } catch (RuntimeException rejected) {
                ApiException error = ApiException.of(rejected);
                failed++;
                isUnknown |= error.isOutcomeUnknown();
                if (worst == null || weight(error) > weight(worst)) {
                    worst = error;
                    worstPartition = first + i;
                }
            }
        }
        if (worst == null) {
            return;
        }
        String where = "partition " + worstPartition + " of table '" + table.name() + "': " + worst.message();
        throw failed == responses.size() && !isUnknown
                ? worst.withMessage(where)
                : ApiException.outcomeUnknown(
                                worst.reason() + " in " + where + "; " + (responses.size() - failed) + " of "
                                        + responses.size() + " partitions are done; " + advice(worst),
                                call.isExpired())
                        .with(worst.metadata());
    }

    /** Ranks errors by severity: non-retryable errors first, then unknown outcomes, then all others. */
    private static int weight(ApiException error) {
        return advice(error).equals(AGAIN) ? error.isOutcomeUnknown() ? 1 : 0 : 2;
    }

    /** Advice on how to remove the rest. With a new sequence number, finished partitions are cleared again. */
    private static String advice(ApiException error) {
        if (error.reason() == ErrorReason.SESSION_REUSED) {
            return "a retry with this sequence cannot remove the rest; send the request with an unused sequence, which"
                    + " also removes keys written in the meantime";
        }
        if (error.reason() == ErrorReason.SESSION_EXPIRED || error.reason() == ErrorReason.SESSION_AHEAD) {
            return "a retry in this session cannot remove the rest; send the request in a new session, which also"
                    + " removes keys written in the meantime";
        }
        return AGAIN;
    }
}
