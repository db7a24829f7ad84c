package io.aitta.api.http;

import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Account;
import java.time.Duration;
import java.util.Optional;
import org.apache.pekko.NotUsed;
import org.apache.pekko.actor.Cancellable;
import org.apache.pekko.http.javadsl.model.HttpEntities;
import org.apache.pekko.http.javadsl.model.HttpEntity;
import org.apache.pekko.http.javadsl.model.HttpMethods;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.japi.Pair;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.StreamTcpException;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.util.ByteString;
import scala.jdk.javaapi.DurationConverters;

/**
 * Sends a large value in chunks, and keeps it charged until the last one. Pekko HTTP offers no way to close a
 * connection whose client does not read, so an eviction drops the value instead, and the download fails at its next
 * chunk.
 */
final class ValueDownload {
    private static final int CHUNK_BYTES = 16 << 10;
    /** Needed because Pekko HTTP never starts streaming the body if the connection is lost first. */
    private static final Duration START_TIMEOUT = Duration.ofSeconds(10);

    private final int length;
    /** Null once the account is closed. */
    private volatile ByteString value;

    private ValueDownload(ByteString value) {
        this.length = value.size();
        this.value = value;
    }

    /**
     * Returns an equivalent response, and closes {@code account} when its body is sent.
     *
     * @throws ApiException if the account is evicted
     */
    static HttpResponse charged(
            HttpRequest request, HttpResponse response, Account account, Materializer materializer) {
        if (request.method().equals(HttpMethods.HEAD)
                || !(response.entity() instanceof HttpEntity.Strict body)
                || body.getData().size() <= CHUNK_BYTES) {
            account.close();
            return response;
        }
        account.reserve().require(body.getData().size());
        var download = new ValueDownload(body.getData());
        account.evicted().thenRun(() -> download.end(account));
        Cancellable timeout =
                materializer.scheduleOnce(DurationConverters.toScala(START_TIMEOUT), () -> download.end(account));
        Source<ByteString, NotUsed> chunks = Source.unfold(0, download::chunkAt).watchTermination((unused, done) -> {
            timeout.cancel();
            done.whenComplete((sent, failure) -> download.end(account));
            return unused;
        });
        return response.withEntity(HttpEntities.create(body.getContentType(), download.length, chunks));
    }

    private Optional<Pair<Integer, ByteString>> chunkAt(int offset) {
        ByteString whole = value;
        if (offset >= length) {
            return Optional.empty();
        }
        if (whole == null) {
            throw new StreamTcpException("the download was aborted for lack of memory");
        }
        // A copy, because a slice would keep the whole value in the buffers of the connection.
        ByteString chunk = whole.slice(offset, offset + CHUNK_BYTES).compact();
        return Optional.of(Pair.create(offset + CHUNK_BYTES, chunk));
    }

    private void end(Account account) {
        value = null;
        account.close();
    }
}
