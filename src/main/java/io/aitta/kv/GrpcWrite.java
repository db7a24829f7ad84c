package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.aitta.common.Feature;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ResponseHeader;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Describes one write method of the gRPC API: how to find a request's keys, whether it adds data, how it is validated,
 * and the function that runs it. {@link KeyWrites#ALL} lists all such methods. The request travels to the primary in
 * the field of {@link Operation} that has its type, and the response returns in the field of {@link Outcome} with the
 * same name. Immutable.
 *
 * @param <Q> the request, which has the fields {@code header} and {@code table}
 */
public final class GrpcWrite<Q extends Message> {
    /**
     * Validates the parts of a request against the limits of the node that receives it. If a part is invalid, the
     * method throws an error that names the request's {@code field}.
     */
    public interface Checks {
        void key(ByteString key, String field);

        void value(ByteString value, String field);

        void fieldName(ByteString name, String field);

        void condition(Condition condition, String field);

        void range(KeyRange range, String field);

        void timeToLive(long millis, String field);

        /** @param id empty if the write has no lease */
        void lease(String id, String field);

        /** @param parts the number of compares and operations */
        void transactionSize(long parts);

        /** @param field the request field that needs the feature, or the method's name if the whole method needs it */
        void feature(Feature feature, String field);

        void reject(ErrorReason reason, String field, String message);
    }

    /** Whether a write can make the data larger. A nearly full disk rejects the writes that can. */
    enum Growth {
        GROW,
        SHRINK
    }

    /** Runs on the primary, and returns the response without its header. */
    @FunctionalInterface
    interface Action<Q> {
        Message run(KeyWrites writes, Q request) throws Rejected;
    }

    private final Q prototype;
    private final Function<Q, List<ByteString>> keys;
    private final Predicate<Q> adds;
    private final BiConsumer<Q, Checks> check;
    private final Action<Q> action;

    /**
     * Builds the response of a FAST write, which is sent without waiting for the outcome. Null if that response is
     * empty.
     */
    private final @Nullable Function<Q, Message> fastResponse;

    private final FieldDescriptor inOperation;
    private final FieldDescriptor inOutcome;
    private final FieldDescriptor table;
    private final FieldDescriptor requestHeader;
    private final FieldDescriptor responseHeader;

    /**
     * @param keys returns all keys that a request may use, which determine its partition
     * @param adds whether the request can make the data larger, so that a full disk rejects it
     * @param check validates a request. It runs on the node that receives the request, and not again on the primary
     */
    GrpcWrite(
            Q prototype,
            Function<Q, List<ByteString>> keys,
            Predicate<Q> adds,
            BiConsumer<Q, Checks> check,
            Action<Q> action) {
        this(prototype, keys, adds, check, action, null);
    }

    private GrpcWrite(
            Q prototype,
            Function<Q, List<ByteString>> keys,
            Predicate<Q> adds,
            BiConsumer<Q, Checks> check,
            Action<Q> action,
            @Nullable Function<Q, Message> fastResponse) {
        this.prototype = prototype;
        this.keys = keys;
        this.adds = adds;
        this.check = check;
        this.action = action;
        this.fastResponse = fastResponse;
        var request = prototype.getDescriptorForType();
        inOperation = Operation.getDescriptor().getFields().stream()
                .filter(field -> field.getType() == FieldDescriptor.Type.MESSAGE && field.getMessageType() == request)
                .findAny()
                .orElseThrow(() -> new IllegalStateException("add " + request.getName() + " to record.proto"));
        inOutcome = Outcome.getDescriptor().findFieldByName(inOperation.getName());
        table = request.findFieldByName("table");
        requestHeader = request.findFieldByName("header");
        responseHeader = inOutcome.getMessageType().findFieldByName("header");
    }

    /**
     * Describes a write to the single key in the request's field {@code key}. The key is validated here, so
     * {@code check} validates only the other fields.
     */
    static <Q extends Message> GrpcWrite<Q> ofKey(
            Q prototype, Growth growth, BiConsumer<Q, Checks> check, Action<Q> action) {
        var field = prototype.getDescriptorForType().findFieldByName("key");
        Function<Q, ByteString> key = request -> (ByteString) request.getField(field);
        return new GrpcWrite<>(
                prototype,
                key.andThen(List::of),
                request -> growth == Growth.GROW,
                (request, checks) -> {
                    checks.key(key.apply(request), "key");
                    check.accept(request, checks);
                },
                action);
    }

    /**
     * Returns a copy that responds to FAST writes with {@code response}.
     *
     * @param response builds the response from the request alone, because a FAST write does not wait for its outcome
     */
    GrpcWrite<Q> ifFast(Function<Q, Message> response) {
        return new GrpcWrite<>(prototype, keys, adds, check, action, response);
    }

    /** The descriptor for the type of a request. The type must be listed in {@link KeyWrites#ALL}. */
    @SuppressWarnings("unchecked")
    public static <Q extends Message> GrpcWrite<Q> of(Q request) {
        for (var write : KeyWrites.ALL) {
            if (write.prototype.getClass() == request.getClass()) {
                return (GrpcWrite<Q>) write;
            }
        }
        throw new IllegalStateException("add " + request.getClass().getSimpleName() + " to KeyWrites.ALL");
    }

    // ---- for the node that receives the request -----------------------------------------------------------------

    public String table(Q request) {
        return (String) request.getField(table);
    }

    public RequestHeader header(Q request) {
        return (RequestHeader) request.getField(requestHeader);
    }

    public void check(Q request, Checks checks) {
        check.accept(request, checks);
    }

    public List<ByteString> keys(Q request) {
        return keys.apply(request);
    }

    public Operation.Builder operation(Q request) {
        var bare = request.toBuilder().clearField(requestHeader).clearField(table);
        return Operation.newBuilder().setField(inOperation, bare.build());
    }

    public Outcome fastOutcome(Q request) {
        return fastResponse == null
                ? Outcome.getDefaultInstance()
                : Outcome.newBuilder()
                        .setField(inOutcome, fastResponse.apply(request))
                        .build();
    }

    public Message response(ResponseHeader header, Outcome outcome) {
        var response = (Message) outcome.getField(inOutcome);
        return response.toBuilder().setField(responseHeader, header).build();
    }

    // ---- for the primary ----------------------------------------------------------------------------------------

    Operation.KindCase kind() {
        return Operation.KindCase.forNumber(inOperation.getNumber());
    }

    OperationType type() {
        return new OperationType(
                (operation, commands) -> keys(request(operation)),
                (operation, commands) -> adds.test(request(operation)),
                (operation, commands) -> !keys(request(operation)).contains(ByteString.EMPTY),
                (operation, commands, keySpace, outcome) -> outcome.setField(
                        inOutcome,
                        action.run(new KeyWrites(keySpace, operation.getTable(), commands), request(operation))));
    }

    @SuppressWarnings("unchecked")
    private Q request(Operation operation) {
        return (Q) operation.getField(inOperation);
    }
}
