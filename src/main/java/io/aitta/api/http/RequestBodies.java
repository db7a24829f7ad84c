package io.aitta.api.http;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.ErrorReason;
import java.io.ByteArrayOutputStream;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeoutException;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.scaladsl.model.EntityStreamSizeException;
import org.apache.pekko.stream.KillSwitches;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.javadsl.Sink;

/**
 * Reads request bodies within limits of size and time. Thread-safe; never blocks.
 *
 * <p>The body of a rejected request is drained before the response is sent. An earlier response would close the
 * connection, and a client that is still sending would see a reset instead of the status.
 */
final class RequestBodies {
    /** The minimum time allowed for reading a body, even if the request has a shorter timeout. */
    private static final Duration MIN_TIMEOUT = Duration.ofSeconds(5);
    /** The maximum number of bytes of a body that are read just to discard them. */
    private static final int MAX_DRAINED_BYTES = SizeLimits.DEFAULT_REQUEST;

    private final Materializer materializer;

    RequestBodies(Materializer materializer) {
        this.materializer = materializer;
    }

    /**
     * Reads the whole body.
     *
     * @return fails with {@code tooLarge} if the body exceeds {@code maxBytes}, or with another {@link ApiException} if
     *     it is late or incomplete
     */
    CompletionStage<ByteString> read(HttpRequest request, int maxBytes, Duration timeout, ApiException tooLarge) {
        return read(request, maxBytes, timeout, tooLarge, new CompletableFuture<>());
    }

    /** Like the overload above, but stops reading and fails as soon as {@code abort} completes. */
    CompletionStage<ByteString> read(
            HttpRequest request,
            int maxBytes,
            Duration timeout,
            ApiException tooLarge,
            CompletionStage<ApiException> abort) {
        if (request.entity().isKnownEmpty()) {
            return CompletableFuture.completedFuture(ByteString.EMPTY);
        }
        if (request.entity().getContentLengthOption().orElse(0) > maxBytes) {
            return discard(request).thenCompose(discarded -> CompletableFuture.failedFuture(tooLarge));
        }
        Duration allowed = timeout.compareTo(MIN_TIMEOUT) > 0 ? timeout : MIN_TIMEOUT;
        // Read one extra byte to detect a chunked body that exceeds the limit.
        return firstBytes(request, maxBytes + 1, allowed, abort).handle((body, failure) -> {
            Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
            if (cause instanceof ApiException aborted) {
                throw aborted;
            }
            if (cause instanceof TimeoutException) {
                throw ApiException.of(
                        ErrorReason.BODY_TIMEOUT,
                        "the body did not arrive within " + allowed.toMillis() + " ms; " + ApiServer.TIMEOUT
                                + " can allow more time");
            }
            if (cause != null && !(cause instanceof EntityStreamSizeException)) {
                throw ApiException.of(
                        ErrorReason.MALFORMED_REQUEST, "the body is incomplete, or its chunks are malformed");
            }
            if (cause != null || body.size() > maxBytes) {
                throw tooLarge;
            }
            return ByteString.copyFrom(body.toByteArray());
        });
    }

    /**
     * Drains the body of a rejected request, and completes when the response may be sent. The stage never fails,
     * because the request is rejected whatever happens to its body.
     */
    CompletionStage<?> discard(HttpRequest request) {
        // With "Expect: 100-continue", the client sends the body only if the server starts to read it.
        if (request.entity().isKnownEmpty() || request.getHeader("expect").isPresent()) {
            return CompletableFuture.completedFuture(null);
        }
        return firstBytes(request, 0, MIN_TIMEOUT, new CompletableFuture<>()).exceptionally(failure -> null);
    }

    /**
     * Consumes the whole body and returns its first {@code count} bytes. The bytes are copied, because tiny chunks
     * would keep whole network buffers in memory.
     */
    private CompletionStage<ByteArrayOutputStream> firstBytes(
            HttpRequest request, int count, Duration timeout, CompletionStage<ApiException> abort) {
        var killSwitch = KillSwitches.shared("request-body");
        abort.thenAccept(killSwitch::abort);
        return request.entity()
                .withSizeLimit((long) count + MAX_DRAINED_BYTES)
                .getDataBytes()
                .via(killSwitch.<org.apache.pekko.util.ByteString>flow())
                .completionTimeout(timeout)
                .runWith(
                        Sink.fold(new ByteArrayOutputStream(), (kept, chunk) -> {
                            kept.writeBytes(chunk.take(count - kept.size()).toArrayUnsafe());
                            return kept;
                        }),
                        materializer)
                // Without the copy, Scala's future would run the next steps in the common pool.
                .toCompletableFuture()
                .copy();
    }
}
