package io.aitta.partition.replica.cold;

import static io.aitta.kv.Commands.command;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.kv.Commands;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.RowLayout;
import io.aitta.partition.replica.FakeStore;
import io.aitta.partition.replica.LiveGroup;
import io.aitta.partition.replica.LiveNode;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.scripts.Scripts;
import io.aitta.storage.rocksdb.Store;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * A real replica and store, whose disk counts as slow. The test plays the I/O threads. Rows that were written and flushed,
 * but never read, are in no cache.
 */
@Tag("slow")
class ColdReadsTest extends LiveGroup {
    /** A write that waits for the test is evaluated anyway after five seconds, which a busy machine may take. */
    private static final int ATTEMPTS = 5;

    /** About one block, so that loading one row does not load the others. */
    private static final String VALUE = "v".repeat(16_000);

    private final Queue<Runnable> ioTasks = new ConcurrentLinkedQueue<>();
    private LiveNode node;
    private ManualColdReads coldReads;

    @Override
    public ColdReads coldReads(Store store) {
        coldReads = new ManualColdReads(store, ioTasks::add);
        return coldReads;
    }

    @BeforeEach
    void startNode() {
        start(new NodeId("n1"));
        node = nodes.get(0);
    }

    @Test
    void otherConnectionsPassAColdWriteAndItsOwnConnectionDoesNot() {
        var keys = keys("k", 5 * ATTEMPTS);
        writeCold(keys.stream().map(key -> Commands.write("set", key, VALUE)).toList());
        await(send(1, Commands.write("set", "blind", 1)));
        assertThat(coldReads.prefetches()).as("the loads of a blind SET").isZero();

        for (int attempt = 1; ; attempt++) {
            await(send(2, Commands.write("set", "hot", 0)));
            var cold = send(1, Commands.write("append", keys.get(5 * attempt - 1), "!"));
            var behindCold = send(1, Commands.write("incr", "hot"));
            var passing = await(send(2, Commands.write("incr", "hot")));
            boolean hasWaited = !cold.isDone();
            var hotRead = await(read(FakeStore.gets("hot")));

            assertThat(loadUntil(cold).getRedis().getInteger()).isEqualTo(VALUE.length() + 1);
            long behind = loadUntil(behindCold).getRedis().getInteger();
            if (hasWaited || attempt == ATTEMPTS) {
                assertThat(passing.getRedis().getInteger()).isOne();
                assertThat(behind).isEqualTo(2);
                assertThat(hotRead.value(0)).isPresent();
                return;
            }
        }
    }

    @Test
    void theRowsOfACommandOrAPipelineAreReadConcurrently() {
        var keys = keys("k", 100);
        var fields = keys("f", 50);
        writeCold(List.of(
                Commands.write(arguments("mset", pairs(keys.subList(0, 50)))),
                Commands.write(arguments("mset", pairs(keys.subList(50, 100)))),
                Commands.write(arguments("hset", Stream.concat(Stream.of("hash"), pairs(fields))))));

        var mget = command(arguments("mget", keys.subList(0, 50).stream()));
        assertThat(Commands.texts(readConcurrently(List.of(Commands.read(mget))).get(0)))
                .hasSize(50)
                .containsOnly(VALUE);
        var hmget = command(arguments("hmget", Stream.concat(Stream.of("hash"), fields.stream())));
        assertThat(Commands.texts(
                        readConcurrently(List.of(Commands.read(hmget))).get(0)))
                .hasSize(50)
                .containsOnly(VALUE);
        assertThat(readConcurrently(FakeStore.gets(keys.subList(50, 100).toArray(String[]::new))))
                .hasSize(50);
    }

    @Test
    void aScriptRunsOnceAndHasItsUndeclaredKeysLoadedEvenIfItCatchesErrors() {
        var keys = keys("k", 20);
        writeCold(keys.stream().map(key -> Commands.write("set", key, VALUE)).toList());
        String source = """
                redis.call('incr', 'hot')
                local sum = 0
                for i = 0, 19 do
                    local isOk, length = pcall(redis.call, 'strlen', 'k' .. i)
                    sum = sum + (isOk and length or 0)
                end
                return sum""";
        var eval = command("evalsha", "sha", 0).toBuilder()
                .setScript(
                        Scripts.of(ByteString.copyFromUtf8(source)).toBuilder().setCallerMayWrite(true));

        var reply = loadUntil(send(1, Commands.write(Commands.request(eval.build()))));

        assertThat(reply.getRedis().getInteger()).isEqualTo(20L * VALUE.length());
        assertThat(coldReads.prefetches()).isPositive();
        assertThat(await(send(1, Commands.write("incr", "hot"))).getRedis().getInteger())
                .isEqualTo(2);
    }

    @Test
    void aWriteCompletesEvenIfItsRowsAreNeverLoaded() {
        var keys = keys("k", 20);
        writeCold(keys.stream().map(key -> Commands.write("set", key, VALUE)).toList());

        assertThat(await(send(1, Commands.write("del", "k7"))).getRedis().getInteger())
                .isOne();
        assertThat(coldReads.prefetches())
                .as("at most one for each deferral of its lane")
                .isBetween(1L, 2L);
    }

    @Test
    void expiredKeysAreLoadedBeforeTheyAreRemoved() {
        var keys = keys("k", 20);
        writeCold(keys.stream()
                .map(key -> Commands.write("set", key, VALUE, "px", 1))
                .toList());

        int removed = 0;
        for (int i = 0; i < 100 && removed < keys.size(); i++) {
            removed += loadUntil(send(0, Operations.removeExpired(100)))
                    .getRemoveExpired()
                    .getRemoved();
        }

        assertThat(removed).isEqualTo(keys.size());
        assertThat(coldReads.prefetches()).isPositive();
        assertThat(node.store.replica(P).rows().get(RowLayout.value(ByteString.copyFromUtf8("k3"))))
                .isNull();
    }

    /** Serves reads of 50 cold rows. One I/O thread reads a row itself, and hands the other 49 to further threads at once. */
    private List<RedisReply> readConcurrently(List<GetOperation> gets) {
        var response = read(gets);
        int mostTasks = 0;
        Await.until("the read is set aside", () -> !ioTasks.isEmpty());
        for (Runnable task; (task = ioTasks.poll()) != null; ) {
            task.run();
            mostTasks = Math.max(mostTasks, ioTasks.size());
        }
        assertThat(mostTasks).isEqualTo(49);
        return loadUntil(response).outcomes().stream().map(GetOutcome::getRedis).toList();
    }

    private void writeCold(List<byte[]> writes) {
        writes.forEach(write -> node.write(P, write));
        node.store.flush();
        node.write(P, Commands.write("set", "hot", 0));
        coldReads.slowDown();
    }

    private static List<String> keys(String prefix, int count) {
        return IntStream.range(0, count).mapToObj(i -> prefix + i).toList();
    }

    private static Stream<String> pairs(List<String> names) {
        return names.stream().flatMap(name -> Stream.of(name, VALUE));
    }

    private static Object[] arguments(String name, Stream<String> rest) {
        return Stream.concat(Stream.of(name), rest).toArray();
    }

    private CompletableFuture<Outcome> send(int connection, byte[] operation) {
        return node.router
                .writeAll(List.of(Write.toPartition(P, operation).from(connection)), Acknowledgement.QUORUM, deadline())
                .thenApply(responses -> ((WriteReply.Done) responses.get(0).reply()).decode())
                .toCompletableFuture();
    }

    private CompletableFuture<GetReply.Found> read(List<GetOperation> gets) {
        return node.router
                .get(P, gets, ReadLevel.STRONG, deadline())
                .thenApply(GetReply.Found.class::cast)
                .toCompletableFuture();
    }

    private static long deadline() {
        return System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
    }

    /** Loads nothing meanwhile. */
    private static <T> T await(CompletableFuture<T> response) {
        return response.orTimeout(40, TimeUnit.SECONDS).join();
    }

    private <T> T loadUntil(CompletableFuture<T> response) {
        Await.until("the response", () -> {
            for (Runnable task; (task = ioTasks.poll()) != null; ) {
                task.run();
            }
            return response.isDone();
        });
        return response.join();
    }
}
