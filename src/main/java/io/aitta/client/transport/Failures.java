package io.aitta.client.transport;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaException.Rejected.Kind;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.client.Endpoint;
import io.aitta.proto.v1.CallError;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyError;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import java.security.cert.CertificateExpiredException;
import java.time.Duration;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Converts gRPC statuses and per-key errors to the three kinds of {@link AittaException}, by the rules in kv.proto. */
public final class Failures {
    /**
     * The rejections that are retryable. After OVERLOADED, the node's queue gets shorter. After SESSION_FULL, the retry
     * acknowledges earlier responses, which frees space in the write session.
     */
    private static final Set<ErrorReason> TEMPORARY = Set.of(ErrorReason.OVERLOADED, ErrorReason.SESSION_FULL);

    private Failures() {}

    /**
     * Converts the failure of a unary call.
     *
     * @param sent whether the request may have left this process
     * @param changes whether the call would have changed something
     */
    static AittaException of(Status status, Metadata trailers, boolean sent, boolean changes, Endpoint node) {
        Throwable cause = status.asRuntimeException(trailers);
        if (!sent) {
            return new Unavailable(
                    ErrorReason.UNREACHABLE, "node " + node + " cannot be reached: " + whyEnded(status), null, cause);
        }
        return of(error(status, trailers), changes, node, cause);
    }

    /**
     * Converts the error of a call, which was sent alone or in a streaming session.
     *
     * @param cause null if there is none
     */
    static AittaException of(CallError error, boolean changes, Endpoint node, @Nullable Throwable cause) {
        Status.Code code = Status.fromCodeValue(error.getCode()).getCode();
        ErrorReason reason = error.getReason().isEmpty() ? reasonOf(code) : reasonNamed(error.getReason());
        String errorText = messageOf(error, code, reason);
        Duration retryAfter = error.hasRetryMillis() ? Duration.ofMillis(error.getRetryMillis()) : null;
        Kind kind = rejectionKind(code);
        if (kind != null) {
            Duration pause = retryAfter == null && TEMPORARY.contains(reason) ? Duration.ZERO : retryAfter;
            return new Rejected(kind, reason, errorText, pause, error.getMetadataMap(), cause);
        }
        boolean isLate = code == Status.Code.DEADLINE_EXCEEDED;
        String textWithNode = isLate && errorText.startsWith("CallOptions deadline")
                ? "node " + node + " did not respond in time"
                : "node " + node + ": " + errorText;
        boolean hasDefiniteReason = !error.getReason().isEmpty() && reason != ErrorReason.OUTCOME_UNKNOWN;
        boolean nothingHappened = hasDefiniteReason && (code == Status.Code.UNAVAILABLE || isLate);
        if (!changes || nothingHappened) {
            return new Unavailable(reason, textWithNode, retryAfter, cause);
        }
        // With this metadata, some partitions have applied the write, but another has forgotten the write session.
        boolean isForgotten = error.containsMetadata("sessions_from_millis");
        return new OutcomeUnknown(
                textWithNode,
                isForgotten
                        ? new Rejected(
                                Kind.PRECONDITION,
                                ErrorReason.SESSION_EXPIRED,
                                errorText,
                                null,
                                error.getMetadataMap(),
                                cause)
                        : cause);
    }

    /** Converts the error of a unary call, with the details of its google.rpc.Status. */
    static CallError error(Status status, Metadata trailers) {
        Status.Code code = isConnectionThrottled(status) ? Status.Code.UNAVAILABLE : status.getCode();
        var plain = CallError.newBuilder().setCode(code.value());
        if (status.getDescription() != null) {
            plain.setMessage(status.getDescription());
        }
        var error = plain.clone();
        try {
            for (Any detail :
                    StatusProto.fromStatusAndTrailers(status, trailers).getDetailsList()) {
                if (detail.is(ErrorInfo.class)) {
                    ErrorInfo info = detail.unpack(ErrorInfo.class);
                    error.setReason(info.getReason()).putAllMetadata(info.getMetadataMap());
                } else if (detail.is(RetryInfo.class)) {
                    var delay = detail.unpack(RetryInfo.class).getRetryDelay();
                    error.setRetryMillis(Duration.ofSeconds(delay.getSeconds(), delay.getNanos())
                            .toMillis());
                }
            }
        } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
            return plain.build(); // without readable details, the code alone decides
        }
        return error.build();
    }

    /**
     * gRPC reports the HTTP/2 error ENHANCE_YOUR_CALM, such as a proxy's "too_many_pings", as RESOURCE_EXHAUSTED. But
     * it is a lost connection rather than a rejection: the call may have been executed, and a retry can succeed.
     */
    private static boolean isConnectionThrottled(Status status) {
        return status.getCode() == Status.Code.RESOURCE_EXHAUSTED
                && status.getDescription() != null
                && status.getDescription().contains("HTTP/2 error code: ENHANCE_YOUR_CALM");
    }

    /** Converts a per-key error of a multi-key call. */
    public static AittaException of(KeyError error) {
        ErrorReason reason = reasonNamed(error.getReason());
        String unknownReason = reason == ErrorReason.UNRECOGNIZED ? " (" + error.getReason() + ")" : "";
        String message = error.getMessage().isEmpty() ? error.getReason() : error.getMessage() + unknownReason;
        return switch (error.getKind()) {
            case KIND_REJECTED ->
                new Rejected(
                        kindOf(reason),
                        reason,
                        message,
                        TEMPORARY.contains(reason) ? Duration.ZERO : null,
                        error.getMetadataMap(),
                        null);
            case KIND_UNAVAILABLE -> new Unavailable(reason, message);
            default -> new OutcomeUnknown(message);
        };
    }

    private static @Nullable Kind rejectionKind(Status.Code code) {
        return switch (code) {
            case INVALID_ARGUMENT, OUT_OF_RANGE -> Kind.BAD_INPUT;
            case NOT_FOUND -> Kind.NOT_FOUND;
            case FAILED_PRECONDITION, ABORTED, ALREADY_EXISTS, PERMISSION_DENIED, UNAUTHENTICATED, UNIMPLEMENTED ->
                Kind.PRECONDITION;
            case RESOURCE_EXHAUSTED -> Kind.EXHAUSTED;
            default -> null;
        };
    }

    /** Derives the kind of a per-key rejection from its reason, because such an error has no gRPC status code. */
    private static Kind kindOf(ErrorReason reason) {
        return switch (reason) {
            case EMPTY_KEY, BAD_TIME_TO_LIVE, BAD_CONDITION -> Kind.BAD_INPUT;
            case KEY_TOO_LARGE, VALUE_TOO_LARGE, REQUEST_TOO_LARGE, REQUEST_TOO_SLOW, RESPONSE_TOO_LARGE ->
                Kind.BAD_INPUT;
            case TABLE_NOT_FOUND -> Kind.NOT_FOUND;
            default -> Kind.PRECONDITION;
        };
    }

    /** Includes an unrecognized reason in the message, or the status code if there is no reason. */
    private static String messageOf(CallError error, Status.Code code, ErrorReason reason) {
        String message = error.getMessage().isEmpty() ? code.name() : error.getMessage();
        if (reason == ErrorReason.UNRECOGNIZED) {
            return message + " (" + error.getReason() + ")";
        }
        boolean hidesCode = reason == ErrorReason.ERROR_REASON_UNSPECIFIED
                && !error.getMessage().isEmpty();
        return hidesCode ? message + " (" + code.name() + ")" : message;
    }

    /** Decodes a reason, which is sent by name, as google.rpc.ErrorInfo requires. */
    public static ErrorReason reasonNamed(String name) {
        var value = ErrorReason.getDescriptor().findValueByName(name);
        return value == null ? ErrorReason.UNRECOGNIZED : ErrorReason.valueOf(value);
    }

    /** The reason for a status without one, which comes from gRPC itself or from a proxy. */
    private static ErrorReason reasonOf(Status.Code code) {
        return switch (code) {
            case DEADLINE_EXCEEDED -> ErrorReason.DEADLINE_EXCEEDED;
            case UNAVAILABLE, CANCELLED -> ErrorReason.CONNECTION_LOST;
            case UNIMPLEMENTED -> ErrorReason.METHOD_UNKNOWN;
            case PERMISSION_DENIED -> ErrorReason.PERMISSION_DENIED;
            case INTERNAL -> ErrorReason.INTERNAL;
            default -> ErrorReason.ERROR_REASON_UNSPECIFIED;
        };
    }

    /** Returns the message of the innermost cause, because gRPC's own text is only "io exception". */
    static String whyEnded(Status status) {
        if (status.getCode() == Status.Code.DEADLINE_EXCEEDED) {
            return "no connection in time";
        }
        Throwable cause = status.getCause();
        while (cause != null && cause.getCause() != null) {
            cause = cause.getCause();
        }
        if (cause instanceof CertificateExpiredException) {
            return "its certificate has expired (" + cause.getMessage() + ")";
        }
        String message = cause != null && cause.getMessage() != null ? cause.getMessage() : status.getDescription();
        if (message != null && message.contains("ALERT_CERTIFICATE_UNKNOWN")) {
            return "it rejects the client certificate, which has expired, is not for client authentication, or is not from"
                    + " an authority in its tls.client-authorities";
        }
        return message == null ? status.getCode().name() : message.replace("finishConnect(..) failed: ", "");
    }
}
