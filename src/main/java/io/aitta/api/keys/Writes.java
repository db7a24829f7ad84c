package io.aitta.api.keys;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.Routing.Target;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.api.SlotRule;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.AppendResponse;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.ExpireResponse;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.IncrementResponse;
import io.aitta.proto.v1.PersistRequest;
import io.aitta.proto.v1.PersistResponse;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.SetFieldsResponse;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import java.util.function.BiFunction;

/**
 * Validates single-key writes, which {@code kv.KeyWrites} then runs on the primary. Each method throws
 * {@link ApiException} if the request is invalid.
 */
public record Writes(Routing routing, RequestValidator checks) {
    private static final Outcome UNKNOWN = Outcome.getDefaultInstance();

    /**
     * The outcome reported for an unconditional FAST write. With a condition, the result is unknown at acknowledgement.
     */
    private static final Outcome SET = Outcome.newBuilder()
            .setSet(SetResponse.newBuilder().setApplied(true))
            .build();

    private static final Outcome DELETED = Outcome.newBuilder()
            .setDelete(DeleteResponse.newBuilder().setApplied(true))
            .build();

    public PartitionRequest.Write<SetResponse> set(SetRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        checks.value(request.getValue(), "value", to.table);
        if (request.hasCondition()) {
            checks.condition(request.getCondition(), "condition", to.table);
        }
        return to.write(
                Operation.newBuilder().setSet(request.toBuilder().clearHeader().clearTable()),
                request.hasCondition() ? UNKNOWN : SET,
                (header, outcome) ->
                        outcome.getSet().toBuilder().setHeader(header).build());
    }

    public PartitionRequest.Write<SetFieldsResponse> setFields(SetFieldsRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        if (request.getFieldsCount() == 0 || !request.getFieldsList().stream().allMatch(HashField::hasValue)) {
            throw ApiException.inField(
                    ErrorReason.MALFORMED_REQUEST, "fields", "there must be a field, and each must have a value");
        }
        for (HashField field : request.getFieldsList()) {
            checks.value(field.getName(), "fields", to.table);
            checks.value(field.getValue(), "fields", to.table);
        }
        return to.write(
                Operation.newBuilder()
                        .setSetFields(request.toBuilder().clearHeader().clearTable()),
                UNKNOWN,
                (header, outcome) ->
                        outcome.getSetFields().toBuilder().setHeader(header).build());
    }

    public PartitionRequest.Write<DeleteResponse> delete(DeleteRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        if (request.hasCondition()) {
            checks.condition(request.getCondition(), "condition", to.table);
        }
        return to.write(
                Operation.newBuilder()
                        .setDelete(request.toBuilder().clearHeader().clearTable()),
                request.hasCondition() ? UNKNOWN : DELETED,
                (header, outcome) ->
                        outcome.getDelete().toBuilder().setHeader(header).build());
    }

    public PartitionRequest.Write<AppendResponse> append(AppendRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        checks.value(request.getValue(), "value", to.table);
        return to.write(
                Operation.newBuilder()
                        .setAppend(request.toBuilder().clearHeader().clearTable()),
                UNKNOWN,
                (header, outcome) ->
                        outcome.getAppend().toBuilder().setHeader(header).build());
    }

    public PartitionRequest.Write<IncrementResponse> increment(IncrementRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        return to.write(
                Operation.newBuilder()
                        .setIncrement(request.toBuilder().clearHeader().clearTable()),
                UNKNOWN,
                (header, outcome) ->
                        outcome.getIncrement().toBuilder().setHeader(header).build());
    }

    public PartitionRequest.Write<ExpireResponse> expire(ExpireRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        checks.timeToLive(request.getTimeToLiveMillis(), "time_to_live_millis");
        return to.write(
                Operation.newBuilder()
                        .setExpire(request.toBuilder().clearHeader().clearTable()),
                UNKNOWN,
                (header, outcome) ->
                        outcome.getExpire().toBuilder().setHeader(header).build());
    }

    public PartitionRequest.Write<PersistResponse> persist(PersistRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        return to.write(
                Operation.newBuilder()
                        .setPersist(request.toBuilder().clearHeader().clearTable()),
                UNKNOWN,
                (header, outcome) ->
                        outcome.getPersist().toBuilder().setHeader(header).build());
    }

    /** The checked key, table and header of one write. */
    private final class Key {
        final TableRoutes table;
        private final SessionStamp stamp;
        private final int slot;
        private final RequestHeader header;

        /** @throws ApiException if the key, its table or the header is invalid */
        Key(String tableName, ByteString key, RequestHeader header) {
            table = checks.writable(tableName, header, routing.now());
            checks.key(key, "key");
            stamp = RequestValidator.stamp(header, 0);
            slot = SlotRule.slotOf(key);
            this.header = header;
        }

        <R extends Message> PartitionRequest.Write<R> write(
                Operation.Builder operation, Outcome onlyOrdered, BiFunction<ResponseHeader, Outcome, R> toResponse) {
            return new PartitionRequest.Write<>(
                    new Target(routing, table, slot, header.getEpoch()),
                    checks.fitting(Operations.encode(operation.setTable(checks.settings(table)), stamp)),
                    checks.acknowledgement(header),
                    onlyOrdered,
                    toResponse);
        }
    }
}
