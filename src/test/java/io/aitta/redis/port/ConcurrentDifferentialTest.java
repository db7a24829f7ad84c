package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.api.Eventually;
import io.aitta.api.FakeTopology;
import io.aitta.history.RedisHistory.Clocks;
import io.aitta.history.RedisWorkload;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.record.v1.WatchedKey;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The histories of a node and of a real Redis must satisfy the same sequential model. See {@link RedisWorkload}. */
class ConcurrentDifferentialTest extends RedisNodeFixture {
    private static final int CALLS = Integer.getInteger("aitta.redis.calls", 2_000);

    @Test
    void aSingleRedisCouldHaveProducedTheHistoryOfANode() {
        try (var workload = new RedisWorkload(number -> connect())) {
            runAndCheck(workload, Clocks.ONE, CALLS / 1_000);
        }
    }

    @Test
    @Tag("slow")
    void aSingleRedisCouldHaveProducedTheHistoryOfEightPartitions() {
        table = SplitRedis.create(aitta);
        try (var workload = new RedisWorkload(number -> connect())) {
            runAndCheck(workload, Clocks.PER_KEY, CALLS / 1_000);
        }
    }

    /** Redis 7.0 does not satisfy the model: its blocked clients pop the key that a transaction has filled first. */
    @Test
    @Tag("slow")
    void theModelAcceptsARealRedisWithoutNeedlessAborts(@TempDir Path directory) throws IOException {
        try (var redis = RealRedis.Current.REDIS_8.start(directory);
                var workload = new RedisWorkload(number -> new RespClient(redis.address()))) {
            runAndCheck(workload, Clocks.ONE, 0);
        }
    }

    @Test
    void aBlockedClientPopsItsFirstKeyEvenIfThatWasFilledLast() {
        assertThatTheFirstKeyIsPopped(this::connect);
    }

    @Test
    @Tag("slow")
    void aBlockedClientOfARealRedisPopsItsFirstKeyEvenIfThatWasFilledLast(@TempDir Path directory) throws IOException {
        try (var redis = RealRedis.Current.REDIS_8.start(directory)) {
            assertThatTheFirstKeyIsPopped(() -> new RespClient(redis.address()));
        }
    }

    private static void assertThatTheFirstKeyIsPopped(Supplier<RespClient> connect) {
        try (var observer = connect.get();
                var workload = new RedisWorkload(number -> connect.get())) {
            var popped = CompletableFuture.supplyAsync(() -> workload.call(0, List.of("BLPOP", "list1", "list2", "0")));
            Eventually.holds(() ->
                    assertThat(observer.call("INFO", "clients")).asString().contains("blocked_clients:1"));
            workload.execute(1, List.of(List.of("RPUSH", "list2", "2"), List.of("RPUSH", "list1", "1")));

            assertThat(popped.join()).isEqualTo(List.of("list1", "1"));
            assertThat(workload.check(Clocks.ONE)).isZero();
        }
    }

    private static void runAndCheck(RedisWorkload workload, Clocks clocks, int maxNeedlessAborts) {
        workload.runWhile(1, () -> workload.size() < CALLS);

        assertThat(workload.check(clocks)).isLessThanOrEqualTo(maxNeedlessAborts);
        assertThat(workload.transactions(true)).as("commits").isGreaterThan(CALLS / 100);
        assertThat(workload.transactions(false)).as("aborts").isPositive();
    }

    /** The planted bug: WATCH compares only versions, so it misses a key that was created and removed again. */
    @Test
    void theCheckerFindsAJobThatIsTakenTwice() throws Exception {
        try (var open = new OpenRedisServer(FakeTopology.of(1, "default", 1), PortSecurity.NONE, 10);
                var workload = new RedisWorkload(number -> open.client())) {
            open.partitions.onWrite = (partition, operation) -> {
                if (operation.getRedis().getWatchedList().stream().noneMatch(WatchedKey::hasRevision)) {
                    return null;
                }
                var lax = operation.toBuilder();
                lax.getRedisBuilder().getWatchedBuilderList().forEach(WatchedKey.Builder::clearRevision);
                return open.partitions.write(
                        partition, lax.build().toByteArray(), Acknowledgement.QUORUM, Long.MAX_VALUE);
            };
            workload.call(0, List.of("WATCH", "jobs"));
            workload.call(1, List.of("ZADD", "jobs", "7", "7"));
            workload.call(0, List.of("ZRANGE", "jobs", "0", "-1"));
            workload.call(1, List.of("ZREM", "jobs", "7"));
            assertThat(workload.check(Clocks.ONE)).isZero();

            workload.execute(0, List.of(List.of("ZREM", "jobs", "7")));

            assertThatThrownBy(() -> workload.check(Clocks.ONE))
                    .hasMessageStartingWith("no order explains the reply of connection 0 EXEC");
        }
    }

    @Test
    void theCheckerCountsAnAbortThatNoRecordedWriteExplains() {
        try (var workload = new RedisWorkload(number -> connect())) {
            workload.call(0, List.of("WATCH", "string1"));
            expect(send(client, "SET string1 1", "DEL string1"), "OK", "1");
            workload.execute(0, List.of(List.of("GET", "string1")));

            assertThat(workload.check(Clocks.ONE)).isEqualTo(1);
        }
    }
}
