package io.aitta.api.keys;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.Routing.Target;
import io.aitta.api.TableRoutes;
import io.aitta.common.Feature;
import io.aitta.common.SlotRange;
import io.aitta.kv.DividedRead;
import io.aitta.kv.GrpcWrite;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.ResponseHeader;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;

/** Checks the request of any {@link GrpcWrite}, and sends it to its partition. Thread-safe. */
public record WriteService(PartitionAccess partitions, Routing routing, RequestValidator validator) {
    /**
     * @param <R> the response of the request's method
     * @throws ApiException if the request is invalid
     */
    public <R extends Message> CompletionStage<R> send(Message request, Call call) {
        var write = GrpcWrite.of(request);
        TableRoutes table = validator.writable(write.table(request), write.header(request), routing.now());
        write.check(request, new Checks(validator, table, call));
        return send(write, request, table, call);
    }

    /** Sends a request of the node itself, which may name the key of a lease. */
    public <R extends Message> CompletionStage<R> sendUnchecked(Message request, TableRoutes table, Call call) {
        return send(GrpcWrite.of(request), request, table, call);
    }

    @SuppressWarnings("unchecked")
    private <R extends Message> CompletionStage<R> send(
            GrpcWrite<Message> write, Message request, TableRoutes table, Call call) {
        var header = write.header(request);
        var keys = write.keys(request);
        var operation = write.operation(request).setTable(validator.settings(table));
        // The key of a lease is the last one.
        boolean attachesKey = keys.size() > 1 && LeaseKeys.contains(keys.getLast());
        if (attachesKey) {
            operation.getTableBuilder().setUser(call.context().user());
        }
        var slots = Operations.hasWideRange(operation)
                ? SlotRange.ALL
                : attachesKey ? slotsOfAttaching(keys, call) : KeySlots.of(keys);
        if (!Operations.onlyReads(operation)) {
            IdempotencyKey.of(request, header, call).addTo(operation, keys.get(0));
        }
        var target = new Target(routing, table, slots, header.getEpoch());
        byte[] encoded = validator.requireFits(Operations.encode(operation, RequestValidator.stamp(header, 0)));
        var acknowledgement = validator.acknowledgement(header);
        BiFunction<ResponseHeader, Outcome, R> toResponse =
                (responseHeader, outcome) -> (R) write.response(responseHeader, outcome);

        if (Operations.onlyReads(operation) && target.partition().isCoordinator()) {
            var read = operation.clearSession().build();
            return new PartitionRequest.SpanningRead<>(
                            target, owners -> DividedRead.ofTransaction(read, owners), read, toResponse)
                    .send(partitions, call);
        }
        var asWrite = new PartitionRequest.Write<>(
                target, target.write(encoded), acknowledgement, write.fastOutcome(request), toResponse);
        if (Operations.onlyReads(operation)) {
            var read = operation.clearSession().build();
            return new PartitionRequest.Attempt<>(
                            target, read, ReadLevel.STRONG, toResponse, () -> asWrite.send(partitions, call))
                    .send(partitions, call);
        }
        return asWrite.send(partitions, call);
    }

    /**
     * Unless the lease is beside its keys, most such writes need the coordinator. In a stream the others go there too, because a stream waits
     * whenever its writes change between the coordinator and a partition.
     */
    private static SlotRange slotsOfAttaching(List<ByteString> keys, Call call) {
        SlotRange slots = KeySlots.of(keys);
        return slots.first() != slots.last() && call.isInStream() ? SlotRange.ALL : slots;
    }

    private record Checks(RequestValidator validator, TableRoutes table, Call call) implements GrpcWrite.Checks {
        @Override
        public void key(ByteString key, String field) {
            validator.key(key, field);
        }

        @Override
        public void value(ByteString value, String field) {
            validator.value(value, field, table);
        }

        @Override
        public void fieldName(ByteString name, String field) {
            validator.fieldName(name, field, table);
        }

        @Override
        public void condition(Condition condition, String field) {
            validator.condition(condition, field, table);
        }

        @Override
        public void range(KeyRange range, String field) {
            if (new RangeValidator(field, validator.limits().maxKeyBytes())
                    .resolve(range)
                    .span()
                    .isEmpty()) {
                feature(Feature.EMPTY_RANGES, field);
            }
        }

        @Override
        public void timeToLive(long millis, String field) {
            validator.timeToLive(millis, field);
        }

        @Override
        public void lease(String id, String field) {
            validator.lease(id, field, call);
        }

        @Override
        public void transactionSize(long parts) {
            validator.transactionSize(parts);
        }

        @Override
        public void feature(Feature feature, String field) {
            validator.feature(feature, field, table);
        }

        @Override
        public void reject(ErrorReason reason, String field, String message) {
            throw ApiException.inField(reason, field, message);
        }
    }
}
