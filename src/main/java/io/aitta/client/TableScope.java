package io.aitta.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.common.SlotMap;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.function.Function;
import java.util.stream.IntStream;

/** A table and the settings for calls to it. */
record TableScope(
        String table,
        RetryingInvoker calls,
        Sessions sessions,
        Locks locks,
        Duration deadline,
        Duration commandDeadline,
        Consistency consistency,
        Acknowledgement acknowledgement) {
    TableScope withDeadline(Duration other) {
        return new TableScope(
                table, calls, sessions, locks, AittaClient.checkDeadline(other), other, consistency, acknowledgement);
    }

    TableScope withConsistency(Consistency other) {
        return new TableScope(table, calls, sessions, locks, deadline, commandDeadline, other, acknowledgement);
    }

    TableScope withAcknowledgement(Acknowledgement other) {
        return new TableScope(table, calls, sessions, locks, deadline, commandDeadline, consistency, other);
    }

    /**
     * Starts a single-partition call.
     *
     * @param key a key of this partition
     * @param request only the method-specific fields; see {@link RetryableCall}
     */
    <Q, R, T> AittaFuture<T> begin(
            MethodDescriptor<Q, R> method, ByteString key, Message.Builder request, Function<R, T> result) {
        return begin(new RetryableCall.Single<>(this, method, key, request, result));
    }

    /** Starts a range call, which may span all partitions. */
    <Q, R, T> AittaFuture<T> begin(
            MethodDescriptor<Q, R> method, KeyRange range, Message.Builder request, Function<R, T> result) {
        return begin(new RetryableCall.Single<>(this, method, range.routingKey(), request, result) {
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
