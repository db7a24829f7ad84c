package io.aitta.api.http;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.japi.Pair;

/**
 * Carries a call of the service {@code Kv} or {@code Locking}, such as a transaction, as the JSON of its messages.
 *
 * @param variables the values of the path's variables, in order
 * @param query the decoded query parameters
 */
record JsonCodec(ApiRoute route, List<String> variables, List<Pair<String, String>> query) implements DataCodec {
    /** Less than for gRPC, because the threads that parse JSON also serve the health checks. */
    static final int MAX_BODY_BYTES = 1 << 20;

    /** Parsing and printing keep this many copies of the text at a time. */
    private static final int COPIES = 6;

    /** The heap for a JSON object in the parsers' trees, and for its message. */
    private static final int BYTES_PER_OBJECT = 400;

    /** The same for any other value, each of which follows a comma unless it is the first in its object or array. */
    private static final int BYTES_PER_VALUE = 100;

    @Override
    public int maxBodyBytes() {
        return MAX_BODY_BYTES;
    }

    @Override
    public ApiException bodyTooLarge() {
        return ApiException.of(
                ErrorReason.REQUEST_TOO_LARGE,
                "the body is larger than " + MAX_BODY_BYTES + " bytes; send a larger request by gRPC");
    }

    @Override
    public Message request(ByteString body, Reservation memory) {
        String text = body.toStringUtf8();
        long treeBytes = text.chars()
                .mapToLong(c -> c == '{' || c == '[' ? BYTES_PER_OBJECT : c == ',' ? BYTES_PER_VALUE : 0)
                .sum();
        memory.require((long) COPIES * body.size() + treeBytes);
        return RequestReader.read(route, variables, query, text);
    }

    @Override
    public HttpResponse response(Message result, Reservation memory) {
        memory.require((long) COPIES * result.getSerializedSize());
        return ApiServer.response(200, ApiServer.json(result));
    }
}
