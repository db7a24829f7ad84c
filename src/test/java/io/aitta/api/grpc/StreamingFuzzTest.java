package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Descriptors.ServiceDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import io.aitta.api.ApiException;
import io.aitta.api.Eventually;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.OpenServer;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.health.v1.HealthProto;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Assume;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.Tag;
import net.jqwik.api.lifecycle.AfterContainer;
import net.jqwik.api.lifecycle.BeforeContainer;
import net.jqwik.api.statistics.Statistics;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.util.ByteString;

/**
 * Does the same as {@link GrpcFuzzTest} for methods that stream requests or responses. Whatever a client sends, it soon
 * gets a response, or an error with a reason that blames the client. A rejected call changes nothing, and a closed
 * stream leaves nothing open on the server.
 */
@Tag("slow")
class StreamingFuzzTest {
    private static final LimitSettings LIMITS =
            new LimitSettings(1024, 524_288, 100, 1 << 20, 64, 64 << 20, 256, 256, 16);
    private static final List<Code> NOT_THE_CLIENTS_FAULT =
            List.of(Code.INTERNAL, Code.UNKNOWN, Code.DEADLINE_EXCEEDED, Code.UNAVAILABLE, Code.CANCELLED);
    private static final long TIMEOUT_SECONDS = 20;

    private static OpenServer open;

    @BeforeContainer
    static void open() {
        open = new OpenServer(OpenServer.GRPC, LIMITS);
        open.partitions.declineSnapshots();
        for (int i = 0; i < 50; i++) {
            open.partitions.scans.put("a" + i, "value");
        }
    }

    @AfterContainer
    static void close() throws Exception {
        try {
            Eventually.holds(() -> assertThat(open.changes.waiting()).isZero());
            Eventually.holds(() -> assertThat(open.topology.listeners).isEmpty());
        } finally {
            open.close();
        }
    }

    // ---- one request, a stream of responses

    @Property(tries = 200, shrinking = ShrinkingMode.OFF, seed = "1")
    void anyRequestForAStreamIsServedOrRejected(
            @ForAll("streaming") MethodDescriptor method, @ForAll long seed, @ForAll boolean corrupt) {
        var random = new Random(seed);
        byte[] request = RandomMessages.of(method.getInputType(), random).toByteArray();
        int snapshots = open.partitions.scans.snapshots.size();
        var stream = new Client(method.getService().getFullName() + "/" + method.getName());
        stream.send(corrupt ? RandomMessages.mutated(request, random) : request);
        stream.call.halfClose();
        Eventually.holds(() -> assertThat(stream.replies > 0 || stream.ended.isDone() || isQuiet(method))
                .as("%s of %s", method.getFullName(), request)
                .isTrue());
        if (stream.ended.isDone() && !stream.status().isOk()) {
            assertBlamesClient(method.getFullName(), stream);
        }
        stream.call.cancel("seen enough", null);
        Eventually.holds(() -> assertThat(open.partitions.scans.snapshots).hasSizeLessThanOrEqualTo(snapshots));
        Statistics.label("responses")
                .collect(stream.replies > 0 ? "response" : "rejection")
                .coverage(share -> {
                    share.check("response").percentage(percent -> percent > 1);
                    share.check("rejection").percentage(percent -> percent > 1);
                });
    }

    /**
     * Whether a topology watch is open and may stay silent: a client that knows the current topology is sent only later
     * ones.
     */
    private static boolean isQuiet(MethodDescriptor method) {
        return method.getName().equals("WatchTopology") && !open.topology.listeners.isEmpty();
    }

    @Provide
    Arbitrary<MethodDescriptor> streaming() {
        return Arbitraries.of(
                Stream.of(KvProto.getDescriptor(), AdminProto.getDescriptor(), HealthProto.getDescriptor())
                        .flatMap(file -> file.getServices().stream())
                        .map(ServiceDescriptor::getMethods)
                        .flatMap(List::stream)
                        .filter(method -> method.isServerStreaming() && !method.isClientStreaming())
                        .toList());
    }

    private static void assertBlamesClient(String method, Client stream) {
        var rejection = stream.status().asRuntimeException(stream.trailers);
        assertThat(rejection.getStatus().getCode())
                .as("%s: %s", method, rejection.getMessage())
                .isNotIn(NOT_THE_CLIENTS_FAULT);
        assertThat(OpenServer.detail(rejection, ErrorInfo.class).getReason()).isNotEmpty();
    }

    // ---- streaming sessions

    @Property(tries = 250, shrinking = ShrinkingMode.OFF, seed = "1")
    void anyCallOfASessionGetsAResponseWithItsId(@ForAll long seed) throws InvalidProtocolBufferException {
        var call = call(new Random(seed), 7);
        // A larger message closes the whole session, with a reason.
        Assume.that(call.getSerializedSize() < OpenServer.GRPC.maxMessageBytes() - 64);
        var before = open.partitions.contents();
        var session = new Client("aitta.v1.Kv/Pipeline");
        session.send(PipelineRequest.newBuilder().addCalls(call).build().toByteArray());
        var replies = session.pipelineResponses(1);
        session.call.halfClose();
        assertThat(session.status().isOk()).as("%s", session.status()).isTrue();
        assertThat(replies).hasSize(1);
        var reply = replies.get(0).getResults(0);
        assertThat(reply.getId()).isEqualTo(7);
        if (reply.hasError()) {
            var error = reply.getError();
            boolean isOverMany = call.hasDeleteRange() || call.hasFlush();
            // DeleteRange and Flush are atomic only within a partition. This error says how many partitions are done,
            // and why one of the others failed.
            if (!isOverMany || !error.getReason().equals("OUTCOME_UNKNOWN")) {
                assertThat(Status.fromCodeValue(error.getCode()).getCode())
                        .as("%s: %s", call.getRequestCase(), error.getMessage())
                        .isNotIn(NOT_THE_CLIENTS_FAULT);
                assertThat(error.getReason()).isNotIn("", "MALFORMED_OPERATION");
                assertThat(open.partitions.contents())
                        .as("%s rejected, %s, and did it nevertheless", call.getRequestCase(), error.getMessage())
                        .isEqualTo(before);
            }
        } else {
            assertThat(reply.getResponseCase().name())
                    .isEqualTo(call.getRequestCase().name());
        }
        Statistics.label("responses")
                .collect(reply.hasError() ? "error" : "response")
                .coverage(share -> {
                    share.check("response").percentage(percent -> percent > 5);
                    share.check("error").percentage(percent -> percent > 5);
                });
    }

    @Property(tries = 200, shrinking = ShrinkingMode.OFF, seed = "1")
    void aSessionMessageGetsOneResponsePerCallOrClosesTheSessionIfMalformed(@ForAll long seed)
            throws InvalidProtocolBufferException {
        var random = new Random(seed);
        var session = new Client("aitta.v1.Kv/Pipeline");
        int calls = 0;
        boolean isGarbage = false;
        for (int i = random.nextInt(4); i >= 0; i--) {
            var message = PipelineRequest.newBuilder();
            for (int j = random.nextInt(30); j > 0; j--) {
                message.addCalls(call(random, random.nextInt(40)));
            }
            byte[] bytes = message.build().toByteArray();
            if (random.nextInt(3) == 0) {
                bytes = RandomMessages.mutated(bytes, random);
            }
            if (bytes.length > 1 << 20) {
                continue;
            }
            session.send(bytes);
            try {
                calls += PipelineRequest.parseFrom(bytes).getCallsCount();
            } catch (InvalidProtocolBufferException garbage) {
                isGarbage = true;
                break;
            }
        }
        session.call.halfClose();
        if (isGarbage) {
            assertThat(session.status().getCode()).as("%s", session.status()).isEqualTo(Code.INVALID_ARGUMENT);
            assertBlamesClient("Pipeline", session);
        } else {
            assertThat(session.status().isOk()).as("%s", session.status()).isTrue();
            var codes = new ArrayList<Code>();
            int replies = 0;
            for (var response : session.received()) {
                replies += response.getResultsCount();
                response.getResultsList().stream()
                        .filter(reply -> reply.hasError())
                        .map(reply ->
                                Status.fromCodeValue(reply.getError().getCode()).getCode())
                        .forEach(codes::add);
            }
            assertThat(replies).isEqualTo(calls);
            assertThat(codes).doesNotContain(Code.INTERNAL, Code.UNAVAILABLE, Code.CANCELLED);
        }
        Statistics.label("sessions").collect(isGarbage ? "rejected" : "served").coverage(share -> {
            share.check("rejected").percentage(percent -> percent > 5);
            share.check("served").percentage(percent -> percent > 5);
        });
    }

    /** Creates a random call without a timeout, so that the default of the server applies. */
    private static PipelineCall call(Random random, long id) throws InvalidProtocolBufferException {
        return PipelineCall.parseFrom(
                        RandomMessages.of(PipelineCall.getDescriptor(), random).toByteArray())
                .toBuilder()
                .setId(id)
                .clearTimeoutMillis()
                .build();
    }

    // ---- frames

    @Property(tries = 250, shrinking = ShrinkingMode.OFF, seed = "1")
    void framesAreDecodedCorrectlyWhereverTheyAreSplit(@ForAll long seed, @ForAll boolean corrupt) throws Exception {
        var random = new Random(seed);
        var messages = new ArrayList<byte[]>();
        var frames = ByteString.emptyByteString();
        for (int i = random.nextInt(6); i > 0; i--) {
            byte[] message = new byte[random.nextInt(300)];
            random.nextBytes(message);
            messages.add(message);
            int length = message.length;
            frames = frames.concat(ByteString.fromArray(new byte[] {0, 0, 0, (byte) (length >> 8), (byte) length}))
                    .concat(ByteString.fromArray(message));
        }
        if (corrupt) {
            frames = ByteString.fromArray(RandomMessages.mutated(frames.toArray(), random));
        }
        var chunks = new ArrayList<ByteString>();
        for (var rest = frames; !rest.isEmpty(); ) {
            int chunk = Math.min(rest.size(), 1 + random.nextInt(random.nextBoolean() ? 6 : 400));
            chunks.add(rest.take(chunk));
            rest = rest.drop(chunk);
        }
        CompletionStage<List<byte[]>> split = Source.from(chunks)
                .via(new FrameSplitter(100_000, Duration.ofSeconds(1), false, Reservation.NONE, consumed -> {}))
                .runWith(Sink.seq(), open.system);
        var result = split.toCompletableFuture()
                .<Object>thenApply(found -> found)
                .exceptionally(failure -> failure instanceof CompletionException ? failure.getCause() : failure)
                .get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
        if (corrupt) {
            assertThat(result).isInstanceOfAny(List.class, ApiException.class);
        } else {
            assertThat(result).usingRecursiveComparison().isEqualTo(messages);
        }
    }

    /** A client with one stream that sends and receives raw bytes. */
    private static final class Client extends ClientCall.Listener<byte[]> {
        final ClientCall<byte[], byte[]> call;
        private final LinkedBlockingQueue<byte[]> messages = new LinkedBlockingQueue<>();
        final CompletableFuture<Status> ended = new CompletableFuture<>();
        volatile int replies;
        volatile Metadata trailers = new Metadata();

        Client(String method) {
            call = open.channel.newCall(
                    WireTest.bytes(method).toBuilder()
                            .setType(io.grpc.MethodDescriptor.MethodType.BIDI_STREAMING)
                            .build(),
                    CallOptions.DEFAULT);
            call.start(this, new Metadata());
            call.request(Integer.MAX_VALUE);
        }

        void send(byte[] message) {
            call.sendMessage(message);
        }

        Status status() {
            return ended.orTimeout(TIMEOUT_SECONDS, TimeUnit.SECONDS).join();
        }

        List<PipelineResponse> pipelineResponses(int count) throws InvalidProtocolBufferException {
            var responses = new ArrayList<PipelineResponse>();
            while (responses.size() < count) {
                try {
                    byte[] message = messages.poll(TIMEOUT_SECONDS, TimeUnit.SECONDS);
                    assertThat(message).as("a response; the session: %s", ended).isNotNull();
                    responses.add(PipelineResponse.parseFrom(message));
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    throw new AssertionError(e);
                }
            }
            return responses;
        }

        List<PipelineResponse> received() throws InvalidProtocolBufferException {
            return pipelineResponses(messages.size());
        }

        @Override
        public void onMessage(byte[] message) {
            replies++;
            messages.add(message);
        }

        @Override
        public void onClose(Status status, Metadata last) {
            trailers = last;
            ended.complete(status);
        }
    }
}
