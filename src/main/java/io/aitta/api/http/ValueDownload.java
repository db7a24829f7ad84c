package io.aitta.api.http;

import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Account;
import java.util.stream.IntStream;
import org.apache.pekko.NotUsed;
import org.apache.pekko.http.javadsl.model.HttpEntities;
import org.apache.pekko.http.javadsl.model.HttpEntity;
import org.apache.pekko.http.javadsl.model.HttpMethods;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.util.ByteString;

/** Sends a large value in chunks, and keeps it charged to the memory budget until the last chunk is sent. */
final class ValueDownload {
    private static final int CHUNK_BYTES = 16 << 10;

    private ValueDownload() {}

    /**
     * Returns the response with its body split into chunks and charged to the account. A small response is returned as
     * it is.
     *
     * @throws ApiException if the memory budget has evicted the account
     */
    static HttpResponse charged(HttpRequest request, HttpResponse response, Account account) {
        if (request.method().equals(HttpMethods.HEAD)
                || !(response.entity() instanceof HttpEntity.Strict body)
                || body.getData().size() <= CHUNK_BYTES) {
            return response;
        }
        ByteString value = body.getData();
        var memory = account.reserve();
        memory.require(value.size());
        Source<ByteString, NotUsed> chunks = Source.fromIterator(
                        () -> IntStream.iterate(0, offset -> offset < value.size(), offset -> offset + CHUNK_BYTES)
                                .iterator())
                // A copy, because a slice would keep the whole value in the buffers of the connection.
                .<ByteString>map(
                        offset -> value.slice(offset, offset + CHUNK_BYTES).compact())
                .watchTermination((unused, done) -> {
                    done.whenComplete((sent, failure) -> memory.close());
                    return unused;
                });
        return response.withEntity(HttpEntities.create(body.getContentType(), value.size(), chunks));
    }
}
