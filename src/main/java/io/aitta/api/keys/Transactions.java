package io.aitta.api.keys;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.Routing.Target;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.api.SafeText;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.AppendOperation;
import io.aitta.proto.record.v1.DeleteOperation;
import io.aitta.proto.record.v1.ExpireOperation;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.IncrementOperation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SetOperation;
import io.aitta.proto.record.v1.TransactionOutcome;
import io.aitta.proto.record.v1.TransactionWrite;
import io.aitta.proto.record.v1.WriteResult;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;

/** Prepares transactions: compares and operations of one partition, encoded as one operation. */
public record Transactions(Routing routing, RequestValidator checks, ExpiryClock expiryClock) {
    /** The maximum number of keys in an error, which must fit an HTTP header. */
    private static final int MAX_KEYS_NAMED = 8;

    /** The outcome of a FAST transaction without compares. With compares, it is not known yet whether they held. */
    private static final Outcome SUCCEEDED = Outcome.newBuilder()
            .setTransaction(TransactionOutcome.newBuilder().setSucceeded(true))
            .build();

    /** @throws ApiException if the request is invalid */
    public PartitionRequest.Write<TransactionResponse> transaction(TransactionRequest request) {
        TableRoutes table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        checks.transactionSize((long) request.getComparesCount()
                + request.getThenOperationsCount()
                + request.getElseOperationsCount());
        var transaction = io.aitta.proto.record.v1.TransactionOperation.newBuilder();
        var keys = new ArrayList<ByteString>();
        for (int i = 0; i < request.getComparesCount(); i++) {
            transaction.addCompares(compare(request.getCompares(i), "compares[" + i + "]", table, keys));
        }
        for (int i = 0; i < request.getThenOperationsCount(); i++) {
            transaction.addThenWrites(write(request.getThenOperations(i), "then_operations[" + i + "]", table, keys));
        }
        for (int i = 0; i < request.getElseOperationsCount(); i++) {
            transaction.addElseWrites(write(request.getElseOperations(i), "else_operations[" + i + "]", table, keys));
        }
        return new PartitionRequest.Write<>(
                new Target(
                        routing,
                        sharedPartition(keys, table),
                        request.getHeader().getEpoch()),
                checks.fitting(
                        Operations.transaction(transaction.build(), RequestValidator.stamp(request.getHeader(), 0))),
                checks.acknowledgement(request.getHeader()),
                request.getComparesCount() == 0 ? SUCCEEDED : Outcome.getDefaultInstance(),
                this::response);
    }

    private io.aitta.proto.record.v1.Compare compare(
            Compare compare, String field, TableRoutes table, List<ByteString> keys) {
        var condition = checks.condition(compare.getCondition(), field + ".condition", table);
        var encoded = io.aitta.proto.record.v1.Compare.newBuilder().setKey(checked(compare.getKey(), field, keys));
        switch (condition.getKindCase()) {
            case EXISTS -> encoded.setExists(condition.getExists());
            case VERSION -> encoded.setVersion(condition.getVersion());
            case VALUE -> encoded.setValue(condition.getValue());
            case KIND_NOT_SET -> throw new IllegalStateException("a condition without a kind is rejected earlier");
        }
        return encoded.build();
    }

    private TransactionWrite write(
            TransactionOperation operation, String field, TableRoutes table, List<ByteString> keys) {
        var write = TransactionWrite.newBuilder();
        switch (operation.getKindCase()) {
            case GET -> {
                var key = checked(operation.getGet().getKey(), field + ".get", keys);
                write.setGet(GetOperation.newBuilder().setKey(key));
            }
            case SET -> write.setSet(set(operation.getSet(), field + ".set", table, keys));
            case DELETE -> {
                var key = checked(operation.getDelete().getKey(), field + ".delete", keys);
                write.setDelete(DeleteOperation.newBuilder().setKey(key));
            }
            case APPEND -> write.setAppend(append(operation.getAppend(), field + ".append", table, keys));
            case INCREMENT -> {
                var increment = operation.getIncrement();
                write.setIncrement(IncrementOperation.newBuilder()
                        .setKey(checked(increment.getKey(), field + ".increment", keys))
                        .setAmount(increment.getAmount())
                        .setTimeToLiveMillis(table.defaultTimeToLiveMillis()));
            }
            case EXPIRE -> {
                var expire = operation.getExpire();
                checks.timeToLive(expire.getTimeToLiveMillis(), field + ".expire.time_to_live_millis");
                write.setExpire(ExpireOperation.newBuilder()
                        .setKey(checked(expire.getKey(), field + ".expire", keys))
                        .setTimeToLiveMillis(expire.getTimeToLiveMillis()));
            }
            case PERSIST -> {
                var key = checked(operation.getPersist().getKey(), field + ".persist", keys);
                write.setExpire(ExpireOperation.newBuilder().setKey(key));
            }
            case KIND_NOT_SET ->
                throw ApiException.inField(
                        ErrorReason.BAD_TRANSACTION,
                        field,
                        field + " has no operation; it must be one of get, set, delete, append, increment,"
                                + " expire and persist");
        }
        return write.build();
    }

    private SetOperation.Builder set(
            TransactionOperation.Set set, String field, TableRoutes table, List<ByteString> keys) {
        checks.value(set.getValue(), field + ".value", table);
        return SetOperation.newBuilder()
                .setKey(checked(set.getKey(), field, keys))
                .setValue(set.getValue())
                .setTimeToLiveMillis(
                        set.hasTimeToLiveMillis() ? set.getTimeToLiveMillis() : table.defaultTimeToLiveMillis());
    }

    private AppendOperation.Builder append(
            TransactionOperation.Append append, String field, TableRoutes table, List<ByteString> keys) {
        checks.value(append.getValue(), field + ".value", table);
        return AppendOperation.newBuilder()
                .setKey(checked(append.getKey(), field, keys))
                .setValue(append.getValue())
                .setTimeToLiveMillis(table.defaultTimeToLiveMillis())
                .setMaxValueBytes(checks.maxValueBytes(table));
    }

    private ByteString checked(ByteString key, String field, List<ByteString> keys) {
        checks.key(key, field + ".key");
        keys.add(key);
        return key;
    }

    private static PartitionId sharedPartition(List<ByteString> keys, TableRoutes table) {
        PartitionId first = table.idOf(keys.get(0));
        for (ByteString key : keys) {
            if (!table.idOf(key).equals(first)) {
                throw notTogether(keys, table);
            }
        }
        return first;
    }

    /** Rejects keys of different partitions. Names the first key, and those that are not in its partition. */
    private static ApiException notTogether(List<ByteString> keys, TableRoutes table) {
        PartitionId first = table.idOf(keys.get(0));
        var apart = new LinkedHashSet<>(keys.subList(0, 1));
        keys.stream().filter(key -> !table.idOf(key).equals(first)).forEach(apart::add);
        Map<String, String> metadata = new LinkedHashMap<>();
        List<String> named = new ArrayList<>();
        for (ByteString key : apart.stream().limit(MAX_KEYS_NAMED).toList()) {
            int partition = table.idOf(key).partition();
            metadata.put("key_" + named.size(), SafeText.escaped(key));
            metadata.put("partition_" + named.size(), Integer.toString(partition));
            named.add("'" + SafeText.escaped(key) + "' is in partition " + partition);
        }
        int more = apart.size() - named.size();
        String message = "the keys of a transaction must belong to one partition, as keys with the same {tag} do: "
                + named.get(0) + ", but " + String.join(", ", named.subList(1, named.size()))
                + (more == 0 ? "" : " and " + more + " more");
        return ApiException.of(ErrorReason.CROSS_PARTITION, message).with(metadata);
    }

    private TransactionResponse response(ResponseHeader header, Outcome outcome) {
        TransactionOutcome transaction = outcome.getTransaction();
        var response = TransactionResponse.newBuilder()
                .setHeader(header)
                .setSucceeded(transaction.getSucceeded())
                .setVersion(transaction.getVersion());
        transaction.getResultsList().forEach(result -> response.addResults(result(result)));
        return response.build();
    }

    private TransactionResult result(WriteResult write) {
        var result = TransactionResult.newBuilder()
                .setExisted(write.getExisted())
                .setVersion(write.getVersion())
                .setNumber(write.getNumber())
                .setLength(write.getLength());
        if (write.hasValue()) {
            result.setValue(write.getValue().getValue());
            expiryClock.remainingMillis(write.getValue().getExpiresAtMillis()).ifPresent(result::setRemainingMillis);
        }
        return result.build();
    }
}
