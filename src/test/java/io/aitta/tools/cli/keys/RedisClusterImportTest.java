package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.FreePorts;
import io.aitta.SingleNodeFixture;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RealRedis.Current;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.transfer.load.LoadTarget;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Follows a real Redis Cluster into a table. */
@Tag("slow")
@Timeout(180)
class RedisClusterImportTest extends SingleNodeFixture {
    private static final Duration LIMIT = Duration.ofSeconds(60);

    private final Shell shell = new Shell(endpoints());
    private final RespClient table = new RespClient(aitta.redisAddress());
    private final List<RealRedis> nodes = new ArrayList<>();
    private Current kind = Current.REDIS_8;

    @TempDir
    private Path directory;

    @AfterEach
    void stop() {
        table.close();
        nodes.forEach(RealRedis::close);
    }

    @Test
    void aClusterUnderLoadIsReplicatedExactlyIntoAittaAndOnIntoValkey() throws IOException {
        startCluster("0 5460", "5461 10922", "10923 16383", "");
        var primary = nodes.get(1).client();
        var replica = nodes.get(3).client();
        assertThat(replica.call("CLUSTER", "REPLICATE", idOf(primary))).isEqualTo("OK");
        awaitReplica(replica);
        createTable("7", 2);
        table.call("SELECT", "7");
        try (var valkey = Current.VALKEY.start(directory)) {
            String export = "-t 7 export redis://127.0.0.1:" + valkey.address().getPort();
            var connections =
                    nodes.stream().map(node -> new RespClient(node.address())).toList();
            try (var load = new MixedLoad(command -> callOwner(connections, command))) {
                load.awaitMore(2_000);
                try (var importer = new RunningCommand(shell, importing("-t 7 --follow"))) {
                    importer.await("the snapshots are loaded", () -> Files.exists(directory.resolve("progress")));
                    load.awaitMore(500);
                }
            }
            // The first copy has replaced the table, which would have ended an earlier export.
            try (var exporter = new RunningCommand(shell, export + " --follow")) {
                try (var load = new MixedLoad(command -> callOwner(connections, command))) {
                    try (var importer = new RunningCommand(shell, importing("-t 7 --follow --resume"))) {
                        awaitChange(importer, "{before-split}");
                        splitTable("7", 4);
                        load.awaitMore(500);
                        failOver(replica);
                        awaitReplica(primary);
                        load.awaitMore(500);
                        // Slot 7365 is one of those that have failed over.
                        awaitChange(importer, "c");
                        assertThat(directory.resolve("progress"))
                                .as("the new replication id is saved before the table gets a change of the new primary")
                                .content()
                                .contains(replication(replica, "master_replid"));
                    }
                    System.out.println("The load has sent " + load.count() + " commands");
                } finally {
                    connections.forEach(RespClient::close);
                }
                try (var importer = new RunningCommand(shell, importing("-t 7 --follow --resume"))) {
                    awaitChange(importer, "{c}before-crash");
                    crash(nodes.remove(3), primary);
                    awaitChange(importer, "{c}after-crash");
                }
                exporter.await("the export has all", () -> valkey.client().call("GET", "{c}after-crash") != null);
            }
            for (String finish : List.of(importing("-t 7 --finish"), export + " --finish")) {
                var result = shell.runLine(finish);
                assertThat(result.out()).as(result.err()).endsWith(" keys and changes\n");
                System.out.print(result.out());
            }

            var expected = contentOfCluster();
            System.out.println("The Redis Cluster has " + expected.size() + " keys");
            assertThat(expected).hasSizeGreaterThan(200);
            assertThat(ExactContent.of(table)).containsExactlyInAnyOrderEntriesOf(expected);
            assertThat(ExactContent.of(valkey.client())).containsExactlyInAnyOrderEntriesOf(expected);
        }
    }

    @Test
    void aCopyTakesAllShardsOrFails() throws IOException {
        startCluster("0 8000", "8001 16383");
        var first = nodes.get(0).client();
        var second = nodes.get(1).client();
        first.call("SET", "b", "1");
        second.call("RPUSH", "a", "x");
        second.call("SET", "{a}" + "k".repeat(100_000), "too long for a table");

        var stopped = shell.runLine(importing("--as-writes --on-error stop"));
        assertThat(stopped.status()).as(stopped.err()).isEqualTo(2);
        second.call("DEL", "{a}" + "k".repeat(100_000));
        var resumed = shell.runLine(importing("--as-writes --resume"));
        resumed.prints(1, "imported 2 keys\n");
        assertThat(resumed.err()).contains("may have missed writes");
        assertThat(ExactContent.of(table)).containsExactlyInAnyOrderEntriesOf(contentOfCluster());

        succeed(first, "CLUSTER SETSLOT 3300 MIGRATING " + idOf(second));
        shell.runLine(importing("")).fails(3, "repeat the command when no slots move\n");
        shell.runLine(importing("--partial")).prints("imported 1 keys\n");
    }

    @Test
    void aReplicaWithoutItsPrimaryIsCopiedOnlyOnRequest() throws IOException {
        nodes.add(kind.start(directory));
        try (var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            nodes.get(0).client().call("SET", "outdated", "1");
            succeed(nodes.get(0).client(), "REPLICAOF 127.0.0.1 " + silent.getLocalPort());
            shell.runLine(importing("")).fails(3, "add --partial if that is lost\n");
            shell.runLine(importing("--partial")).prints("imported 1 keys\n");
        }
    }

    @Test
    void theImportFollowsSlotsThatMoveInValkey() throws IOException {
        moveSlotsAndFlushAShard(Current.VALKEY);
    }

    @Test
    @Tag("nightly")
    void theImportFollowsSlotsThatMoveInRedis() throws IOException {
        moveSlotsAndFlushAShard(Current.REDIS_8);
    }

    /** The key b has slot 3300, the key c has slot 7365, and the key a has slot 15495. */
    private void moveSlotsAndFlushAShard(Current current) throws IOException {
        kind = current;
        startCluster("0 8000", "8001 16383", "", "");
        var first = nodes.get(0).client();
        var second = nodes.get(1).client();
        var added = nodes.get(2).client();
        // Only a primary of Valkey that has a real replica waits for its replicas in SETSLOT.
        assertThat(nodes.get(3).client().call("CLUSTER", "REPLICATE", idOf(first)))
                .isEqualTo("OK");
        awaitReplica(nodes.get(3).client());
        assertThat(shell.runLine("export redis://127.0.0.1:" + portOf(0)).err()).contains("a node of a Redis Cluster");
        createTable("7", 2);
        table.call("SELECT", "7");
        first.call("SET", "{c}flushed", "1");
        try (var importer = new RunningCommand(shell, importing("-t 7 --follow"))) {
            awaitChange(importer, "a");
            awaitChange(importer, "b");
            assertThat(LoadTarget.of(aitta.client()).describe("7").getTable().getLoadSource())
                    .startsWith("import --follow");
            first.call("RPUSH", "{b}list", "x");
            succeed(added, "CLUSTER SETSLOT 3300 IMPORTING " + idOf(first));
            String timeout = kind == Current.VALKEY ? " TIMEOUT 30000" : "";
            succeed(first, "CLUSTER SETSLOT 3300 MIGRATING " + idOf(added) + timeout);
            for (String key : List.of("b", "{b}list")) {
                succeed(first, "MIGRATE 127.0.0.1 " + portOf(2) + " " + key + " 0 60000");
            }
            String owner = idOf(added) + timeout;
            List.of(added, first, second).forEach(node -> succeed(node, "CLUSTER SETSLOT 3300 NODE " + owner));
            callOwner(List.of(added), "RPUSH", "{b}list", "y");
            importer.await(
                    "the slot is loaded", () -> List.of("x", "y").equals(table.call("LRANGE", "{b}list", "0", "-1")));

            succeed(first, "FLUSHDB");
            if (kind == Current.VALKEY) {
                succeed(second, "CLUSTER MIGRATESLOTS SLOTSRANGE 15495 15495 NODE " + idOf(first));
            } else {
                succeed(first, "CLUSTER MIGRATION IMPORT 15495 15495");
            }
            importer.await("the slot has moved", () -> "OK".equals(first.call("SET", "{a}moved", "1")));
        }
        var finished = shell.runLine(importing("-t 7 --finish"));
        assertThat(finished.status()).as(finished.err()).isZero();
        nodes.remove(3).close();
        assertThat(ExactContent.of(table))
                .containsOnlyKeys("a", "{a}moved", "b", "{b}list")
                .containsExactlyInAnyOrderEntriesOf(contentOfCluster());
    }

    private static void succeed(RespClient node, String command) {
        assertThat(String.valueOf(node.call(command.split(" ")))).as(command).doesNotStartWith("-");
    }

    private String importing(String options) {
        return "import redis://127.0.0.1:" + portOf(0) + " --progress-file " + directory.resolve("progress") + " "
                + options;
    }

    /** Writes a key of the cluster, and waits until the table has it. */
    private void awaitChange(RunningCommand importer, String key) {
        String value = "" + System.nanoTime();
        callOwner(nodes.stream().map(RealRedis::client).toList(), "SET", key, value);
        importer.await(key + " arrives", () -> value.equals(table.call("GET", key)));
    }

    // ---- the cluster

    /** @param slots the first and the last slot of each node; empty for none */
    private void startCluster(String... slots) throws IOException {
        String firstBusPort = null;
        for (String range : slots) {
            String busPort = "" + FreePorts.next();
            String options = "--cluster-enabled yes --cluster-port " + busPort + " --cluster-config-file " + busPort
                    + ".conf --dbfilename " + busPort + ".rdb --repl-diskless-sync-delay 0 --repl-backlog-size 32mb"
                    + " --cluster-allow-replica-migration no";
            nodes.add(kind.start(directory, options.split(" ")));
            var node = nodes.get(nodes.size() - 1).client();
            node.call("CLUSTER", "SET-CONFIG-EPOCH", "" + nodes.size());
            if (!range.isEmpty()) {
                assertThat(node.call(("CLUSTER ADDSLOTSRANGE " + range).split(" ")))
                        .isEqualTo("OK");
            }
            firstBusPort = firstBusPort == null ? busPort : firstBusPort;
            node.call("CLUSTER", "MEET", "127.0.0.1", "" + portOf(0), firstBusPort);
        }
        Await.until(
                "the cluster has formed",
                LIMIT,
                () -> nodes.stream()
                        .map(RealRedis::client)
                        .allMatch(
                                node -> node.call("CLUSTER", "INFO").toString().contains("cluster_state:ok")
                                        && node.call("CLUSTER", "NODES")
                                                        .toString()
                                                        .lines()
                                                        .filter(line -> line.contains("master"))
                                                        .count()
                                                == slots.length));
    }

    private int portOf(int node) {
        return nodes.get(node).address().getPort();
    }

    private static String idOf(RespClient node) {
        return (String) node.call("CLUSTER", "MYID");
    }

    private static void awaitReplica(RespClient node) {
        Await.until(
                "the replica is connected",
                LIMIT,
                () -> replication(node, "master_link_status").equals("up"));
    }

    /** Redis abandons an attempt after 5 s, for example if the other primaries do not know the replica yet. */
    private static void failOver(RespClient replica) {
        Await.until("the replica is promoted", LIMIT, () -> {
            replica.call("CLUSTER", "FAILOVER");
            return Await.isSo(
                    Duration.ofSeconds(6), () -> replication(replica, "role").equals("master"));
        });
    }

    /** Kills a primary whose replica has all its changes, and promotes that replica. */
    private static void crash(RealRedis primary, RespClient replica) {
        try (primary) {
            // The pause also keeps the primary from expiring keys.
            primary.client().call("CLIENT", "PAUSE", "60000", "WRITE");
            Await.until(
                    "the replica has caught up",
                    LIMIT,
                    () -> replication(replica, "master_repl_offset")
                            .equals(replication(primary.client(), "master_repl_offset")));
        }
        assertThat(replica.call("CLUSTER", "FAILOVER", "TAKEOVER")).isEqualTo("OK");
    }

    private static String replication(RespClient node, String field) {
        var line = Pattern.compile(field + ":(\\w+)").matcher((String) node.call("INFO", "replication"));
        return line.find() ? line.group(1) : "";
    }

    private static Object callOwner(List<RespClient> connections, String... command) {
        var reply = new Object[1];
        Await.until(
                "a node owns the key",
                LIMIT,
                () -> connections.stream().anyMatch(node -> {
                    reply[0] = node.call(command);
                    return !String.valueOf(reply[0]).matches("-(MOVED|CLUSTERDOWN|UNBLOCKED|READONLY) .*");
                }));
        return reply[0];
    }

    private Map<String, Object> contentOfCluster() {
        var content = new TreeMap<String, Object>();
        nodes.forEach(node -> content.putAll(ExactContent.of(node.client())));
        return content;
    }
}
