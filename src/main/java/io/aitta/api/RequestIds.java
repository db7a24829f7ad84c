package io.aitta.api;

import java.util.regex.Pattern;
import org.apache.pekko.http.javadsl.model.HttpHeader;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.jspecify.annotations.Nullable;

/**
 * The ids from a request's headers, used to correlate client and server logs. The ids of a stream session apply to all
 * its calls.
 *
 * @param requestId the header {@code x-request-id}; null if missing or unsuitable for a log
 * @param traceparent the header of that name (W3C Trace Context), well-formed; null if missing
 */
public record RequestIds(
        @Nullable String requestId, @Nullable String traceparent) {
    static final RequestIds UNKNOWN = new RequestIds(null, null);

    private static final Pattern REQUEST_ID = Pattern.compile("[A-Za-z0-9_.:-]{1,64}");
    /**
     * Version, trace id, parent id, flags. Versions after 00 may append more fields after a dash. Version ff and
     * all-zero ids are invalid.
     */
    private static final Pattern TRACEPARENT = Pattern.compile(
            "(?!ff|00.{54})[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(-.*)?", Pattern.DOTALL);

    public static RequestIds of(HttpRequest request) {
        RequestIds origin = UNKNOWN;
        for (HttpHeader header : request.getHeaders()) {
            origin = origin.with(header);
        }
        return origin;
    }

    /** Adds the id that a header carries, if any. */
    RequestIds with(HttpHeader header) {
        String name = header.lowercaseName();
        if (name.equals("traceparent") && TRACEPARENT.matcher(header.value()).matches()) {
            return new RequestIds(requestId, header.value());
        }
        if (name.equals("x-request-id") && REQUEST_ID.matcher(header.value()).matches()) {
            return new RequestIds(header.value(), traceparent);
        }
        return this;
    }

    /** The trace id within {@code traceparent}; empty if the request has no such header. */
    String traceId() {
        return traceparent == null ? "" : traceparent.substring(3, 35);
    }
}
