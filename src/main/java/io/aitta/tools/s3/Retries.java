package io.aitta.tools.s3;

import com.google.common.base.Throwables;
import io.aitta.common.Backoff;
import io.aitta.tools.backup.BackupException;
import java.io.UncheckedIOException;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.core.exception.AbortedException;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.exception.SdkServiceException;

/**
 * Repeats the requests to one service during an outage. Thread-safe.
 *
 * <p>This replaces the retries of the SDK. Those count attempts instead of time, print nothing, and do not cover the renewal of
 * credentials.
 */
final class Retries {
    /** For how long a request is repeated after its first failure. */
    static final Duration LIMIT = Duration.ofMinutes(5);

    /** The limit before the first success or server error, because the address or a token may simply be wrong. */
    static final Duration LIMIT_IF_UNREACHED = Duration.ofSeconds(30);

    private static final Backoff PAUSE_NANOS =
            new Backoff(TimeUnit.MILLISECONDS.toNanos(100), TimeUnit.SECONDS.toNanos(5));

    /** Amazon's S3 fails a request now and then, so the first failures are not worth a warning. */
    private static final int SILENT_RETRIES = 2;

    /** Request Timeout, Conflict and Too Many Requests. */
    private static final Set<Integer> TEMPORARY_STATUSES = Set.of(408, 409, 429);

    /**
     * Errors of the network, of the server or of an identity provider that have the status 400, or even 200. A token expires if it
     * cannot be renewed for a while.
     */
    private static final Set<String> TEMPORARY_CODES = Set.of(
            "RequestTimeout",
            "IncompleteBody",
            "BadDigest",
            "InternalError",
            "IDPCommunicationError",
            "ExpiredToken",
            "ExpiredTokenException");

    /** A monotonic clock. Tests replace it, so that an outage takes no time. */
    interface Clock {
        Clock SYSTEM = new Clock() {
            @Override
            public long nanoTime() {
                return System.nanoTime();
            }

            @Override
            public void sleep(long nanos) throws InterruptedException {
                TimeUnit.NANOSECONDS.sleep(nanos);
            }
        };

        long nanoTime();

        void sleep(long nanos) throws InterruptedException;
    }

    private final Clock clock;
    private final Consumer<String> warnings;

    private volatile boolean isReached;

    /**
     * Whether a request has used up the limit, and none has succeeded since. Each request then gets one attempt, so that the cleanup
     * after the failure does not wait as long again.
     */
    private volatile boolean isDown;

    private volatile boolean isStopped;

    Retries(Clock clock, Consumer<String> warnings) {
        this.clock = clock;
        this.warnings = warnings;
    }

    /** From now on, a request that fails is not repeated. */
    void stop() {
        isStopped = true;
    }

    /**
     * Sends a request until it succeeds, is rejected for good, or the limit has passed.
     *
     * @param describe returns the sentence for a warning
     * @throws SdkException the last failure
     */
    <T> T run(Supplier<T> request, Function<SdkException, String> describe) {
        long firstFailureNanos = 0;
        for (int retries = 0; ; retries++) {
            try {
                T response = attempt(request);
                isReached = true;
                isDown = false;
                return response;
            } catch (SdkException failure) {
                if (!isTemporary(failure) || isDown || isStopped) {
                    throw failure;
                }
                if (failure instanceof SdkServiceException response && response.statusCode() >= 500) {
                    isReached = true;
                }
                firstFailureNanos = retries == 0 ? clock.nanoTime() : firstFailureNanos;
                var limit = isReached ? LIMIT : LIMIT_IF_UNREACHED;
                if (clock.nanoTime() - firstFailureNanos >= limit.toNanos()) {
                    isDown = true;
                    throw failure;
                }
                if (retries == SILENT_RETRIES) {
                    warnings.accept("retrying for up to " + limit.toSeconds() + " s: " + describe.apply(failure));
                }
            }
            pause(retries);
        }
    }

    private static <T> T attempt(Supplier<T> request) {
        try {
            return request.get();
        } catch (UncheckedIOException e) {
            // The SDK lets this one through if it is thrown while a response is parsed.
            throw SdkClientException.create(e.toString(), e);
        }
    }

    private void pause(int retries) {
        try {
            clock.sleep(PAUSE_NANOS.jitteredDelay(retries, ThreadLocalRandom.current()::nextLong));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new BackupException("interrupted", e);
        }
    }

    /** Whether the same request may succeed later. The SDK corrects a wrong local clock by the server's response. */
    static boolean isTemporary(SdkException failure) {
        if (failure instanceof SdkServiceException response) {
            return response.statusCode() >= 500 && response.statusCode() != 501
                    || TEMPORARY_STATUSES.contains(response.statusCode())
                    || TEMPORARY_CODES.contains(codeOf(response))
                    || response.isThrottlingException()
                    || response.isClockSkewException()
                    || isOfAnotherServer(response);
        }
        return !(failure instanceof AbortedException)
                && Throwables.getCausalChain(failure).stream().noneMatch(CertificateException.class::isInstance);
    }

    /** A 404 without an error code says nothing about the object. A proxy may send it while it has no backend. */
    static boolean isOfAnotherServer(SdkServiceException response) {
        return response.statusCode() == 404 && codeOf(response).isEmpty();
    }

    /** The error code in the body of a response, such as NoSuchKey; empty if there is none. */
    static String codeOf(SdkServiceException response) {
        return response instanceof AwsServiceException ofAws
                        && ofAws.awsErrorDetails() != null
                        && ofAws.awsErrorDetails().errorCode() != null
                ? ofAws.awsErrorDetails().errorCode()
                : "";
    }
}
