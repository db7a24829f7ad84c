package io.aitta.api.grpc;

import static io.aitta.api.grpc.RawHttp2.ACK;
import static io.aitta.api.grpc.RawHttp2.CONTINUATION;
import static io.aitta.api.grpc.RawHttp2.DATA;
import static io.aitta.api.grpc.RawHttp2.END_HEADERS;
import static io.aitta.api.grpc.RawHttp2.END_STREAM;
import static io.aitta.api.grpc.RawHttp2.GOAWAY;
import static io.aitta.api.grpc.RawHttp2.HEADERS;
import static io.aitta.api.grpc.RawHttp2.HEALTH_CHECK;
import static io.aitta.api.grpc.RawHttp2.NEWEST_ENTRY;
import static io.aitta.api.grpc.RawHttp2.PING;
import static io.aitta.api.grpc.RawHttp2.RST_STREAM;
import static io.aitta.api.grpc.RawHttp2.SETTINGS;
import static io.aitta.api.grpc.RawHttp2.ascii;
import static io.aitta.api.grpc.RawHttp2.emptyMessage;
import static io.aitta.api.grpc.RawHttp2.field;
import static io.aitta.api.grpc.RawHttp2.frame;
import static io.aitta.api.grpc.RawHttp2.frameHeader;
import static io.aitta.api.grpc.RawHttp2.indexedField;
import static io.aitta.api.grpc.RawHttp2.repeat;
import static io.aitta.api.grpc.RawHttp2.setting;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.aitta.Await;
import io.aitta.api.OpenServer;
import io.aitta.platform.security.PortSecurity;
import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.net.Socket;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.slf4j.LoggerFactory;

/** Attacks the gRPC port with raw HTTP/2. After each attack, a client on another connection must still be served. */
@Timeout(60)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
abstract class Http2AttacksContract {
    private static final int PROTOCOL_ERROR = 1;
    private static final int FRAME_SIZE_ERROR = 6;
    private static final int ENHANCE_YOUR_CALM = 11;

    private OpenServer open;
    private ManagedChannel bystander;

    /** Runs once, before the other methods of the subclass. */
    void prepare() throws Exception {}

    abstract PortSecurity protection();

    abstract ChannelCredentials credentials() throws IOException;

    /** @param alpn the protocol to negotiate if there is TLS */
    abstract Socket socket(int port, String alpn) throws IOException;

    @BeforeAll
    void open() throws Exception {
        prepare();
        open = newServer();
        bystander = Grpc.newChannelBuilderForAddress(
                        "127.0.0.1", open.server.address().getPort(), credentials())
                .build();
        bystanderIsServed();
    }

    @AfterEach
    void bystanderIsServed() {
        assertThat(checkHealth(new Metadata())).isEqualTo(ServingStatus.SERVING);
    }

    @AfterAll
    void close() throws Exception {
        bystander.shutdownNow();
        open.close();
    }

    @Test
    void anHpackBombIsRejected() throws IOException {
        assertRejected(
                ENHANCE_YOUR_CALM,
                "decode to more than 8192 bytes",
                frame(HEADERS, 0, 1, HEALTH_CHECK, indexedField("cookie", "x".repeat(4000))),
                frame(CONTINUATION, END_HEADERS, 1, repeat(50, NEWEST_ENTRY)),
                emptyMessage(1));
    }

    @Test
    void anHpackBombThatUsesTheEntryOfAnEarlierRequestIsRejected() throws IOException {
        try (var client = connect(open)) {
            client.start(
                    frame(HEADERS, END_HEADERS, 1, HEALTH_CHECK, indexedField("cookie", "x".repeat(4000))),
                    emptyMessage(1));
            assertThat(client.next(DATA).stream()).isEqualTo(1);
            client.send(frame(HEADERS, END_HEADERS, 3, HEALTH_CHECK, repeat(50, NEWEST_ENTRY)), emptyMessage(3));
            assertThat(client.next(GOAWAY).text()).contains("decode to more than 8192 bytes");
        }
    }

    @Test
    void aPathOfThousandsOfSegmentsIsRejected() throws IOException {
        assertRejected(
                ENHANCE_YOUR_CALM,
                "fields and separators",
                frame(HEADERS, END_HEADERS, 1, field(":path", "/a".repeat(4000))));
    }

    @Test
    void endlessContinuationFramesAreRejected() throws IOException {
        assertRejected(
                ENHANCE_YOUR_CALM,
                "a header block has more than 16384 bytes",
                frame(HEADERS, 0, 1, HEALTH_CHECK),
                repeat(20, frame(CONTINUATION, 0, 1, new byte[1000])));
    }

    @Test
    void endlessEmptyContinuationFramesAreRejected() throws IOException {
        assertRejected(
                ENHANCE_YOUR_CALM,
                "a header block has more than 16384 bytes",
                frame(HEADERS, 0, 1, HEALTH_CHECK),
                repeat(2000, frame(CONTINUATION, 0, 1)));
    }

    @Test
    void aHugeFrameIsRejectedBeforeItsPayloadArrivesAndTheConnectionIsClosed() throws IOException {
        try (var client = connect(open)) {
            client.start(frameHeader((16 << 20) - 1, DATA, 0, 1));
            assertThat(client.next(GOAWAY).errorCode()).isEqualTo(FRAME_SIZE_ERROR);
            assertThat(client.readUntilClosed()).isEmpty();
        }
    }

    @Test
    void aFloodOfSettingsIsRejected() throws IOException {
        assertRejected(ENHANCE_YOUR_CALM, "too many", repeat(20, frame(SETTINGS, 0, 0, repeat(200, setting(4, 1)))));
    }

    @Test
    void aFloodOfResetsIsRejected() throws IOException {
        assertRejected(
                ENHANCE_YOUR_CALM,
                "too many",
                frame(HEADERS, END_HEADERS, 1, HEALTH_CHECK),
                repeat(20_000, frame(RST_STREAM, 0, 1, new byte[4])));
    }

    /** Otherwise the client could have any number of streams closed without sending RST_STREAM. */
    @Test
    void anErrorThatTheEngineFindsClosesTheConnection() throws IOException {
        try (var client = connect(open)) {
            client.start(frame(DATA, END_STREAM, 1, new byte[1]));
            assertThat(client.next(GOAWAY).errorCode()).isEqualTo(PROTOCOL_ERROR);
            assertThat(client.readUntilClosed()).isEmpty();
        }
    }

    /** With a huge table, the server would keep the headers of every error response. */
    @Test
    void aClientCannotEnlargeTheHpackTableOfTheServer() throws IOException {
        try (var client = connect(open)) {
            client.start(
                    frame(SETTINGS, 0, 0, setting(1, 1 << 30)),
                    frame(HEADERS, END_HEADERS, 1, HEALTH_CHECK),
                    emptyMessage(1));
            byte status200 = (byte) 0x88;
            assertThat(client.next(HEADERS).payload())
                    .as("a header block without a table size update in front")
                    .startsWith(status200);
        }
    }

    @Test
    void anUpgradeFromHttp1IsNotSupported() throws IOException {
        try (var client = new RawHttp2(socket(open.server.address().getPort(), "http/1.1"))) {
            client.send(ascii("GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade, HTTP2-Settings\r\n"
                    + "Upgrade: h2c\r\nHTTP2-Settings: AAMAAABk\r\n\r\n"));
            assertThat(client.readUntilClosed()).startsWith("HTTP/1.1 505 ").contains("gRPC");
        }
    }

    @Test
    void aGrpcClientKnowsTheHeaderLimitSoOnlyTheCallThatExceedsItFails() {
        assertThat(checkHealth(metadataOf(7000))).isEqualTo(ServingStatus.SERVING);
        assertThatThrownBy(() -> checkHealth(metadataOf(9000)))
                .rootCause()
                .hasMessageContaining("Header size exceeded max allowed size (8192)");
    }

    @Test
    void rejectedConnectionsAreLoggedWithTheirAddressOncePerSecond() throws Exception {
        var logger = (Logger) LoggerFactory.getLogger("io.aitta.api.grpc.Http2Listener");
        var logged = new ListAppender<ILoggingEvent>();
        logged.start();
        logger.addAppender(logged);
        long start = System.nanoTime();
        try (var own = newServer()) {
            for (int i = 0; i < 20; i++) {
                try (var client = connect(own)) {
                    client.start(frameHeader(20_000, DATA, 0, 1));
                    client.next(GOAWAY);
                }
            }
        } finally {
            logger.detachAppender(logged);
        }
        int seconds = (int) TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - start);
        assertThat(logged.list)
                .extracting(ILoggingEvent::getFormattedMessage)
                .filteredOn(line -> line.matches(".* from 127.0.0.1:\\d+: a frame has 20000 bytes.*"))
                .hasSizeBetween(1, 1 + seconds);
    }

    @Test
    void aGracefulShutdownLetsARequestFinishAndDoesNotWaitForSilentConnections() throws Exception {
        try (var own = newServer();
                var silent = new Socket("127.0.0.1", own.server.address().getPort());
                var client = connect(own)) {
            // The response to the second request shows that the server has seen the start of the first.
            client.start(
                    frame(HEADERS, END_HEADERS, 1, HEALTH_CHECK),
                    frame(HEADERS, END_HEADERS, 3, HEALTH_CHECK),
                    emptyMessage(3));
            assertThat(client.next(DATA).stream()).isEqualTo(3);
            assertThat(client.next(HEADERS).stream()).as("the trailers").isEqualTo(3);
            var closed = own.server.close(Duration.ofMinutes(5)).toCompletableFuture();
            assertThat(client.next(GOAWAY).errorCode()).isZero();
            assertThat(closed).isNotDone();
            client.send(emptyMessage(1));
            assertThat(client.next(HEADERS).stream()).isEqualTo(1);
            client.send(frame(PING, ACK, 0, client.next(PING).payload()));
            client.readUntilClosed();
            closed.get(20, TimeUnit.SECONDS);
            new RawHttp2(silent).readUntilClosed();
        }
    }

    @Test
    void aGracefulShutdownAsksTheClientToConfirmThatItHasReadTheGoaway() throws Exception {
        try (var own = newServer();
                var client = connect(own)) {
            client.start(frame(HEADERS, END_HEADERS, 1, HEALTH_CHECK), emptyMessage(1));
            assertThat(client.next(DATA).stream()).isEqualTo(1);
            var closed = own.server.close(Duration.ofMinutes(5)).toCompletableFuture();
            assertThat(client.next(GOAWAY).errorCode()).isZero();
            var acknowledgement = frame(PING, ACK, 0, client.next(PING).payload());
            // A request that has crossed the GOAWAY gets no response.
            client.send(frame(HEADERS, END_HEADERS, 3, HEALTH_CHECK), emptyMessage(3), acknowledgement);
            assertThat(client.readUntilClosed()).isEmpty();
            closed.get(20, TimeUnit.SECONDS);
        }
    }

    /** If the socket were closed, the client's writes would fail, and it would never read which calls were executed. */
    @Test
    void aClientThatPausesDuringAGracefulShutdownCanStillWriteAndThenReadTheGoaway() throws Exception {
        try (var own = newServer();
                var client = connect(own)) {
            client.start(frame(HEADERS, END_HEADERS, 1, HEALTH_CHECK), emptyMessage(1));
            assertThat(client.next(DATA).stream()).isEqualTo(1);
            own.server.close(Duration.ofMinutes(5)).toCompletableFuture().get(20, TimeUnit.SECONDS);
            for (int stream = 3; stream < 20; stream += 2) {
                Await.pass(Duration.ofMillis(30));
                client.send(frame(HEADERS, END_HEADERS, stream, HEALTH_CHECK), emptyMessage(stream));
            }
            assertThat(client.next(GOAWAY).errorCode()).isZero();
        }
    }

    private void assertRejected(int errorCode, String reason, byte[]... frames) throws IOException {
        try (var client = connect(open)) {
            client.start(frames);
            var goAway = client.next(GOAWAY);
            assertThat(goAway.text()).contains(reason);
            assertThat(goAway.errorCode()).isEqualTo(errorCode);
        }
    }

    private OpenServer newServer() {
        return new OpenServer(OpenServer.GRPC, OpenServer.LIMITS, protection());
    }

    private RawHttp2 connect(OpenServer to) throws IOException {
        return new RawHttp2(socket(to.server.address().getPort(), "h2"));
    }

    private ServingStatus checkHealth(Metadata metadata) {
        return HealthGrpc.newBlockingStub(bystander)
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(metadata))
                .withDeadlineAfter(20, TimeUnit.SECONDS)
                .check(HealthCheckRequest.getDefaultInstance())
                .getStatus();
    }

    private static Metadata metadataOf(int bytes) {
        var metadata = new Metadata();
        metadata.put(Metadata.Key.of("baggage", Metadata.ASCII_STRING_MARSHALLER), "x".repeat(bytes));
        return metadata;
    }
}
