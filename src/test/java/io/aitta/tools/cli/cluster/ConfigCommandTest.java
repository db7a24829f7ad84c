package io.aitta.tools.cli.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.api.Eventually;
import io.aitta.platform.config.LiveSettings;
import io.aitta.redis.port.RespClient;
import io.aitta.testkit.AittaExtension;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.slf4j.LoggerFactory;

/** Each change is sent to the first node, and observed on another. */
@Tag("slow")
@Timeout(180)
class ConfigCommandTest {
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcessCluster(3);

    private final Shell shell = new Shell(aitta.nodes().get(0).endpoint().toString());

    private String ok(String line) {
        var result = shell.runLine(line);
        assertThat(result.status()).as(result.err()).isZero();
        return result.out();
    }

    private static RespClient lastNode() {
        return new RespClient(aitta.nodes().get(2).redisAddress());
    }

    @Test
    void theExecutionTimeLimitChangesWithoutARestart() {
        ok("config set limits.execution-time 200ms");
        try (var redis = lastNode()) {
            for (String script : List.of("while true do end", "redis.call('SET', 'k', 1) while true do end")) {
                Eventually.holds(() ->
                        assertThat(redis.call("EVAL", script, "0")).asString().contains("time limit of 200 ms"));
            }
        } finally {
            ok("config reset limits.execution-time");
        }
        assertThat(ok("config show limits.execution-time")).containsPattern("5 s +all +default");
    }

    @Test
    void aLowerLimitAbortsARunningScriptThatCallsNoCommand() {
        ok("config set limits.execution-time 5m");
        try (var redis = lastNode()) {
            Eventually.holds(
                    () -> assertThat(ok("config show limits.execution-time")).containsPattern("5m +all"));
            redis.send("EVAL", "redis.call('SET', 'k', 1) while true do end", "0");
            // Until the script is running, the other writes of its partition succeed.
            Eventually.holds(
                    () -> assertThat(shell.runLine("--timeout 1s set probe 1").status())
                            .isNotZero());
            ok("config set limits.execution-time 200ms");
            assertThat(redis.reply()).asString().contains("time limit of 200 ms");
        } finally {
            ok("config reset limits.execution-time");
        }
    }

    @Test
    void aConnectionThatEndsWhileItWaitsForItsQuotaRunsNoFurtherCommand() throws IOException {
        whileInDebt(() -> {
            var address = aitta.nodes().get(2).redisAddress();
            try (var socket = new Socket(address.getAddress(), address.getPort())) {
                socket.setSoTimeout(60_000);
                socket.getOutputStream().write("INCR abandoned\r\nINCR abandoned\r\n".getBytes(UTF_8));
                socket.shutdownOutput();
                assertThat(new String(socket.getInputStream().readAllBytes(), UTF_8))
                        .startsWith("-TRYAGAIN the connection was closed")
                        .hasLineCount(1);
            }
        });
        assertThat(shell.runLine("get abandoned").status()).isEqualTo(1);
    }

    @Test
    void aCommandWaitsForItsQuotaOnlyUntilTheRequestDeadline() throws IOException {
        ok("config set limits.execution-time 100ms");
        whileInDebt(() -> {
            try (var redis = lastNode()) {
                assertThat(redis.call("INCR", "late")).asString().contains("TRYAGAIN the request deadline has passed");
                assertThat(redis.isClosed()).isTrue();
            } finally {
                ok("config reset limits.execution-time");
            }
        });
        assertThat(shell.runLine("get late").status()).isEqualTo(1);
    }

    private interface Work {
        void run() throws IOException;
    }

    /** Runs the work while the last node lets every command wait for a quarter of an hour. */
    private void whileInDebt(Work work) throws IOException {
        ok("config set quota.user.anyone bytes=1KiB");
        try (var redis = lastNode()) {
            Eventually.holds(() -> assertThat(ok("config show quota")).containsPattern("bytes=1KiB +all"));
            assertThat(redis.call("SET", "debt", "x".repeat(1 << 20))).isEqualTo("OK");
            work.run();
        } finally {
            ok("config reset quota.user.anyone");
        }
    }

    @Test
    void aChangeIsConfirmedOnlyWhenAllNodesHaveAppliedIt() {
        var applied = new ConcurrentLinkedQueue<String>();
        // A node logs a change while it applies the change. This appender delays the nodes, one after the other.
        var slow = new AppenderBase<ILoggingEvent>() {
            @Override
            protected void append(ILoggingEvent event) {
                Uninterruptibles.sleepUninterruptibly(Duration.ofMillis(400));
                applied.add(event.getFormattedMessage());
            }
        };
        var logger = (Logger) LoggerFactory.getLogger(LiveSettings.class);
        slow.start();
        logger.setLevel(Level.INFO);
        logger.addAppender(slow);
        try {
            var entries = new AtomicInteger(500);
            // On a busy machine, the command may warn that a node has not confirmed the change in time.
            Eventually.holds(() -> assertThat(shell.runLine("config set slow-log.entries " + entries.incrementAndGet())
                            .err())
                    .isEmpty());
            assertThat(applied)
                    .filteredOn(message -> message.contains("slow-log.entries is now " + entries.get()))
                    .hasSize(3);
        } finally {
            logger.detachAppender(slow);
            logger.setLevel(null);
            ok("config reset slow-log.entries");
        }
    }

    @Test
    void aNodeThatWasDownIsNamedAndGetsTheChangeLater() {
        var node = aitta.nodes().get(2);
        node.stop();
        var set = shell.runLine("config set slow-log.entries 77");
        assertThat(set.err()).contains("have not confirmed the change", node.id());
        assertThat(shell.runLine("config show").err()).contains("the settings of " + node.id() + " are missing");

        node.start();
        node.awaitReady();
        try (var redis = lastNode()) {
            Eventually.holds(() -> assertThat(redis.call("CONFIG", "GET", "slowlog-max-len"))
                    .asString()
                    .contains("77"));
            assertThat(redis.call("CONFIG", "SET", "slowlog-max-len", "78")).isEqualTo("OK");
        }
        Eventually.holds(
                () -> assertThat(ok("config show")).containsPattern("aitta.slow-log.entries +78 +all +cluster"));
        assertThat(ok("query --diff 1")).contains("aitta.slow-log.entries was set to 78 instead of 77");
    }

    @Test
    void nodesDifferInTheirIdsButThatIsShownOnlyOnRequest() {
        assertThat(ok("config show")).doesNotContain("nodes differ");
        assertThat(ok("config show node.id").lines().skip(1))
                .hasSize(3)
                .allMatch(line -> line.contains("nodes differ"));
    }

    @Test
    void aUsersQuotaSlowsARedisPipelineDownWithoutErrors() {
        Eventually.holds(() -> assertThat(
                        shell.runLine("config set quota.user.anyone keys=20").err())
                .isEmpty());
        try (var redis = lastNode()) {
            long begun = System.nanoTime();
            for (int i = 0; i < 50; i++) {
                redis.send("INCR", "slowed");
            }
            for (long i = 1; i <= 50; i++) {
                assertThat(redis.reply()).isEqualTo(i);
            }
            assertThat(System.nanoTime() - begun).as("30 beyond the burst").isGreaterThan(1_300_000_000L);
        } finally {
            ok("config reset quota.user.anyone");
        }
    }

    @Test
    void aMergeKeepsToTheBandwidthOfLoads() {
        var table = aitta.createTable(2);
        // Each request goes to a random node, and the limit is for each node. Of ten runs, some node gets at least
        // four.
        for (int i = 0; i < 20; i++) {
            table.set("k" + i, "x".repeat(1 << 20)).await();
        }
        ok("config set replica.load-bandwidth 2MiB");
        long begun = System.nanoTime();
        ok("table merge " + table.name() + " --yes");
        assertThat(System.nanoTime() - begun)
                .as("at least three runs beyond the burst")
                .isGreaterThan(3_000_000_000L);
        ok("config reset replica.load-bandwidth");
    }

    @Test
    void mistakesAreExplained() {
        assertThat(shell.runLine("config set store.block-cache 1GiB").err()).contains("needs a restart");
        assertThat(shell.runLine("config set replication.retention-size 90%").err())
                .contains("from 0% to 50%");
        assertThat(shell.runLine("config set replica.snapshot-bandwidth 1KiB").err())
                .contains("at least 1 MiB");
        assertThat(shell.runLine("config set health.slow-fsync soon").err()).contains("a time from 1 ms");
        assertThat(shell.runLine("config show nothing").err()).contains("no setting or section aitta.nothing");
        assertThat(shell.runLine("config reset slow-log.threshold").err()).contains("had no value");
        assertThat(shell.runLine("config set quota.table.oders keys=1").err()).contains("no table 'oders' yet");
        assertThat(shell.runLine("config set quota.user.nobody keys=1").err()).contains("no user 'nobody' yet");
    }
}
