package io.aitta.node;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.platform.config.Directories;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Another program deletes or replaces files of a running node, and the advice of the node is followed. */
@Tag("slow")
@Timeout(400)
class LostFilesTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final String LOSS = "another program has deleted or replaced";

    @TempDir
    Path dir;

    private int written;

    @Test
    void aSingleNodeRejectsWritesAndCanStillBeBackedUp() throws IOException {
        Path backup = dir.resolve("backup");
        var node = builder("n1").start().awaitReady(TIMEOUT);
        try {
            write(node);
            delete(node.dataDir());
            await(
                    "the node reports the loss",
                    node,
                    () -> node.readinessProblem().orElse("").contains(LOSS));
            assertThat(node.readinessProblem().orElseThrow()).contains("aitta backup create", "aitta restore");

            var rejected = new Shell(node.endpoint()).runLine("redis incr writes");
            assertThat(rejected.status()).isNotZero();
            assertThat(rejected.out() + rejected.err()).contains("takes no writes", LOSS);
            succeeds(node, "backup create " + backup);
        } finally {
            assertThatThrownBy(node::close).hasMessageContaining(LOSS);
        }
        assertRestoresAllWrites(backup);
    }

    @Test
    void aSingleNodeThatStopsAfterALossCanBeSalvagedButNotStarted() throws IOException {
        var node = builder("n1").start().awaitReady(TIMEOUT);
        try {
            write(node);
            delete(node.dataDir().resolve("journal"));
        } finally {
            assertThatThrownBy(node::close).hasMessageContainingAll(LOSS, "aitta backup salvage");
        }
        assertThatThrownBy(builder("n1")::start).hasMessageContainingAll(LOSS, "aitta backup salvage");
        succeeds(node, "backup salvage " + node.dataDir() + " " + dir.resolve("backup"));
        assertRestoresAllWrites(dir.resolve("backup"));
    }

    /** A job that deletes old files finds these first, because they hardly ever change. */
    @Test
    void aStoreCanBeSalvagedAfterTheLossOfAllMetadata() throws IOException {
        var node = builder("n1").start().awaitReady(TIMEOUT);
        try {
            write(node);
            succeeds(node, "wait-healthy --timeout 90s");
            for (String name : List.of("node.json", "cluster.bin", "cluster-version", "topology.bin", "lock")) {
                Files.delete(node.dataDir().resolve(name));
            }
        } finally {
            assertThatThrownBy(node::close).hasMessageContainingAll(LOSS, "aitta backup salvage");
        }
        succeeds(node, "backup salvage " + node.dataDir() + " " + dir.resolve("backup"));
        assertRestoresAllWrites(dir.resolve("backup"));
    }

    @Test
    void aRenamedFileOfASingleNodeCanBeRenamedBack() throws IOException {
        var node = builder("n1").start().awaitReady(TIMEOUT);
        Path segments = node.dataDir().resolve("journal/segments");
        Path marker = node.dataDir().resolve(NodeStorage.LOST);
        try {
            write(node);
            Files.move(segments, dir.resolve("renamed"));
        } finally {
            assertThatThrownBy(node::close).hasMessageContaining(LOSS);
        }
        Files.move(dir.resolve("renamed"), segments);
        assertThatThrownBy(builder("n1")::start).hasMessageContaining("rename them back and delete " + marker);
        Files.delete(marker);
        try (var again = builder("n1").start().awaitReady(TIMEOUT)) {
            assertHasAllWrites(again);
        }
    }

    /** Each node loses other files, so in the end all data has been through a rebuild. */
    @Test
    void theNodesOfAClusterAreRebuiltFromTheirPeers() throws IOException {
        try (var first = builder("n1").start().awaitReady(TIMEOUT);
                var second = builder("n2").seeds(first.clusterAddress()).start().awaitReady(TIMEOUT)) {
            var joining = builder("n3").seeds(first.clusterAddress(), second.clusterAddress());
            var third = joining.start().awaitReady(TIMEOUT);
            try {
                write(first);
                awaitThreeReplicas(first);

                // An older copy has valid checksums, so only the marker tells the restart that the file lacks votes.
                Path meta = first.dataDir().resolve("journal/journal.mv.db");
                Files.move(Files.copy(meta, dir.resolve("copy")), meta, REPLACE_EXISTING);
                awaitRebuilt(first);

                Files.delete(second.dataDir().resolve("store/CURRENT"));
                awaitRebuilt(second);

                delete(third.dataDir());
                await(
                        "the node exits",
                        third,
                        () -> third.readinessProblem().orElse("").startsWith("the node has stopped"));
            } finally {
                assertThatThrownBy(third::close).hasMessageContainingAll(LOSS, "start the node with an empty one");
            }
            try (var again = joining.start().awaitReady(TIMEOUT)) {
                write(again);
                assertHasAllWrites(again);
            }
        }
    }

    private void awaitRebuilt(AittaNode node) throws IOException {
        await("the node discards its files", node, () -> Files.exists(Rebuild.lastFileIn(node.dataDir())));
        awaitThreeReplicas(node.awaitReady(TIMEOUT));
        assertThat(node.dataDir().resolve(NodeStorage.LOST)).doesNotExist();
        write(node);
        assertHasAllWrites(node);

        var shell = new Shell(node.endpoint());
        Path notice = node.dataDir().resolve("lost-files");
        await("check shows the notice", node, () -> shell.run("check").out().contains("delete " + notice));
        Files.delete(notice);
        await("the notice is cleared", node, () -> !shell.run("check").out().contains("lost files"));
    }

    private static void awaitThreeReplicas(AittaNode node) {
        await(
                "each partition has three voters",
                node,
                () -> node.current().link().view().current().partitions().stream()
                        .allMatch(partition -> partition.voters().size() == 3));
        succeeds(node, "wait-healthy --timeout 90s");
    }

    private static void await(String what, AittaNode node, BooleanSupplier condition) {
        Await.pollingSlowly(() -> what + "; " + node.readinessProblem().orElse("it is ready"), TIMEOUT, condition);
    }

    private AittaNode.Builder builder(String id) {
        return AittaNode.builder().dataDir(dir.resolve(id)).set("aitta.node.id", id);
    }

    /** The rename keeps the node from creating files in the directory while it is deleted. */
    private void delete(Path directory) throws IOException {
        Directories.delete(Files.move(directory, dir.resolve("trash")));
    }

    private void assertRestoresAllWrites(Path backup) {
        try (var empty = builder("empty").start().awaitReady(TIMEOUT)) {
            succeeds(empty, "restore " + backup);
            assertHasAllWrites(empty);
        }
    }

    private void write(AittaNode node) {
        succeeds(node, "--timeout 60s redis incr writes");
        written++;
    }

    private void assertHasAllWrites(AittaNode node) {
        assertThat(succeeds(node, "--timeout 60s get writes").strip()).isEqualTo(Integer.toString(written));
    }

    private static String succeeds(AittaNode node, String line) {
        var result = new Shell(node.endpoint()).runLine(line);
        assertThat(result.status()).as(result.out() + result.err()).isZero();
        return result.out();
    }
}
