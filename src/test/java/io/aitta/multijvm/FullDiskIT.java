package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.DeleteOutcome;
import io.aitta.client.WriteOutcome;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.store.SmallDisk;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** When disks get full, writes are refused before anything breaks, and deleting data makes room again. */
@Timeout(240)
class FullDiskIT {
    private static final Duration LIMIT = Duration.ofSeconds(60);
    private static final int VALUE_BYTES = 64 << 10;
    private static final int ENTRIES_AT_ONCE = 16;
    private static final Cluster.Plan PLAN = Cluster.Plan.of(3)
            .with(
                    "aitta.table.default-partitions=4",
                    "aitta.store.write-buffer=8 MiB",
                    "aitta.store.checkpoint-interval=2 s",
                    "aitta.watch.keep-bytes=1 MiB");

    @RegisterExtension
    final Stage stage = new Stage();

    /** All nodes share one disk, so it gets full for all of them at once. */
    @Test
    void whatAddsDataIsRefusedInTimeAndDeletingMakesRoom() throws Exception {
        var cluster = stage.cluster(PLAN.with("aitta.health.reserve=600 MiB", "aitta.replication.keep-bytes=1 MiB"));
        try (var disk = SmallDisk.mount(cluster.node(1).dataDir().getParent(), "1100m");
                cluster) {
            cluster.start();
            var client = cluster.client(Duration.ofSeconds(10));
            var admin = client.admin();
            admin.createTable(CreateTableRequest.newBuilder()
                    .setName("dropped")
                    .setPartitions(2)
                    .setReplicas(3)
                    .build());
            var table = client.table("default");
            fill(client.table("dropped"), 10);
            var keys = fill(table, Integer.MAX_VALUE);
            stage.say("full after %d values, %d MiB left", keys.size(), free(disk) >> 20);
            assertThat(keys).hasSizeGreaterThan(100);
            assertThat(cluster.nodes())
                    .allSatisfy(node ->
                            assertThat(node.get("/ready").orElseThrow().body()).doesNotContain("primary", "full"));

            assertThat(table.delete(keys.get(0)).await()).isTrue();
            admin.dropTable(DropTableRequest.newBuilder().setName("dropped").build());
            for (int from = 1; from < keys.size(); from += 1_000) {
                assertThat(table.multiDelete(keys.subList(from, Math.min(keys.size(), from + 1_000)))
                                .await())
                        .allMatch(DeleteOutcome.Deleted.class::isInstance);
            }
            awaitWritable(table);
            stage.say("writes are accepted again, %d MiB left", free(disk) >> 20);

            var again = fill(table, Integer.MAX_VALUE);
            stage.say("full again after %d values, %d MiB left", again.size(), free(disk) >> 20);
            table.flush().await();
            awaitWritable(table);
            stage.say("writes are accepted again, %d MiB left", free(disk) >> 20);
            assertThat(cluster.nodes()).allSatisfy(node -> assertThat(node.log())
                    .doesNotContain("The binlog of", "No space left on device"));
        }
    }

    /** Another program fills the disk of one node, and takes all space that the node frees. */
    @Test
    void theOthersGoOnWithoutANodeWhoseDiskIsFullAndItComesBackWhenThereIsRoom() throws Exception {
        var cluster = stage.cluster(PLAN.with("aitta.health.reserve=200 MiB"));
        var node = cluster.node(1);
        try (var disk = SmallDisk.mount(node.dataDir(), "800m");
                cluster) {
            cluster.start();
            var client = cluster.client(Duration.ofSeconds(10));
            var table = client.table("default");
            fill(table, 2);
            try (var filler = disk.keepFull(disk.path().resolve("filler"))) {
                awaitWritable(table);
                // More than the node could write.
                assertThat(fill(table, 10)).hasSize(10 * ENTRIES_AT_ONCE);
            }
            cluster.awaitReady(List.of(node));
            awaitWritable(table);
            Await.until(
                    "nothing is wrong but that the disk is small",
                    LIMIT,
                    () ->
                            client
                                    .admin()
                                    .checkCluster(CheckClusterRequest.getDefaultInstance())
                                    .getFindingsList()
                                    .stream()
                                    .allMatch(finding -> finding.getKind() == CheckKind.CHECK_KIND_DISK));
        }
    }

    private static long free(SmallDisk disk) throws Exception {
        return Files.getFileStore(disk.path()).getUsableSpace();
    }

    private static void awaitWritable(AittaTable table) {
        Await.until("writes are accepted", LIMIT, () -> {
            try {
                table.set(Load.bytes("one"), Load.bytes("more")).await();
                return true;
            } catch (AittaException notYet) {
                return false;
            }
        });
    }

    /** Sends up to {@code requests} writes, until one is refused because the disk is full. Returns the written keys. */
    private List<ByteString> fill(AittaTable table, int requests) {
        var keys = new ArrayList<ByteString>();
        for (int request = 0; request < requests; request++) {
            var entries = new ArrayList<Map.Entry<ByteString, ByteString>>();
            for (int i = 0; i < ENTRIES_AT_ONCE; i++) {
                var value = new byte[VALUE_BYTES];
                stage.random().nextBytes(value);
                entries.add(Map.entry(Load.bytes(request + "-" + i), ByteString.copyFrom(value)));
            }
            var outcomes = table.multiSet(entries).await();
            boolean isFull = false;
            for (int i = 0; i < outcomes.size(); i++) {
                if (outcomes.get(i) instanceof WriteOutcome.Failed failed) {
                    assertThat(failed.error().reason())
                            .as(failed.error().getMessage())
                            .isEqualTo("DISK_FULL");
                    isFull = true;
                } else {
                    keys.add(entries.get(i).getKey());
                }
            }
            if (isFull) {
                return keys;
            }
        }
        return keys;
    }
}
