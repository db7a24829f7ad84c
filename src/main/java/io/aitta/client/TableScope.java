package io.aitta.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.common.SlotMap;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.function.Function;
import java.util.stream.IntStream;

/**
 * A table and the settings for calls to it.
 *
 * @param snapshot the snapshot at which to read, in place of the consistency; empty for none
 */
record TableScope(
        String table,
        RetryingInvoker calls,
        Sessions sessions,
        Holdings holdings,
        Duration deadline,
        Duration commandDeadline,
        Consistency consistency,
        Acknowledgement acknowledgement,
        ByteString snapshot) {
    TableScope withDeadline(Duration other) {
        return new TableScope(
                table,
                calls,
                sessions,
                holdings,
                AittaClient.checkDeadline(other),
                other,
                consistency,
                acknowledgement,
                snapshot);
    }

    TableScope withConsistency(Consistency other) {
        return new TableScope(
                table, calls, sessions, holdings, deadline, commandDeadline, other, acknowledgement, snapshot);
    }

    TableScope withAcknowledgement(Acknowledgement other) {
        return new TableScope(
                table, calls, sessions, holdings, deadline, commandDeadline, consistency, other, snapshot);
    }

    TableScope at(ByteString other) {
        return new TableScope(
                table, calls, sessions, holdings, deadline, commandDeadline, consistency, acknowledgement, other);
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
