package io.aitta.api.grpc;

import static io.aitta.api.grpc.RawHttp2.DATA;
import static io.aitta.api.grpc.RawHttp2.END_HEADERS;
import static io.aitta.api.grpc.RawHttp2.END_STREAM;
import static io.aitta.api.grpc.RawHttp2.HEADERS;
import static io.aitta.api.grpc.RawHttp2.PING;
import static io.aitta.api.grpc.RawHttp2.RST_STREAM;
import static io.aitta.api.grpc.RawHttp2.SETTINGS;
import static io.aitta.api.grpc.RawHttp2.field;
import static io.aitta.api.grpc.RawHttp2.frame;
import static io.aitta.api.grpc.RawHttp2.join;
import static io.aitta.api.grpc.RawHttp2.setting;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.Eventually;
import io.aitta.api.locks.LockKeys;
import io.aitta.client.WatchTarget;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.ObserveRequest;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TakeSnapshotRequest;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.aitta.proto.v1.WatchTopologyRequest;
import io.aitta.redis.port.RespClient;
import io.aitta.testkit.AittaExtension;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.health.v1.HealthCheckRequest;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What a real node does for clients with gRPC's default limits, and for clients that vanish. */
@Tag("slow")
@Timeout(120)
class PlainClientsTest {
    private static final int MIB = 1 << 20;
    private static final long DAY_MILLIS = 86_400_000;
    private static final String KV = "/aitta.v1.Kv/";
    private static final int INITIAL_WINDOW_SIZE = 4;
    private static final byte[] CANCEL = {0, 0, 0, 8};
    private static final List<String> GAUGES = List.of(
            "aitta_requests_in_flight",
            "aitta_streams_open",
            "aitta_pipelines_open",
            "aitta_scans_open",
            "aitta_snapshots_pinned",
            "aitta_redis_connections",
            "aitta_client_memory_bytes");
    private static final List<String> HEAP_SHARES = List.of("waiters", "pub_sub", "large_reads", "large_writes");

    /** Not shared, because other tests would move its gauges. */
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().set("aitta.scan.keep", "10m");

    private final ManagedChannel channel = ManagedChannelBuilder.forAddress(
                    aitta.endpoint().host(), aitta.endpoint().port())
            .usePlaintext()
            .build();
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(channel);

    @AfterEach
    void close() {
        channel.shutdownNow();
    }

    // ---- sizes

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aValueOfNearly4MibGetsAPageOfItsOwn(boolean isOrdered) {
        String table = aitta.createTable(2).name();
        // The tags b and a are in the first and the second partition. So a large value follows small ones both within a
        // partition and at its beginning, whether the scan is ordered or not.
        var sizes = new TreeMap<>(Map.of("1{b}", 100_000, "2{b}", 4 * MIB - 50_000, "3{b}", 100_000));
        sizes.putAll(Map.of("4{a}", 4 * MIB - 50_000, "5{a}", 100_000));
        sizes.forEach((key, size) -> set(table, key, size));
        var request = ScanRequest.newBuilder().setTable(table).setOrdered(isOrdered);

        var streamed = new ArrayList<String>();
        kv.scan(request.build())
                .forEachRemaining(page -> page.getEntriesList()
                        .forEach(entry -> streamed.add(entry.getKey().toStringUtf8())));
        var paged = new ArrayList<String>();
        do {
            var page = kv.scanPage(request.build());
            page.getEntriesList().forEach(entry -> paged.add(entry.getKey().toStringUtf8()));
            request.setCursor(page.getCursor());
        } while (!request.getCursor().isEmpty());

        assertThat(streamed).containsExactlyElementsOf(sizes.keySet()).isEqualTo(paged);
    }

    @Test
    void aLargeChangeOfACollectionIsSplitExceptForTheJavaClient() {
        var table = aitta.createTable(1);
        var request = WatchRequest.newBuilder().setTable(table.name());
        var responses = kv.watch(request.build());
        var start = responses.next().getToken();
        var names = IntStream.range(0, 600).mapToObj(i -> utf8("field" + i)).toList();
        var hset = ExecuteRequest.newBuilder().setTable(table.name());
        hset.addArguments(utf8("hset")).addArguments(utf8("h"));
        names.forEach(name -> hset.addArguments(name).addArguments(ByteString.copyFrom(new byte[10_000])));

        kv.execute(hset.build());

        var parts = partsOfNextChange(responses);
        assertThat(parts).hasSizeGreaterThan(1).allSatisfy(part -> {
            assertThat(part.getKey()).isEqualTo(utf8("h"));
            assertThat(part.getCommand()).isEqualTo("hset");
        });
        assertThat(parts.stream()
                        .flatMap(part -> part.getFieldsList().stream())
                        .map(field -> field.getName().toStringUtf8()))
                .containsExactlyInAnyOrderElementsOf(
                        names.stream().map(ByteString::toStringUtf8).toList());
        try (var feed = table.watch(WatchTarget.key("h"), start)) {
            assertThat(feed.poll(Duration.ofSeconds(20)).orElseThrow().fields().size())
                    .isEqualTo(names.size());
        }
    }

    /** Checks that no token comes before the last part. A client that resumed from it would miss the rest. */
    private static List<Event> partsOfNextChange(Iterator<WatchResponse> responses) {
        var parts = new ArrayList<Event>();
        while (true) {
            var response = responses.next();
            parts.addAll(response.getEventsList());
            if (!parts.isEmpty() && !parts.get(parts.size() - 1).getHasMoreFields()) {
                return parts;
            }
            assertThat(parts.isEmpty() || response.getToken().isEmpty()).isTrue();
        }
    }

    // ---- the ends of calls

    enum Moment {
        /** The request has only arrived in part. */
        IN_THE_REQUEST,
        /** The end follows the request in the same packet, so the engine may never start the response. */
        BEFORE_THE_RESPONSE,
        /** The response has started, but the client's flow-control window is 0. */
        WHILE_BLOCKED,
        IN_THE_RESPONSE
    }

    @ParameterizedTest
    @EnumSource
    void resetCallsLeaveNothingBehindOnTheirConnection(Moment moment) throws IOException {
        var calls = calls();
        try (var client = connect(moment)) {
            var before = idleGauges();
            int stream = 1;
            for (var call : calls) {
                for (int i = 0; i < 3; i++, stream += 2) {
                    begin(client, stream, call, moment, frame(RST_STREAM, 0, stream, CANCEL));
                }
            }
            ping(client);

            awaitGauges(before);
        }
    }

    @ParameterizedTest
    @EnumSource
    void closedConnectionsLeaveNothingBehind(Moment moment) throws IOException {
        var calls = calls();
        var before = idleGauges();
        for (var call : calls) {
            try (var client = connect(moment)) {
                begin(client, 1, call, moment, new byte[0]);
            }
        }
        try (var client = connect(moment)) {
            int stream = 1;
            for (int i = 0; i < 3; i++) {
                for (var call : calls) {
                    begin(client, stream, call, moment, new byte[0]);
                    stream += 2;
                }
            }
        }

        awaitGauges(before);
    }

    @Test
    void redisClientsThatVanishLeaveNothingBehind() {
        var before = idleGauges();
        var clients = new ArrayList<RespClient>();
        for (String command : List.of(
                "BLPOP list 0",
                "BZPOPMIN set 0",
                "XREAD BLOCK 0 STREAMS stream $",
                "SUBSCRIBE channel",
                "PSUBSCRIBE __keyspace@0__:*",
                "MONITOR",
                "WATCH key\r\nMULTI\r\nSET key value",
                "*2\r\n$3\r\nGET\r\n$1000")) {
            try (var atOnce = new RespClient(aitta.redisAddress())) {
                atOnce.write(command + "\r\n");
            }
            clients.add(new RespClient(aitta.redisAddress()));
            clients.getLast().write(command + "\r\n");
        }
        Eventually.holds(() -> assertThat(gauges().get("waiters")).isGreaterThan(before.get("waiters")));
        clients.forEach(RespClient::close);

        awaitGauges(before);
    }

    @Test
    void snapshotsThatTimeOutLeaveNothingBehind() throws IOException {
        String table = aitta.createTable(4).name();
        set(table, "k", 1);
        var before = idleGauges();
        var take = TakeSnapshotRequest.newBuilder().setTable(table).build();
        try (var client = connect(Moment.WHILE_BLOCKED)) {
            for (int i = 0; i < 60; i++) {
                int stream = 2 * i + 1;
                byte[] timeout = field("grpc-timeout", 250 * (i + 1) + "u");
                client.send(
                        headers(stream, KV + "TakeSnapshot", timeout), frame(DATA, END_STREAM, stream, framed(take)));
                client.next(HEADERS);
            }
        }

        awaitGauges(before);
    }

    /** A request of each kind, by its path. All responses with data are larger than a flow-control window. */
    private List<Map.Entry<String, Message>> calls() {
        String filled = aitta.createTable(1).name();
        String spread = aitta.createTable(2).name();
        IntStream.range(0, 10).forEach(i -> set(spread, "k" + i, 1_000));
        var claim = Claim.newBuilder().setLeaseMillis(DAY_MILLIS);
        var acquire = AcquireRequest.newBuilder().setTable(spread).setKey(utf8("lock"));
        LockingGrpc.newBlockingStub(channel)
                .acquire(acquire.setClaim(claim.setId("holder")).build())
                .forEachRemaining(response -> {});
        IntStream.range(0, 30).forEach(i -> set(filled, "k" + i, 100_000));
        var get = GetRequest.newBuilder().setTable(filled).setKey(utf8("k1")).build();
        var pipeline = PipelineRequest.newBuilder();
        IntStream.rangeClosed(1, 20)
                .forEach(id ->
                        pipeline.addCalls(PipelineCall.newBuilder().setId(id).setGet(get)));
        var scan = ScanRequest.newBuilder().setTable(filled).build();
        return List.of(
                Map.entry(KV + "Get", get),
                Map.entry(KV + "Scan", scan),
                Map.entry(KV + "ScanPage", scan),
                Map.entry(
                        KV + "Count",
                        CountRequest.newBuilder()
                                .setTable(filled)
                                .setExact(true)
                                .build()),
                Map.entry(
                        KV + "Watch", WatchRequest.newBuilder().setTable(filled).build()),
                // One page. ListingSnapshotsTest has the listings that can be continued.
                Map.entry(
                        KV + "Watch",
                        WatchRequest.newBuilder().setTable(spread).setList(true).build()),
                Map.entry(
                        KV + "TakeSnapshot",
                        TakeSnapshotRequest.newBuilder().setTable(filled).build()),
                Map.entry(
                        KV + "TakeSnapshot",
                        TakeSnapshotRequest.newBuilder().setTable(spread).build()),
                Map.entry(
                        KV + "GrantLease",
                        GrantLeaseRequest.newBuilder()
                                .setTable(spread)
                                .setLeaseMillis(DAY_MILLIS)
                                .build()),
                Map.entry(KV + "Pipeline", pipeline.build()),
                Map.entry(
                        "/aitta.v1.Locking/Acquire",
                        acquire.setClaim(claim.setId("waiter")).build()),
                Map.entry(
                        "/aitta.v1.Locking/Observe",
                        ObserveRequest.newBuilder()
                                .setTable(spread)
                                .setKey(utf8("lock"))
                                .build()),
                Map.entry(
                        "/aitta.v1.Backup/ReadPartition",
                        ReadPartitionRequest.newBuilder().setTable(filled).build()),
                Map.entry(
                        "/aitta.v1.Admin/WatchTopology",
                        WatchTopologyRequest.newBuilder().setDifferences(true).build()),
                Map.entry(
                        "/grpc.health.v1.Health/Watch",
                        HealthCheckRequest.newBuilder()
                                .setService("aitta.v1.Kv")
                                .build()));
    }

    /** Takes a call to the moment, and then sends {@code end}. */
    private static void begin(RawHttp2 client, int stream, Map.Entry<String, Message> call, Moment moment, byte[] end)
            throws IOException {
        byte[] headers = headers(stream, call.getKey());
        byte[] message = framed(call.getValue());
        byte[] request =
                join(headers, frame(DATA, call.getKey().endsWith("Pipeline") ? 0 : END_STREAM, stream, message));
        switch (moment) {
            case IN_THE_REQUEST -> {
                client.send(headers, frame(DATA, 0, stream, Arrays.copyOf(message, 6)));
                ping(client);
                client.send(end);
            }
            case BEFORE_THE_RESPONSE -> client.send(request, end);
            case WHILE_BLOCKED, IN_THE_RESPONSE -> {
                client.send(request);
                int awaited = moment == Moment.WHILE_BLOCKED ? HEADERS : DATA;
                while (client.next(awaited).stream() != stream) {
                    // Skips what was still on its way for the earlier streams.
                }
                client.send(end);
            }
        }
    }

    private static byte[] headers(int stream, String path, byte[]... more) {
        return frame(
                HEADERS,
                END_HEADERS,
                stream,
                field(":method", "POST"),
                field(":scheme", "http"),
                field(":path", path),
                field("content-type", "application/grpc"),
                join(more));
    }

    private static byte[] framed(Message message) {
        byte[] body = message.toByteArray();
        return join(ByteBuffer.allocate(5).putInt(1, body.length).array(), body);
    }

    private static RawHttp2 connect(Moment moment) throws IOException {
        var socket = new Socket(aitta.endpoint().host(), aitta.endpoint().port());
        socket.setTcpNoDelay(true);
        var client = new RawHttp2(socket);
        client.start(
                frame(SETTINGS, 0, 0, setting(INITIAL_WINDOW_SIZE, moment == Moment.WHILE_BLOCKED ? 0 : 4)),
                frame(
                        RawHttp2.WINDOW_UPDATE,
                        0,
                        0,
                        ByteBuffer.allocate(4).putInt(MIB).array()));
        ping(client);
        return client;
    }

    private static void ping(RawHttp2 client) throws IOException {
        client.send(frame(PING, 0, 0, new byte[8]));
        client.next(PING);
    }

    /** The test kit's own client keeps some streams open, so the gauges do not start at 0. */
    private Map<String, Double> idleGauges() {
        Eventually.holds(() -> assertThat(gauges()).containsEntry("aitta_scans_open", 0.0));
        return gauges();
    }

    private void awaitGauges(Map<String, Double> before) {
        Eventually.holds(() ->
                gauges().forEach((name, value) -> assertThat(value).as(name).isBetween(0.0, before.get(name))));
    }

    private Map<String, Double> gauges() {
        var address = aitta.httpAddress();
        var uri = URI.create("http://" + address.getHostString() + ":" + address.getPort() + "/metrics");
        var gauges = new TreeMap<String, Double>();
        try (var in = uri.toURL().openStream()) {
            new String(in.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .forEach(line -> Stream.concat(
                                    GAUGES.stream().filter(line::startsWith),
                                    HEAP_SHARES.stream()
                                            .filter(share -> line.startsWith("aitta_heap_share_used_bytes")
                                                    && line.contains('"' + share + '"')))
                            .forEach(name -> gauges.put(name, Double.valueOf(line.substring(line.lastIndexOf(' '))))));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        assertThat(gauges).hasSize(GAUGES.size() + HEAP_SHARES.size());
        // Each lease and each held lock has a record.
        var records = CountRequest.newBuilder()
                .setTable("_meta")
                .setRange(KeyRange.newBuilder().setPrefix(LockKeys.LEASES))
                .setExact(true);
        gauges.put("lease records", (double) kv.count(records.build()).getKeys());
        return gauges;
    }

    private void set(String table, String key, int bytes) {
        kv.set(SetRequest.newBuilder()
                .setTable(table)
                .setKey(utf8(key))
                .setValue(ByteString.copyFrom(new byte[bytes]))
                .build());
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
