package io.aitta.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.common.SlotMap;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.function.Function;
import java.util.stream.IntStream;

/** A table with the settings of its calls. */
record TableScope(
        String table,
        RetryingInvoker calls,
        Sessions sessions,
        Duration deadline,
        Consistency consistency,
        Acknowledgement acknowledgement) {
    TableScope withDeadline(Duration other) {
        return new TableScope(table, calls, sessions, AittaClient.checkDeadline(other), consistency, acknowledgement);
    }

    TableScope withConsistency(Consistency other) {
        return new TableScope(table, calls, sessions, deadline, other, acknowledgement);
    }

    TableScope withAcknowledgement(Acknowledgement other) {
        return new TableScope(table, calls, sessions, deadline, consistency, other);
    }

    /**
     * Begins a call about one partition.
     *
     * @param key a key of this partition
     * @param request only what is special to this method; see {@link RetryableCall}
     */
    <Q, R, T> AittaFuture<T> begin(
            MethodDescriptor<Q, R> method, ByteString key, Message.Builder request, Function<R, T> result) {
        return begin(new RetryableCall.Single<>(this, method, key, request, result));
    }

    /** Begins a call about a range, which can have keys in every partition. */
    <Q, R, T> AittaFuture<T> begin(
            MethodDescriptor<Q, R> method, KeyRange range, Message.Builder request, Function<R, T> result) {
        return begin(new RetryableCall.Single<>(this, method, range.nearKey(), request, result) {
            @Override
            IntStream partitions(SlotMap slots) {
                return slots.partitions();
            }
        });
    }

    <Q, R, T> AittaFuture<T> begin(RetryableCall<Q, R, T> call) {
        return calls.begin(call, deadline);
    }
}
