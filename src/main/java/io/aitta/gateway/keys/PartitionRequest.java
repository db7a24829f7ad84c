package io.aitta.gateway.keys;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.aitta.core.kv.Value;
import io.aitta.gateway.Call;
import io.aitta.gateway.CallFacts;
import io.aitta.gateway.Problem;
import io.aitta.gateway.Routing.Target;
import io.aitta.partition.PartitionAccess;
import io.aitta.partition.PartitionAccess.Acknowledgement;
import io.aitta.partition.PartitionAccess.GetAnswer;
import io.aitta.partition.PartitionAccess.ReadLevel;
import io.aitta.partition.PartitionAccess.Refusal;
import io.aitta.partition.PartitionAccess.WriteAnswer;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ResponseHeader;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;

/**
 * A checked request for one partition. It has what the partition needs, and it converts the partition's answer to the
 * API's response. It can be sent by itself or together with others. Immutable.
 *
 * @param <R> the response
 */
public sealed interface PartitionRequest<R extends Message> {
    Target target();

    /** The part of this request that the partition gets: the operation of a write, or the key of a read. */
    byte[] content();

    /** Whether one message to the partition may carry both requests. */
    boolean mayJoin(PartitionRequest<?> other);

    /** Adds the facts that are known about this request. */
    void describe(CallFacts facts);

    /** Sends the request to its partition by itself. The stage fails with {@link Problem}. */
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
        public boolean mayJoin(PartitionRequest<?> other) {
            return other instanceof Write<?> write && write.acknowledgement == acknowledgement;
        }

        @Override
        public void describe(CallFacts facts) {
            facts.setWrite(target.partition(), content);
        }

        @Override
        public CompletionStage<R> send(PartitionAccess partitions, Call call) {
            describe(call.facts());
            return partitions
                    .write(target.partition(), content, acknowledgement, call.deadlineNanos())
                    .thenApply(answer -> response(answer, call));
        }

        /** @throws Problem if the write was refused or its outcome is unknown */
        public R response(WriteAnswer answer, Call call) {
            call.facts().setStages(answer);
            Outcome outcome = outcome(answer, onlyOrdered, call);
            return toResponse.apply(target.header(MultiWrite.index(answer)), outcome);
        }
    }

    /** A read of one key. */
    record Read<R extends Message>(
            Target target, byte[] content, ReadLevel level, BiFunction<ResponseHeader, Optional<Value>, R> toResponse)
            implements PartitionRequest<R> {
        @Override
        public boolean mayJoin(PartitionRequest<?> other) {
            return other instanceof Read<?> read && read.level.equals(level);
        }

        @Override
        public void describe(CallFacts facts) {
            facts.setKey(target.partition(), content);
        }

        @Override
        public CompletionStage<R> send(PartitionAccess partitions, Call call) {
            describe(call.facts());
            return partitions
                    .read(target.partition(), List.of(content), level, call.deadlineNanos())
                    .thenApply(answer -> response(answer, 0));
        }

        /**
         * @param position the position of the key in the read, from 0
         * @throws Problem if the read was refused
         */
        public R response(GetAnswer answer, int position) {
            if (answer instanceof Refusal refused) {
                throw Problem.of(refused);
            }
            var values = (GetAnswer.Found) answer;
            return toResponse.apply(target.header(values.index()), values.value(position));
        }
    }

    /**
     * Returns the outcome of a write.
     *
     * @param onlyOrdered the outcome of a FAST write, because the real one is not known yet
     * @throws Problem if the write was refused or its outcome is unknown
     */
    static Outcome outcome(WriteAnswer answer, Outcome onlyOrdered, Call call) {
        if (answer instanceof WriteAnswer.Ordered) {
            return onlyOrdered;
        }
        if (answer instanceof Refusal refused) {
            throw Problem.of(refused);
        }
        if (answer instanceof WriteAnswer.Unknown unknown) {
            throw Problem.outcomeUnknown(unknown.message(), call.isExpired());
        }
        Outcome outcome;
        try {
            outcome = Outcome.parseFrom(((WriteAnswer.Done) answer).outcome());
        } catch (InvalidProtocolBufferException damaged) {
            throw new IllegalStateException("an outcome does not decode", damaged);
        }
        if (outcome.hasRefused()) {
            throw Problem.refusedByReplica(outcome.getRefused());
        }
        return outcome;
    }
}
