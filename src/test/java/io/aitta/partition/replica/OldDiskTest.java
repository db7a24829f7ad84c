package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Input;
import io.aitta.raft.Status;
import io.aitta.storage.journal.BinlogCodec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A node restarts with an old copy of its data directory. */
@Tag("slow")
class OldDiskTest {
    private static final PartitionId PARTITION = new PartitionId("p", 3, 0);

    @TempDir
    private Path dir;

    private final Assignments assignments = new Assignments();
    private LiveNode n1;
    private LiveNode n2;

    @BeforeEach
    void start() {
        assignments.found(PARTITION, Statuses.N1, Statuses.N2);
        n1 = new LiveNode("n1", dir.resolve("n1"), assignments, null);
        n2 = secondNode();
        n1.await("n1 is primary", () -> {
            if (n2.isPrimary(PARTITION)) {
                n2.replicas.get(PARTITION).decide(new Input.TransferPrimary(Optional.empty()));
            }
            return n1.isPrimary(PARTITION);
        });
    }

    @AfterEach
    void stop() {
        n2.close();
        n1.close();
    }

    private LiveNode secondNode() {
        var node = new LiveNode("n2", dir.resolve("n2"), assignments, n1);
        n1.await("n2", () -> n1.health.isReachable(Statuses.N2));
        node.await("n1", () -> node.health.isReachable(Statuses.N1));
        n1.review();
        node.review();
        return node;
    }

    /** The replica learns that n2 is back a little later than its node does, and rejects writes until then. */
    private void awaitQuorum() {
        n1.await(
                "a primary that reaches n2",
                () -> n1.status(PARTITION)
                        .filter(status -> status.serving() && status.quorumReachable())
                        .isPresent());
    }

    private void endSecondNode() {
        n2.close();
        n1.takeForDead(n2);
        n1.await("n2 is gone", () -> !n1.health.isReachable(Statuses.N2));
    }

    @Test
    void aReplicaOnARestoredOldDiskLosesItsVoteAndInstallsASnapshot() throws Exception {
        n1.write(PARTITION, "k", new byte[] {1});
        endSecondNode();
        copy(dir.resolve("n2"), dir.resolve("then"));
        n2 = secondNode();
        awaitQuorum();
        n1.write(PARTITION, "k", new byte[] {2});
        endSecondNode();
        delete(dir.resolve("n2"));
        copy(dir.resolve("then"), dir.resolve("n2"));

        n2 = secondNode();
        awaitQuorum();
        n1.write(PARTITION, "other", new byte[] {3});
        long written = n1.status(PARTITION).orElseThrow().lastIndex().value();
        n2.await("all is here", () -> n2.replicas.get(PARTITION).appliedIndex() >= written);
        assertThat(n2.read(PARTITION, "k", ReadLevel.EVENTUAL)).containsExactly(2);
        assertThat(n2.status(PARTITION).orElseThrow().role()).isEqualTo(Status.Role.SECONDARY);
        var events = n2
                .journal
                .binlogs()
                .read(ReplicaLog.persistenceId(Statuses.N2, PARTITION), 1, Long.MAX_VALUE, Long.MAX_VALUE)
                .toCompletableFuture()
                .get(20, TimeUnit.SECONDS)
                .stream()
                .map(row -> BinlogCodec.decodeEvent((byte[]) row.payload()))
                .toList();
        assertThat(events).hasAtLeastOneElementOfType(BinlogEvent.SnapshotInstalled.class);
    }

    private static void copy(Path from, Path to) throws IOException {
        for (var file : all(from)) {
            Files.copy(file, to.resolve(from.relativize(file)));
        }
    }

    private static void delete(Path directory) throws IOException {
        var files = all(directory);
        for (int i = files.size() - 1; i >= 0; i--) {
            Files.delete(files.get(i));
        }
    }

    /** Returns all files below a directory. Each directory comes before its contents. */
    private static List<Path> all(Path directory) throws IOException {
        try (var files = Files.walk(directory)) {
            return files.toList();
        }
    }
}
