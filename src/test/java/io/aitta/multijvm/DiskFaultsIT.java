package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.LoopDisk;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.DeleteOutcome;
import io.aitta.client.WriteOutcome;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Role;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** What clients and health probes see while the nodes' file systems are slow, hang, fail or fill up, and afterwards. */
@Timeout(360)
@Tag("timing")
@Tag("forked")
class DiskFaultsIT {
    /** Deadline of each operation, with all its retries. A write on slow disks takes seconds. */
    private static final Duration DEADLINE = Timing.allowed(Duration.ofSeconds(10));

    private static final Duration FAILOVER_LIMIT = Duration.ofSeconds(5);
    private static final Duration LIMIT = Duration.ofSeconds(60);
    private static final long RESERVE_BYTES = 200 << 20;
    private static final int VALUE_BYTES = 64 << 10;
    private static final int ENTRIES_PER_REQUEST = 16;
    private static final Cluster.Plan PLAN = Cluster.Plan.forked(3)
            .withLoopDisks()
            .with(
                    "aitta.health.hung-after=4 s",
                    "aitta.health.reserve=" + RESERVE_BYTES,
                    // The space of deleted data is reclaimed soon.
                    "aitta.store.write-buffer=8 MiB",
                    "aitta.store.checkpoint-interval=2 s",
                    "aitta.replication.retention-size=8 MiB");

    @RegisterExtension
    final Stage stage = new Stage();

    private Cluster cluster;
    private String tableName;
    private List<LoopDisk> disks;
    /** A node that is primary of some of the table's partitions. */
    private ClusterNode victim;

    @BeforeEach
    void takeCluster() {
        cluster = stage.shared(PLAN);
        tableName = stage.ownTable();
        disks = cluster.nodes().stream().map(cluster::diskOf).toList();
        victim = cluster.node(new AdminCommands(cluster)
                .describe(tableName, 0).getReplicasList().stream()
                        .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                        .findFirst()
                        .orElseThrow()
                        .getNode());
    }

    @Test
    void noRequestFailsWhileDisksAreSlow() {
        var one = List.of(cluster.diskOf(victim));
        try (var load = load()) {
            stallRepeatedly(one, 10, Duration.ofMillis(50), load);
            stallRepeatedly(one, 3, Duration.ofSeconds(1), load);
            stallRepeatedly(disks, 10, Duration.ofMillis(50), load);
            stallRepeatedly(disks, 6, Duration.ofSeconds(1), load);
            load.verify();
        }
    }

    private static void stallRepeatedly(List<LoopDisk> slow, int times, Duration stall, Load load) {
        for (int i = 0; i < times; i++) {
            load.beBusy(stall.plusSeconds(1));
            slow.forEach(LoopDisk::freeze);
            Await.pass(stall);
            slow.forEach(LoopDisk::thaw);
            // Lets one write of each journal through.
            Await.pass(Duration.ofMillis(20));
        }
        load.awaitProgress(1);
        assertThat(load.failures())
                .as("%d disks with stalls of %s", slow.size(), stall)
                .isEmpty();
    }

    @Test
    void otherNodesTakeOverFromANodeWhoseDiskHangs() {
        var table = table(Load.DEADLINE);
        try (var load = load()) {
            cluster.diskOf(victim).freeze();
            long frozen = System.nanoTime();
            Await.until("all partitions accept writes", LIMIT, () -> allPartitionsAcceptWrites(table));
            var took = Duration.ofNanos(System.nanoTime() - frozen);
            Timing.check(stage, "hung disk, until all partitions accept writes", took, FAILOVER_LIMIT);

            Probes.awaitFailure(victim, "/ready", "the journal of node " + victim.id + " has not responded for");
            Probes.assertPasses(victim, "/startup");
            cluster.allBut(victim).forEach(Probes::awaitHealthy);
            Probes.awaitFailure(victim, "/alive", "has not completed a write for");

            cluster.diskOf(victim).thaw();
            Probes.awaitHealthy(victim);
            cluster.awaitWhole();
            load.awaitProgress();
            load.verify();
        }
    }

    @Test
    void writesAreRejectedWithTheReasonWhileMostOrAllDisksHang() {
        var table = table(Load.DEADLINE);
        try (var load = load()) {
            for (var hanging : List.of(disks.subList(0, 2), disks)) {
                hanging.forEach(LoopDisk::freeze);
                Await.until(
                        "a write is rejected",
                        Timing.allowed(Duration.ofSeconds(9)),
                        () -> failureOfWrite(table, "key")
                                .filter(failure -> failure.reason().equals(ErrorReason.DISK_STALLED))
                                .isPresent());
                hanging.forEach(LoopDisk::thaw);
                cluster.awaitWhole();
                load.awaitProgress();
            }
            load.verify();
        }
    }

    @Test
    void aNodeWhoseDiskHasFailedIsBypassedAndRejoinsAfterAReboot() {
        try (var load = load()) {
            cluster.diskOf(victim).fail();
            Probes.awaitFailure(victim, "/ready", "the journal cannot be written: ");
            load.awaitProgress();

            cluster.kill(victim);
            cluster.diskOf(victim).remount();
            cluster.restart(victim);
            load.awaitProgress();
            load.verify();
        }
    }

    @Test
    void aNodeWhoseDiskIsFullIsBypassedAndRecoversWhenSpaceIsFreed() {
        var table = table(DEADLINE);
        writeValues(table, 2);
        cluster.diskOf(victim).fill();
        Probes.awaitFailure(victim, "/ready", "is full", "No space left on device");
        awaitWritable(table);
        // More than the node's write buffer holds.
        assertThat(writeValues(table, 10)).hasSize(10 * ENTRIES_PER_REQUEST);
        Probes.assertPasses(victim, "/startup", "/alive");

        cluster.diskOf(victim).releaseSpace();
        Probes.awaitHealthy(victim);
        awaitWritable(table);
        var admin = cluster.client(DEADLINE).admin();
        Supplier<List<CheckFinding>> findings = () ->
                admin.checkCluster(CheckClusterRequest.getDefaultInstance()).getFindingsList();
        Await.until(
                () -> "nothing is wrong but that the disks are small: " + findings.get(),
                LIMIT,
                () -> findings.get().stream().allMatch(finding -> finding.getKind() == CheckKind.CHECK_KIND_DISK));
    }

    @Test
    void writesAreRejectedBeforeDisksAreFullAndDeletingFreesSpace() {
        var earlierLogs = cluster.nodes().stream().collect(Collectors.toMap(node -> node, ClusterNode::log));
        disks.forEach(disk -> disk.leaveFree(RESERVE_BYTES + (85 << 20)));
        var client = cluster.client(DEADLINE);
        var table = client.table(tableName);
        String dropped = stage.ownTable();
        writeValues(client.table(dropped), 4);
        var keys = writeValues(table, Integer.MAX_VALUE);
        sayFreeSpace("full after " + keys.size() + " values");
        assertThat(keys).hasSizeGreaterThan(100);
        assertThat(cluster.nodes())
                .allSatisfy(node ->
                        assertThat(node.get("/ready").orElseThrow().body()).doesNotContain("primary", "full"));

        assertThat(table.delete(keys.get(0)).await()).isTrue();
        client.admin().dropTable(DropTableRequest.newBuilder().setName(dropped).build());
        assertThat(table.multiDelete(keys.subList(1, keys.size())).await())
                .allMatch(DeleteOutcome.Deleted.class::isInstance);
        awaitWritable(table);
        sayFreeSpace("writable after deleting");

        sayFreeSpace("full again after " + writeValues(table, Integer.MAX_VALUE).size() + " values");
        table.flush().await();
        awaitWritable(table);
        sayFreeSpace("writable after flushing");
        earlierLogs.forEach((node, earlier) -> assertThat(node.log().substring(earlier.length()))
                .doesNotContain("The binlog of", "No space left on device"));
        disks.forEach(LoopDisk::releaseSpace);
    }

    private Load load() {
        return Load.on(cluster, tableName, stage.random(), DEADLINE);
    }

    private AittaTable table(Duration deadline) {
        return cluster.client(deadline).table(tableName);
    }

    private void sayFreeSpace(String when) {
        stage.say(
                "%s; MiB free: %s",
                when, disks.stream().map(disk -> disk.freeBytes() >> 20).toList());
    }

    private static void awaitWritable(AittaTable table) {
        Await.until(
                "writes are accepted", LIMIT, () -> failureOfWrite(table, "key").isEmpty());
    }

    private static boolean allPartitionsAcceptWrites(AittaTable table) {
        var writes = IntStream.range(0, 32)
                .mapToObj(i -> table.set("key " + i, "value"))
                .toArray(CompletableFuture[]::new);
        return CompletableFuture.allOf(writes)
                .handle((done, failure) -> failure == null)
                .join();
    }

    private static Optional<AittaException> failureOfWrite(AittaTable table, String key) {
        try {
            table.set(key, "value").await();
            return Optional.empty();
        } catch (AittaException failure) {
            return Optional.of(failure);
        }
    }

    /** Sends up to this many requests of 1 MiB, until one is rejected with DISK_FULL. Returns the keys that may have been written. */
    private List<ByteString> writeValues(AittaTable table, int requests) {
        var keys = new ArrayList<ByteString>();
        boolean isFull = false;
        for (int request = 0; request < requests && !isFull; request++) {
            var entries = new ArrayList<Map.Entry<ByteString, ByteString>>();
            for (int i = 0; i < ENTRIES_PER_REQUEST; i++) {
                var value = new byte[VALUE_BYTES];
                stage.random().nextBytes(value);
                entries.add(Map.entry(Load.bytes(request + "-" + i), ByteString.copyFrom(value)));
            }
            var outcomes = table.multiSet(entries).await();
            for (int i = 0; i < outcomes.size(); i++) {
                // If a first attempt gets no response, as on a slow machine, only a later request is rejected.
                if (outcomes.get(i) instanceof WriteOutcome.Failed failed
                        && failed.error().reason() != ErrorReason.OUTCOME_UNKNOWN) {
                    assertThat(failed.error().reason())
                            .as(failed.error().getMessage())
                            .isEqualTo(ErrorReason.DISK_FULL);
                    isFull = true;
                } else {
                    keys.add(entries.get(i).getKey());
                }
            }
        }
        return keys;
    }
}
