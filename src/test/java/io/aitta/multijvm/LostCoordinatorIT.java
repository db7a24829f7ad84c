package io.aitta.multijvm;

import static io.aitta.redis.port.RedisNodeFixture.expect;
import static io.aitta.redis.port.RedisNodeFixture.send;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.common.PartitionId;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * The only replica of a table's coordinator is lost in the middle of its turns. The test does what {@code aitta check}
 * advises. The keys a and b are in different partitions.
 */
@Timeout(360)
class LostCoordinatorIT {
    private static final String TABLE = "t";
    private static final int WRITERS = 8;
    private static final Duration LIMIT = Duration.ofSeconds(90);
    private static final Pattern ADVICE = Pattern.compile("aitta (partition recover t coordinator --unsafe)");

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aCoordinatorWhoseReplicasAreAllLostIsReplacedAndReleasesItsLocks() {
        var cluster = stage.cluster(Cluster.Plan.of(3)).start();
        cluster.awaitWhole();
        var commands = new AdminCommands(cluster);
        var all = new Shell(cluster.node(1).endpoint().toString());
        succeeds(all, "table create t --manual-splits --replicas 1 --pipeline-order partition");
        succeeds(all, "rebalance pause");
        succeeds(all, "table split t --partitions 2 --wait --within 90s");
        ClusterNode lost = moveCoordinatorAside(cluster, commands, all);
        List<ClusterNode> others = cluster.allBut(lost);
        var shell = new Shell(others.get(0).endpoint() + "," + others.get(1).endpoint());
        var table = cluster.client(Duration.ofSeconds(3), others).table(TABLE);

        killDuringTurns(cluster, lost, table);
        // Between two turns, no key is locked. With several writers, the kill seldom falls there.
        Await.until(
                () -> "check reports the lock, or there is none: " + check(shell),
                LIMIT,
                () -> check(shell).contains("has had keys locked") || areUnlocked(table));
        stage.say("%s", check(shell));
        Await.until("a key that was not locked is written", LIMIT, () -> succeeds(table, "SET", "c", "1"));

        pipelineWritesToBothPartitions(others.get(0));
        others.forEach(node -> readBothPartitions(node, table));
        String recover = "--timeout 30s partition recover t coordinator --unsafe --yes-i-accept-loss";
        assertThat(shell.runLine(recover).status()).as("its node may come back").isNotZero();
        Await.until(
                "the node is declared lost",
                LIMIT,
                () -> shell.runLine("node remove " + lost.id + " --force --yes").status() == 0);
        cluster.forget(lost);
        Await.until(
                () -> "check advises: " + check(shell),
                LIMIT,
                () -> check(shell).contains("lost all its replicas"));
        var advice = ADVICE.matcher(check(shell));
        assertThat(advice.find()).isTrue();
        stage.say("%s", succeeds(shell, advice.group(1) + " --yes-i-accept-loss"));

        Await.until("the locks are released without a further transaction", LIMIT, () -> areUnlocked(table));
        Await.until("transactions run again", LIMIT, () -> succeeds(table, "MSET", "a", "last", "b", "last"));
        assertThat(table.execute("MGET", "a", "b").await().getElementsList())
                .extracting(value -> value.getText().toStringUtf8())
                .containsExactly("last", "last");
        Await.until(
                () -> "the table is well: " + check(shell),
                LIMIT,
                () -> !check(shell).matches("(?s).*\\bt/(\\d|coordinator).*"));
    }

    /** Moves the coordinator to a node without a partition of the table, and returns that node. */
    private static ClusterNode moveCoordinatorAside(Cluster cluster, AdminCommands commands, Shell shell) {
        String holder =
                commands.describe(TABLE, PartitionId.COORDINATOR).getReplicas(0).getNode();
        ClusterNode target = cluster.allBut(cluster.node(holder)).stream()
                .filter(node -> node != cluster.orchestrator())
                .findFirst()
                .orElseThrow();
        succeeds(shell, "migrate t coordinator " + holder + " " + target.id);
        commands.awaitSettled();
        return target;
    }

    private static void killDuringTurns(Cluster cluster, ClusterNode node, AittaTable table) {
        var continues = new AtomicBoolean(true);
        var written = new AtomicInteger();
        var threads = Executors.newFixedThreadPool(WRITERS);
        Runnable writer = () -> {
            while (continues.get()) {
                written.addAndGet(succeeds(table, "MSET", "a", "1", "b", "1") ? 1 : 0);
            }
        };
        var writers = IntStream.range(0, WRITERS)
                .mapToObj(i -> CompletableFuture.runAsync(writer, threads))
                .toList();
        try {
            Await.until("transactions run", LIMIT, () -> written.get() > 100);
            cluster.kill(node);
        } finally {
            continues.set(false);
            threads.shutdown();
        }
        writers.forEach(CompletableFuture::join);
    }

    /** With the default pipeline order, so long a run of writes would need the coordinator. */
    private static void pipelineWritesToBothPartitions(ClusterNode node) {
        try (var redis = new RespClient(node.redisAddress())) {
            assertThat(redis.call("SELECT", TABLE)).isEqualTo("OK");
            redis.write("INCR {a}n\r\nINCR {b}n\r\n".repeat(5));
            for (int i = 0; i < 10; i++) {
                assertThat(redis.reply()).hasToString("" + (i / 2 + 1));
            }
        }
    }

    /** These keys were written after the coordinator was lost, and while its locks on other keys may have stayed. */
    private static void readBothPartitions(ClusterNode node, AittaTable table) {
        try (var redis = new RespClient(node.redisAddress())) {
            send(redis, "SELECT " + TABLE, "MGET {a}n {b}n missing", "EXISTS {a}n {b}n", "BRPOP {a}jobs {b}jobs 0.01");
            expect(redis, "OK", "[5, 5, null]", "2", "null");
            expect(send(redis, "MULTI", "GET {a}n", "STRLEN {b}n", "EXEC"), "OK", "QUEUED", "QUEUED", "[5, 1]");
        }
        Await.until("a gRPC read needs no coordinator", LIMIT, () -> succeeds(table, "MGET", "{a}n", "{b}n"));
    }

    private static boolean areUnlocked(AittaTable table) {
        return succeeds(table, "GET", "a") && succeeds(table, "GET", "b");
    }

    private static boolean succeeds(AittaTable table, String... command) {
        try {
            table.execute(command).await();
            return true;
        } catch (AittaException unavailable) {
            return false;
        }
    }

    private static String check(Shell shell) {
        return shell.runLine("--timeout 30s check").out();
    }

    private static String succeeds(Shell shell, String line) {
        var result = shell.runLine("--timeout 30s " + line);
        assertThat(result.status()).as("%s: %s", line, result.err()).isZero();
        return result.out();
    }
}
