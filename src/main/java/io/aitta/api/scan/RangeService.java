package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.CommandService;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.api.keys.IdempotencyKey;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.api.keys.ReadFreshness;
import io.aitta.api.keys.RequestValidator;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Response;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.CountResponse;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.DeleteRangeResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FlushRequest;
import io.aitta.proto.v1.FlushResponse;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ResponseHeader;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Removes or counts the keys of a range, in all partitions that may have some. */
public record RangeService(
        PartitionAccess partitions, Routing routing, RequestValidator checks, CommandService commands) {
    private static final String AGAIN = "send the same request again to do the rest";

    public CompletionStage<DeleteRangeResponse> deleteRange(DeleteRangeRequest request, Call call) {
        TableRoutes table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        if (ResolvedRange.isWhole(request.getRange())) {
            throw ResolvedRange.bad("range", "an empty range is the whole table; use Flush to remove all of its keys");
        }
        ResolvedRange part = ResolvedRange.of(request.getRange(), table, checks.limits());
        if (part.tag() != null) {
            var reader = new SlotReader(partitions, routing, table, ReadFreshness.at(ReadLevel.STRONG));
            var keys = new TaggedKeys(reader, part, call);
            var acknowledgement = checks.acknowledgement(request.getHeader());
            return newestVersionToRemove(request, table, keys, call)
                    .thenCompose(version -> keys.remove(partitions, acknowledgement, version))
                    .thenApply(positions -> DeleteRangeResponse.newBuilder()
                            .setHeader(routing.now().header(positions))
                            .build());
        }
        return remove(part.span(), table, request, request.getHeader(), call)
                .thenApply(header ->
                        DeleteRangeResponse.newBuilder().setHeader(header).build());
    }

    /**
     * The keys with a hash tag are removed by many operations, and a retry must finish that without removing keys that were written
     * since. So the request id or the write session remembers one operation, which reads the partition's revision, and each attempt
     * removes only the keys up to that version.
     */
    private CompletionStage<Long> newestVersionToRemove(
            DeleteRangeRequest request, TableRoutes table, TaggedKeys keys, Call call) {
        var header = request.getHeader();
        var id = IdempotencyKey.of(request, header, call);
        if (header.getRequestId().isEmpty() && !header.hasSession()) {
            return CompletableFuture.completedFuture(Long.MAX_VALUE);
        }
        var key = keys.shortestKey();
        var query = RedisRequest.newBuilder()
                .addCommands(commands.commandForRevision(key))
                .setTable(table.redisSettings(checks.limits()));
        byte[] operation = Operations.encode(
                id.addTo(Operation.newBuilder().setRedis(query), key), RequestValidator.stamp(header, 0));
        var writes = call.inOrder(List.of(table.write(key, operation)));
        return keys.awaitTransactions()
                .thenCompose(applied -> partitions.writeAll(writes, Acknowledgement.QUORUM, call.deadlineNanos()))
                .thenApply(done -> {
                    var reply = PartitionRequest.outcome(done.get(0).reply(), Outcome.getDefaultInstance(), call)
                            .getRedis();
                    return reply.getElements(reply.getElementsCount() - 1).getInteger();
                });
    }

    public CompletionStage<FlushResponse> flush(FlushRequest request, Call call) {
        TableRoutes table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        return remove(KeySpan.ALL, table, request, request.getHeader(), call)
                .thenApply(
                        header -> FlushResponse.newBuilder().setHeader(header).build());
    }

    public CompletionStage<CountResponse> count(CountRequest request, Call call) {
        TableRoutes table = routing.now().table(request.getTable());
        ResolvedRange part = ResolvedRange.of(request.getRange(), table, checks.limits());
        var freshness =
                ReadFreshness.of(request.getConsistency(), request.getMaxStalenessMillis(), request.getHeader(), table);
        var reader = new SlotReader(partitions, routing, table, freshness);
        // There is no estimate for a hash tag.
        var counted = request.getExact() || part.tag() != null
                ? new ExactCount(reader, new SlotReader(partitions, routing, table, freshness), call).of(part)
                : reader.count(Selection.of(part.span()).sizingElements(), call.deadlineNanos());
        return counted.thenApply(total -> CountResponse.newBuilder()
                .setHeader(routing.now().header(reader.takePositions()))
                .setKeys(total.keys())
                .setBytes(total.bytes())
                .setExact(total.exact())
                .build());
    }

    private CompletionStage<ResponseHeader> remove(
            KeySpan span, TableRoutes table, Message request, RequestHeader header, Call call) {
        var acknowledgement = checks.acknowledgement(header);
        // All partitions get the same write session stamp. If a partition splits before a retry, the new partition then
        // recognizes the retry as a duplicate of what its parent has already applied.
        byte[] operation = Operations.deleteRange(span, RequestValidator.stamp(header, 0));
        var id = IdempotencyKey.of(request, header, call);
        var writes = table.writeAll(span.slots(), id.addTo(operation, ByteString.EMPTY, 0));
        return partitions
                .writeAll(call.inOrder(writes), acknowledgement, call.deadlineNanos())
                .thenApply(done -> {
                    checkRemoved(done, table, call);
                    return routing.now().header(RoutingTable.positions(done));
                });
    }

    /**
     * Checks that all partitions have removed the keys. If every partition rejected, nothing has changed. If only some
     * did, the outcome is unknown. Retrying the request removes the rest, unless a partition rejected the request's
     * write session or sequence number.
     *
     * @throws ApiException if a partition has not removed its keys
     */
    private static void checkRemoved(List<Response> responses, TableRoutes table, Call call) {
        int failed = 0;
        int finalRejections = 0;
        boolean isUnknown = false;
        ApiException worst = null;
        int worstPartition = 0;
        for (int i = 0; i < responses.size(); i++) {
            try {
                PartitionRequest.outcome(responses.get(i).reply(), Outcome.getDefaultInstance(), call);
            } catch (RuntimeException rejected) {
                ApiException error = ApiException.of(rejected);
                failed++;
                finalRejections += error.isFinal() ? 1 : 0;
                isUnknown |= error.isOutcomeUnknown();
                if (worst == null || severity(error) > severity(worst)) {
                    worst = error;
                    worstPartition = responses.get(i).partition().partition();
                }
            }
        }
        if (worst == null) {
            return;
        }
        if (worst.isFinal() && finalRejections < responses.size()) {
            // An earlier attempt may have removed the keys of the other partitions.
            worst = worst.with(Map.of());
        }
        String where = "partition " + worstPartition + " of table '" + table.name() + "': " + worst.message();
        if (failed == responses.size() && !isUnknown) {
            throw worst.withMessage(where);
        }
        var unknown = ApiException.outcomeUnknown(
                        worst.reason() + " in " + where + "; " + (responses.size() - failed) + " of " + responses.size()
                                + " partitions are done; " + advice(worst),
                        call.isExpired())
                .with(worst.metadata());
        throw advice(worst).equals(AGAIN) ? unknown : unknown.ofPartlyRejectedRequest(worst.reason());
    }

    /** Ranks errors by severity: non-retryable errors first, then unknown outcomes, then all others. */
    private static int severity(ApiException error) {
        return advice(error).equals(AGAIN) ? error.isOutcomeUnknown() ? 1 : 0 : 2;
    }

    /**
     * Tells the client how to remove the remaining keys after this error. A request with a new sequence number also
     * runs again in the partitions that have finished.
     */
    private static String advice(ApiException error) {
        if (error.reason() == ErrorReason.REQUEST_ID_REUSED) {
            return "a retry with this request id cannot remove the rest; send the request with a new id, which also removes"
                    + " keys written in the meantime";
        }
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
