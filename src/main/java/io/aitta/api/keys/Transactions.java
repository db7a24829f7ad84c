package io.aitta.api.keys;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.Routing.Target;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import java.util.ArrayList;

/** Checks transactions. {@code kv.TransactionExecutor} runs them. */
public record Transactions(Routing routing, RequestValidator checks) {

    /**
     * The outcome reported for a FAST transaction without compares. With compares, the result is unknown at
     * acknowledgement.
     */
    private static final Outcome SUCCEEDED = Outcome.newBuilder()
            .setTransaction(TransactionResponse.newBuilder().setSucceeded(true))
            .build();

    /** @throws ApiException if the request is invalid */
    public PartitionRequest.Write<TransactionResponse> transaction(TransactionRequest request) {
        TableRoutes table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        checks.transactionSize((long) request.getComparesCount()
                + request.getThenOperationsCount()
                + request.getElseOperationsCount());
        var keys = new ArrayList<ByteString>();
        for (int i = 0; i < request.getComparesCount(); i++) {
            var compare = request.getCompares(i);
            checks.condition(compare.getCondition(), "compares[" + i + "].condition", table);
            keys.add(key(compare.getKey(), "compares[" + i + "]"));
        }
        for (int i = 0; i < request.getThenOperationsCount(); i++) {
            keys.add(check(request.getThenOperations(i), "then_operations[" + i + "]", table));
        }
        for (int i = 0; i < request.getElseOperationsCount(); i++) {
            keys.add(check(request.getElseOperations(i), "else_operations[" + i + "]", table));
        }
        var operation = Operation.newBuilder()
                .setTransaction(request.toBuilder().clearHeader().clearTable())
                .setTable(checks.settings(table));
        return new PartitionRequest.Write<>(
                new Target(
                        routing,
                        table,
                        routing.slotRule().slotOf(table, keys),
                        request.getHeader().getEpoch()),
                checks.fitting(Operations.encode(operation, RequestValidator.stamp(request.getHeader(), 0))),
                checks.acknowledgement(request.getHeader()),
                request.getComparesCount() == 0 ? SUCCEEDED : Outcome.getDefaultInstance(),
                (header, outcome) ->
                        outcome.getTransaction().toBuilder().setHeader(header).build());
    }

    /** Returns the key of the operation. */
    private ByteString check(TransactionOperation operation, String field, TableRoutes table) {
        return switch (operation.getKindCase()) {
            case GET -> key(operation.getGet().getKey(), field + ".get");
            case SET -> {
                checks.value(operation.getSet().getValue(), field + ".set.value", table);
                yield key(operation.getSet().getKey(), field + ".set");
            }
            case DELETE -> key(operation.getDelete().getKey(), field + ".delete");
            case APPEND -> {
                checks.value(operation.getAppend().getValue(), field + ".append.value", table);
                yield key(operation.getAppend().getKey(), field + ".append");
            }
            case INCREMENT -> key(operation.getIncrement().getKey(), field + ".increment");
            case EXPIRE -> {
                checks.timeToLive(operation.getExpire().getTimeToLiveMillis(), field + ".expire.time_to_live_millis");
                yield key(operation.getExpire().getKey(), field + ".expire");
            }
            case PERSIST -> key(operation.getPersist().getKey(), field + ".persist");
            case KIND_NOT_SET ->
                throw ApiException.inField(
                        ErrorReason.BAD_TRANSACTION,
                        field,
                        field + " has no operation; it must be one of get, set, delete, append, increment,"
                                + " expire and persist");
        };
    }

    private ByteString key(ByteString key, String field) {
        checks.key(key, field + ".key");
        return key;
    }
}
