package io.aitta.api.keys;

import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.RequestContext;
import io.aitta.api.Routing;
import io.aitta.api.Routing.Target;
import io.aitta.api.WriteLanes;
import io.aitta.common.PartitionId;
import io.aitta.kv.Value;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.PartitionAccess.GetReply;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ResponseHeader;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * A validated request for one partition. It holds the payload for the partition, and converts the partition's response
 * to an API response. It can be sent individually or in a batch. Immutable.
 *
 * @param <R> the response
 */
public sealed interface PartitionRequest<R extends Message> {
    Target target();

    /** The payload sent to the partition: the operation for a write, or the key for a read. */
    byte[] content();

    /** Adds what is known about this request to its context. */
    void describe(RequestContext context);

    /** Sends the request to its partition without batching. The stage fails with {@link ApiException}. */
    CompletionStage<R> send(PartitionAccess partitions, Call call);

    /**
     * @param content a serialized {@code aitta.record.v1.Operation}
     * @param onlyOrdered the outcome in the response of a FAST write, because the real one is not known yet
     */
    record Write<R extends Message>(
            Target target,
            byte[] content,
            Acknowledgement acknowledgement,
            Outcome onlyOrdered,
            BiFunction<ResponseHeader, Outcome, R> toResponse)
            implements PartitionRequest<R> {
        @Override
        public void describe(RequestContext context) {
            context.setWrite(target.partition(), content);
        }

        @Override
        public CompletionStage<R> send(PartitionAccess partitions, Call call) {
            var reply = new CompletableFuture<Supplier<R>>();
            send(partitions, call, reply::complete);
            return reply.thenApply(Supplier::get);
        }

        /** @param then gets a supplier of the response, which throws if the write was not done */
        public void send(PartitionAccess partitions, Call call, Consumer<Supplier<R>> then) {
            describe(call.context());
            WriteLanes.Observer observer = (partition, reply) -> then.accept(() -> response(partition, reply, call));
            var write = new WriteLanes.Write(
                    partitions, target.slot(), content, acknowledgement, call.deadlineNanos(), observer);
            target.routing().send(target.table(), write);
        }

        /** @throws ApiException if the write was rejected or its outcome is unknown */
        private R response(PartitionId partition, WriteReply response, Call call) {
            call.context().setStages(response);
            Outcome outcome = outcome(response, onlyOrdered, call);
            return toResponse.apply(target.header(partition, MultiWrite.index(response)), outcome);
        }
    }

    /** A read of one key. */
    record Read<R extends Message>(
            Target target,
            byte[] content,
            ReadFreshness freshness,
            BiFunction<ResponseHeader, Optional<Value>, R> toResponse)
            implements PartitionRequest<R> {
        @Override
        public void describe(RequestContext context) {
            context.setKey(target.partition(), content);
        }

        @Override
        public CompletionStage<R> send(PartitionAccess partitions, Call call) {
            describe(call.context());
            return partitions
                    .read(target.partition(), List.of(content), level(), call.deadlineNanos())
                    .thenCompose(reply -> Routing.isMisrouted(reply)
                            ? redirect(partitions, call)
                            : CompletableFuture.completedFuture(response(reply, 0)));
        }

        /** Sends the read again after it was {@linkplain Routing#isMisrouted misrouted}. */
        public CompletionStage<R> redirect(PartitionAccess partitions, Call call) {
            return target.refresh(call.deadlineNanos())
                    .thenCompose(newer ->
                            new Read<>(newer, content, freshness.in(newer.table()), toResponse).send(partitions, call));
        }

        public ReadLevel level() {
            return freshness.of(target.partition().partition());
        }

        /**
         * @param position the position of the key in the read (zero-based)
         * @throws ApiException if the read was rejected
         */
        public R response(GetReply response, int position) {
            if (response instanceof Rejection rejected) {
                throw ApiException.of(rejected);
            }
            var values = (GetReply.Found) response;
            return toResponse.apply(target.header(target.partition(), values.index()), values.value(position));
        }
    }

    /**
     * Returns the outcome of a write.
     *
     * @param onlyOrdered the outcome of a FAST write, because the real one is not known yet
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
        if (outcome.hasRejected()) {
            throw ApiException.rejectedByReplica(outcome.getRejected());
        }
        return outcome;
    }
}
