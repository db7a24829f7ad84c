package io.aitta.api;

import static io.aitta.api.Rejections.rejected;
import static io.aitta.api.Requests.get;
import static io.aitta.api.Requests.set;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.encoder.JsonEncoder;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.google.protobuf.ByteString;
import com.google.rpc.ErrorInfo;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.metrics.SlowRequest;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.proto.v1.SetResponse;
import io.aitta.proto.v1.Topology;
import io.grpc.Metadata;
import io.grpc.Status.Code;
import io.grpc.stub.MetadataUtils;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.slf4j.LoggerFactory;

/** Tests what the node's log and its slow log contain about requests, and that they contain no values or tokens. */
@Timeout(60)
class RequestLogTest {
    private static final String TRACE = "0af7651916cd43dd8448eb211c80319c";
    private static final String TOKEN = "aitta-secret-token";
    private static final String VALUE = "a-value-that-is-nobodys-business";

    private final OpenServer open = new OpenServer();
    private final Logger logger = (Logger) LoggerFactory.getLogger("io.aitta");
    private final ListAppender<ILoggingEvent> log = new ListAppender<>();

    @BeforeEach
    void listen() {
        logger.setLevel(Level.TRACE);
        log.start();
        logger.addAppender(log);
    }

    @AfterEach
    void close() throws Exception {
        logger.detachAppender(log);
        logger.setLevel(null);
        open.close();
    }

    private KvGrpc.KvBlockingStub kv(String... headers) {
        var metadata = new Metadata();
        for (int i = 0; i < headers.length; i += 2) {
            metadata.put(Metadata.Key.of(headers[i], Metadata.ASCII_STRING_MARSHALLER), headers[i + 1]);
        }
        return KvGrpc.newBlockingStub(open.channel)
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(metadata));
    }

    private List<ILoggingEvent> problems() {
        synchronized (log) {
            return List.copyOf(log.list).stream()
                    .filter(event -> event.getLoggerName().equals("io.aitta.requests"))
                    .toList();
        }
    }

    private void rejectWrites() {
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_QUORUM, "too few voters"));
    }

    @Test
    void aFailedRequestIsLoggedAsOneLineWithItsIdAndTrace() {
        rejectWrites();
        var rejection =
                rejected(() -> kv("x-request-id", "order-7", "traceparent", "00-" + TRACE + "-b7ad6b7169203331-01")
                        .set(set("k", VALUE).build()));
        rejection.with(Code.UNAVAILABLE, "NO_QUORUM");
        assertThat(OpenServer.detail(rejection.failure(), ErrorInfo.class).getMetadataMap())
                .containsEntry("request_id", "order-7");
        assertThat(problems()).hasSize(1);
        var line = problems().get(0);
        assertThat(line.getLevel()).isEqualTo(Level.WARN);
        assertThat(line.getFormattedMessage())
                .startsWith("request order-7 of trace " + TRACE
                        + ": set of table default failed with UNAVAILABLE NO_QUORUM")
                .endsWith("ms: too few voters");
        var encoder = new JsonEncoder();
        encoder.setContext((LoggerContext) LoggerFactory.getILoggerFactory());
        encoder.start();
        assertThat(new String(encoder.encode(line)))
                .contains(
                        "{\"request_id\":\"order-7\"}",
                        "{\"trace_id\":\"" + TRACE + "\"}",
                        "{\"reason\":\"NO_QUORUM\"}");
    }

    @Test
    void aStartingNodeLogsOneLineForAllRequestsAndNoWarning() {
        open.topology.publish(Topology.getDefaultInstance());
        for (int i = 0; i < 3; i++) {
            rejected(() -> kv().get(get("k").build())).with(Code.UNAVAILABLE, "STARTING");
        }
        assertThat(problems()).extracting(ILoggingEvent::getLevel).containsExactly(Level.INFO);
    }

    @Test
    void aStoppingNodeRejectsRequestsWithoutAWarning() {
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(new Rejection(ErrorReason.STOPPING, "this node is stopping"));
        rejected(() -> kv().set(set("k", VALUE).build())).with(Code.UNAVAILABLE, "STOPPING");
        assertThat(problems()).extracting(ILoggingEvent::getLevel).containsExactly(Level.INFO);
    }

    @Test
    void aRequestWithoutAnIdGetsAnIdThatIsReturnedToTheClient() {
        var rejection = rejected(() -> kv().get(get("k").setTable("nosuch").build()));
        rejection.with(Code.NOT_FOUND, "TABLE_NOT_FOUND");
        String id = OpenServer.detail(rejection.failure(), ErrorInfo.class).getMetadataOrThrow("request_id");
        assertThat(problems()).hasSize(1);
        assertThat(problems().get(0).getLevel()).isEqualTo(Level.INFO);
        assertThat(problems().get(0).getFormattedMessage()).startsWith("request " + id + ": get of table nosuch");
    }

    @Test
    void idsAndTracesThatAreUnsafeToLogAreIgnored() {
        rejectWrites();
        rejected(() -> kv("x-request-id", "no spaces, please", "traceparent", "00-zz-01")
                .set(set("k", "v").build()));
        assertThat(problems().get(0).getFormattedMessage()).doesNotContain("please", "trace");
    }

    @Test
    void neitherValuesNorTokensAreLoggedAtAnyLevel() throws Exception {
        kv("authorization", "Bearer " + TOKEN).set(set("k", VALUE).build());
        rejectWrites();
        rejected(
                () -> kv("authorization", "Bearer " + TOKEN).set(set("k", VALUE).build()));
        open.partitions.onWrite = (partition, operation) -> {
            throw new IllegalStateException("an unforeseen fault");
        };
        rejected(
                () -> kv("authorization", "Bearer " + TOKEN).set(set("k", VALUE).build()));
        rejected(() -> kv("authorization", "Bearer " + TOKEN)
                .increment(Requests.increment("k", 1).setTable("no/" + "table").build()));
        assertThat(pipelined(PipelineCall.newBuilder()
                                .setId(1)
                                .setSet(set("k", VALUE))
                                .build())
                        .getResults(0)
                        .hasError())
                .isTrue();
        assertThat(problems()).hasSizeGreaterThanOrEqualTo(4);
        for (var event : List.copyOf(log.list)) {
            assertThat(event.getFormattedMessage() + event.getKeyValuePairs() + event.getThrowableProxy())
                    .doesNotContain(VALUE, TOKEN);
        }
    }

    private PipelineResponse pipelined(PipelineCall call) throws Exception {
        var reply = new CompletableFuture<PipelineResponse>();
        var session = KvGrpc.newStub(open.channel).pipeline(new StreamObserver<>() {
            @Override
            public void onNext(PipelineResponse response) {
                reply.complete(response);
            }

            @Override
            public void onError(Throwable failure) {
                reply.completeExceptionally(failure);
            }

            @Override
            public void onCompleted() {}
        });
        session.onNext(PipelineRequest.newBuilder().addCalls(call).build());
        try {
            return reply.get(20, TimeUnit.SECONDS);
        } finally {
            session.onCompleted();
        }
    }

    @Test
    void callsOfASessionAreLoggedToo() throws Exception {
        rejectWrites();
        var error = pipelined(
                        PipelineCall.newBuilder().setId(9).setSet(set("k", "v")).build())
                .getResults(0)
                .getError();
        assertThat(problems()).hasSize(1);
        assertThat(problems().get(0).getFormattedMessage())
                .startsWith("request " + error.getMetadataOrThrow("request_id") + ": set of table default");
        assertThat(open.metrics.scrape())
                .contains(
                        "aitta_request_duration_seconds_count{operation=\"set\",outcome=\"unavailable\",table=\"default\"} 1",
                        "aitta_errors_total{reason=\"NO_QUORUM\"} 1");
    }

    @Test
    void errorsAboveTheRateLimitAreOnlyCounted() {
        var few = new ErrorLog(2);
        var call = TestCalls.within(java.time.Duration.ofSeconds(1));
        var problem = ApiException.of(ErrorReason.OVERLOADED, "later");
        for (int i = 0; i < 5; i++) {
            few.log(call.context(), problem, io.aitta.platform.metrics.Outcome.OVERLOADED, 1);
        }
        assertThat(problems()).hasSize(2);
    }

    @Test
    void aSlowWriteIsRecordedWithItsKeyAndStageDurations() {
        var shortNeighbor = new WriteStages.SlowWrite("set", ByteString.EMPTY, 10_000_000, 0);
        var stages = new WriteStages(1, 0, 2, 3, 4, shortNeighbor);
        var done = Outcome.newBuilder()
                .setSet(SetResponse.newBuilder().setVersion(5))
                .build();
        open.partitions.onWrite = (partition, operation) -> {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(120));
            return CompletableFuture.completedFuture(new WriteReply.Done(done.toByteArray(), 7, stages));
        };
        kv("x-request-id", "slow-1")
                .set(set("k\n'ä👩\u200d💻" + "x".repeat(100), VALUE).build());
        assertThat(open.metrics.slowLog().newest(any -> true, 10)).hasSize(1);
        SlowRequest slow = open.metrics.slowLog().newest(any -> true, 10).get(0).request();
        assertThat(slow.operation()).isEqualTo("set");
        assertThat(slow.table()).isEqualTo("default");
        assertThat(slow.partition()).isBetween(0, 15);
        assertThat(slow.key())
                .startsWith("k\\x0a\\x27ä👩\u200d💻xxx")
                .hasSizeLessThan(60)
                .endsWith("...");
        assertThat(slow.nanos()).isGreaterThan(TimeUnit.MILLISECONDS.toNanos(100));
        assertThat(slow.outcome()).isEqualTo("ok");
        assertThat(slow.stages()).isEqualTo(stages);
        assertThat(slow.waitedFor())
                .as("a neighbor that explains little of the time")
                .isEmpty();
        assertThat(slow.requestId()).isEqualTo("slow-1");
        assertThat(slow.sender().client()).matches("127.0.0.1:\\d+");
        assertThat(open.metrics.scrape()).contains("aitta_slow_requests_total 1");
    }

    @Test
    void aFastRequestIsNotRecorded() {
        String id;
        long nanos;
        int sent = 0;
        // The first requests may be slow, and so is any during which the machine pauses.
        do {
            id = "request-" + ++sent;
            long begun = System.nanoTime();
            kv("x-request-id", id).set(set("k", "v").build());
            nanos = System.nanoTime() - begun;
        } while (nanos >= TestCalls.SETTINGS.slowThreshold().toNanos());
        assertThat(open.metrics.slowLog().newest(any -> true, 10))
                .extracting(entry -> entry.request().requestId())
                .doesNotContain(id);
    }

    @Test
    void aLongMessageIsLoggedAsOneShortLine() {
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_QUORUM, "a\nb" + "x".repeat(2_000)));
        rejected(() -> kv().set(set("k", VALUE).build()));
        assertThat(problems().get(0).getFormattedMessage())
                .contains("a\\x0abxxx")
                .hasSizeLessThan(1_200);
    }
}
