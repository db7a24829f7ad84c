package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.Eventually;
import io.aitta.api.OpenServer;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.proto.v1.PipelineResult;
import io.aitta.proto.v1.SetRequest;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Tests streaming sessions over a real connection. Fake partitions behind the server give the responses that a test
 * needs.
 */
@Timeout(60)
class PipelineTest {
    private static final int CAPACITY = 6;
    private static final LimitSettings LIMITS =
            new LimitSettings(1024, 524_288, 100, 1 << 20, 64, 64 << 20, 2, 2, CAPACITY);

    private final OpenServer open = new OpenServer(OpenServer.GRPC, LIMITS);
    private final List<CompletableFuture<WriteReply>> held = new CopyOnWriteArrayList<>();

    @AfterEach
    void close() throws Exception {
        held.forEach(write -> write.complete(new WriteReply.Unknown("the test is over")));
        open.close();
    }

    @Test
    void eachCallGetsAResponseWithItsId() {
        var session = new Session();
        session.send(set(7, "a"), set(8, "b"));
        assertThat(session.responses(2)).extracting(PipelineResult::getId).containsExactlyInAnyOrder(7L, 8L);
        session.send(get(9, "a"), get(10, "none"));
        var responses = session.responses(4);
        assertThat(responses.get(2).getGet().getValue().toStringUtf8()).isEqualTo("value of a");
        assertThat(responses.get(3).getGet().getFound()).isFalse();
    }

    @Test
    void aSingleCallDoesNotWaitForOthers() {
        var session = new Session();
        holdWrites();
        session.send(set(1, "slow"));
        Eventually.holds(() -> assertThat(held).hasSize(1));
        session.send(get(2, "a"));
        assertThat(session.responses(1)).extracting(PipelineResult::getId).containsExactly(2L);
    }

    @Test
    void responsesThatAreReadyTogetherAreSentTogether() {
        var session = new Session();
        session.send(get(1, "a"), get(2, "b"), get(3, "c"), get(4, "d"));
        session.responses(4);
        assertThat(session.messages).hasSize(1);
    }

    @Test
    void writesOfAKeyKeepTheirOrder() {
        var session = new Session();
        for (int i = 0; i < 20; i++) {
            session.send(set(2 * i + 1, "{k}", "first " + i), set(2 * i + 2, "{k}", "second " + i));
        }
        session.responses(40);
        assertThat(open.partitions.writes)
                .extracting(write -> write.operation().getSet().getValue().toStringUtf8())
                .containsExactlyElementsOf(IntStream.range(0, 20)
                        .boxed()
                        .flatMap(i -> List.of("first " + i, "second " + i).stream())
                        .toList());
    }

    @Test
    void anErrorAffectsOnlyItsOwnCall() {
        var session = new Session();
        session.send(
                set(1, "a"),
                set(2, ""),
                call(3).setGet(GetRequest.newBuilder().setTable("nope").setKey(utf8("a")))
                        .build(),
                get(4, "a"));
        var responses = session.responses(4);
        assertThat(errorOf(2, responses)).isEqualTo("EMPTY_KEY");
        assertThat(errorOf(3, responses)).isEqualTo("TABLE_NOT_FOUND");
        assertThat(respond(1, responses).hasSet()).isTrue();
        assertThat(respond(4, responses).hasGet()).isTrue();
    }

    @Test
    void anErrorIsTheSameAsForAUnaryCall() {
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(new WriteReply.Unknown("the node was lost"));
        var session = new Session();
        session.send(set(1, "a"));
        var error = session.responses(1).get(0).getError();
        assertThat(error.getReason()).isEqualTo("OUTCOME_UNKNOWN");
        assertThat(error.getCode()).isEqualTo(Status.Code.UNKNOWN.value());
        assertThat(error.getMessage()).isEqualTo("the node was lost");
        assertThat(error.hasRetryMillis()).isFalse();
    }

    @Test
    void aCallWithABadIdOrNoRequestIsRejectedWithoutAffectingOtherCalls() {
        holdWrites();
        var session = new Session();
        session.send(set(5, "a"));
        Eventually.holds(() -> assertThat(held).hasSize(1));
        session.send(get(0, "a"), get(5, "a"), call(6).build(), get(7, "a"));
        var responses = session.responses(4);
        assertThat(responses.stream()
                        .filter(PipelineResult::hasError)
                        .map(response -> response.getError().getReason()))
                .containsExactly("BAD_PIPELINE_CALL", "BAD_PIPELINE_CALL", "BAD_PIPELINE_CALL");
        assertThat(respond(7, responses).hasGet()).isTrue();
        // The rejected duplicate did not free the id 5. Only the response to the first call does.
        held.get(0).complete(new WriteReply.Unknown("lost"));
        session.responses(5);
        session.send(get(5, "a"));
        assertThat(session.responses(6).get(5).hasGet()).isTrue();
    }

    @Test
    void aCallHasADeadlineOfItsOwn() {
        var session = new Session();
        long before = System.nanoTime();
        session.send(
                set(1, "a"), set(2, "b").toBuilder().setTimeoutMillis(20_000).build());
        session.responses(2);
        long after = System.nanoTime();
        var limits = Map.of("a", 5L, "b", 20L);
        assertThat(open.partitions.writes).hasSize(2).allSatisfy(write -> {
            String key = write.operation().getSet().getKey().toStringUtf8();
            long limit = TimeUnit.SECONDS.toNanos(limits.get(key));
            assertThat(write.deadlineNanos() - before).isGreaterThanOrEqualTo(limit);
            assertThat(write.deadlineNanos() - after).isLessThanOrEqualTo(limit);
        });
    }

    @Test
    void aSessionAtItsCallLimitIsNotReadFromUntilACallCompletes() {
        holdWrites();
        var session = new Session();
        for (int i = 1; i <= 3; i++) {
            session.send(set(3 * i, "a" + i), set(3 * i + 1, "b" + i), set(3 * i + 2, "c" + i));
        }
        Eventually.holds(() -> assertThat(held).hasSize(CAPACITY));
        settle();
        assertThat(held).hasSize(CAPACITY);
        held.get(0).complete(new WriteReply.Unknown("lost"));
        Eventually.holds(() -> assertThat(held).hasSize(CAPACITY + 1));
        completeAll(9);
        session.responses(9);
    }

    @Test
    void aClientThatDoesNotReadItsResponsesIsNotReadFrom() {
        var large = GetOutcome.newBuilder();
        large.getValueBuilder()
                .setValue(ByteString.copyFrom(new byte[200 << 10]))
                .setVersion(1);
        open.partitions.onRead = (partition, keys) -> CompletableFuture.completedFuture(
                new GetReply.Found(Collections.nCopies(keys.size(), large.build()), 0));
        var session = new Session(0);
        int calls = 300;
        for (int i = 1; i <= calls; i++) {
            session.send(get(i, "a" + i));
        }
        Eventually.holds(() -> assertThat(open.partitions.reads.size()).isGreaterThanOrEqualTo(CAPACITY));
        settle();
        int read = open.partitions.reads.size();
        assertThat(read).as("of 60 MB of responses").isLessThan(calls / 3);
        session.call.request(Integer.MAX_VALUE);
        assertThat(session.responses(calls)).hasSize(calls);
    }

    @Test
    void callsAboveTheInFlightLimitAreRejectedOneByOne() throws Exception {
        try (var small = new OpenServer(
                OpenServer.GRPC, new LimitSettings(1024, 524_288, 100, 1 << 20, 2, 64 << 20, 2, 2, 10))) {
            var write = new CompletableFuture<WriteReply>();
            small.partitions.onWrite = (partition, operation) -> write;
            var session = new Session(small, 100);
            session.send(set(1, "a"), set(2, "b"), set(3, "c"));
            var responses = session.responses(1);
            assertThat(errorOf(3, responses)).isEqualTo("OVERLOADED");
            assertThat(responses.get(0).getError().getRetryMillis()).isPositive();
            write.complete(new WriteReply.Unknown("lost"));
            session.responses(3);
            session.send(get(4, "a"));
            assertThat(session.responses(4).get(3).hasGet())
                    .as("places are given back")
                    .isTrue();
        }
    }

    @Test
    void sessionsAboveTheLimitAreRejectedUntilOneCloses() {
        var first = new Session();
        var second = new Session();
        first.send(get(1, "a"));
        second.send(get(1, "a"));
        first.responses(1);
        second.responses(1);
        var third = new Session();
        third.send(get(1, "a"));
        assertThat(third.end().getCode()).isEqualTo(Status.Code.RESOURCE_EXHAUSTED);
        first.call.cancel("enough", null);
        Eventually.holds(() -> {
            var next = new Session();
            next.send(get(1, "a"));
            next.responses(1);
            next.call.cancel("enough", null);
        });
    }

    @Test
    void aClientThatHalfClosesGetsItsResponsesAndStatusOk() {
        holdWrites();
        var session = new Session();
        session.send(set(1, "a"));
        session.call.halfClose();
        Eventually.holds(() -> assertThat(held).hasSize(1));
        held.get(0).complete(new WriteReply.Unknown("lost"));
        assertThat(session.end().getCode()).isEqualTo(Status.Code.OK);
        assertThat(session.responses(1)).hasSize(1);
    }

    @Test
    void callsOfADisconnectedClientCompleteAndReleaseTheirPermits() throws Exception {
        try (var small = new OpenServer(
                OpenServer.GRPC, new LimitSettings(1024, 524_288, 100, 1 << 20, 2, 64 << 20, 2, 2, 10))) {
            var writes = new ConcurrentLinkedQueue<CompletableFuture<WriteReply>>();
            small.partitions.onWrite = (partition, operation) -> {
                var write = new CompletableFuture<WriteReply>();
                writes.add(write);
                return write;
            };
            var gone = new Session(small, 100);
            gone.send(set(1, "a"), set(2, "b"));
            Eventually.holds(() -> assertThat(writes).hasSize(2));
            gone.call.cancel("gone", null);
            gone.end();
            var other = new Session(small, 100);
            other.send(get(1, "a"));
            assertThat(errorOf(1, other.responses(1))).isEqualTo("OVERLOADED");
            writes.forEach(write -> write.complete(new WriteReply.Unknown("lost")));
            other.send(get(2, "a"));
            assertThat(other.responses(2).get(1).hasGet()).isTrue();
        }
    }

    @Test
    void aStoppingNodeCompletesStartedCallsAndRejectsTheRest() {
        holdWrites();
        var session = new Session();
        session.send(set(1, "a"));
        Eventually.holds(() -> assertThat(held).hasSize(1));
        var closed = open.server.close(Duration.ofSeconds(20)).toCompletableFuture();
        session.send(set(2, "b"));
        assertThat(errorOf(2, session.responses(1))).isEqualTo("STOPPING");
        assertThat(session.ended).isNotDone();
        held.get(0).complete(new WriteReply.Unknown("lost"));
        assertThat(session.end().getCode()).isEqualTo(Status.Code.UNAVAILABLE);
        assertThat(session.responses(2)).hasSize(2);
        assertThat(closed).succeedsWithin(Duration.ofSeconds(15));
    }

    @Test
    void garbageClosesItsSessionAndNoOther() {
        var random = new Random(11);
        var other = new Session();
        other.send(get(1, "a"));
        other.responses(1);
        for (int i = 0; i < 60; i++) {
            byte[] message = set(1, "key").toByteArray();
            var garbage = new byte[random.nextInt(1, 400)];
            random.nextBytes(garbage);
            if (i % 2 == 0) {
                // A valid message in which one byte is replaced by a random one.
                garbage = PipelineRequest.newBuilder()
                        .addCalls(set(1, "key"))
                        .addCalls(get(2, "key"))
                        .build()
                        .toByteArray();
                garbage[random.nextInt(garbage.length)] = (byte) random.nextInt();
            } else {
                garbage[0] = 0x07;
            }
            var session = new Raw(garbage);
            Status status = session.end();
            assertThat(status.getCode())
                    .as("%s of %d bytes", status, message.length)
                    .isIn(Status.Code.OK, Status.Code.INVALID_ARGUMENT);
            if (i % 2 == 1) {
                assertThat(status.getCode()).isEqualTo(Status.Code.INVALID_ARGUMENT);
            }
        }
        other.send(get(2, "a"));
        assertThat(other.responses(2)).hasSize(2);
    }

    @Test
    void aMessageOfVeryManyCallsIsExecutedIncrementally() {
        var session = new Session();
        int calls = 20_000;
        session.send(
                LongStream.rangeClosed(1, calls).mapToObj(id -> get(id, "a")).toArray(PipelineCall[]::new));
        assertThat(session.responses(calls)).extracting(PipelineResult::getId).doesNotHaveDuplicates();
    }

    @Test
    void everyKindOfRequestIsRecognized() {
        var session = new Session();
        long id = 0;
        for (var kind : PipelineCall.getDescriptor().getOneofs().get(0).getFields()) {
            var call = PipelineCall.newBuilder().setId(++id);
            session.send(
                    call.setField(kind, call.newBuilderForField(kind).build()).build());
        }
        assertThat(session.responses((int) id))
                .noneMatch(response -> response.getError().getReason().equals("BAD_PIPELINE_CALL"));
    }

    @Test
    void callsWithManyKeysAreSupported() {
        var session = new Session();
        session.send(call(1).setMultiSet(MultiSetRequest.newBuilder()
                        .setTable("default")
                        .addEntries(io.aitta.proto.v1.KeyValue.newBuilder()
                                .setKey(utf8("a"))
                                .setValue(utf8("1"))))
                .build());
        assertThat(session.responses(1).get(0).getMultiSet().getWritesCount()).isEqualTo(1);
    }

    private void holdWrites() {
        open.partitions.onWrite = (partition, operation) -> {
            var write = new CompletableFuture<WriteReply>();
            held.add(write);
            return write;
        };
    }

    private void completeAll(int expected) {
        Eventually.holds(() -> {
            held.forEach(write -> write.complete(new WriteReply.Unknown("lost")));
            assertThat(held).hasSize(expected);
        });
        held.forEach(write -> write.complete(new WriteReply.Unknown("lost")));
    }

    /**
     * Sends requests over the same connection and waits for the responses, so that everything sent before has arrived.
     */
    private void settle() {
        for (int i = 0; i < 5; i++) {
            KvGrpc.newBlockingStub(open.channel)
                    .get(GetRequest.newBuilder()
                            .setTable("default")
                            .setKey(utf8("settle"))
                            .build());
        }
    }

    private static PipelineCall.Builder call(long id) {
        return PipelineCall.newBuilder().setId(id);
    }

    private static PipelineCall get(long id, String key) {
        return call(id).setGet(GetRequest.newBuilder().setTable("default").setKey(utf8(key)))
                .build();
    }

    private static PipelineCall set(long id, String key) {
        return set(id, key, "value of " + key);
    }

    private static PipelineCall set(long id, String key, String value) {
        return call(id).setSet(SetRequest.newBuilder()
                        .setTable("default")
                        .setKey(utf8(key))
                        .setValue(utf8(value)))
                .build();
    }

    private static PipelineResult respond(long id, List<PipelineResult> responses) {
        return responses.stream()
                .filter(response -> response.getId() == id)
                .findFirst()
                .orElseThrow();
    }

    private static String errorOf(long id, List<PipelineResult> responses) {
        return respond(id, responses).getError().getReason();
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }

    /** One session, seen from the client. */
    private final class Session extends ClientCall.Listener<PipelineResponse> {
        final ClientCall<PipelineRequest, PipelineResponse> call;
        final List<PipelineResponse> messages = new CopyOnWriteArrayList<>();
        final CompletableFuture<Status> ended = new CompletableFuture<>();

        Session() {
            this(open, Integer.MAX_VALUE);
        }

        Session(int messages) {
            this(open, messages);
        }

        Session(OpenServer server, int messages) {
            call = server.channel.newCall(KvGrpc.getPipelineMethod(), CallOptions.DEFAULT);
            call.start(this, new Metadata());
            if (messages > 0) {
                call.request(messages);
            }
        }

        void send(PipelineCall... calls) {
            call.sendMessage(
                    PipelineRequest.newBuilder().addAllCalls(List.of(calls)).build());
        }

        /** Waits until {@code count} responses have arrived and returns them. Fails if there are more. */
        List<PipelineResult> responses(int count) {
            List<PipelineResult> responses = new ArrayList<>();
            Eventually.holds(() -> {
                responses.clear();
                messages.forEach(message -> responses.addAll(message.getResultsList()));
                assertThat(responses.size())
                        .as("responses; the session: %s", ended)
                        .isGreaterThanOrEqualTo(count);
            });
            assertThat(responses).hasSize(count);
            return responses;
        }

        Status end() {
            return ended.orTimeout(20, TimeUnit.SECONDS).join();
        }

        @Override
        public void onMessage(PipelineResponse message) {
            messages.add(message);
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            ended.complete(status);
        }
    }

    /** A session that sends these bytes as its only message. */
    private final class Raw extends ClientCall.Listener<byte[]> {
        private final CompletableFuture<Status> ended = new CompletableFuture<>();

        Raw(byte[] message) {
            var call = open.channel.newCall(
                    MethodDescriptor.newBuilder(Bytes.INSTANCE, Bytes.INSTANCE)
                            .setFullMethodName(KvGrpc.getPipelineMethod().getFullMethodName())
                            .setType(MethodDescriptor.MethodType.BIDI_STREAMING)
                            .build(),
                    CallOptions.DEFAULT);
            call.start(this, new Metadata());
            call.request(Integer.MAX_VALUE);
            call.sendMessage(message);
            call.halfClose();
        }

        Status end() {
            return ended.orTimeout(20, TimeUnit.SECONDS).join();
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            ended.complete(status);
        }
    }

    private enum Bytes implements MethodDescriptor.Marshaller<byte[]> {
        INSTANCE;

        @Override
        public InputStream stream(byte[] bytes) {
            return new ByteArrayInputStream(bytes);
        }

        @Override
        public byte[] parse(InputStream stream) {
            try {
                return stream.readAllBytes();
            } catch (IOException impossible) {
                throw new UncheckedIOException(impossible);
            }
        }
    }
}
