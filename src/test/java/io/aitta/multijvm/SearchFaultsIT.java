package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.Role;
import io.aitta.redis.port.RespClient;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Under faults, no search misses an acknowledged write, shows half a transaction, or returns an expired key. One client
 * adds a pair of documents in each transaction, together with a document that expires at once, and then searches.
 */
@Tag("forked")
@Timeout(600)
class SearchFaultsIT {

    private static final Duration LIMIT = Duration.ofSeconds(90);
    private static final int QUIET_KEYS = 200;

    @RegisterExtension
    final Stage stage = new Stage();

    private Cluster cluster;
    private final AtomicLong checked = new AtomicLong();
    private volatile boolean isStopped;
    private CompletableFuture<Void> load;

    @Test
    void everySearchIsCompleteAfterAKillACorruptFileAPowerCutAndASnapshot() throws IOException {
        cluster = stage.cluster(Cluster.Plan.forked(3).withLoopDisks().with("aitta.table.default-partitions=1"))
                .start();
        var admin = new AdminCommands(cluster);
        try (var redis = new RespClient(cluster.node(1).redisAddress())) {
            Await.until(
                    "the index is created",
                    LIMIT,
                    () -> List.of("OK", "-Index already exists")
                            .contains(call(redis, "FT.CREATE pairs PREFIX 1 p: SCHEMA round NUMERIC side TAG")));
            assertThat(call(redis, "FT.CREATE quiet PREFIX 1 q: SCHEMA words TEXT"))
                    .isEqualTo("OK");
            for (int i = 0; i < QUIET_KEYS; i++) {
                assertThat(call(redis, "HSET q:" + i + " words quiet")).isEqualTo(1L);
            }
        }
        load = CompletableFuture.runAsync(this::writeAndSearch, work -> new Thread(work).start());
        try {
            awaitSearches("the start");
            Await.until(
                    "all indexes are committed",
                    LIMIT,
                    () -> cluster.nodes().stream()
                            .allMatch(node -> !segmentsOfQuiet(node).isEmpty()));

            var first = primary();
            cluster.kill(first);
            awaitSearches("the kill of the primary");
            corrupt(first);
            cluster.restart(first);
            serveFrom(first, admin);
            assertThat(first.log()).contains("cannot be used, and is built again");

            var other = cluster.allBut(first).get(0);
            var before = segmentsOfQuiet(other);
            cluster.killAll();
            cluster.nodes().forEach(node -> cluster.diskOf(node).cutPower());
            cluster.start();
            serveFrom(other, admin);
            assertThat(segmentsOfQuiet(other)).as("files after a restart").isEqualTo(before);

            admin.removeReplica("default", 0, first.id());
            Await.until(
                    "the removed replica's indexes are deleted",
                    LIMIT,
                    () -> files(first).isEmpty());
            Await.until(
                    "the replica is removed",
                    LIMIT,
                    () -> admin.migrations().getMigrationsList().stream()
                            .noneMatch(move -> move.getEndedMillis() == 0));
            admin.addReplica("default", 0, first.id());
            admin.awaitSettled();
            serveFrom(first, admin);
        } finally {
            isStopped = true;
        }
        load.join();
        stage.say("%d searches were checked", checked.get());
    }

    private ClusterNode primary() {
        return cluster.node(cluster.topology().getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals("default"))
                .findFirst()
                .orElseThrow()
                .getReplicasList()
                .stream()
                .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                .findFirst()
                .orElseThrow()
                .getNode());
    }

    private void serveFrom(ClusterNode node, AdminCommands admin) {
        cluster.awaitWhole();
        admin.transferPrimary("default", 0, node.id());
        awaitSearches(node.id() + " has become primary");
    }

    private void awaitSearches(String after) {
        long wanted = checked.get() + 30;
        Await.until("searches after " + after, LIMIT, () -> checked.get() >= wanted || load.isDone());
        if (load.isDone()) {
            load.join();
        }
    }

    private static Object call(RespClient redis, String line) {
        return redis.call(line.split(" "));
    }

    private void writeAndSearch() {
        long acknowledged = 0;
        for (int attempt = 0; !isStopped; attempt++) {
            try (var redis = new RespClient(cluster.nodes().get(attempt % 3).redisAddress())) {
                for (int i = 0; i < 10 && write(redis, acknowledged + 1); i++) {
                    search(redis, ++acknowledged);
                }
            } catch (UncheckedIOException nodeIsDown) {
                Await.pass(Duration.ofMillis(50));
            }
        }
    }

    /** Repeating a round whose outcome is unknown writes the same documents again. */
    private static boolean write(RespClient redis, long round) {
        redis.send("MULTI");
        for (String side : List.of("left", "right", "gone")) {
            redis.send("HSET", "p:" + side + round, "round", "" + round, "side", side);
        }
        redis.send("PEXPIRE", "p:gone" + round, "1");
        for (int i = 0; i < 5; i++) {
            redis.reply();
        }
        return redis.call("EXEC") instanceof List;
    }

    /** A search may fail, but any result must be right. */
    private void search(RespClient redis, long rounds) {
        Await.pass(Duration.ofMillis(2));
        if (call(redis, "EXISTS p:gone" + rounds).equals(0L)
                && call(redis, "FT.SEARCH pairs * LIMIT 0 0") instanceof List<?> all
                && call(redis, "FT.SEARCH quiet quiet LIMIT 0 0") instanceof List<?> quiet) {
            assertThat(all.get(0)).as("documents after %d rounds", rounds).isEqualTo(2 * rounds);
            assertThat(quiet.get(0)).isEqualTo((long) QUIET_KEYS);
            checked.incrementAndGet();
        }
    }

    private static List<Path> files(ClusterNode node) {
        try (var files = Files.walk(node.dataDir().resolve("search"))) {
            return files.filter(Files::isRegularFile).toList();
        } catch (IOException | UncheckedIOException changedMeanwhile) {
            return Files.exists(node.dataDir().resolve("search")) ? files(node) : List.of();
        }
    }

    /** The committed files of the index that was created last, with their modification times. */
    private static Map<Path, Long> segmentsOfQuiet(ClusterNode node) {
        var commits = files(node).stream()
                .filter(file -> file.getFileName().toString().startsWith("segments_"))
                .map(Path::getParent)
                .distinct()
                .sorted(Comparator.comparingLong(
                        directory -> Long.parseLong(directory.getFileName().toString())))
                .toList();
        return commits.size() < 2
                ? Map.of()
                : files(node).stream()
                        .filter(file -> file.getParent().equals(commits.get(1)))
                        .collect(Collectors.toMap(
                                file -> file, file -> file.toFile().lastModified()));
    }

    private static void corrupt(ClusterNode node) throws IOException {
        var largest = segmentsOfQuiet(node).keySet().stream()
                .max(Comparator.comparingLong(file -> file.toFile().length()))
                .orElseThrow();
        try (var file = new RandomAccessFile(largest.toFile(), "rw")) {
            file.seek(file.length() / 2);
            int old = file.read();
            file.seek(file.length() / 2);
            file.write(~old);
        }
    }
}
