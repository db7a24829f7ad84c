package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.client.Consistency;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.platform.config.Directories;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Nodes lose their disks, and the cluster recovers as docs/operating/recovery.md describes. */
@Timeout(600)
class LostDiskIT {
    private static final Duration LIMIT = Duration.ofSeconds(120);

    private static final String FORCE = "aitta.node.force-new-cluster=on";

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aNodeRejoinsUnderItsIdUnlessItsDiskHadTheOnlyReplica() throws IOException {
        var cluster = stage.cluster(Cluster.Plan.of(3)).start();
        cluster.awaitWhole();
        var commands = new AdminCommands(cluster);
        var client = cluster.client(LIMIT);
        client.admin().createTable(table("t", 3, 3));
        client.admin().createTable(table("single", 1, 1));
        client.table("single").set("a", "1").await();
        var victim = cluster.node(commands.describe("single", 0).getReplicas(0).getNode());
        var shell = new Shell(cluster.allBut(victim).get(0).endpoint().toString());

        try (var load = Load.on(cluster, "t", stage.random())) {
            load.awaitProgress();
            Path disk = takeDiskOf(victim);
            cluster.begin(victim);
            awaitNotReady(victim, "had the only replica of single/0");
            awaitOutput(shell, "single/0 has lost all its replicas", "check");
            stage.say("%s waits, because it had the only replica of a table", victim);

            giveDiskTo(victim, disk);
            cluster.restart(victim);
            assertThat(client.table("single").get("a").await().orElseThrow().utf8())
                    .isEqualTo("1");
            client.admin()
                    .dropTable(DropTableRequest.newBuilder().setName("single").build());
            commands.awaitSettled();
            load.awaitProgress();
            stage.say("its disk is back, and so is the table");

            disk = takeDiskOf(victim);
            cluster.restart(victim);
            assertThat(cluster.topology().getPartitionsList())
                    .as("it is ready only with all its votes")
                    .allMatch(partition -> partition.getReplicasList().stream()
                                    .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                                    .count()
                            == 3);
            stage.say("it has rejoined with an empty disk");
            load.awaitProgress();
            awaitOutput(shell, "4 equal, 0 different, 0 not compared", "-t", "t", "check", "--deep");

            giveDiskTo(victim, disk);
            cluster.begin(victim);
            awaitExit(victim, "its data directory is out of date");
            load.awaitProgress();
            load.verify();
            stage.say(load.summary());
        }
    }

    @Test
    void twoOfThreeDisksAreDestroyedAndTheSurvivorBringsTheDataBack() throws IOException {
        var cluster = stage.cluster(Cluster.Plan.of(3)).start();
        cluster.awaitWhole();
        var commands = new AdminCommands(cluster);
        var client = cluster.client(LIMIT);
        client.admin().createTable(table("t", 2, 3));
        client.admin().createTable(table("single", 1, 1));
        var first = cluster.node(commands.describe("single", 0).getReplicas(0).getNode());
        var second = cluster.allBut(first).get(0);
        var survivor = cluster.allBut(first).get(1);
        var shell = new Shell(survivor.endpoint().toString());
        var table = client.table("t");
        var keys = IntStream.range(0, 100).mapToObj(i -> "key " + i).toList();
        keys.forEach(key -> table.set(key, key).await());
        commands.awaitSettled();

        // The survivor gets a split by its log, but not by its topology, and then misses a write.
        Path topology = survivor.dataDir().resolve("topology.bin");
        var stored = new ClusterFile(survivor.dataDir());
        Await.until(
                "the survivor has stored the tables",
                LIMIT,
                () -> stored.cachedTopology()
                        .flatMap(known -> known.table("single"))
                        .isPresent());
        byte[] beforeSplit = Files.readAllBytes(topology);
        client.admin()
                .splitTable(SplitTableRequest.newBuilder()
                        .setName("t")
                        .setPartitions(3)
                        .build());
        awaitOutput(shell, "4 equal, 0 different, 0 not compared", "-t", "t", "check", "--deep");
        survivor.kill();
        Files.write(topology, beforeSplit);
        long lostVersion = table.set("late", "lost").await();
        Path disk = takeDiskOf(first);
        Path journal = takeDiskOf(second).resolve("journal");
        stage.say("only the disk of %s is left", survivor);

        // The journal of the second node is on a disk of its own, which has survived.
        String[] ofSecond = {"aitta.journal.dir=" + journal, FORCE};
        cluster.begin(first);
        cluster.begin(survivor);
        cluster.begin(second, cluster.nodes(), ofSecond);
        awaitNotReady(second, "restart one surviving node with --force-new-cluster");
        awaitNotReady(first, "restart one surviving node with --force-new-cluster");

        first.kill();
        survivor.kill();
        cluster.begin(survivor, cluster.nodes(), FORCE);
        survivor.awaitReady();
        assertThat(survivor.log())
                .containsPattern("t/2 \\(slots \\d+ to \\d+\\): kept up to log index \\d+, last written at 2")
                .contains("single/0 (slots 0 to 16383): LOST");
        keys.forEach(
                key -> assertThat(table.get(key).await().orElseThrow().utf8()).isEqualTo(key));
        assertThat(table.withConsistency(Consistency.SESSION).get("late").await())
                .isEmpty();
        assertThat(table.set("late", "again").await()).isGreaterThan(lostVersion);
        awaitOutput(shell, "single/0 has lost all its replicas", "check");
        stage.say("it is a cluster of its own");

        giveDiskTo(first, disk);
        cluster.begin(first, cluster.nodes(), FORCE);
        awaitExit(first, "which was replaced by cluster");
        Directories.delete(first.dataDir());
        assertThat(shell.run("--timeout", "1m", "table", "drop", "single", "--yes")
                        .status())
                .isZero();
        cluster.begin(first);
        cluster.awaitReady(cluster.nodes());
        commands.awaitSettled();
        awaitOutput(shell, "4 equal, 0 different, 0 not compared", "-t", "t", "check", "--deep");
        stage.say("all partitions have three replicas again");

        String clusterId = cluster.topology().getClusterId();
        survivor.kill();
        keys.forEach(
                key -> assertThat(table.get(key).await().orElseThrow().utf8()).isEqualTo(key));
        survivor.restart();
        assertThat(survivor.log()).containsOnlyOnce("has forced the new cluster");
        assertThat(cluster.topology(List.of(survivor)).getClusterId()).isEqualTo(clusterId);
        assertThat(shell.run("wait-healthy", "--timeout", "2m").status()).isZero();
    }

    private static CreateTableRequest table(String name, int partitions, int replicas) {
        return CreateTableRequest.newBuilder()
                .setName(name)
                .setPartitions(partitions)
                .setReplicas(replicas)
                .build();
    }

    /** Kills the node, and returns where its data is now. */
    private static Path takeDiskOf(ClusterNode node) throws IOException {
        node.kill();
        return Files.move(node.dataDir(), node.dataDir().resolveSibling(node.id + "-former"));
    }

    private static void giveDiskTo(ClusterNode node, Path disk) throws IOException {
        node.kill();
        Directories.delete(node.dataDir());
        Files.move(disk, node.dataDir());
    }

    private static void awaitNotReady(ClusterNode node, String reason) {
        Supplier<String> response =
                () -> node.get("/ready").map(HttpResponse::body).orElse("no response");
        Await.until(
                () -> node + " says '" + reason + "': " + response.get(),
                LIMIT,
                () -> response.get().contains(reason));
    }

    private static void awaitExit(ClusterNode node, String message) {
        Await.until(node + " has exited", LIMIT, () -> !node.isAlive());
        assertThat(node.awaitExit()).isEqualTo(3);
        assertThat(node.log()).contains(message);
    }

    private static void awaitOutput(Shell shell, String expected, String... command) {
        var output = new AtomicReference<>("");
        Await.pollingSlowly(() -> "'" + expected + "' is in: " + output.get(), LIMIT, () -> {
            var result = shell.run(command);
            output.set(result.out() + result.err());
            return output.get().contains(expected);
        });
    }
}
