package io.aitta.api.grpc;

import static io.aitta.api.grpc.RawHttp2.END_HEADERS;
import static io.aitta.api.grpc.RawHttp2.HEADERS;
import static io.aitta.api.grpc.RawHttp2.RST_STREAM;
import static io.aitta.api.grpc.RawHttp2.frame;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import io.aitta.api.ClientConnection;
import io.aitta.api.MemoryBudget;
import io.aitta.platform.security.ConnectionGate;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.util.ByteString;
import org.junit.jupiter.api.Test;

class Http2StreamsTest {
    private final Http2Streams streams = new Http2Streams(ClientConnection.open(
                    new ConnectionGate("gRPC", 1, 1, ConnectionGate.HANDSHAKE_TIMEOUT),
                    new MemoryBudget(1 << 20),
                    new InetSocketAddress(InetAddress.getLoopbackAddress(), 1),
                    0,
                    () -> {})
            .orElseThrow());

    @Test
    void theEngineDoesNotWaitForACallThatWasReset() throws Exception {
        receive(frame(HEADERS, END_HEADERS, 1));
        var response = streams.handle(1, HttpRequest.create(), (request, stream) -> new CompletableFuture<>());
        assertThat(response).isNotDone();
        receive(frame(RST_STREAM, 0, 1, new byte[4]));
        assertThat(response).isCompleted();
    }

    @Test
    void aRequestThatWasResetWhileItWaitedIsNotStarted() throws Exception {
        receive(frame(HEADERS, END_HEADERS, 1));
        receive(frame(RST_STREAM, 0, 1, new byte[4]));
        assertThat(streams.handle(1, HttpRequest.create(), (request, stream) -> fail("it was started")))
                .isCompleted();
    }

    private void receive(byte[] frame) {
        streams.received(ByteString.fromArray(frame), 0);
    }
}
