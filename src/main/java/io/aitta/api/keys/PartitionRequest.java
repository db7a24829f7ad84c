package io.aitta.api.keys;

import com.google.protobuf.Message;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.Routing.Target;
import io.aitta.api.RoutingTable;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotMap;
import io.aitta.kv.DividedRead;
import io.aitta.kv.ReadAttempts;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.SpanningReply;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ResponseHeader;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A validated request for one partition, or for the table's coordinator. It holds the payload for the partition, and converts the partition's response
 * to an API response. Immutable.
 *
 * @param <R> the response
 */
public sealed interface PartitionRequest<R extends Message> {
    /** Sends the request to its partition. The stage fails with {@link ApiException}. */
    CompletionStage<R> send(PartitionAccess partitions, Call call);

    /**
     * @param onlyOrdered the placeholder outcome for the response to a FAST write, which is acknowledged before it is
     *     committed
     */
    record Write<R extends Message>(
            Target target,
            io.aitta.partition.replica.requests.Write content,
            Acknowledgement acknowledgement,
            Outcome onlyOrdered,
            BiFunction<ResponseHeader, Outcome, R> toResponse)
            implements PartitionRequest<R> {
        @Override
        public CompletionStage<R> send(PartitionAccess partitions, Call call) {
            call.context().countAsWrite();
            return sendToLane(partitions, call);
        }

        private CompletionStage<R> sendToLane(PartitionAccess partitions, Call call) {
            call.context().setWrite(target.partition(), content.operation());
            call.context().setSlots(content.slots());
            var response = new CompletableFuture<Response>();
            var write = content.from(call.connection());
            partitions.write(
                    List.of(write), acknowledgement, call.deadlineNanos(), WritePolicy.FAIL_FAST, response::complete);
            return response.thenApply(done -> response(done.partition(), done.reply(), call));
        }

        /** @throws ApiException if the write was rejected or its outcome is unknown */
        private R response(PartitionId partition, WriteReply response, Call call) {
            call.context().setStages(response);
            call.context().setResponder(partition);
            Outcome outcome = outcome(response, onlyOrdered, call);
            call.context().setOutcome(outcome);
            var header = target.routing().now().header(target.knownEpoch(), partition, response.index(), outcome);
            return toResponse.apply(header, outcome);
        }
    }

    /**
     * A script or transaction of one partition that cannot write, as a {@linkplain ReadAttempts read attempt}. A request that may
     * write gets no attempt, because it may be a client's retry, and must keep its place among the writes of a stream.
     *
     * @param operation without a write session
     * @param asWrite sends the request if the attempt is declined or misrouted
     */
    record Attempt<R extends Message>(
            Target target,
            Operation operation,
            ReadLevel level,
            BiFunction<ResponseHeader, Outcome, R> toResponse,
            Supplier<CompletionStage<R>> asWrite)
            implements PartitionRequest<R> {
        @Override
        public CompletionStage<R> send(PartitionAccess partitions, Call call) {
            call.context().countAsRead();
            call.context().setKey(target.partition(), null);
            call.context().setSlots(target.slots());
            var get = ReadAttempts.of(operation.toBuilder(), level instanceof ReadLevel.Strong);
            return partitions
                    .get(target.partition(), List.of(get), level, call.deadlineNanos())
                    .thenCompose(reply -> {
                        Outcome outcome = outcomeOf(reply);
                        if (outcome == null) {
                            return asWrite.get();
                        }
                        var found = (GetReply.Found) reply;
                        call.context().setOutcome(outcome);
                        call.context().addReadExecution(found.outcomes().get(0).getExecutionNanos());
                        var header = target.header(target.partition(), found.index());
                        return CompletableFuture.completedFuture(toResponse.apply(header, outcome));
                    });
        }

        /**
         * Returns the outcome of one read attempt; null if the request must be sent as a write.
         *
         * @throws ApiException if the request was rejected
         */
        public static @Nullable Outcome outcomeOf(GetReply reply) {
            if (reply instanceof Rejection rejection && !Routing.isMisrouted(reply)) {
                throw ApiException.of(rejection);
            }
            if (!(reply instanceof GetReply.Found found)
                    || !found.outcomes().get(0).hasAttempt()) {
                return null;
            }
            var outcome = found.outcomes().get(0).getAttempt();
            if (outcome.hasRejected()) {
                throw ApiException.rejectedByReplica(outcome.getRejected());
            }
            return outcome;
        }
    }

    /**
     * A strong read of several partitions: by watermark, or else at the coordinator.
     *
     * @param divide returns null if the read cannot be divided among these partitions
     * @param operation the read for the coordinator, without a write session
     */
    record SpanningRead<R extends Message>(
            Target target,
            Function<SlotMap, @Nullable DividedRead> divide,
            Operation operation,
            BiFunction<ResponseHeader, Outcome, R> toResponse)
            implements PartitionRequest<R> {
        @Override
        public CompletionStage<R> send(PartitionAccess partitions, Call call) {
            call.context().countAsRead();
            call.context().setKey(target.partition(), null);
            call.context().setSlots(target.slots());
            var divided = divide.apply(target.table().slots());
            if (divided == null) {
                return sendToCoordinator(partitions, call);
            }

            return partitions
                    .readAcross(target.partition(), List.of(divided), call.deadlineNanos())
                    .thenCompose(reply -> {
                        if (reply instanceof SpanningReply.Served served) {
                            return served.outcomes().isEmpty()
                                    ? sendToCoordinator(partitions, call)
                                    : CompletableFuture.completedFuture(response(served));
                        }
                        if (!Routing.isMisrouted(reply)) {
                            throw ApiException.of((Rejection) reply);
                        }
                        return target.routing()
                                .refresh(target.table(), call.deadlineNanos())
                                .thenCompose(newer -> new SpanningRead<>(
                                                new Target(
                                                        target.routing(), newer, target.slots(), target.knownEpoch()),
                                                divide,
                                                operation,
                                                toResponse)
                                        .send(partitions, call));
                    });
        }

        private CompletionStage<R> sendToCoordinator(PartitionAccess partitions, Call call) {
            var read = target.write(
                    operation.toBuilder().setIsRepeatable(true).build().toByteArray());
            return new Write<>(target, read, Acknowledgement.QUORUM, Outcome.getDefaultInstance(), toResponse)
                    .sendToLane(partitions, call);
        }

        private R response(SpanningReply.Served served) {
            var outcome = served.outcomes().get(0);
            if (outcome.hasRejected()) {
                throw ApiException.rejectedByReplica(outcome.getRejected());
            }
            var positions = served.indexes().entrySet().stream()
                    .map(read -> RoutingTable.position(target.table().id(read.getKey()), read.getValue()))
                    .toList();
            return toResponse.apply(target.routing().now().header(positions), outcome);
        }
    }

    /**
     * A read of one key.
     *
     * @param content the key
     * @param omitsBytes whether the response needs only the key's version and expiry time, and not its value
     * @param maxWholeBytes of a large bitmap above this size, only the header is read
     */
    record Read<R extends Message>(
            Target target,
            byte[] content,
            boolean omitsBytes,
            int maxWholeBytes,
            ReadFreshness freshness,
            BiFunction<ResponseHeader, Optional<Value>, R> toResponse)
            implements PartitionRequest<R> {
        @Override
        public CompletionStage<R> send(PartitionAccess partitions, Call call) {
            call.context().setKey(target.partition(), content);
            var get = GetOperation.newBuilder()
                    .setKey(UnsafeByteOperations.unsafeWrap(content))
                    .setOmitsBytes(omitsBytes)
                    .setMaxWholeBytes(maxWholeBytes)
                    .build();
            return target.read(
                    at -> partitions.getFirst(at.partition(), List.of(get), freshness.of(at), call.deadlineNanos()),
                    (header, found) -> toResponse.apply(header, found.value(0)),
                    call.deadlineNanos());
        }
    }

    /**
     * Returns the outcome of a write.
     *
     * @param onlyOrdered the placeholder outcome to return for a FAST write, which is acknowledged before it is
     *     committed
     * @throws ApiException if the write was rejected or its outcome is unknown
     */
    static Outcome outcome(WriteReply response, Outcome onlyOrdered, Call call) {
        if (response instanceof WriteReply.Ordered) {
            return onlyOrdered;
        }
        if (response instanceof Rejection rejected) {
            throw ApiException.of(rejected);
        }
        if (response instanceof WriteReply.Unknown unknown) {
            throw ApiException.outcomeUnknown(unknown.message(), call.isExpired());
        }
        Outcome outcome = ((WriteReply.Done) response).decode();
        if (outcome.getRejected().getReason() == ErrorReason.OUTCOME_UNKNOWN) {
            throw ApiException.outcomeUnknown(outcome.getRejected().getMessage(), false);
        }
        if (outcome.hasRejected()) {
            throw ApiException.rejectedByReplica(outcome.getRejected());
        }
        return outcome;
    }
}
