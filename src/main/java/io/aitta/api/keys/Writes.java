package io.aitta.api.keys;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.Routing.Target;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.Condition;
import io.aitta.proto.record.v1.DeleteOutcome;
import io.aitta.proto.record.v1.HashSetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.SetOutcome;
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

/** Writes of one key. Each method throws {@link ApiException} if the request is invalid. */
public record Writes(Routing routing, RequestValidator checks, ExpiryClock expiryClock) {
    private static final Outcome UNKNOWN = Outcome.getDefaultInstance();
    /** The outcome of a FAST write with a condition. Whether the condition held is not known yet. */
    private static final Outcome MAYBE_SET = Outcome.newBuilder()
            .setSet(SetOutcome.newBuilder().setNotApplied(true))
            .build();

    private static final Outcome MAYBE_DELETED = Outcome.newBuilder()
            .setDelete(DeleteOutcome.newBuilder().setNotApplied(true))
            .build();

    public PartitionRequest.Write<SetResponse> set(SetRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        checks.value(request.getValue(), "value", to.table);
        long timeToLive =
                request.hasTimeToLiveMillis() ? request.getTimeToLiveMillis() : to.table.defaultTimeToLiveMillis();
        Condition condition =
                request.hasCondition() ? checks.condition(request.getCondition(), "condition", to.table) : null;
        return to.write(
                Operations.set(
                        request.getKey(),
                        request.getValue(),
                        timeToLive,
                        condition,
                        request.getReturnPrevious(),
                        to.stamp),
                request.hasCondition() ? MAYBE_SET : UNKNOWN,
                this::setResponse);
    }

    public PartitionRequest.Write<SetFieldsResponse> setFields(SetFieldsRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        if (request.getFieldsCount() == 0 || !request.getFieldsList().stream().allMatch(HashField::hasValue)) {
            throw ApiException.inField(
                    ErrorReason.MALFORMED_REQUEST, "fields", "there must be a field, and each must have a value");
        }
        var set = HashSetOperation.newBuilder()
                .setKey(request.getKey())
                .setTimeToLiveMillis(
                        request.hasTimeToLiveMillis()
                                ? request.getTimeToLiveMillis()
                                : to.table.defaultTimeToLiveMillis());
        for (HashField field : request.getFieldsList()) {
            checks.value(field.getName(), "fields", to.table);
            checks.value(field.getValue(), "fields", to.table);
            set.addFieldsBuilder().setName(field.getName()).setValue(field.getValue());
        }
        return to.write(
                Operations.encode(Operation.newBuilder().setHashSet(set), to.stamp),
                UNKNOWN,
                (header, outcome) -> SetFieldsResponse.newBuilder()
                        .setHeader(header)
                        .setVersion(outcome.getHashSet().getVersion())
                        .build());
    }

    public PartitionRequest.Write<DeleteResponse> delete(DeleteRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        Condition condition =
                request.hasCondition() ? checks.condition(request.getCondition(), "condition", to.table) : null;
        return to.write(
                Operations.delete(request.getKey(), condition, request.getReturnPrevious(), to.stamp),
                request.hasCondition() ? MAYBE_DELETED : UNKNOWN,
                this::deleteResponse);
    }

    public PartitionRequest.Write<AppendResponse> append(AppendRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        checks.value(request.getValue(), "value", to.table);
        return to.write(
                Operations.append(
                        request.getKey(),
                        request.getValue(),
                        to.table.defaultTimeToLiveMillis(),
                        checks.maxValueBytes(to.table),
                        to.stamp),
                UNKNOWN,
                (header, outcome) -> AppendResponse.newBuilder()
                        .setHeader(header)
                        .setVersion(outcome.getAppend().getVersion())
                        .setLength(outcome.getAppend().getLength())
                        .build());
    }

    public PartitionRequest.Write<IncrementResponse> increment(IncrementRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        return to.write(
                Operations.increment(
                        request.getKey(), request.getAmount(), to.table.defaultTimeToLiveMillis(), to.stamp),
                UNKNOWN,
                (header, outcome) -> IncrementResponse.newBuilder()
                        .setHeader(header)
                        .setVersion(outcome.getIncrement().getVersion())
                        .setValue(outcome.getIncrement().getValue())
                        .build());
    }

    public PartitionRequest.Write<ExpireResponse> expire(ExpireRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        checks.timeToLive(request.getTimeToLiveMillis(), "time_to_live_millis");
        return to.write(
                Operations.expire(request.getKey(), request.getTimeToLiveMillis(), to.stamp),
                UNKNOWN,
                (header, outcome) -> ExpireResponse.newBuilder()
                        .setHeader(header)
                        .setExisted(outcome.getExpire().getExisted())
                        .setVersion(outcome.getExpire().getVersion())
                        .build());
    }

    public PartitionRequest.Write<PersistResponse> persist(PersistRequest request) {
        var to = new Key(request.getTable(), request.getKey(), request.getHeader());
        return to.write(
                Operations.expire(request.getKey(), 0, to.stamp),
                UNKNOWN,
                (header, outcome) -> PersistResponse.newBuilder()
                        .setHeader(header)
                        .setExisted(outcome.getExpire().getExisted())
                        .setVersion(outcome.getExpire().getVersion())
                        .build());
    }

    /** The checked key, table and header of one write. */
    private final class Key {
        final TableRoutes table;
        final SessionStamp stamp;
        private final PartitionId partition;
        private final RequestHeader header;

        /** @throws ApiException if the key, its table or the header is invalid */
        Key(String tableName, ByteString key, RequestHeader header) {
            table = checks.writable(tableName, header, routing.now());
            checks.key(key, "key");
            stamp = RequestValidator.stamp(header, 0);
            partition = table.idOf(key);
            this.header = header;
        }

        <R extends Message> PartitionRequest.Write<R> write(
                byte[] operation, Outcome onlyOrdered, BiFunction<ResponseHeader, Outcome, R> toResponse) {
            return new PartitionRequest.Write<>(
                    new Target(routing, partition, header.getEpoch()),
                    checks.fitting(operation),
                    checks.acknowledgement(header),
                    onlyOrdered,
                    toResponse);
        }
    }

    private SetResponse setResponse(ResponseHeader header, Outcome outcome) {
        SetOutcome set = outcome.getSet();
        var response = SetResponse.newBuilder()
                .setHeader(header)
                .setVersion(set.getVersion())
                .setApplied(!set.getNotApplied());
        if (set.hasPrevious()) {
            response.setPrevious(expiryClock.previous(set.getPrevious()));
        }
        return response.build();
    }

    private DeleteResponse deleteResponse(ResponseHeader header, Outcome outcome) {
        DeleteOutcome delete = outcome.getDelete();
        var response = DeleteResponse.newBuilder()
                .setHeader(header)
                .setExisted(delete.getExisted())
                .setApplied(!delete.getNotApplied())
                .setVersion(delete.getVersion());
        if (delete.hasPrevious()) {
            response.setPrevious(expiryClock.previous(delete.getPrevious()));
        }
        return response.build();
    }
}
