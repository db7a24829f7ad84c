package io.aitta.api;

import static io.aitta.api.Requests.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.AittaTable;
import io.aitta.client.ChangeFeed;
import io.aitta.client.Consistency;
import io.aitta.client.ReadOutcome;
import io.aitta.client.WatchTarget;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.CompareReplicasRequest;
import io.aitta.proto.v1.ComparisonResult;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.proto.v1.PipelineResult;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.Session;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.redis.port.RespClient;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.stub.StreamObserver;
import java.util.HashMap;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import java.util.function.IntConsumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What clients see while a real table splits. The gRPC stubs and the Redis connection never retry. */
@Timeout(60)
@Tag("slow")
class SplitClientsTest extends SingleNodeFixture {
    private static final int KEYS = 32;
    private static final int PARTITIONS = 16;

    private final ManagedChannel channel =
            ManagedChannelBuilder.forTarget(endpoints()).usePlaintext().build();
    private AittaTable table;

    @BeforeEach
    void createTable() {
        table = createTable("t", 1);
        table.get("ready").await();
    }

    @AfterEach
    void close() {
        channel.shutdownNow();
    }

    /** Runs rounds, counted from 1, before, during and after the splits. Returns their number. */
    private static int whileSplitting(IntConsumer round) {
        int rounds = 1;
        round.accept(rounds);
        var splits = CompletableFuture.runAsync(() -> splitTable("t", PARTITIONS));
        while (!splits.isDone()) {
            round.accept(++rounds);
        }
        splits.join();
        round.accept(++rounds);
        return rounds;
    }

    @Test
    void pipelinedWritesKeepTheirOrderAndWatchesSeeEachOnce() {
        var results = new Results();
        var pipeline = KvGrpc.newStub(channel).pipeline(results);
        try (var live = table.watch(WatchTarget.table())) {
            live.standing().toCompletableFuture().join();
            var before = live.token();
            int rounds = whileSplitting(round -> {
                results.window.acquireUninterruptibly(KEYS);
                var batch = PipelineRequest.newBuilder();
                for (int key = 0; key < KEYS; key++) {
                    batch.addCallsBuilder()
                            .setId((long) round * KEYS + key)
                            .setIncrement(Requests.increment("k" + key, 1).setTable("t"));
                }
                pipeline.onNext(batch.build());
            });
            Await.until("all calls have results", () -> results.all.size() == rounds * KEYS);
            assertThat(results.all)
                    .filteredOn(result -> result.getIncrement().getValue() != result.getId() / KEYS)
                    .isEmpty();
            assertCounts(live, rounds * KEYS);
            try (var resumed = table.watch(WatchTarget.table(), before);
                    var ofKey = table.watch(WatchTarget.key("k1"), before)) {
                assertCounts(resumed, rounds * KEYS);
                assertCounts(ofKey, rounds);
            }
            table.flush().await();
            assertThat(Stream.generate(live::take).limit(PARTITIONS))
                    .filteredOn(removal -> removal.affects(utf8("k1")))
                    .hasSize(1);
        }
    }

    private static void assertCounts(ChangeFeed feed, int changes) {
        var counts = new HashMap<ByteString, Integer>();
        Stream.generate(feed::take)
                .limit(changes)
                .forEach(change -> assertThat(change.value().toStringUtf8())
                        .isEqualTo(counts.merge(change.key(), 1, Integer::sum).toString()));
    }

    @Test
    void aRedisPipelineSeesItsCommandsInOrder() {
        try (var redis = new RespClient(aitta.redisAddress());
                var watching = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", "t");
            watching.call("SELECT", "t");
            watching.call("WATCH", "a");
            whileSplitting(round -> {
                redis.send("FLUSHDB");
                for (int key = 0; key < KEYS; key++) {
                    redis.write("INCR #\r\nMULTI\r\nINCR #\r\nEXEC\r\nMSET x# 1 y# 2\r\nMGET # x# y#\r\n"
                            .replace("#", "k" + key));
                }
                assertThat(redis.reply()).isEqualTo("OK");
                for (int key = 0; key < KEYS; key++) {
                    assertThat(Stream.generate(redis::reply).limit(6).toList())
                            .hasToString("[1, OK, QUEUED, [2], OK, [2, 1, 2]]");
                }
            });
            // The new partition cannot know whether the missing key has existed meanwhile. The retry commits.
            watching.write("MULTI\r\nINCR a\r\nEXEC\r\nWATCH a\r\nMULTI\r\nINCR a\r\nEXEC\r\n");
            assertThat(Stream.generate(watching::reply).limit(7).toList())
                    .hasToString("[OK, QUEUED, null, OK, OK, QUEUED, [1]]");
        }
    }

    @Test
    void sessionsMoveWithTheKeysInASplit() {
        var kv = KvGrpc.newBlockingStub(channel);
        var increment = Requests.increment("a", 1).setTable("t");
        increment
                .getHeaderBuilder()
                .setSession(
                        Session.newBuilder().setClientId(utf8("c".repeat(16))).setSequence(1));
        var keys = IntStream.range(0, KEYS).mapToObj(key -> "k" + key).toList();
        whileSplitting(round -> {
            assertThat(kv.increment(increment.build()).getValue())
                    .as("the same request again")
                    .isEqualTo(1);
            table.multiSet(keys.stream().collect(Collectors.toMap(key -> key, key -> "v" + round)))
                    .await();
            assertThat(table.withConsistency(Consistency.SESSION)
                            .multiGet(keys.toArray(String[]::new))
                            .await())
                    .extracting(read -> ((ReadOutcome.Found) read).value().utf8())
                    .containsOnly("v" + round);
        });
    }

    /** Each request is sent again in the next round, when its keys may be in other partitions. */
    @Test
    void aRetryIsAppliedOnceWhetherAPartitionOrTheCoordinatorGetsIt() {
        var kv = KvGrpc.newBlockingStub(channel);
        // The script declares only its first key.
        String script = "redis.call('incr', 'b') return redis.call('incr', KEYS[1])";
        int rounds = whileSplitting(round -> {
            for (int sequence = Math.max(1, round - 1); sequence <= round; sequence++) {
                var both = TransactionRequest.newBuilder().setTable("t").setHeader(session("t", sequence));
                Stream.of("c", "d")
                        .forEach(key -> both.addThenOperationsBuilder()
                                .getIncrementBuilder()
                                .setKey(utf8(key))
                                .setAmount(1));
                assertThat(kv.transaction(both.build()).getResultsList())
                        .extracting(result -> result.getNumber())
                        .containsExactly((long) sequence, (long) sequence);
                var eval = execute("eval", script, "1", "a").setHeader(session("s", sequence));
                assertThat(kv.execute(eval.build()).getReply().getInteger()).isEqualTo(sequence);
            }
            assertThat(table.execute("mget", "a", "b", "c", "d").await().getElementsList())
                    .extracting(value -> value.getText().toStringUtf8())
                    .containsOnly("" + round);
        });
        assertThat(table.withConsistency(Consistency.SESSION)
                        .get("b")
                        .await()
                        .orElseThrow()
                        .utf8())
                .isEqualTo("" + rounds);
    }

    private static RequestHeader.Builder session(String client, int sequence) {
        return RequestHeader.newBuilder()
                .setSession(Session.newBuilder()
                        .setClientId(utf8(client.repeat(16)))
                        .setSequence(sequence)
                        .setAcknowledgedBelow(Math.max(0, sequence - 1)));
    }

    private static ExecuteRequest.Builder execute(String... words) {
        var request = ExecuteRequest.newBuilder().setTable("t");
        Stream.of(words).forEach(word -> request.addArguments(utf8(word)));
        return request;
    }

    @Test
    void aStreamKeepsTheOrderOfTransactionsAndOtherWritesToTheirKeys() {
        var results = new Results();
        var pipeline = KvGrpc.newStub(channel).pipeline(results);
        int rounds = whileSplitting(round -> {
            results.window.acquireUninterruptibly(KEYS);
            var batch = PipelineRequest.newBuilder();
            for (int i = 0; i < KEYS; i++) {
                var call = batch.addCallsBuilder().setId((round - 1L) * KEYS + i + 1);
                if (i % 8 < 4) {
                    call.setIncrement(Requests.increment("a", 1).setTable("t"));
                } else {
                    var both = call.getTransactionBuilder().setTable("t");
                    Stream.of("b", "a")
                            .forEach(key -> both.addThenOperationsBuilder()
                                    .getIncrementBuilder()
                                    .setKey(utf8(key))
                                    .setAmount(1));
                }
            }
            pipeline.onNext(batch.build());
        });
        Await.until("all calls have results", () -> results.all.size() == rounds * KEYS);
        assertThat(results.all).allSatisfy(result -> {
            long ofA = result.hasTransaction()
                    ? result.getTransaction().getResults(1).getNumber()
                    : result.getIncrement().getValue();
            assertThat(ofA).isEqualTo(result.getId());
        });
    }

    @Test
    void theNewestChildCanBeCompared() {
        var admin = AdminGrpc.newBlockingStub(channel);
        whileSplitting(round -> {
            long partitions = admin.getTopology(GetTopologyRequest.getDefaultInstance()).getPartitionsList().stream()
                    .filter(partition -> partition.getTable().equals("t"))
                    .count();
            var compared = admin.compareReplicas(CompareReplicasRequest.newBuilder()
                    .setTable("t")
                    .setPartition((int) partitions - 1)
                    .build());
            assertThat(compared.getResult()).as("%s", compared).isEqualTo(ComparisonResult.COMPARISON_RESULT_EQUAL);
        });
    }

    private static final class Results implements StreamObserver<PipelineResponse> {
        final Semaphore window = new Semaphore(8 * KEYS);
        final Queue<PipelineResult> all = new ConcurrentLinkedQueue<>();

        @Override
        public void onNext(PipelineResponse response) {
            all.addAll(response.getResultsList());
            window.release(response.getResultsCount());
        }

        /** Unblocks the sender, which then misses results. */
        @Override
        public void onError(Throwable failure) {
            window.release(Integer.MAX_VALUE / 2);
        }

        @Override
        public void onCompleted() {}
    }
}
