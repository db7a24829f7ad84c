package io.aitta.tools.transfer.redis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.keys.ExactContent;
import io.aitta.tools.transfer.ClusterClock;
import io.aitta.tools.transfer.redis.Comparison.Result;
import io.aitta.tools.transfer.redis.RedisExporter.Check;
import io.aitta.tools.transfer.redis.RedisExporter.Mode;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.IntConsumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Comparisons during which the keys change. The test takes the place of the follower and of the writers. */
@Tag("slow")
class ComparisonTest extends SingleNodeFixture {
    private final RespClient table = new RespClient(aitta.redisAddress());
    private final Map<String, String> differences = new TreeMap<>();
    private final List<String> warnings = new ArrayList<>();

    @TempDir
    private Path directory;

    private RealRedis server;
    private RespClient redis;

    @BeforeEach
    void start() throws IOException {
        server = RealRedis.Current.VALKEY.start(directory);
        redis = server.client();
    }

    @AfterEach
    void stop() {
        table.close();
        if (server != null) {
            server.close();
        }
    }

    @Test
    void aKeyThatArrivesLateIsEqualAndOneThatAlwaysChangesIsNotJudged() throws IOException {
        table.call("MSET", "late", "v", "lost", "v", "hot", "0");

        var result = compare(address(server), look -> {
            redis.call("SET", "hot", (String) table.call("GET", "hot"));
            table.call("INCR", "hot");
            if (look == 4) {
                redis.call("SET", "late", "v");
            }
        });

        assertThat(result).isEqualTo(new Result(3, 1, 1));
        assertThat(differences).isEqualTo(Map.of("lost", "is only in the table"));
    }

    @Test
    void aKeyThatNoTableCanHaveDoesNotHideTheOtherKeys() throws IOException {
        table.call("SET", "equal", "v");
        redis.call("MSET", "equal", "v", "k".repeat(100_000), "v", "", "v");

        assertThat(compare(address(server), look -> {})).isEqualTo(new Result(3, 2, 0));
        assertThat(differences.values()).containsOnly("is only in Redis");
    }

    @Test
    void beforeRedis7OnlyThePresenceOfAnExpiryTimeIsCompared() throws IOException {
        try (var old = RealRedis.Current.VALKEY.start(directory, "--rename-command", "PEXPIRETIME", "other")) {
            table.call("SET", "later", "v", "EX", "3600");
            old.client().call("SET", "later", "v", "EX", "3000");
            table.call("SET", "persistent", "v");
            old.client().call("SET", "persistent", "v", "EX", "3000");

            compare(address(old), look -> {});

            assertThat(differences).isEqualTo(Map.of("persistent", "has different expiry times"));
        }
    }

    @Test
    void anExportRejectsAServerWhoseClockDiffersFromTheClusters() throws IOException {
        var clock = new ClusterClock(aitta.client());
        try (var database = new RedisDatabase(address(server), System::nanoTime)) {
            database.checkClock(clock);
            for (long error : new long[] {-7_200_000, 7_200_000}) {
                assertThatThrownBy(() -> database.checkClock(() -> clock.getAsLong() + error))
                        .hasMessageContaining("keys would expire at wrong times");
            }
        }
    }

    @Test
    void aRepairThatAClientKeepsUndoingFailsUntilTheClientHasStopped() throws IOException {
        table.call("SET", "key", "v");
        export(Mode.FOLLOW, Check.COMPARE, () -> {});

        assertThatThrownBy(() -> export(Mode.FINISH, Check.REPAIR, () -> redis.call("SET", "key", "foreign")))
                .hasMessageContaining("Stop the clients that write to Redis, and run '--finish --repair' again");
        redis.call("SET", "k".repeat(100_000), "too long for a table");
        export(Mode.FINISH, Check.REPAIR, () -> {});

        assertThat(redis.call("GET", "key")).isEqualTo("v");
        assertThat(redis.call("DBSIZE")).isEqualTo(1L);
    }

    @Test
    void finishFailsOnAKeyThatAClientKeepsWritingInRedis() throws IOException {
        export(Mode.FOLLOW, Check.COMPARE, () -> {});

        assertThatThrownBy(() -> export(Mode.FINISH, Check.COMPARE, () -> redis.call("INCR", "foreign")))
                .hasMessageContainingAll("1 keys keep changing in Redis", "run '--finish --repair' again");
    }

    @Test
    void aRestartThatHidesAnEvictionForcesAComparisonUnlessAFollowHasRepairedAllKeys() throws IOException {
        table.call("MSET", "evicted", "v", "cold", "v");
        table.call("RPUSH", "hot", "a");
        export(Mode.FOLLOW, Check.COMPARE, () -> {});
        redis.call("DEL", "evicted", "hot");
        redis.call("SAVE");
        server.close();
        start();

        assertThatThrownBy(() -> export(Mode.FINISH, Check.SKIP, () -> {})).hasMessageContaining("2 of 3 keys differ");
        assertThat(warnings).singleElement().asString().contains("has restarted", "'--follow --resume --repair'");
        export(Mode.FOLLOW, Check.REPAIR, () -> table.call("RPUSH", "hot", "b"));
        redis.call("CONFIG", "RESETSTAT");
        export(Mode.FINISH, Check.SKIP, () -> {});

        assertThat((String) redis.call("INFO", "commandstats")).doesNotContain("cmdstat_scan");
        assertThat(ExactContent.of(redis)).hasSize(3).isEqualTo(ExactContent.of(table));
    }

    private static RedisAddress address(RealRedis of) {
        return RedisAddress.parse("redis://127.0.0.1:" + of.address().getPort(), null, null);
    }

    /** @param beforeLook gets the number of each further look, from 1 */
    private Result compare(RedisAddress address, IntConsumer beforeLook) throws IOException {
        return Comparison.run(
                aitta.client().table("default"),
                new ClusterClock(aitta.client()),
                address,
                0,
                new Comparison.Listener() {
                    private int looks;

                    @Override
                    public void compared(long keys) {}

                    @Override
                    public void awaitFollower() {
                        beforeLook.accept(++looks);
                    }

                    @Override
                    public void differ(Map<ByteString, String> found) {
                        found.forEach((key, how) -> differences.put(key.toStringUtf8(), how));
                    }
                });
    }

    /** Runs an export without pauses. A {@link Mode#FOLLOW} is stopped after its first round, or its comparison. */
    private void export(Mode mode, Check check, Runnable afterRound) throws IOException {
        var exporter = new RedisExporter[1];
        var listener = new RedisExporter.Listener() {
            @Override
            public void copied(long rows, long bytes) {}

            @Override
            public void followed(long rows, String lag) {
                afterRound.run();
                if (mode == Mode.FOLLOW && check != Check.REPAIR) {
                    exporter[0].stop();
                }
            }

            @Override
            public void differs(ByteString key, String how) {}

            @Override
            public void warn(String sentence) {
                warnings.add(sentence);
                if (sentence.contains("keys differ")) {
                    exporter[0].stop();
                }
            }
        };
        var host = new SimulatedExportHost(() -> {}, () -> false);
        exporter[0] =
                new RedisExporter(aitta.client(), "default", Duration.ofSeconds(30), address(server), listener, host);
        exporter[0].run(mode, true, check);
    }
}
