package io.aitta.api.grpc;

import static io.aitta.api.Rejections.rejected;
import static io.aitta.api.grpc.RawHttp2.DATA;
import static io.aitta.api.grpc.RawHttp2.END_HEADERS;
import static io.aitta.api.grpc.RawHttp2.HEADERS;
import static io.aitta.api.grpc.RawHttp2.field;
import static io.aitta.api.grpc.RawHttp2.frame;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Eventually;
import io.aitta.api.OpenServer;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.BackupProto;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LoadProto;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.SetRequest;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import io.grpc.health.v1.HealthProto;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.slf4j.LoggerFactory;

/**
 * Tests what the gRPC server checks before it calls a service: framing, message sizes, deadlines, methods and overload.
 */
class WireTest {
    private final OpenServer open = new OpenServer();
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(open.channel);
    private final ListAppender<ILoggingEvent> logged = new ListAppender<>();

    @BeforeEach
    void listen() {
        logged.start();
        root().addAppender(logged);
    }

    @AfterEach
    void close() throws Exception {
        open.close();
        root().detachAppender(logged);
    }

    @Test
    void garbageIsAClientErrorAndLogsNoStackTrace() {
        var random = new Random(7);
        for (String method : List.of("aitta.v1.Kv/Set", "aitta.v1.Kv/MultiGet", "aitta.v1.Admin/CreateTable")) {
            for (int size : new int[] {1, 7, 300, 40_000}) {
                byte[] garbage = new byte[size];
                random.nextBytes(garbage);
                garbage[0] = 0x07; // a field of a wire type that does not exist
                rejected(() -> raw(open.channel, method, garbage)).with(Code.INVALID_ARGUMENT, "MALFORMED_REQUEST");
            }
        }
        serves();
        assertThat(logged.list).noneMatch(event -> event.getLevel().isGreaterOrEqual(Level.WARN));
    }

    @Test
    void aNameThatIsNotUtf8IsRejectedAsMalformed() {
        byte[] request = {0x12, 0x02, (byte) 0xC3, 0x28};
        rejected(() -> raw(open.channel, "aitta.v1.Kv/Get", request)).with(Code.INVALID_ARGUMENT, "MALFORMED_REQUEST");
    }

    @Test
    void anOversizeMessageIsRejectedAndTheConnectionStaysOpen() {
        for (int size : new int[] {(2 << 20) + 1, 20 << 20}) {
            rejected(() -> raw(open.channel, "aitta.v1.Kv/Set", new byte[size]))
                    .with(Code.INVALID_ARGUMENT, "MESSAGE_TOO_LARGE")
                    .saying("aitta.limits.request-bytes");
        }
        serves();
        assertThat(logged.list).noneMatch(event -> event.getLevel().isGreaterOrEqual(Level.WARN));
    }

    @Test
    void aCompressedMessageIsRejected() {
        rejected(() -> kv.withCompression("gzip").get(get()))
                .with(Code.UNIMPLEMENTED, "COMPRESSION_UNSUPPORTED")
                .saying("gzip");
        serves();
    }

    @Test
    void anUnknownMethodOrServiceIsUnimplemented() {
        rejected(() -> raw(open.channel, "aitta.v1.Kv/Nope", new byte[0])).with(Code.UNIMPLEMENTED, "METHOD_UNKNOWN");
        rejected(() -> raw(open.channel, "some.Other/Get", new byte[100_000]))
                .with(Code.UNIMPLEMENTED, "METHOD_UNKNOWN")
                .saying("/some.Other/Get");
    }

    @Test
    void everyMethodOfEveryServiceIsRoutedAndRejectsGarbage() {
        for (var file : List.of(
                KvProto.getDescriptor(),
                AdminProto.getDescriptor(),
                BackupProto.getDescriptor(),
                LoadProto.getDescriptor(),
                HealthProto.getDescriptor())) {
            for (var service : file.getServices()) {
                for (var method : service.getMethods()) {
                    byte[] wrong = {0x07};
                    rejected(() -> raw(open.channel, service.getFullName() + "/" + method.getName(), wrong))
                            .with(Code.INVALID_ARGUMENT, "MALFORMED_REQUEST");
                }
            }
        }
    }

    @Test
    void aBrowserIsToldThatThisIsTheGrpcPort() throws Exception {
        var response = HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .build()
                .send(
                        HttpRequest.newBuilder(URI.create("http://127.0.0.1:"
                                        + open.server.address().getPort() + "/"))
                                .build(),
                        HttpResponse.BodyHandlers.ofString());
        assertThat(response.statusCode()).isEqualTo(505);
        assertThat(response.body()).contains("gRPC");
    }

    @ParameterizedTest
    @CsvSource({"1H,3600000000000", "2M,120000000000", "3S,3000000000", "4m,4000000", "5u,5000", "99999999n,99999999"})
    void aDeadlineIsReadInAllUnits(String header, long nanos) {
        assertThat(Call.nanos(header)).isEqualTo(nanos);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "S", "5", "5s", "-5S", "1.5S", "123456789S", "5 S", "\u0663S", "xS"})
    void aMalformedDeadlineIsRejected(String header) {
        var problem =
                org.assertj.core.api.Assertions.catchThrowableOfType(ApiException.class, () -> Call.nanos(header));
        assertThat(problem.reason()).isEqualTo(ErrorReason.BAD_DEADLINE);
    }

    @Test
    void aMalformedDeadlineIsRejectedOverTheWire() {
        // The call has no deadline: with one, grpc-java would replace this header with its own.
        rejected(() -> kvWithTimeoutHeader("soon").get(get()))
                .with(Code.INVALID_ARGUMENT, "BAD_DEADLINE")
                .blaming("grpc-timeout");
    }

    @Test
    void workWhoseDeadlineHasPassedIsNotStarted() {
        rejected(() -> kvWithTimeoutHeader("0n").set(set())).with(Code.DEADLINE_EXCEEDED, "DEADLINE_EXCEEDED");
        assertThat(open.partitions.writes).isEmpty();
    }

    @Test
    void deadlinesHaveADefaultAndACap() {
        isGiven(5, () -> kv.set(set()));
        isGiven(30, () -> kv.withDeadlineAfter(1, TimeUnit.HOURS).set(set()));
        isGiven(10, () -> kv.withDeadlineAfter(10, TimeUnit.SECONDS).set(set()));
    }

    private void isGiven(long seconds, Runnable write) {
        open.partitions.writes.clear();
        long before = System.nanoTime();
        write.run();
        long after = System.nanoTime();
        long limit = TimeUnit.SECONDS.toNanos(seconds);
        assertThat(open.partitions.writes).singleElement().satisfies(written -> {
            assertThat(written.deadlineNanos() - before).isGreaterThanOrEqualTo(limit);
            assertThat(written.deadlineNanos() - after).isLessThanOrEqualTo(limit);
        });
    }

    @Test
    void requestsAboveTheLimitAreRejectedUntilCapacityIsFree() {
        var gate = new CompletableFuture<Void>();
        open.partitions.onWrite =
                (partition, operation) -> gate.thenApply(open_ -> open.partitions.apply(partition, operation));
        var waiting = KvGrpc.newFutureStub(open.channel);
        var held = java.util.stream.IntStream.range(0, 8)
                .mapToObj(i -> waiting.set(set()))
                .toList();
        Eventually.holds(() -> assertThat(open.partitions.writes).hasSize(8));
        rejected(() -> kv.get(get()))
                .with(Code.RESOURCE_EXHAUSTED, "OVERLOADED")
                .saying("aitta.limits.in-flight-requests")
                .toBeRetried();
        gate.complete(null);
        Eventually.holds(() -> assertThat(held).allMatch(java.util.concurrent.Future::isDone));
        serves();
    }

    @Test
    void healthChecksNeedNoTokenAndSoOccupyNoneOfTheLimits() throws IOException {
        try (var anonymous = rawClient()) {
            anonymous.start(
                    frame(HEADERS, END_HEADERS, 1, RawHttp2.HEALTH_CHECK),
                    frame(DATA, 0, 1, new byte[1]),
                    frame(HEADERS, END_HEADERS, 3, headersOf("/grpc.health.v1.Health/Watch")),
                    RawHttp2.emptyMessage(3));
            anonymous.next(DATA);
            Eventually.holds(() -> assertThat(open.admission.requests()).isZero());
            assertThat(open.admission.streams()).isZero();
        }
    }

    @Test
    void aLargeConsumerIsRejectedWhileMemoryIsShortAndKeepsItsConnection() {
        var gate = new CompletableFuture<Void>();
        open.partitions.onWrite =
                (partition, operation) -> gate.thenApply(open_ -> open.partitions.apply(partition, operation));
        var waiting = KvGrpc.newFutureStub(open.channel);
        var large = set().toBuilder()
                .setValue(ByteString.copyFrom(new byte[524_288]))
                .build();
        var held = java.util.stream.IntStream.range(0, 7)
                .mapToObj(i -> waiting.set(large))
                .toList();
        Eventually.holds(() -> assertThat(open.partitions.writes).hasSize(7));
        var budget = open.admission.memory();
        try (var other = budget.open("another client", 0)) {
            other.authenticated();
            other.reserve().add(budget.limit() / 4 * 3);
            rejected(() -> kv.set(large))
                    .with(Code.RESOURCE_EXHAUSTED, "OVERLOADED")
                    .saying("aitta.limits.memory");
        }
        gate.complete(null);
        Eventually.holds(() -> assertThat(held).allMatch(java.util.concurrent.Future::isDone));
        kv.set(large);
        assertThat(budget.evictions()).isZero();
        Eventually.holds(
                () -> assertThat(budget.used()).as("an idle connection").isEqualTo(64 << 10));
    }

    @Test
    void aClientThatIgnoresFlowControlIsDisconnected() throws IOException {
        open.partitions.onWrite = (partition, operation) -> new CompletableFuture<>();
        var calls = PipelineRequest.newBuilder();
        for (int id = 1; id <= OpenServer.LIMITS.pipelineCalls() + 1; id++) {
            calls.addCallsBuilder().setId(id).setSet(set());
        }
        byte[] message = calls.build().toByteArray();
        byte[] prefix = ByteBuffer.allocate(5).putInt(1, message.length).array();
        try (var client = rawClient()) {
            client.start(
                    frame(HEADERS, END_HEADERS, 1, headersOf("/aitta.v1.Kv/Pipeline")),
                    frame(DATA, 0, 1, prefix, message));
            Eventually.holds(() -> assertThat(open.partitions.writes).isNotEmpty());
            // The session is full and reads no more. Its window has at most 512 KiB.
            client.send(RawHttp2.repeat(34, frame(DATA, 0, 1, new byte[16 << 10])));
            assertThat(client.next(RawHttp2.GOAWAY).text()).contains("flow-control window");
        }
    }

    @Test
    void clientsThatCancelLeaveNoTrace() {
        var gate = new CompletableFuture<Void>();
        open.partitions.onWrite =
                (partition, operation) -> gate.thenApply(open_ -> open.partitions.apply(partition, operation));
        var stub = KvGrpc.newFutureStub(open.channel);
        for (int i = 0; i < 8; i++) {
            var call = stub.set(set());
            int begun = i + 1;
            Eventually.holds(() -> assertThat(open.partitions.writes).hasSize(begun));
            call.cancel(true);
        }
        gate.complete(null);
        Eventually.holds(this::serves);
        assertThat(logged.list).noneMatch(event -> event.getLevel().isGreaterOrEqual(Level.WARN));
    }

    @Test
    void anUnexpectedExceptionIsInternalAndHidesItsMessage() {
        open.partitions.onWrite = (partition, operation) -> {
            throw new IllegalStateException("secret");
        };
        var rejection = rejected(() -> kv.set(set())).with(Code.INTERNAL, "INTERNAL");
        assertThat(rejection.failure().getMessage()).doesNotContain("secret");
        serves();
        assertThat(logged.list).anyMatch(event -> event.getLevel() == Level.ERROR);
    }

    @Test
    void aClosingPortLetsRequestsFinishAndRejectsNewOnes() throws Exception {
        var gate = new CompletableFuture<Void>();
        open.partitions.onWrite = (partition, operation) ->
                gate.<WriteReply>thenApply(open_ -> open.partitions.apply(partition, operation));
        var held = KvGrpc.newFutureStub(open.channel).set(set());
        Eventually.holds(() -> assertThat(open.partitions.writes).hasSize(1));
        var closed = open.server.close(Duration.ofSeconds(20)).toCompletableFuture();
        assertThat(org.assertj.core.api.Assertions.catchThrowableOfType(
                                StatusRuntimeException.class, () -> kv.get(get()))
                        .getStatus()
                        .getCode())
                .isEqualTo(Code.UNAVAILABLE);
        gate.complete(null);
        assertThat(held.get(10, TimeUnit.SECONDS).getVersion()).isPositive();
        closed.get(10, TimeUnit.SECONDS);
    }

    private RawHttp2 rawClient() throws IOException {
        return new RawHttp2(new Socket("127.0.0.1", open.server.address().getPort()));
    }

    private static byte[] headersOf(String path) {
        return RawHttp2.join(
                field(":method", "POST"),
                field(":scheme", "http"),
                field(":path", path),
                field("content-type", "application/grpc"));
    }

    private void serves() {
        assertThat(kv.get(get()).getHeader().getEpoch()).isEqualTo(3);
    }

    private KvGrpc.KvBlockingStub kvWithTimeoutHeader(String value) {
        var headers = new Metadata();
        headers.put(Metadata.Key.of("grpc-timeout", Metadata.ASCII_STRING_MARSHALLER), value);
        Channel channel =
                ClientInterceptors.intercept(open.channel, MetadataUtils.newAttachHeadersInterceptor(headers));
        return KvGrpc.newBlockingStub(channel);
    }

    private static byte[] raw(Channel channel, String method, byte[] request) {
        return ClientCalls.blockingUnaryCall(channel, bytes(method), CallOptions.DEFAULT, request);
    }

    /** A unary method whose request and response are raw bytes. */
    static MethodDescriptor<byte[], byte[]> bytes(String method) {
        return MethodDescriptor.newBuilder(Bytes.INSTANCE, Bytes.INSTANCE)
                .setType(MethodDescriptor.MethodType.UNARY)
                .setFullMethodName(method)
                .build();
    }

    private static SetRequest set() {
        return SetRequest.newBuilder()
                .setTable("default")
                .setKey(ByteString.copyFromUtf8("k"))
                .build();
    }

    private static GetRequest get() {
        return GetRequest.newBuilder()
                .setTable("default")
                .setKey(ByteString.copyFromUtf8("k"))
                .build();
    }

    private static Logger root() {
        return (Logger) LoggerFactory.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
    }

    /** Sends and receives messages as raw bytes. */
    enum Bytes implements MethodDescriptor.Marshaller<byte[]> {
        INSTANCE;

        @Override
        public InputStream stream(byte[] bytes) {
            return new ByteArrayInputStream(bytes);
        }

        @Override
        public byte[] parse(InputStream stream) {
            try {
                return stream.readAllBytes();
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        }
    }
}
