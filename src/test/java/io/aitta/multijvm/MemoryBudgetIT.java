package io.aitta.multijvm;

import static io.aitta.api.grpc.RawHttp2.DATA;
import static io.aitta.api.grpc.RawHttp2.END_HEADERS;
import static io.aitta.api.grpc.RawHttp2.END_STREAM;
import static io.aitta.api.grpc.RawHttp2.HEADERS;
import static io.aitta.api.grpc.RawHttp2.HEALTH_CHECK;
import static io.aitta.api.grpc.RawHttp2.PREFACE;
import static io.aitta.api.grpc.RawHttp2.SETTINGS;
import static io.aitta.api.grpc.RawHttp2.ascii;
import static io.aitta.api.grpc.RawHttp2.field;
import static io.aitta.api.grpc.RawHttp2.frame;
import static io.aitta.api.grpc.RawHttp2.join;
import static io.aitta.api.grpc.RawHttp2.setting;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.Message;
import io.aitta.Await;
import io.aitta.api.grpc.RawHttp2;
import io.aitta.client.WatchTarget;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.redis.port.RespClient;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Clients that ask one node for more memory than its heap of 256 MB has. Most keys have their primary on another node, so
 * those nodes are under attack too. All must live, and serve a normal client meanwhile.
 */
@Timeout(value = 360, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@Tag("forked")
class MemoryBudgetIT {
    private static final int VALUES = 16;
    private static final String VALUE = "v".repeat(500_000);
    private static final int INITIAL_WINDOW_SIZE = 4;
    private static final int FRAME_BYTES = 16 << 10;
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @RegisterExtension
    final Stage stage = new Stage();

    private final List<AutoCloseable> connections = new ArrayList<>();
    private Cluster cluster;
    private ClusterNode node;
    private String table;
    private SteadyClient bystander;
    private long evictionsBefore;

    @BeforeEach
    void startBystander() {
        cluster = stage.shared(Cluster.Plan.forked(3));
        node = cluster.node(1);
        table = stage.ownTable();
        bystander = SteadyClient.on(cluster, table, Duration.ofSeconds(20));
        evictionsBefore = metric("aitta_client_evictions_total");
    }

    @AfterEach
    void theBystanderWasServedAndAllMemoryIsReleased() throws Exception {
        try {
            bystander.awaitProgress(10);
            stage.say(
                    "clients hold %d MB, %d evictions; the bystander: %s",
                    metric("aitta_client_memory_bytes") >> 20, evictions(), bystander.latencies());
            assertThat(bystander.failures()).isEmpty();
        } finally {
            bystander.close();
            for (var connection : connections) {
                connection.close();
            }
        }
        assertThat(cluster.nodes()).allSatisfy(each -> {
            assertThat(each.isAlive()).as(each::logTail).isTrue();
            assertThat(each.log()
                            .lines()
                            .dropWhile(line -> !line.contains("OutOfMemoryError"))
                            .limit(30))
                    .isEmpty();
        });
        Await.until("the memory is released", TIMEOUT, () -> metric("aitta_client_memory_bytes") < 2 << 20);
    }

    @Test
    void pipelinesOfLargeReadsAllSucceed() {
        writeLargeValues();
        var clients = IntStream.range(0, 32).mapToObj(i -> redis()).toList();
        clients.forEach(client -> client.write(largeGets(10)));

        for (int i = 0; i < 10; i++) {
            clients.forEach(client -> assertThat(VALUE.equals(client.reply())).isTrue());
        }
        assertThat(evictions()).isZero();
    }

    @Test
    void aPipelineWithUnreadRepliesSucceedsWithinTheBudgetAndFailsBeyondIt() {
        String value = "v".repeat(100_000);
        var client = redis();
        client.call("SET", "big", value);
        Runnable sendPair = () -> {
            client.send("GET", "big");
            client.send("SET", "other", value);
        };

        IntStream.range(0, 200).forEach(i -> sendPair.run());
        for (int i = 0; i < 200; i++) {
            assertThat(client.reply()).isEqualTo(value);
            assertThat(client.reply()).isEqualTo("OK");
        }

        assertThatThrownBy(() -> IntStream.range(0, 5_000).forEach(i -> sendPair.run()))
                .isInstanceOf(UncheckedIOException.class)
                .hasCauseInstanceOf(SocketException.class);
        Await.until("the eviction is logged", TIMEOUT, () -> node.log().contains("Closing the Redis connection from"));
    }

    /** The small reads make the node expect more of them, so that it starts many at a time. */
    @Test
    void theNodeSurvivesUnreadLargeRepliesAfterSmallReplies() {
        writeLargeValues();
        var clients = IntStream.range(0, 16).mapToObj(i -> redis()).toList();
        for (var client : clients) {
            client.write("GET missing\r\n".repeat(200));
            IntStream.range(0, 200).forEach(i -> assertThat(client.reply()).isNull());
        }
        clients.forEach(client -> client.write(largeGets(1000)));
        awaitPressure();
    }

    /** Each reply is 500 KB on the wire, and 10 MB of objects. */
    @Test
    void theNodeSurvivesSmallWritesWithHugeReplies() {
        var client = redis();
        var sha = client.call(
                "SCRIPT",
                "LOAD",
                "redis.call('incr', KEYS[1]) local t = {} for i = 1, 500 do t[i] = 'x' end"
                        + " local u = {} for i = 1, 140 do u[i] = t end return u");
        client.write(("EVALSHA " + sha + " 1 counter\r\n").repeat(60));
        awaitPressure();
    }

    @Test
    void theNodeSurvivesPatternsThatCompileToMoreThanTheHeap() {
        var words = new ArrayList<>(List.of("CONFIG", "GET", "save"));
        words.addAll(Collections.nCopies(1500, "a".repeat(4096)));
        assertThat(redis().call(words.toArray(String[]::new))).isEqualTo(List.of("save", ""));
    }

    @Test
    void theNodeSurvivesIncompleteRedisRequestsAndTransactions() throws IOException {
        byte[] request = join(ascii("*2\r\n$4\r\nECHO\r\n$8000000\r\n"), new byte[7_000_000]);
        byte[] transaction = ascii("MULTI\r\n" + "PING\r\n".repeat(39_000));
        for (int i = 0; i < 40; i++) {
            attack(node.redisAddress(), i % 4 == 0 ? transaction : request);
        }
        awaitPressure();
    }

    @Test
    void theNodeSurvivesIncompleteStreamsAndMessagesOfUnauthenticatedClients() throws IOException {
        byte[] padding = field("padding", "x".repeat(4000));
        byte[] headersOnly = streams(1000, id -> frame(HEADERS, END_HEADERS, id, HEALTH_CHECK, padding));
        byte[] hugeMessages = streams(
                10, id -> join(frame(HEADERS, END_HEADERS, id, HEALTH_CHECK), frame(DATA, 0, id, prefix(9_000_000))));
        byte[] halfOfAFrame = Arrays.copyOf(frame(DATA, 0, 1, new byte[FRAME_BYTES]), FRAME_BYTES);
        for (int i = 0; i < 20; i++) {
            attackGrpc(headersOnly);
            attackGrpc(hugeMessages);
        }
        for (int i = 0; i < 600; i++) {
            attackGrpc(halfOfAFrame);
        }
        Await.until("connections are evicted", TIMEOUT, () -> evictions() > 100);
    }

    @Test
    void theNodeSurvivesAMessageThatDecodesToMoreThanTheHeap() throws IOException {
        var fields = new ByteArrayOutputStream();
        var out = CodedOutputStream.newInstance(fields);
        for (int number = 100; number < 1_700_000; number++) {
            out.writeBool(number, true);
        }
        out.flush();
        byte[] message = join(prefix(fields.size()), fields.toByteArray());
        var client = new RawHttp2(connect(grpcAddress()));
        client.start(frame(HEADERS, END_HEADERS, 1, HEALTH_CHECK));
        int window = 65_535;
        for (int sent = 0; sent < message.length; sent += FRAME_BYTES) {
            while (window < FRAME_BYTES) {
                var update = client.next(RawHttp2.WINDOW_UPDATE);
                window +=
                        update.stream() == 1 ? ByteBuffer.wrap(update.payload()).getInt() : 0;
            }
            int end = Math.min(message.length, sent + FRAME_BYTES);
            client.send(frame(DATA, end == message.length ? END_STREAM : 0, 1, Arrays.copyOfRange(message, sent, end)));
            window -= FRAME_BYTES;
        }
        Await.until("the connection is evicted", TIMEOUT, () -> evictions() == 1);
    }

    @Test
    void theNodeSurvivesLargeReadsWithZeroFlowControlWindows() throws IOException {
        writeLargeValues();
        var multiGet = MultiGetRequest.newBuilder().setTable(table);
        var session = PipelineRequest.newBuilder();
        for (int i = 0; i < VALUES; i++) {
            multiGet.addKeys(get(i).getKey());
            session.addCalls(PipelineCall.newBuilder().setId(1 + i).setGet(get(i)));
        }
        attackGrpc(calls("Get", id -> get(id / 2)));
        attackGrpc(calls("MultiGet", id -> multiGet.build()));
        attackGrpc(calls("Pipeline", id -> session.build()));
        awaitPressure();
    }

    @Test
    void theNodeSurvivesScansWithZeroFlowControlWindows() throws IOException {
        writeLargeValues();
        var scan = ScanRequest.newBuilder().setTable(table).build();
        attackGrpc(calls("Scan", id -> scan));
        attackGrpc(calls("ScanPage", id -> scan));
        awaitPressure();
    }

    @Test
    void theNodeSurvivesWatchesWithZeroFlowControlWindows() throws IOException {
        var watch = WatchRequest.newBuilder()
                .setTable(table)
                .setKey(get(0).getKey())
                .build();
        attackGrpc(calls("Watch", id -> watch));
        Await.until("the watches are open", TIMEOUT, () -> metric("aitta_streams_open") >= 1000);
        var writer = cluster.client(TIMEOUT).table(table);
        // A watch that is still looking for its position misses a write.
        Await.until("the connection is evicted", TIMEOUT, () -> {
            writer.set(watch.getKey(), Load.bytes(VALUE)).await();
            return evictions() > 0;
        });
    }

    /** A watch that is behind gets a copy of the changes for itself, from a read of its own. */
    @Test
    void theNodeSurvivesResumedWatchesWithZeroFlowControlWindows() throws IOException {
        var writer = cluster.client(TIMEOUT).table(table);
        var watch = WatchRequest.newBuilder().setTable(table);
        try (var feed = writer.watch(WatchTarget.table())) {
            feed.standing().toCompletableFuture().join();
            watch.setToken(feed.token());
        }
        // The log cache is too small for these writes, so the first of them must be read from the binlog.
        for (int i = 0; i < 4; i++) {
            writer.set(get(0).getKey(), Load.bytes(VALUE.repeat(4))).await();
        }
        attackGrpc(calls("Watch", id -> watch.build()));
        awaitPressure();
    }

    private void writeLargeValues() {
        var writer = cluster.client(TIMEOUT).table(table);
        for (int i = 0; i < VALUES; i++) {
            writer.set(get(i).getKey(), Load.bytes(VALUE)).await();
        }
    }

    private GetRequest get(int number) {
        return GetRequest.newBuilder()
                .setTable(table)
                .setKey(ByteString.copyFromUtf8("large-" + number % VALUES))
                .build();
    }

    private String largeGets(int count) {
        return IntStream.range(0, count)
                .mapToObj(i -> "GET " + get(i).getKey().toStringUtf8() + "\r\n")
                .collect(Collectors.joining());
    }

    private RespClient redis() {
        var client = new RespClient(node.redisAddress());
        connections.add(client);
        assertThat(client.call("SELECT", table)).isEqualTo("OK");
        return client;
    }

    /** A thousand complete calls of a method of Kv. */
    private static byte[] calls(String method, IntFunction<Message> requests) {
        byte[] headers = join(
                field(":method", "POST"),
                field(":scheme", "http"),
                field(":path", "/aitta.v1.Kv/" + method),
                field("content-type", "application/grpc"));
        return streams(1000, id -> {
            byte[] message = requests.apply(id).toByteArray();
            return join(
                    frame(HEADERS, END_HEADERS, id, headers),
                    frame(DATA, END_STREAM, id, prefix(message.length), message));
        });
    }

    private static byte[] streams(int count, IntFunction<byte[]> framesOfStream) {
        return join(IntStream.range(0, count)
                .mapToObj(i -> framesOfStream.apply(1 + 2 * i))
                .toArray(byte[][]::new));
    }

    /** The prefix of a gRPC message. */
    private static byte[] prefix(int messageBytes) {
        return ByteBuffer.allocate(5).put((byte) 0).putInt(messageBytes).array();
    }

    /** The server may send no response data on this connection. */
    private void attackGrpc(byte[] frames) throws IOException {
        attack(grpcAddress(), join(PREFACE, frame(SETTINGS, 0, 0, setting(INITIAL_WINDOW_SIZE, 0)), frames));
    }

    /** Sends bytes on a new connection, and leaves it open without ever reading. */
    private void attack(InetSocketAddress address, byte[] bytes) throws IOException {
        var socket = connect(address);
        try {
            socket.getOutputStream().write(bytes);
        } catch (SocketException reset) {
            assertThat(evictions()).as("the reason for %s", reset).isPositive();
        }
    }

    private Socket connect(InetSocketAddress address) throws IOException {
        var socket = new Socket();
        connections.add(socket);
        socket.setReceiveBufferSize(4096);
        socket.connect(address);
        return socket;
    }

    private InetSocketAddress grpcAddress() {
        return new InetSocketAddress(node.host(), node.endpoint().port());
    }

    /** Whether an attacker is throttled, rejected or evicted depends on how fast its results arrive. */
    private void awaitPressure() {
        Await.until(
                "the budget is half full or has evicted a connection, and the requests are done",
                TIMEOUT,
                () -> (evictions() > 0
                                || metric("aitta_client_memory_bytes") > metric("aitta_client_memory_limit_bytes") / 2)
                        && metric("aitta_requests_in_flight") <= 1);
    }

    private long evictions() {
        return metric("aitta_client_evictions_total") - evictionsBefore;
    }

    /** Asks again after a timeout: on a starved machine, an attack can delay the response for many seconds. */
    private long metric(String name) {
        var bodies = new ArrayList<String>();
        Await.until(() -> node + " responds:\n" + node.logTail(), TIMEOUT, () -> {
            assertThat(node.isAlive()).as(node::logTail).isTrue();
            node.get("/metrics").ifPresent(response -> bodies.add(response.body()));
            return !bodies.isEmpty();
        });
        return bodies.get(0)
                .lines()
                .filter(line -> line.startsWith(name + " ") || line.startsWith(name + "{"))
                .map(line -> (long) Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1)))
                .findFirst()
                .orElseThrow();
    }
}
