package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.Base64;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;

/**
 * Thrown when a call fails. After {@link Rejected} and {@link Unavailable} nothing has changed. After
 * {@link OutcomeUnknown} the change may have been made, or may still be made. The client throws these exceptions; the
 * constructors are public so that tests of other code can throw them too.
 */
public abstract sealed class AittaException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final ErrorReason reason;
    /** The minimum delay before a retry; null if the error is not retryable. */
    private final transient @Nullable Duration retryAfter;

    private AittaException(
            ErrorReason reason, @Nullable String message, @Nullable Duration retryAfter, @Nullable Throwable cause) {
        super(message, cause);
        this.reason = reason;
        this.retryAfter = retryAfter;
    }

    /**
     * Unwraps the failure of a {@link java.util.concurrent.CompletableFuture}. An internal client error becomes an
     * {@link OutcomeUnknown}.
     */
    public static AittaException of(Throwable failure) {
        Throwable cause = failure;
        while (cause.getCause() != null
                && (cause instanceof CompletionException || cause instanceof ExecutionException)) {
            cause = cause.getCause();
        }
        return cause instanceof AittaException known ? known : new OutcomeUnknown("the client failed: " + cause, cause);
    }

    /** The machine-readable reason; UNRECOGNIZED if a newer node sent one that this client does not know. */
    public final ErrorReason reason() {
        return reason;
    }

    /**
     * The message, followed by the reason in parentheses. A reason that this client does not recognize is already part
     * of the message, and is not appended again.
     */
    public final String messageWithReason() {
        boolean isKnown = reason != ErrorReason.UNRECOGNIZED && reason != ErrorReason.ERROR_REASON_UNSPECIFIED;
        return getMessage() + (isKnown ? " (" + reason + ")" : "");
    }

    /** The minimum delay before a retry; empty if the error is not retryable. */
    public final Optional<Duration> retryAfter() {
        return Optional.ofNullable(retryAfter);
    }

    /**
     * Returns the error to report when the last attempt failed with this error and an earlier one got no response. The
     * outcome is then unknown, unless the cluster has said that the rejection holds for every attempt.
     */
    public final AittaException afterLostTry() {
        return this instanceof OutcomeUnknown || this instanceof Rejected rejected && rejected.isFinal()
                ? this
                : new OutcomeUnknown(
                        "an earlier attempt got no response, and the last one failed: " + getMessage(), this);
    }

    /** Returns a copy with the current thread's stack trace. That of a client thread would not show who made the call. */
    final AittaException withCurrentStack() {
        String message = String.valueOf(getMessage());
        if (this instanceof Rejected rejected) {
            return new Rejected(rejected.kind, reason, message, retryAfter, rejected.metadata, getCause());
        }
        return this instanceof Unavailable
                ? new Unavailable(reason, message, retryAfter, getCause())
                : new OutcomeUnknown(message, getCause());
    }

    /** The call had no effect. Retrying it unchanged will not help, unless the kind is {@link Kind#EXHAUSTED}. */
    public static final class Rejected extends AittaException {
        private static final long serialVersionUID = 1L;

        /** The category of a rejection, which indicates what must change for the call to succeed. */
        public enum Kind {
            /** The arguments are invalid. */
            BAD_INPUT,
            /** The arguments name something that does not exist. */
            NOT_FOUND,
            /** The state of the data or of the cluster does not allow the call. */
            PRECONDITION,
            /** A limit was reached. */
            EXHAUSTED
        }

        private final Kind kind;
        private final transient Map<String, String> metadata;

        /**
         * @param retryAfter the minimum delay before a retry; null if not retryable
         * @param metadata see {@link #metadata}
         * @param cause null if there is none
         */
        public Rejected(
                Kind kind,
                ErrorReason reason,
                String message,
                @Nullable Duration retryAfter,
                Map<String, String> metadata,
                @Nullable Throwable cause) {
            super(reason, message, retryAfter, cause);
            this.kind = kind;
            this.metadata = Map.copyOf(metadata);
        }

        /** Creates a non-retryable rejection. */
        public Rejected(Kind kind, ErrorReason reason, String message) {
            this(kind, reason, message, null, Map.of(), null);
        }

        /** Machine-readable details, such as the limit that was exceeded. */
        public Map<String, String> metadata() {
            return metadata;
        }

        /**
         * After SESSION_EXPIRED or SESSION_AHEAD: the start time for a new write session, in Unix milliseconds; 0 if
         * unknown.
         */
        long sessionsFromMillis() {
            try {
                return Long.parseLong(metadata.getOrDefault("sessions_from_millis", "0"));
            } catch (NumberFormatException e) {
                return 0; // treated as missing; the client then fetches the time from a node
            }
        }

        /** Whether the rejection holds for every attempt of this request, even for one that is still on its way. */
        boolean isFinal() {
            return metadata.containsKey("final");
        }

        /**
         * After TOKEN_EXPIRED, the oldest token from which a watch can still resume. Empty after other errors, or if
         * the node has sent no such token.
         */
        public ByteString oldestToken() {
            try {
                return ByteString.copyFrom(Base64.getDecoder().decode(metadata.getOrDefault("oldest_token", "")));
            } catch (IllegalArgumentException e) {
                return ByteString.EMPTY; // treated as missing
            }
        }

        public Kind kind() {
            return kind;
        }
    }

    /** The call had no effect, and may succeed later. The client has retried until the deadline or its retry limit. */
    public static final class Unavailable extends AittaException {
        private static final long serialVersionUID = 1L;

        /**
         * @param retryAfter the minimum delay before a retry; null if none
         * @param cause null if there is none
         */
        public Unavailable(
                ErrorReason reason,
                @Nullable String message,
                @Nullable Duration retryAfter,
                @Nullable Throwable cause) {
            super(reason, message, retryAfter == null ? Duration.ZERO : retryAfter, cause);
        }

        public Unavailable(ErrorReason reason, @Nullable String message) {
            this(reason, message, Duration.ZERO, null);
        }
    }

    /** The change may have been made, or may still be made. */
    public static final class OutcomeUnknown extends AittaException {
        private static final long serialVersionUID = 1L;

        /** @param cause null if there is none */
        public OutcomeUnknown(String message, @Nullable Throwable cause) {
            super(ErrorReason.OUTCOME_UNKNOWN, message, Duration.ZERO, cause);
        }

        public OutcomeUnknown(String message) {
            this(message, null);
        }
    }
}
