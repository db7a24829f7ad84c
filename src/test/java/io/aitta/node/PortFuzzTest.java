package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.joran.JoranConfigurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import com.google.common.primitives.Bytes;
import com.google.protobuf.ByteString;
import io.aitta.api.Eventually;
import io.aitta.client.AittaClient;
import io.aitta.common.HeapShare;
import io.aitta.proto.v1.SetRequest;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.slf4j.LoggerFactory;

/**
 * Sends hostile bytes to all five ports of a real node. After each test the node is ready, has not restarted, serves requests,
 * and has not flooded its log. {@code -Daitta.fuzz.seed=N} tries other inputs.
 */
@Tag("slow")
@Timeout(120)
class PortFuzzTest {
    private static final long SEED = Long.getLong("aitta.fuzz.seed", 23);
    private static final int MUTATIONS = 300;
    private static final int MAX_CLUSTER_FRAME_BYTES = 2 << 20;
    private static final byte[] CLUSTER_HEADER = ascii("AKKA\2");
    private static final byte[] HTTP2_PREFACE = ascii("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    private static final int[] EXTREME_LENGTHS = {0, -1, -4, Integer.MIN_VALUE, Integer.MAX_VALUE, 1 << 30, 1 << 24};
    private static final Logger ROOT_LOGGER = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);

    private static AittaNode node;
    private static Node firstRun;
    private static AittaClient client;

    private final Random random = new Random(SEED);
    private final ProductionLog log = new ProductionLog();
    private final long startNanos = System.nanoTime();

    enum Port {
        GRPC,
        HTTP,
        REDIS,
        CLUSTER,
        REPLICATION
    }

    @BeforeAll
    static void startNode() {
        node = AittaNode.builder().start().awaitReady(Duration.ofMinutes(1));
        firstRun = node.current();
        client = AittaClient.builder()
                .endpoints(node.endpoint())
                .deadline(Duration.ofSeconds(20))
                .build();
    }

    @AfterAll
    static void stopNode() {
        client.close();
        node.close();
    }

    @BeforeEach
    void recordLog() throws Exception {
        log.open();
    }

    @AfterEach
    void theNodeIsUnharmed() {
        log.close();
        Eventually.holds(() -> assertThat(node.readinessProblem()).isEmpty());
        assertThat(node.current()).as("the node has not restarted").isSameAs(firstRun);
        client.table("default").increment("healthy", 1).await();
        assertThat(response(Port.REDIS, ascii("PING\r\n"), 5)).isEqualTo("+PONG");
        assertThat(response(Port.HTTP, ascii("GET /alive HTTP/1.1\r\nHost: localhost\r\n\r\n"), 12))
                .isEqualTo("HTTP/1.1 200");
        // A logger without a rate limit writes hundreds of lines.
        long seconds = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - startNanos);
        assertThat(log.lines)
                .allSatisfy((logger, lines) -> assertThat(lines).as(logger).isLessThan(10 * (seconds + 3)));
    }

    @ParameterizedTest
    @EnumSource
    void aPortSurvivesGarbageAndMutatedConversations(Port port) throws IOException {
        for (int i = 0; i < 50; i++) {
            sendAndAwaitClose(port, randomBytes(1 << random.nextInt(16)));
        }
        for (byte[] request : hugeAnnouncements()) {
            sendAndAwaitClose(port, Bytes.concat(request, randomBytes(1_000)));
        }
        for (int i = 0; i < MUTATIONS; i++) {
            // The replication port is a black box here, so it gets the other protocols.
            byte[] bytes = conversation(port == Port.REPLICATION ? Port.values()[i % 4] : port, "fuzz");
            for (int changes = random.nextInt(3); changes >= 0; changes--) {
                bytes = mutate(bytes);
            }
            sendAndAwaitClose(port, bytes);
        }
    }

    @Test
    @SuppressWarnings("try")
    void aWriteIsExecutedOnlyByThePortOfItsProtocol() throws IOException {
        var table = client.table("default");
        for (Port protocol : List.of(Port.GRPC, Port.HTTP, Port.REDIS)) {
            byte[] write = conversation(protocol, "foreign");
            // What a web page can make a browser send: a POST with any body.
            byte[] smuggled = Bytes.concat(
                    ascii("POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: " + write.length + "\r\n\r\n"), write);
            for (Port port : Port.values()) {
                sendAndAwaitClose(port, smuggled);
                if (port != protocol) {
                    sendAndAwaitClose(port, write);
                }
            }
            // This also shows that the conversations that are mutated above are valid.
            try (var socket = send(protocol, conversation(protocol, protocol.name()))) {
                Eventually.holds(
                        () -> assertThat(table.get(protocol.name()).await()).isPresent());
            }
        }
        assertThat(table.get("foreign").await()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {MAX_CLUSTER_FRAME_BYTES + 1, 1 << 30, Integer.MAX_VALUE, -4, 0})
    void theClusterPortRejectsAFrameByItsLength(int length) throws IOException {
        try (var socket = send(Port.CLUSTER, Bytes.concat(CLUSTER_HEADER, littleEndian(length)))) {
            awaitClose(socket);
        }
    }

    @Test
    void theClusterPortBoundsTheSumOfIncompleteFrames() throws IOException {
        byte[] incomplete = Bytes.concat(
                CLUSTER_HEADER, littleEndian(MAX_CLUSTER_FRAME_BYTES), new byte[MAX_CLUSTER_FRAME_BYTES - 1]);
        var sockets = new ArrayList<Socket>();
        try {
            while (sockets.size() <= HeapShare.PEERS.bytes() / 2 / MAX_CLUSTER_FRAME_BYTES) {
                sockets.add(send(Port.CLUSTER, incomplete));
            }
            Eventually.holds(() -> assertThat(sockets.stream().anyMatch(PortFuzzTest::isClosed))
                    .isTrue());
        } finally {
            for (Socket socket : sockets) {
                socket.close();
            }
        }
    }

    // ---- inputs

    /** A valid conversation. On the three ports for clients, it sets {@code key}. */
    private byte[] conversation(Port port, String key) {
        return switch (port) {
            case GRPC -> grpcSet(key);
            case HTTP ->
                ascii("PUT /aitta/v1/tables/default/keys/" + key
                        + "?timeout_millis=5000 HTTP/1.1\r\nHost: localhost\r\n"
                        + "Content-Type: text/plain\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nvalue\r\n0\r\n\r\n"
                        + "GET /aitta/v1/tables HTTP/1.1\r\nHost: localhost\r\nAccept: */*\r\n\r\n");
            case REDIS ->
                ascii("*3\r\n$3\r\nSET\r\n$" + key.length() + "\r\n" + key + "\r\n$5\r\nvalue\r\n"
                        + "MULTI\r\nINCRBY n 12\r\nEXEC\r\nHELLO 3\r\nSCAN 0 MATCH \"f*\" COUNT 10\r\n");
            case CLUSTER -> Bytes.concat(CLUSTER_HEADER, clusterFrame(), clusterFrame(), clusterFrame());
            case REPLICATION -> throw new IllegalArgumentException("no conversation for " + port);
        };
    }

    private static byte[] grpcSet(String key) {
        byte[] message = SetRequest.newBuilder()
                .setTable("default")
                .setKey(ByteString.copyFromUtf8(key))
                .build()
                .toByteArray();
        return grpcRequest(message.length, message);
    }

    private static byte[] grpcRequest(int announcedLength, byte[] message) {
        byte[] headers = Bytes.concat(
                http2Field(":method", "POST"),
                http2Field(":scheme", "http"),
                http2Field(":path", "/aitta.v1.Kv/Set"),
                http2Field("content-type", "application/grpc"),
                http2Field("grpc-timeout", "5S"));
        byte[] data = Bytes.concat(new byte[1], bigEndian(announcedLength), message);
        return Bytes.concat(
                HTTP2_PREFACE,
                http2Frame(4, 0, 0, new byte[0]),
                http2Frame(1, 4, 1, headers),
                http2Frame(0, 1, 1, data));
    }

    private static byte[] http2Frame(int type, int flags, int stream, byte[] payload) {
        return Bytes.concat(
                bigEndian(payload.length << 8 | type), new byte[] {(byte) flags}, bigEndian(stream), payload);
    }

    private static byte[] http2Field(String name, String value) {
        return ascii("\0" + (char) name.length() + name + (char) value.length() + value);
    }

    /** An Artery envelope with an Identify message, from a sender that has made no handshake. */
    private byte[] clusterFrame() {
        int headerBytes = 28;
        int miscSerializer = 16;
        var frame = ByteBuffer.allocate(256).order(ByteOrder.LITTLE_ENDIAN);
        frame.putInt(0).putLong(random.nextLong()).putInt(miscSerializer).position(headerBytes);
        int tag = 16;
        for (String literal :
                List.of("pekko://aitta@127.0.0.1:1/user", "pekko://aitta@" + node.clusterAddress() + "/user", "A")) {
            frame.putInt(tag, frame.position())
                    .putShort((short) literal.length())
                    .put(ascii(literal));
            tag += Integer.BYTES;
        }
        // The message id: the string "x".
        frame.put(new byte[] {10, 5, 10, 1, 'x', 16, 20});
        return Bytes.concat(littleEndian(frame.position()), Arrays.copyOf(frame.array(), frame.position()));
    }

    private static List<byte[]> hugeAnnouncements() {
        var all = new ArrayList<byte[]>();
        String put = "PUT /aitta/v1/tables/default/keys/huge HTTP/1.1\r\nHost: localhost\r\n";
        for (int length : EXTREME_LENGTHS) {
            all.add(bigEndian(length));
            all.add(Bytes.concat(CLUSTER_HEADER, littleEndian(length)));
            all.add(Bytes.concat(HTTP2_PREFACE, bigEndian(length)));
            all.add(grpcRequest(length, new byte[10]));
            all.add(ascii("*" + length + "\r\n"));
            all.add(ascii("*1\r\n$" + length + "\r\n"));
            all.add(ascii(put + "Content-Length: " + length + "\r\n\r\n"));
            all.add(ascii(put + "Transfer-Encoding: chunked\r\n\r\n" + Integer.toHexString(length) + "\r\n"));
        }
        // The start of a TLS handshake.
        all.add(new byte[] {22, 3, 1, 0x40, 0, 1, (byte) 0xff, (byte) 0xff, (byte) 0xff, 3, 3});
        return all;
    }

    /** Replaces a few bytes by others: by none, by random ones, by many copies of themselves, or by an extreme length. */
    private byte[] mutate(byte[] bytes) {
        int from = random.nextInt(bytes.length);
        int to = Math.min(bytes.length, from + (random.nextBoolean() ? 1 : 4));
        int length = EXTREME_LENGTHS[random.nextInt(EXTREME_LENGTHS.length)];
        byte[] replacement = switch (random.nextInt(8)) {
            case 0 -> new byte[0];
            case 1 -> ascii(new String(bytes, from, to - from, StandardCharsets.ISO_8859_1).repeat(2_000));
            case 2 -> random.nextBoolean() ? bigEndian(length) : littleEndian(length);
            case 3 -> ascii(Integer.toString(length));
            case 4, 5 -> new byte[] {(byte) (bytes[from] ^ 1 << random.nextInt(8))};
            default -> randomBytes(to - from);
        };
        return Bytes.concat(Arrays.copyOf(bytes, from), replacement, Arrays.copyOfRange(bytes, to, bytes.length));
    }

    private byte[] randomBytes(int count) {
        var bytes = new byte[count];
        random.nextBytes(bytes);
        return bytes;
    }

    private static byte[] bigEndian(int number) {
        return ByteBuffer.allocate(Integer.BYTES).putInt(number).array();
    }

    private static byte[] littleEndian(int number) {
        return bigEndian(Integer.reverseBytes(number));
    }

    private static byte[] ascii(String text) {
        return text.getBytes(StandardCharsets.ISO_8859_1);
    }

    // ---- connections

    private static Socket send(Port port, byte[] bytes) throws IOException {
        var ports = firstRun.ports();
        int number = switch (port) {
            case GRPC -> ports.grpc();
            case HTTP -> ports.http();
            case REDIS -> ports.redis();
            case CLUSTER -> ports.cluster();
            case REPLICATION -> ports.replication();
        };
        var socket = new Socket("127.0.0.1", number);
        socket.setSoTimeout(20_000);
        try {
            socket.getOutputStream().write(bytes);
        } catch (SocketException reset) {
            // The node need not read everything before it closes the connection.
        }
        return socket;
    }

    /** Fails if the node keeps a connection open after the end of its input. */
    private static void sendAndAwaitClose(Port port, byte[] bytes) throws IOException {
        try (var socket = send(port, bytes)) {
            try {
                socket.shutdownOutput();
            } catch (SocketException reset) {
                return;
            }
            awaitClose(socket);
        } catch (SocketTimeoutException open) {
            String start = ByteString.copyFrom(bytes)
                    .substring(0, Math.min(bytes.length, 400))
                    .toStringUtf8();
            throw new AssertionError(port + " did not close the connection after: " + start, open);
        }
    }

    private static void awaitClose(Socket socket) throws IOException {
        try {
            socket.getInputStream().transferTo(OutputStream.nullOutputStream());
        } catch (SocketException reset) {
            // A reset closes it too. A timeout is no SocketException.
        }
    }

    private static boolean isClosed(Socket socket) {
        try {
            socket.setSoTimeout(1);
            awaitClose(socket);
            return true;
        } catch (SocketTimeoutException open) {
            return false;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String response(Port port, byte[] request, int length) {
        try (var socket = send(port, request)) {
            return new String(socket.getInputStream().readNBytes(length), StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Passes the test's log events through the configuration of {@code aitta serve}, and counts the lines by logger. */
    private static final class ProductionLog extends AppenderBase<ILoggingEvent> {
        final Map<String, Long> lines = new ConcurrentHashMap<>();
        private final LoggerContext production = new LoggerContext();

        void open() throws Exception {
            var configurator = new JoranConfigurator();
            configurator.setContext(production);
            configurator.doConfigure(getClass().getResource("/aitta-logback.xml"));
            var counter = new AppenderBase<ILoggingEvent>() {
                @Override
                protected void append(ILoggingEvent event) {
                    lines.merge(event.getLoggerName(), 1L, Long::sum);
                }
            };
            counter.start();
            production.getLogger(Logger.ROOT_LOGGER_NAME).detachAndStopAllAppenders();
            production.getLogger(Logger.ROOT_LOGGER_NAME).addAppender(counter);
            start();
            ROOT_LOGGER.addAppender(this);
        }

        @Override
        protected void append(ILoggingEvent event) {
            int level = Level.toLocationAwareLoggerInteger(event.getLevel());
            production.getLogger(event.getLoggerName()).log(null, "", level, event.getFormattedMessage(), null, null);
        }

        void close() {
            ROOT_LOGGER.detachAppender(this);
            production.stop();
        }
    }
}
