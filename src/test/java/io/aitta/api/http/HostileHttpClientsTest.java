package io.aitta.api.http;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.api.MemoryBudget;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.ChangeResponse;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;
import java.net.SocketException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What an unauthenticated peer can make the HTTP port hold. */
@Timeout(60)
class HostileHttpClientsTest {
    private static final String PROBE = "GET /alive HTTP/1.1\r\nHost: localhost\r\n";
    private static final String UPLOAD = "POST /aitta/v1/nodes/n1/drain HTTP/1.1\r\nHost: localhost\r\n"
            + "Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n";
    private static final Duration LIMIT = Duration.ofSeconds(20);

    private static OpenHttpServer open;

    private final List<Socket> sockets = new ArrayList<>();
    private HttpServer server;
    private MemoryBudget budget;

    @BeforeAll
    static void startSystem() {
        open = new OpenHttpServer(List.of());
    }

    @AfterAll
    static void stopSystem() throws Exception {
        open.close();
    }

    @BeforeEach
    void openPort() {
        var routes = ApiRoute.of(
                AdminProto.getDescriptor().findServiceByName("Admin"),
                (method, request, call) -> CompletableFuture.completedFuture(ChangeResponse.getDefaultInstance()));
        var services = open.services(new LoopbackGuard("127.0.0.1"), routes);
        budget = services.admission().memory();
        server = open.open(0, services);
    }

    @AfterEach
    void closePort() throws Exception {
        for (var socket : sockets) {
            socket.close();
        }
        server.close(Duration.ofMillis(200)).toCompletableFuture().get(20, TimeUnit.SECONDS);
        Await.until("all memory is released", LIMIT, () -> budget.used() == 0);
    }

    @Test
    void headersThatPekkoDoesNotCountAreLimitedToo() throws Exception {
        for (String header : List.of("Connection: a\r\n", "Content-Type: a/b\r\n")) {
            assertThat(responses(PROBE + header.repeat(4_000))).startsWith("HTTP/1.1 431 ");
        }
    }

    @Test
    void aBodyWhoseLengthIsAmbiguousIsRejected() throws Exception {
        for (String headers : List.of(
                "Content-Length: 1\r\nContent-Length: 1",
                "Content-Length: 1\r\n 0",
                "Content-Length : 1",
                "Content-Length: 1\r\nTransfer-Encoding: chunked",
                "Transfer-Encoding: (chunked")) {
            assertThat(responses(PROBE + headers + "\r\n\r\n")).as(headers).startsWith("HTTP/1.1 400 ");
        }
    }

    @Test
    void aRejectionFollowsTheResponsesToEarlierRequests() throws Exception {
        assertThat(responses(PROBE + "\r\n" + PROBE + "Connection: a\r\n".repeat(4_000)))
                .containsSubsequence("HTTP/1.1 200 ", "HTTP/1.1 431 ", "32768 bytes");
    }

    /** Pekko's paths and queries are linked lists, and a stack overflow would end the node. */
    @Test
    void aUrlWithThousandsOfPartsGetsAResponse() throws Exception {
        for (String start : List.of("/", "/cluster/members/", "/aitta/v1/", "/aitta/v1/tables?", "/metrics?")) {
            for (String part : List.of("//", "a/", "./", "a&")) {
                String url = start + part.repeat(12_500);
                assertThat(firstLine(send("GET " + url + " HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")))
                        .as(start + part)
                        .containsAnyOf(" 200 ", " 400 ", " 404 ");
            }
        }
    }

    @Test
    void aChunkSizeThatNeverEndsIsRejected() throws Exception {
        assertThat(firstLine(send(UPLOAD + "0".repeat(40_000)))).contains(" 400 ");
    }

    @Test
    void chunksWithExtensionsAndTrailersAreRead() throws Exception {
        assertThat(responses(
                        UPLOAD + "1;a=b\r\n{\r\n01\r\n}\r\n0\r\nX: y\r\n\r\n" + PROBE + "Connection: close\r\n\r\n"))
                .containsSubsequence("HTTP/1.1 200 ", "HTTP/1.1 200 ");
    }

    @Test
    void aClientThatHalfClosesGetsItsResponse() throws Exception {
        var socket = send(PROBE + "\r\n");
        socket.shutdownOutput();
        assertThat(new String(socket.getInputStream().readAllBytes(), ISO_8859_1))
                .startsWith("HTTP/1.1 200 ");
    }

    @Test
    void anUnfinishedRequestIsCharged() throws Exception {
        var socket = send(PROBE + "\r\n");
        assertThat(firstLine(socket)).contains(" 200 ");
        long idle = budget.used();
        socket.getOutputStream().write((PROBE + "Connection: a\r\n".repeat(1_000)).getBytes(ISO_8859_1));
        Await.until("the headers are charged", LIMIT, () -> budget.used() >= idle + 15_000);
    }

    @Test
    void aClientThatPipelinesRequestsAndReadsNothingIsEvicted() throws Exception {
        var out = send("").getOutputStream();
        byte[] requests = (PROBE + "\r\n").repeat(10_000).getBytes(ISO_8859_1);
        assertThatThrownBy(() -> {
                    while (true) {
                        out.write(requests);
                    }
                })
                .isInstanceOf(SocketException.class);
        assertThat(budget.evictions()).isOne();
    }

    @Test
    void unfinishedRequestsOnAllConnectionsDisplaceNeitherProbesNorAuthorizedClients() throws Exception {
        var authorized = send(UPLOAD + "0\r\n\r\n");
        assertThat(firstLine(authorized)).contains(" 200 ");
        int maxConnections = HttpServer.limits(open.system).getMaxConnections();
        for (int i = 0; i < maxConnections + 20; i++) {
            send(PROBE);
        }
        assertThat(firstLine(send(PROBE + "\r\n"))).contains(" 200 ");
        authorized.getOutputStream().write((PROBE + "Connection: close\r\n\r\n").getBytes(ISO_8859_1));
        assertThat(new String(authorized.getInputStream().readAllBytes(), ISO_8859_1))
                .contains("HTTP/1.1 200 ");
    }

    private Socket send(String text) throws IOException {
        var socket = new Socket("127.0.0.1", server.address().getPort());
        sockets.add(socket);
        socket.setSoTimeout((int) LIMIT.toMillis());
        socket.getOutputStream().write(text.getBytes(ISO_8859_1));
        return socket;
    }

    /** All that the server sends until it closes the connection. */
    private String responses(String requests) throws IOException {
        return new String(send(requests).getInputStream().readAllBytes(), ISO_8859_1);
    }

    private static String firstLine(Socket socket) throws IOException {
        return new BufferedReader(new InputStreamReader(socket.getInputStream(), ISO_8859_1)).readLine();
    }
}
