package io.aitta.tools.s3;

import com.google.common.io.CountingInputStream;
import com.google.common.primitives.Longs;
import java.io.IOException;
import java.io.InputStream;
import java.util.Optional;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.core.interceptor.Context;
import software.amazon.awssdk.core.interceptor.ExecutionAttributes;
import software.amazon.awssdk.core.interceptor.ExecutionInterceptor;
import software.amazon.awssdk.http.SdkHttpMethod;

/**
 * Fails a response that was cut short. {@code HttpURLConnection} takes a closed connection for the end of the headers, and on JDK 17
 * also for the end of a body. An intact file would then look corrupt, and a directory empty.
 */
final class CompleteResponses implements ExecutionInterceptor {
    private static final int NO_CONTENT = 204;

    @Override
    public Optional<InputStream> modifyHttpResponseContent(
            Context.ModifyHttpResponse context, ExecutionAttributes attributes) {
        var response = context.httpResponse();
        // The JDK does notice a missing chunk.
        if (response.statusCode() == NO_CONTENT
                || context.httpRequest().method() == SdkHttpMethod.HEAD
                || response.firstMatchingHeader("Transfer-Encoding")
                        .filter("chunked"::equalsIgnoreCase)
                        .isPresent()) {
            return context.responseBody();
        }
        long length = response.firstMatchingHeader("Content-Length")
                .map(Longs::tryParse)
                .orElseThrow(() -> SdkClientException.create("the response was cut off, or has no Content-Length"));
        return context.responseBody().map(body -> new Body(body, length));
    }

    private static final class Body extends InputStream {
        private final CountingInputStream in;
        private final long length;

        Body(InputStream in, long length) {
            this.in = new CountingInputStream(in);
            this.length = length;
        }

        @Override
        public int read() throws IOException {
            return checked(in.read());
        }

        @Override
        public int read(byte[] into, int offset, int count) throws IOException {
            return checked(in.read(into, offset, count));
        }

        private int checked(int result) throws IOException {
            if (result < 0 && in.getCount() < length) {
                // The XML parser would replace an EOFException with a message about syntax.
                throw new IOException("the response was cut off after " + in.getCount() + " of " + length + " bytes");
            }
            return result;
        }

        @Override
        public void close() throws IOException {
            in.close();
        }
    }
}
