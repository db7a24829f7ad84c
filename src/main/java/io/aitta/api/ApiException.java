package io.aitta.api;

import com.google.protobuf.Any;
import com.google.protobuf.Duration;
import com.google.rpc.BadRequest;
import com.google.rpc.Code;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import com.google.rpc.Status;
import io.aitta.common.Exceptions;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Strings;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.platform.security.AccessDenied;
import io.aitta.proto.record.v1.RejectedOutcome;
import io.aitta.proto.v1.CallError;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ErrorsProto;
import io.aitta.proto.v1.KeyError;
import io.aitta.proto.v1.ValueType;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionException;
import org.apache.pekko.http.scaladsl.model.http2.PeerClosedStreamException;
import org.apache.pekko.stream.AbruptStageTerminationException;
import org.apache.pekko.stream.StreamTcpException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The error of a request, or of one key in it, as the API reports it. It has no stack trace, because it is a response,
 * not a bug.
 */
@SuppressWarnings("ThrowableEqualsHashCode") // an error is also a value: the outcome of one key of a batch
public final class ApiException extends RuntimeException {
    static final String DOMAIN = "aitta.io";
    private static final long serialVersionUID = 1L;
    private static final String FINAL = "final";
    private static final String REJECTED_WITH = "rejected_with";
    private static final Set<Code> NOT_REJECTED = Set.of(
            Code.UNAVAILABLE,
            Code.RESOURCE_EXHAUSTED,
            Code.DEADLINE_EXCEEDED,
            Code.CANCELLED,
            Code.UNKNOWN,
            Code.INTERNAL);
    private static final int RETRY_UNKNOWN_MILLIS = 100;
    private static final Logger LOG = LoggerFactory.getLogger(ApiException.class);

    private final Code code;
    private final ErrorReason reason;
    private final String message;
    private final transient Optional<String> field;
    private final int retryMillis;
    private final transient Map<String, String> metadata;

    /**
     * @param reason a stable, machine-readable code
     * @param message a human-readable sentence; never contains the value of a key
     * @param field the invalid field of the request; empty if there is none
     * @param retryMillis the recommended delay before a retry; 0 if the error is not retryable
     * @param metadata machine-readable details
     */
    public ApiException(
            Code code,
            ErrorReason reason,
            String message,
            Optional<String> field,
            int retryMillis,
            Map<String, String> metadata) {
        super(reason + ": " + message, null, false, false);
        this.code = code;
        this.reason = reason;
        this.message = message;
        this.field = field;
        this.retryMillis = retryMillis;
        this.metadata = metadata;
    }

    /**
     * Converts any failure to an API error. Only unexpected failures are logged. They reach the client as INTERNAL,
     * without the original message, which could contain sensitive data.
     */
    public static ApiException of(Throwable failure) {
        if (failure instanceof CompletionException && failure.getCause() != null) {
            return of(failure.getCause());
        }
        if (failure instanceof ApiException known) {
            return known;
        }
        if (failure instanceof AccessDenied denied) {
            return of(denied.reason(), Exceptions.messageOf(denied));
        }
        if (failure instanceof PeerClosedStreamException || failure instanceof StreamTcpException) {
            return of(ErrorReason.MALFORMED_REQUEST, "the client closed the stream before its message was complete");
        }
        if (failure instanceof AbruptStageTerminationException) {
            return of(ErrorReason.STOPPING, "this node is stopping");
        }
        LOG.error("a request failed with an unexpected error", failure);
        return of(ErrorReason.INTERNAL, "unexpected error; see the log of this node");
    }

    /** Converts a partition's rejection to an API error. */
    public static ApiException of(Rejection rejection) {
        return of(rejection.reason(), rejection.message());
    }

    public static ApiException of(ErrorReason reason, String message) {
        return of(reason, Optional.empty(), message);
    }

    /** Returns the error for an invalid value in {@code field} of the request. */
    public static ApiException inField(ErrorReason reason, String field, String message) {
        return of(reason, Optional.of(field), message);
    }

    private static ApiException of(ErrorReason reason, Optional<String> field, String message) {
        var value = reason.getValueDescriptor();
        int retryMillis = ProtoOptions.get(value, ErrorsProto.retryMillis);
        return new ApiException(
                ProtoOptions.get(value, ErrorsProto.statusCode), reason, message, field, retryMillis, Map.of());
    }

    /**
     * Returns the error for an operation that the primary rejected during evaluation. The status is the same as if
     * this node had rejected it.
     */
    public static ApiException rejectedByReplica(RejectedOutcome rejected) {
        Map<String, String> metadata = rejected.getSessionsFromMillis() == 0
                ? Map.of()
                : Map.of("sessions_from_millis", Long.toString(rejected.getSessionsFromMillis()));
        var error = of(rejected.getReason(), rejected.getMessage()).with(metadata);
        return rejected.getIsFinal() ? error.asFinal() : error;
    }

    /** Marks a rejection that holds for every attempt of its request: see kv.proto. */
    public ApiException asFinal() {
        return and(FINAL, "true");
    }

    public boolean isFinal() {
        return metadata.containsKey(FINAL);
    }

    /**
     * This error for a write of which gRPC has made an earlier attempt. That one may have been applied, so a status that says
     * "nothing has happened" becomes an unknown outcome, unless the rejection is final.
     */
    public ApiException afterEarlierAttempt() {
        return isFinal() || NOT_REJECTED.contains(code)
                ? this
                : outcomeUnknown(
                        "an earlier attempt may have been applied, and its retry was rejected with " + reason + ": "
                                + message,
                        false);
    }

    /** Returns the error for a value operation on a key that holds a collection. */
    public static ApiException wrongType(ValueType type) {
        return of(
                ErrorReason.WRONG_TYPE,
                "the key holds a " + ValueTypes.name(type)
                        + "; read it with a Redis command, for example through 'aitta redis'");
    }

    /** Returns the error for a read of a bitmap that exceeds the size limit of a response. */
    public static ApiException bitmapTooLarge(int bytes) {
        var exceeded = Strings.tooLargeToRead(bytes);
        return of(exceeded.reason, exceeded.getMessage());
    }

    /** Returns the error for an operation that may or may not have happened. */
    public static ApiException outcomeUnknown(String message, boolean deadlinePassed) {
        Code code = deadlinePassed ? Code.DEADLINE_EXCEEDED : Code.UNKNOWN;
        return new ApiException(code, ErrorReason.OUTCOME_UNKNOWN, message, Optional.empty(), 0, Map.of());
    }

    /** This error for a request that may be sent again: an unknown outcome gets the status that makes gRPC clients retry. */
    public ApiException ofRepeatableRequest() {
        return code == Code.UNKNOWN && !metadata.containsKey(REJECTED_WITH) ? unavailable() : this;
    }

    /** This unknown outcome for a request that is partly done, and whose rest every retry would have rejected for this reason. */
    public ApiException ofPartlyRejectedRequest(ErrorReason rejection) {
        return and(REJECTED_WITH, rejection.name());
    }

    /** This error for a stream whose own deadline has not passed, but only that of a request which the node made for it. */
    public ApiException ofOwnDeadline() {
        return code == Code.DEADLINE_EXCEEDED ? unavailable() : this;
    }

    private ApiException unavailable() {
        return new ApiException(Code.UNAVAILABLE, reason, message, field, RETRY_UNKNOWN_MILLIS, metadata);
    }

    public boolean isOutcomeUnknown() {
        return reason == ErrorReason.OUTCOME_UNKNOWN;
    }

    public ApiException with(String key, String value) {
        return with(Map.of(key, value));
    }

    /** Returns a copy with this metadata, which replaces any metadata that the error had. */
    public ApiException with(Map<String, String> context) {
        return new ApiException(code, reason, message, field, retryMillis, context);
    }

    /** Adds the request id, which identifies the request in the node's log. */
    public ApiException ofRequest(String id) {
        return and("request_id", id);
    }

    /** Adds the number of calls that the node had read from a stream session before this error closed the stream. */
    public ApiException afterCalls(long read) {
        return and("calls_read", Long.toString(read));
    }

    private ApiException and(String key, String value) {
        var context = new HashMap<>(metadata);
        context.put(key, value);
        return with(context);
    }

    public ApiException withMessage(String other) {
        return new ApiException(code, reason, other, field, retryMillis, metadata);
    }

    public ApiException withRetryMillis(long millis) {
        return new ApiException(code, reason, message, field, (int) Math.min(millis, Integer.MAX_VALUE), metadata);
    }

    public Code code() {
        return code;
    }

    public ErrorReason reason() {
        return reason;
    }

    public String message() {
        return message;
    }

    public Optional<String> field() {
        return field;
    }

    public int retryMillis() {
        return retryMillis;
    }

    public Map<String, String> metadata() {
        return metadata;
    }

    /** Two errors are equal if clients get the same response. */
    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof ApiException error
                && toCallError().equals(error.toCallError())
                && field.equals(error.field);
    }

    @Override
    public int hashCode() {
        return message.hashCode();
    }

    public Status toStatus() {
        var status = Status.newBuilder()
                .setCode(code.getNumber())
                .setMessage(message)
                .addDetails(Any.pack(ErrorInfo.newBuilder()
                        .setDomain(DOMAIN)
                        .setReason(reason.name())
                        .putAllMetadata(metadata)
                        .build()));
        field.ifPresent(name -> status.addDetails(Any.pack(BadRequest.newBuilder()
                .addFieldViolations(
                        BadRequest.FieldViolation.newBuilder().setField(name).setDescription(message))
                .build())));
        if (retryMillis > 0) {
            status.addDetails(Any.pack(RetryInfo.newBuilder()
                    .setRetryDelay(Duration.newBuilder()
                            .setSeconds(retryMillis / 1000)
                            .setNanos(retryMillis % 1000 * 1_000_000))
                    .build()));
        }
        return status.build();
    }

    public KeyError toKeyError() {
        return KeyError.newBuilder()
                .setKind(kind())
                .setReason(reason.name())
                .setMessage(message)
                .putAllMetadata(metadata)
                .build();
    }

    public CallError toCallError() {
        var error = CallError.newBuilder()
                .setCode(code.getNumber())
                .setMessage(message)
                .setReason(reason.name())
                .putAllMetadata(metadata);
        if (retryMillis > 0) {
            error.setRetryMillis(retryMillis);
        }
        return error.build();
    }

    private KeyError.Kind kind() {
        // After an unexpected failure, the outcome of a write is unknown.
        if (isOutcomeUnknown() || code == Code.INTERNAL) {
            return KeyError.Kind.KIND_OUTCOME_UNKNOWN;
        }
        return retryMillis > 0 || code == Code.DEADLINE_EXCEEDED
                ? KeyError.Kind.KIND_UNAVAILABLE
                : KeyError.Kind.KIND_REJECTED;
    }
}
