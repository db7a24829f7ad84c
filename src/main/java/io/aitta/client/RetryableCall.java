package io.aitta.client;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import com.google.protobuf.Message;
import io.aitta.client.Router.Place;
import io.aitta.client.transport.KvMethod;
import io.aitta.common.SlotMap;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TakeSnapshotRequest;
import io.grpc.MethodDescriptor;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * A call across all of its attempts. It builds the request for each attempt, and combines the replies into one result.
 *
 * @param <Q> the request message
 * @param <R> the reply message
 * @param <T> the result for the caller
 */
abstract class RetryableCall<Q, R, T> {
    final MethodDescriptor<Q, R> method;
    /**
     * Whether it is safe to send the call twice. With IDEMPOTENCY_UNKNOWN, it is not retried after a reply was lost.
     */
    final IdempotencyLevel idempotency;
    /** The table and slot by which the call is routed; null if any node will do. */
    final @Nullable Place place;

    /** The call's sequence number in the write session; null for FAST writes and for calls that cannot write. */
    final Sessions.@Nullable Ticket ticket;

    /** Whether this is a write with {@link Acknowledgement#FAST}. */
    final boolean isFast;

    /** The consistency of a read; null for a read at a snapshot, and for other calls. */
    final @Nullable Consistency consistency;

    /** The snapshot of a read; empty if it has none. */
    final ByteString snapshot;

    /** The fields common to all key operations; null for other calls. */
    private final @Nullable KvMethod fields;

    private final Message.Builder request;

    /**
     * Creates a call that is not a key operation.
     *
     * @param place see {@link #place}
     */
    RetryableCall(
            MethodDescriptor<Q, R> method,
            IdempotencyLevel idempotency,
            @Nullable Place place,
            Message.Builder request) {
        this.method = method;
        this.idempotency = idempotency;
        this.place = place;
        this.ticket = null;
        this.isFast = false;

        this.consistency = null;
        this.snapshot = ByteString.EMPTY;
        this.fields = null;
        this.request = request;
    }

    /**
     * Creates a key operation.
     *
     * @param key the routing key
     * @param request everything but the header, the table and the consistency
     */
    RetryableCall(TableScope scope, MethodDescriptor<Q, R> method, ByteString key, Message.Builder request) {
        this.method = method;
        this.fields = requireNonNull(KvMethod.of(method), "not a key operation");
        this.request = request;
        fields.table().set(request, scope.table());

        this.place = new Place(scope.table(), key.toByteArray());
        this.snapshot = scope.snapshot();
        // Taking a snapshot changes no key, so it counts as a read.
        boolean needsNoLevel = !snapshot.isEmpty() || method == KvGrpc.getTakeSnapshotMethod();
        this.isFast = !needsNoLevel && fields.consistency() == null && scope.acknowledgement() == Acknowledgement.FAST;
        if (needsNoLevel) {
            this.idempotency = IdempotencyLevel.NO_SIDE_EFFECTS;
            this.ticket = null;
            this.consistency = null;
        } else if (fields.consistency() == null) {
            // Nodes deduplicate retried writes by sequence number. A FAST write has no write session, because it is
            // acknowledged before a node could report that it rejects the session.
            this.idempotency = isFast ? IdempotencyLevel.IDEMPOTENCY_UNKNOWN : IdempotencyLevel.IDEMPOTENT;
            this.ticket = isFast ? null : scope.sessions().begin();
            this.consistency = null;
        } else {
            boolean mayWrite = method == KvGrpc.getExecuteMethod();
            this.idempotency = mayWrite ? IdempotencyLevel.IDEMPOTENT : IdempotencyLevel.NO_SIDE_EFFECTS;
            this.ticket = mayWrite ? scope.sessions().begin() : null;
            this.consistency = scope.calls().effective(scope.table(), scope.consistency());
            // Skip default values, because setField uses reflection and is slow.
            if (!consistency.equals(Consistency.TABLE_DEFAULT)) {
                request.setField(fields.consistency(), consistency.level().getValueDescriptor());
            }
            if (consistency.maxStalenessMillis() > 0) {
                request.setField(fields.maxStaleness(), consistency.maxStalenessMillis());
            }
        }
    }

    /** Returns the method's name without that of its service. */
    final String name() {
        return requireNonNull(method.getBareMethodName());
    }

    /** Returns the table's name; empty if the call has none. */
    final String table() {
        return place == null ? "" : place.table();
    }

    /** Returns the {@link #place} of a key operation, which always has one. */
    final Place keyPlace() {
        return requireNonNull(place, "not a key operation");
    }

    /** Builds the request for one attempt. The cast is safe because the builder is of the method's request type. */
    @SuppressWarnings("unchecked")
    final Q request(RequestHeader header) {
        if (request instanceof TakeSnapshotRequest.Builder take) {
            take.setHeader(header.toBuilder().setRequestId(take.getHeader().getRequestId()));
        } else if (fields != null) {
            fields.header().set(request, header);
        }
        return (Q) request.build();
    }

    /** Returns null if the reply has no header. */
    final @Nullable ResponseHeader header(R reply) {
        return fields == null ? null : (ResponseHeader) fields.responseHeader().get((Message) reply);
    }

    /**
     * Adds a reply to the result.
     *
     * @param isOutcomeUnknown whether an earlier attempt got no reply, and so may have been executed
     * @return the reason for another attempt; empty if the call is complete
     */
    abstract Optional<AittaException> onResponse(R reply, boolean isOutcomeUnknown);

    /** Returns the combined result of the replies. */
    abstract T result();

    /**
     * Completes the call without a further attempt: returns a partial result if there is one, and throws {@code why}
     * otherwise.
     *
     * @param isOutcomeUnknown whether an attempt without a reply may have been executed
     */
    T abort(AittaException why, boolean isOutcomeUnknown) {
        throw why;
    }

    /** Releases the sequence number. Call this when the request will not be retried. */
    final void end() {
        if (ticket != null) {
            ticket.end();
        }
    }

    /** Returns the partitions that the call may read. A SESSION read sends the log positions it has seen of these. */
    IntStream partitions(SlotMap slots) {
        return IntStream.of(slots.partitionOfSlot(keyPlace().slot()));
    }

    /** A call whose first reply is the result. */
    static class Single<Q, R, T> extends RetryableCall<Q, R, T> {
        private final Function<R, T> result;

        @SuppressWarnings("NullAway.Init") // set by onResponse, which is called before result
        private R first;

        Single(
                MethodDescriptor<Q, R> method,
                IdempotencyLevel idempotency,
                @Nullable Place place,
                Message.Builder request,
                Function<R, T> result) {
            super(method, idempotency, place, request);
            this.result = result;
        }

        Single(
                TableScope scope,
                MethodDescriptor<Q, R> method,
                ByteString key,
                Message.Builder request,
                Function<R, T> result) {
            super(scope, method, key, request);
            this.result = result;
        }

        @Override
        Optional<AittaException> onResponse(R reply, boolean isOutcomeUnknown) {
            first = reply;
            return Optional.empty();
        }

        @Override
        T result() {
            return result.apply(first);
        }
    }
}
