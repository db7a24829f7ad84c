package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.ChangeResponse;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.Socket;
import java.net.SocketException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Tests how the HTTP port limits misbehaving clients: too many connections, too large requests, and requests that never
 * end. The idle timeout is a real one, but shorter than on a node.
 */
@Timeout(60)
@Tag("slow")
class SlowHttpClientsTest {
    private static final Duration IDLE = Duration.ofSeconds(1);

    private static OpenHttpServer open;
    private static HttpServer withShortTimeout;

    @BeforeAll
    static void open() {
        open = new OpenHttpServer(ApiRoute.of(
                AdminProto.getDescriptor().findServiceByName("Admin"),
                (method, request, call) -> CompletableFuture.completedFuture(ChangeResponse.getDefaultInstance())));
        withShortTimeout = open.openWithIdleTimeout(IDLE);
    }

    @AfterAll
    static void close() throws Exception {
        withShortTimeout.close(Duration.ofMillis(200)).toCompletableFuture().get(10, TimeUnit.SECONDS);
        open.close();
    }

    @Test
    void theIdleTimeoutMatchesTheDocumentation() {
        assertThat(HttpServer.limits(open.system).getTimeouts().idleTimeout().toSeconds())
                .isEqualTo(75);
    }

    @Test
    void silentConnectionsAndThoseWithIncompleteHeadersAreClosed() throws Exception {
        for (var words : List.of("", "GET /al", "GET /alive HTTP/1.1\r\nHost: 127.0", "POST / HTTP/1.1\r\nX")) {
            try (var silent = connected(withShortTimeout.address().getPort())) {
                silent.getOutputStream().write(words.getBytes());
                assertThat(isEnded(silent)).as(words).isTrue();
            }
        }
    }

    @Test
    void headersSentByteByByteAreLimitedAndDoNotBlockOtherClients() throws Exception {
        try (var dribbling = connected(open.port())) {
            dribbling.setTcpNoDelay(true);
            var out = dribbling.getOutputStream();
            out.write("GET /alive HTTP/1.1\r\nHost: 127.0.0.1\r\nX: ".getBytes());
            for (int i = 0; i < 4_000; i++) {
                out.write('x');
            }
            assertThat(open.get("/alive").statusCode()).isEqualTo(200);
            assertThat(dribbling.getInputStream().available()).isZero();
            out.write("x".repeat(RequestFramer.MAX_HEAD_BYTES).getBytes());
            assertThat(firstLine(dribbling)).contains(" 431 ");
        }
    }

    @Test
    void aBodyThatDoesNotArriveTimesOutInSeconds() throws Exception {
        assertThat(responseTo("POST /aitta/v1/nodes/n1/drain HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                        + "Content-Type: application/json\r\nContent-Length: 20\r\n\r\n{"))
                .contains(" 408 ");
    }

    @Test
    void aBodyThatIsTooLargeIsNotRead() throws Exception {
        assertThat(responseTo("POST /aitta/v1/nodes/n1/drain HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                        + "Content-Type: application/json\r\nContent-Length: 100000000\r\n\r\n{"))
                .containsAnyOf(" 413 ", " 400 ");
    }

    @Test
    void headersThatAreTooLongOrTooManyAreNotRead() throws Exception {
        assertThat(responseTo("GET /ready HTTP/1.1\r\nHost: 127.0.0.1\r\nX: " + "x".repeat(100_000) + "\r\n\r\n"))
                .contains(" 431 ");
        assertThat(responseTo("GET /ready HTTP/1.1\r\nHost: 127.0.0.1\r\n" + "X: x\r\n".repeat(1_000) + "\r\n"))
                .containsAnyOf(" 431 ", " 400 ");
        assertThat(responseTo("GET /" + "x".repeat(100_000) + " HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"))
                .contains(" 414 ");
    }

    private static String responseTo(String request) throws Exception {
        return responseTo(open.port(), request);
    }

    /** Sends a request and returns the first line of the response. */
    private static String responseTo(int port, String request) throws Exception {
        try (var socket = connected(port)) {
            socket.getOutputStream().write(request.getBytes());
            return firstLine(socket);
        }
    }

    private static String firstLine(Socket socket) throws Exception {
        return new BufferedReader(new InputStreamReader(socket.getInputStream())).readLine();
    }

    /** Waits until the server closes the connection. Fails with a timeout if it does not. */
    private static boolean isEnded(Socket socket) throws Exception {
        try {
            return socket.getInputStream().read() == -1;
        } catch (SocketException reset) {
            return true;
        }
    }

    private static Socket connected(int port) throws Exception {
        var socket = new Socket("127.0.0.1", port);
        socket.setSoTimeout(20_000);
        return socket;
    }
}
