package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaFuture;
import io.aitta.client.AittaTable;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.storage.journal.OfflineJournal;
import io.aitta.storage.rocksdb.BitRot;
import io.aitta.storage.rocksdb.Planted;
import io.aitta.storage.rocksdb.RocksStore;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Corrupt data on disk is found, reported and repaired as docs/operating/recovery.md describes. */
@Timeout(360)
class CorruptionIT {
    private static final int KEYS = 40;
    private static final int ROTTING_KEYS = 300;
    private static final Duration LIMIT = Duration.ofSeconds(60);

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aPlantedDifferenceIsDetectedReportedAndRepaired() {
        var cluster = stage.shared(Cluster.Plan.of(3));
        var n1 = cluster.node("n1");
        var n3 = cluster.node("n3");
        var shell = new Shell(n1.endpoint().toString());
        var client = cluster.client(Duration.ofSeconds(30));
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("t")
                        .setPartitions(2)
                        .setReplicas(3)
                        .build());
        var table = client.table("t");
        for (int i = 0; i < KEYS; i++) {
            table.set(Load.bytes("key " + i), Load.bytes("value " + i)).await();
        }
        Await.pollingSlowly(
                () -> "the cluster is healthy: " + shell.run("check").out(),
                LIMIT,
                () -> shell.run("check").status() == 0);
        var sound = shell.run("-t", "t", "check", "--deep");
        assertThat(sound.status()).as(sound.out()).isZero();
        assertThat(sound.out()).contains(" equal, 0 different, 0 not compared\n");
        assertThat(shell.run("inspect", "binlog", n1.dataDir().toString()).status())
                .as("a running node's")
                .isEqualTo(3);

        cluster.stop(n3);
        plantDifference(n3);
        assertThat(shell.run("inspect", "store", n3.dataDir().toString()).status())
                .as("a value that nobody wrote looks like any other")
                .isZero();

        cluster.restart(n3);

        var told = new AtomicReference<>("");
        Await.pollingSlowly(() -> "the difference is found: " + told.get(), LIMIT, () -> {
            told.set(shell.run("-t", "t", "check", "--deep").out());
            return told.get().contains("1 different, 0 not compared");
        });
        assertThat(told.get()).containsPattern("t/0 on node n3 differs at log index \\d+: its values differ");

        var removed = shell.run("--timeout", "60s", "remove-replica", "t", "0", "n3", "--wait");
        assertThat(removed.status()).as(removed.out() + removed.err()).isZero();
        var added = shell.run("--timeout", "60s", "add-replica", "t", "0", "n3", "--wait");
        assertThat(added.status()).as(added.out() + added.err()).isZero();
        awaitEqualReplicas(shell);
    }

    /** Each node is corrupted in another way, so in the end all data has been through a rebuild. */
    @Test
    @Timeout(360)
    void corruptNodesAreRebuiltFromTheirPeersUnlessTheyMayHaveTheLastCopy() throws IOException {
        // Without checkpoints, only a stop writes SST files, and a start replays the whole binlog.
        var cluster = stage.cluster(Cluster.Plan.of(3)
                        .with("aitta.store.checkpoint-interval=1h", "aitta.orchestrator.return-primary-after=1s"))
                .start();
        var client = cluster.client(LIMIT);
        var table = createAndFill(client, "t", 3, 3);
        var pairs = createAndFill(client, "pairs", 3, 2);
        createAndFill(client, "single", 1, 1);
        cluster.awaitWhole();
        var first = cluster.node(cluster.topology().getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals("single"))
                .findFirst()
                .orElseThrow()
                .getReplicas(0)
                .getNode());
        var second = cluster.allBut(first).get(0);
        var third = cluster.allBut(first).get(1);

        aCorruptBlockOfARunningNode(cluster, first, new Shell(second.endpoint().toString()), table);
        aCorruptBinlogRecord(cluster, second, new Shell(first.endpoint().toString()));
        assertAllKeysAreRead(pairs);
        // A group of two cannot elect a primary when one of its nodes is unable to open its journal.
        drop("pairs", new Shell(first.endpoint().toString()));
        aJournalThatCannotBeOpenedWhileAPeerIsDown(
                cluster, third, first, new Shell(second.endpoint().toString()));
        assertAllKeysAreRead(table);
    }

    private void aCorruptBlockOfARunningNode(Cluster cluster, ClusterNode node, Shell shell, AittaTable table)
            throws IOException {
        // Every value must be in its store, not only in its binlog.
        awaitEqualReplicas(shell);
        cluster.stop(node);
        cluster.restart(node);
        BitRot.strike(node.dataDir().resolve("store"));
        Await.until("a read finds the corruption, once a primary has returned to the node", LIMIT, () -> {
            assertAllKeysAreRead(table);
            return node.get("/ready").orElseThrow().body().contains("the store is corrupt");
        });
        Probes.awaitFailure(node, "/ready", "it has the last copy of single@");
        Await.pollingSlowly(
                () -> "check names the node: " + shell.run("check").out(),
                LIMIT,
                () -> shell.run("check")
                        .out()
                        .lines()
                        .anyMatch(line -> line.contains(node.id) && line.contains("it has the last copy of single@")));
        Probes.assertPasses(node, "/alive");
        assertAllKeysAreRead(table);
        assertThat(setAside(node)).isEmpty();
        stage.say("%s keeps the last copy", node);

        drop("single", shell);
        awaitRebuilt(node, shell);
    }

    private void aCorruptBinlogRecord(Cluster cluster, ClusterNode node, Shell shell) {
        cluster.stop(node);
        long row = corruptLastRow(node);
        var binlog = shell.run("inspect", "binlog", node.dataDir().toString());
        assertThat(binlog.status()).as(binlog.out()).isEqualTo(1);
        assertThat(binlog.out()).containsPattern("corrupt: t@\\d+/1, row " + row + ": binlog record of");
        cluster.begin(node);
        awaitRebuilt(node, shell);
    }

    private void aJournalThatCannotBeOpenedWhileAPeerIsDown(
            Cluster cluster, ClusterNode node, ClusterNode peer, Shell shell) throws IOException {
        cluster.stop(peer);
        cluster.stop(node);
        Files.write(node.dataDir().resolve("journal/journal.mv.db"), new byte[100]);
        cluster.begin(node);
        Probes.awaitFailure(node, "/ready", "it may have the last copy of ");
        Probes.assertPasses(node, "/alive");
        assertThat(setAside(node)).isEmpty();
        stage.say("%s waits for %s", node, peer);
        cluster.begin(peer);
        awaitRebuilt(node, shell);
    }

    private static AittaTable createAndFill(AittaClient client, String name, int partitions, int replicas) {
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(name)
                        .setPartitions(partitions)
                        .setReplicas(replicas)
                        .build());
        var table = client.table(name);
        IntStream.range(0, ROTTING_KEYS)
                .mapToObj(i -> table.set(rottingKey(i), ByteString.copyFrom(BitRot.value(i))))
                .toList()
                .forEach(AittaFuture::await);
        return table;
    }

    /**
     * One hash tag for each third of the slots. A replica reads the edges of all its buckets when it starts, so keys
     * without tags would all be in the block cache before they rot.
     */
    private static ByteString rottingKey(int number) {
        return Load.bytes("{" + "abc".charAt(number % 3) + "}key " + number);
    }

    private static void drop(String table, Shell shell) {
        var dropped = shell.run("--timeout", "60s", "table", "drop", table, "--yes");
        assertThat(dropped.status()).as(dropped.out() + dropped.err()).isZero();
    }

    private void awaitRebuilt(ClusterNode node, Shell shell) {
        Await.until(node + " sets its data aside", LIMIT, () -> setAside(node).size() == 2);
        Probes.awaitHealthy(node);
        awaitEqualReplicas(shell);
        stage.say("%s is rebuilt", node);
    }

    private static List<String> setAside(ClusterNode node) {
        return Stream.of("store", "journal")
                .flatMap(directory ->
                        Stream.of(node.dataDir().resolve(directory).toFile().list()))
                .filter(name -> name.startsWith("discarded-"))
                .toList();
    }

    private static void assertAllKeysAreRead(AittaTable table) {
        var reads = IntStream.range(0, ROTTING_KEYS)
                .mapToObj(i -> table.get(rottingKey(i)))
                .toList();
        for (int i = 0; i < ROTTING_KEYS; i++) {
            assertThat(reads.get(i).await().orElseThrow().bytes().toByteArray()).isEqualTo(BitRot.value(i));
        }
    }

    private static void awaitEqualReplicas(Shell shell) {
        var told = new AtomicReference<>("");
        Await.pollingSlowly(() -> "all replicas are equal: " + told.get(), LIMIT, () -> {
            var result = shell.run("-t", "t", "check", "--deep");
            told.set(result.out());
            return result.status() == 0;
        });
    }

    /** Changes a value in partition 0. */
    private static void plantDifference(ClusterNode node) {
        try (var store = RocksStore.open(node.dataDir().resolve("store"), 8 << 20, 4 << 20)) {
            var first = store.partitions().stream()
                    .filter(id -> id.table().equals("t") && id.partition() == 0)
                    .findFirst()
                    .orElseThrow();
            Planted.value(store.replica(first), aKeyOf(store, first), "planted");
        }
    }

    /** Flips a bit in the binlog of partition 1. @return the row's number */
    private static long corruptLastRow(ClusterNode node) {
        var journal = node.dataDir().resolve("journal");
        var second = OfflineJournal.persistenceIds(journal).stream()
                .filter(id -> id.matches(node.id + "\\|t@\\d+/1"))
                .findFirst()
                .orElseThrow();
        var rows = OfflineJournal.rows(journal, second);
        long row = rows.get(rows.size() - 1);
        OfflineJournal.change(journal, second, row, payload -> {
            var corrupt = payload.clone();
            corrupt[corrupt.length / 2] ^= 1;
            return corrupt;
        });
        return row;
    }

    private static String aKeyOf(RocksStore store, PartitionId partition) {
        for (int i = 0; i < KEYS; i++) {
            String key = "key " + i;
            if (SlotRanges.of(store.replica(partition).applyState())
                    .contains(KeyHash.slotOf(Load.bytes(key).toByteArray()))) {
                return key;
            }
        }
        throw new AssertionError(partition + " has none of the keys");
    }
}
