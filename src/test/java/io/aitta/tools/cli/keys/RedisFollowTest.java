package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.ChildJvm;
import io.aitta.SingleNodeFixture;
import io.aitta.redis.port.RealRedis;
import io.aitta.tools.cli.Aitta;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Follows a real Redis with an importer in its own process, which can be killed. */
@Tag("slow")
@Timeout(120)
class RedisFollowTest extends SingleNodeFixture {
    private static final List<String> LOAD = List.of(
            "INCR counter",
            "SET s# v EX 3600",
            "SET brief# v PX 5",
            "MULTI;RPUSH queue # #;LPOP queue;HINCRBYFLOAT h f 0.5;EXEC",
            "SADD pool a# b#;SPOP pool;ZINCRBY z 1.5 m;EXPIRE z 7200",
            "EVAL redis.call('append','log',math.random(9))redis.call('incr','calls') 0",
            "XADD jobs MAXLEN ~ 50 LIMIT 200 * n #;XREADGROUP GROUP workers ann COUNT 1 STREAMS jobs >",
            "SELECT 2;INCR other;SELECT 0");

    @TempDir
    private Path directory;

    @Test
    void bothSidesAreEqualAfterTheImporterWasKilledUnderLoad() throws Exception {
        try (var server = new RealRedis(directory);
                var redis = new EveryType(server.address());
                var copy = new EveryType(aitta.redisAddress())) {
            redis.run("CONFIG SET repl-diskless-sync-delay 0 repl-backlog-size 64mb");
            redis.fill();
            redis.run("XGROUP CREATE jobs workers $ MKSTREAM");
            String command = "import redis://127.0.0.1:" + server.address().getPort() + " --progress-file "
                    + directory.resolve("progress");
            var stop = new AtomicBoolean();
            var writer = CompletableFuture.runAsync(() -> write(redis, stop));
            try {
                followUntilKilled(command + " --follow", copy);
                followUntilKilled(command + " --follow --resume", copy);
            } finally {
                stop.set(true);
                writer.join();
            }
            // Its first time to live is over before Aitta hears of it.
            Stream.of("MULTI", "SET renewed 1 PX 300", "INCR renewed", "EXPIRE renewed 3600", "EXEC", "MOVE number 5")
                    .forEach(redis::run);
            Await.pass(Duration.ofMillis(300));
            var shell = new Shell(endpoints());

            assertThat(shell.runLine(command + " --follow").err()).contains("is not empty");
            assertThat(shell.runLine(command + " --finish").err()).contains("key 'number': MOVE is not supported");
            assertThat(shell.runLine(command + " --finish --on-error skip").out())
                    .endsWith("failed 1\n");

            assertThat(copy.run("GETDEL number")).isEqualTo("-70000");
            for (String key : redis.jedis().keys("*")) {
                assertThat(copy.jedis().pexpireTime(key))
                        .as(key)
                        .isEqualTo(redis.jedis().pexpireTime(key));
            }
            // Redis 7.0 does not replicate how many entries a group has read.
            List.of(redis, copy)
                    .forEach(side -> side.run("XGROUP SETID jobs workers " + lastDelivered(side) + " ENTRIESREAD 1"));
            assertThat(copy.content()).isEqualTo(redis.content());
            List.of(redis, copy).forEach(side -> side.run("SELECT 2"));
            assertThat(copy.content()).isNotEmpty().isEqualTo(redis.content());
        }
    }

    @Test
    void finishWaitsForAWriterThatOnlyDeletesButNotForExpiry() throws Exception {
        try (var server = new RealRedis(directory);
                var redis = new EveryType(server.address());
                var copy = new EveryType(aitta.redisAddress())) {
            redis.run("CONFIG SET repl-diskless-sync-delay 0");
            String command = "import redis://127.0.0.1:" + server.address().getPort() + " --progress-file "
                    + directory.resolve("progress");
            var stop = new AtomicBoolean();
            var writer = CompletableFuture.runAsync(() -> {
                while (!stop.get()) {
                    redis.run("INCR counter");
                    Await.pass(Duration.ofMillis(5));
                }
            });
            try {
                followUntilKilled(command + " --follow", copy);
            } finally {
                stop.set(true);
                writer.join();
            }
            // One of them expires every 100 ms, for longer than this test may take.
            for (int i = 1; i <= 1_500; i++) {
                redis.run("SET brief" + i + " v PX " + 100 * i);
            }
            redis.jedis().eval("for i = 1, 100 do redis.call('set', 'old' .. i, 'v') end");
            var finish = CompletableFuture.supplyAsync(() -> new Shell(endpoints()).runLine(command + " --finish"));
            for (int i = 1; i <= 100; i++) {
                redis.run("DEL old" + i);
                Await.pass(Duration.ofMillis(30));
            }

            assertThat(finish.join().out()).startsWith("imported ");
            assertThat(copy.jedis().keys("old*")).isEmpty();
            assertThat(redis.jedis().keys("brief*")).isNotEmpty();
        }
    }

    private static Object lastDelivered(EveryType side) {
        return side.jedis().xinfoGroups("jobs").get(0).getLastDeliveredId();
    }

    private static void write(EveryType redis, AtomicBoolean stop) {
        for (int i = 0; !stop.get(); i++) {
            for (String command :
                    String.join(";", LOAD).replace("#", "" + i % 200).split(";")) {
                redis.run(command);
            }
            Await.pass(Duration.ofMillis(5));
        }
    }

    private void followUntilKilled(String command, EveryType copy) throws IOException, InterruptedException {
        // On a busy machine, a new JVM needs more than the default timeout to load gRPC and connect.
        var importer = ChildJvm.of(Aitta.class, ("--timeout 30s --endpoints " + endpoints() + " " + command).split(" "))
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        try {
            for (int round = 0; round < 5; round++) {
                Object before = String.valueOf(copy.run("GET counter"));
                Await.until(
                        "changes arrive",
                        Duration.ofSeconds(40),
                        () -> Files.exists(directory.resolve("progress"))
                                && !before.equals(String.valueOf(copy.run("GET counter"))));
            }
        } finally {
            importer.destroyForcibly().waitFor();
        }
    }
}
