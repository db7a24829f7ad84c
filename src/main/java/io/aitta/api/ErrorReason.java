package io.aitta.api;

import com.google.rpc.Code;
import java.util.Arrays;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * The reasons for errors of the API. They are stable, and each has its gRPC status. Replicas have further reasons, such
 * as SESSION_EXPIRED or NOT_A_NUMBER, which clients get as FAILED_PRECONDITION.
 */
public enum ErrorReason {
    // The request itself is wrong.
    MALFORMED_REQUEST(Code.INVALID_ARGUMENT),
    BAD_DEADLINE(Code.INVALID_ARGUMENT),
    INVALID_SESSION(Code.INVALID_ARGUMENT),
    BAD_CONSISTENCY(Code.INVALID_ARGUMENT),
    EMPTY_KEY(Code.INVALID_ARGUMENT),
    KEY_TOO_LARGE(Code.INVALID_ARGUMENT),
    VALUE_TOO_LARGE(Code.INVALID_ARGUMENT),
    TOO_MANY_KEYS(Code.INVALID_ARGUMENT),
    BAD_TABLE_NAME(Code.INVALID_ARGUMENT),
    BAD_PARTITIONS(Code.INVALID_ARGUMENT),
    BAD_REPLICAS(Code.INVALID_ARGUMENT),
    BAD_OPTION(Code.INVALID_ARGUMENT),
    BAD_WEIGHT(Code.INVALID_ARGUMENT),
    BAD_ZONE(Code.INVALID_ARGUMENT),
    BAD_TIME_TO_LIVE(Code.INVALID_ARGUMENT),
    BAD_CONDITION(Code.INVALID_ARGUMENT),
    BAD_ACKNOWLEDGEMENT(Code.INVALID_ARGUMENT),
    BAD_TRANSACTION(Code.INVALID_ARGUMENT),
    /** The keys of a transaction belong to different partitions. */
    KEYS_NOT_TOGETHER(Code.INVALID_ARGUMENT),
    BAD_RANGE(Code.INVALID_ARGUMENT),
    BAD_CURSOR(Code.INVALID_ARGUMENT),
    BAD_TOKEN(Code.INVALID_ARGUMENT),
    BAD_PIPELINE_CALL(Code.INVALID_ARGUMENT),
    BAD_FIELD(Code.INVALID_ARGUMENT),
    BAD_LEVEL(Code.INVALID_ARGUMENT),
    BAD_LOGGER_NAME(Code.INVALID_ARGUMENT),
    NOT_JSON(Code.INVALID_ARGUMENT),
    /** HTTP only: the request body did not arrive in time. */
    BODY_TIMEOUT(Code.DEADLINE_EXCEEDED),
    COMPRESSION_UNSUPPORTED(Code.UNIMPLEMENTED),
    METHOD_UNKNOWN(Code.UNIMPLEMENTED),
    NO_LOGBACK(Code.UNIMPLEMENTED),
    MESSAGE_TOO_LARGE(Code.RESOURCE_EXHAUSTED),
    REQUEST_TOO_LARGE(Code.RESOURCE_EXHAUSTED),
    RESPONSE_TOO_LARGE(Code.RESOURCE_EXHAUSTED),

    // The caller is unknown or lacks the permission.
    NO_TOKEN(Code.UNAUTHENTICATED),
    UNKNOWN_TOKEN(Code.UNAUTHENTICATED),
    PERMISSION_DENIED(Code.PERMISSION_DENIED),
    NOT_ON_LOOPBACK(Code.PERMISSION_DENIED),
    STRANGE_HOST(Code.PERMISSION_DENIED),
    ANOTHER_SITE(Code.PERMISSION_DENIED),

    // The request does not fit the current state.
    TABLE_NOT_FOUND(Code.NOT_FOUND),
    /** HTTP only. Over gRPC, a missing key is a regular response. */
    KEY_NOT_FOUND(Code.NOT_FOUND),
    /** HTTP only. Over gRPC, a condition that does not hold is a regular response. */
    CONDITION_FAILED(Code.FAILED_PRECONDITION),
    SERVICE_NOT_FOUND(Code.NOT_FOUND),
    PATH_UNKNOWN(Code.NOT_FOUND),
    LOGGER_NOT_FOUND(Code.NOT_FOUND),
    TOO_MANY_LOGGERS(Code.RESOURCE_EXHAUSTED),
    /** The snapshot that a scan was reading no longer exists. */
    SCAN_EXPIRED(Code.FAILED_PRECONDITION),
    /** Changes after a watch's token are no longer kept. */
    TOKEN_EXPIRED(Code.FAILED_PRECONDITION),
    TABLE_EXISTS(Code.ALREADY_EXISTS),
    TABLE_PROTECTED(Code.FAILED_PRECONDITION),
    NOT_ENOUGH_NODES(Code.FAILED_PRECONDITION),
    /** The replica does not fit on the disk of the node that should get it. */
    NOT_ENOUGH_SPACE(Code.FAILED_PRECONDITION),
    NODE_NOT_FOUND(Code.NOT_FOUND),
    NODE_NOT_UP(Code.FAILED_PRECONDITION),
    NODE_IS_UP(Code.FAILED_PRECONDITION),
    NODE_NOT_EMPTY(Code.FAILED_PRECONDITION),
    NOT_A_REPLICA(Code.FAILED_PRECONDITION),
    ALREADY_A_REPLICA(Code.ALREADY_EXISTS),
    MOVE_NOT_FOUND(Code.NOT_FOUND),
    MOVE_IN_PROGRESS(Code.FAILED_PRECONDITION),
    MOVE_NOT_CANCELLABLE(Code.FAILED_PRECONDITION),
    /** The topology has changed since the epoch that the request named. */
    STALE_EPOCH(Code.ABORTED),
    EPOCH_NOT_FOUND(Code.NOT_FOUND),
    QUORUM_AT_RISK(Code.FAILED_PRECONDITION),
    RECOVERY_NOT_NEEDED(Code.FAILED_PRECONDITION),

    // Temporary: a later retry may succeed.
    NO_QUORUM(Code.UNAVAILABLE, 100),
    NO_PRIMARY(Code.UNAVAILABLE, 100),
    NO_ORCHESTRATOR(Code.UNAVAILABLE, 500),
    /**
     * For requests to keys: the table was dropped or created just now. An administrative request that names a missing
     * partition gets the status NOT_FOUND instead.
     */
    PARTITION_NOT_FOUND(Code.UNAVAILABLE, 50),
    /** No replica that can be reached is fresh enough for the read. */
    TOO_STALE(Code.UNAVAILABLE, 100),
    STOPPING(Code.UNAVAILABLE, 1_000),
    /** The disk of this node hangs, or those of voters that the majority needs. Another node may succeed. */
    DISK_STALLED(Code.UNAVAILABLE, 100),
    OVERLOADED(Code.RESOURCE_EXHAUSTED, 50),
    /** A node's disk is nearly full, and the write would add data. Deletes are accepted. */
    DISK_FULL(Code.RESOURCE_EXHAUSTED, 5_000),
    /** The requests to a table exceed its quota per second. */
    QUOTA_EXCEEDED(Code.RESOURCE_EXHAUSTED, 100),
    /** The deadline passed before the request was started, so nothing has happened. */
    DEADLINE_EXCEEDED(Code.DEADLINE_EXCEEDED),

    /** The operation may or may not have happened. With all other reasons except INTERNAL, nothing has happened. */
    OUTCOME_UNKNOWN(Code.UNKNOWN),
    /** A bug in Aitta. It is not known whether the operation has happened. */
    INTERNAL(Code.INTERNAL);

    public final Code code;
    /** The recommended pause before a retry; 0 if a retry would fail too. */
    final int retryMillis;

    ErrorReason(Code code) {
        this(code, 0);
    }

    ErrorReason(Code code, int retryMillis) {
        this.code = code;
        this.retryMillis = retryMillis;
    }

    private static final Map<String, ErrorReason> BY_NAME =
            Arrays.stream(values()).collect(Collectors.toUnmodifiableMap(ErrorReason::name, reason -> reason));

    /** The reason with this name; empty if there is none. */
    public static Optional<ErrorReason> named(String name) {
        return Optional.ofNullable(BY_NAME.get(name));
    }
}
