package io.aitta.node;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.platform.config.TestSettings;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.raft.Term;
import io.aitta.storage.journal.OfflineJournal;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.storage.rocksdb.Planted;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NodeStorageTest {
    private static final Rebuild REBUILD = new Rebuild(Instant.ofEpochSecond(2_000), Map.of(PARTITION, new Term(7)));

    @TempDir
    Path dir;

    @Test
    @Tag("slow")
    void settingDataAsideCompletesAfterACrashAndKeepsOneCopyUntilSpaceIsLow() throws IOException {
        try (var directory = DataDirectory.open(dir, Optional.of(new NodeId("n1")))) {
            try (var storage = open(directory)) {
                storage.store().replica(PARTITION);
            }
            OfflineJournal.write(dir.resolve("journal"), "n1|" + PARTITION, 1, List.of(new byte[1]));
            var older = Files.createDirectory(dir.resolve("store/discarded-1000"));
            var foreign = Files.createFile(dir.resolve("journal/notes.txt"));
            REBUILD.savePending(dir);
            // The crash came after the first file.
            var aside = Files.createDirectory(dir.resolve("store/discarded-2000"));
            Files.move(dir.resolve("store/CURRENT"), aside.resolve("CURRENT"));

            try (var storage = open(directory)) {
                assertThat(storage.store().partitions()).isEmpty();
                assertThat(storage.journal().binlogs().persistenceIds()).isEmpty();
                assertThat(Rebuild.pendingIn(dir)).isEmpty();
                assertThat(Rebuild.lastIn(dir)).contains(REBUILD);
                assertThat(aside).isDirectoryContaining("glob:**.sst");
                assertThat(OfflineJournal.persistenceIds(dir.resolve("journal/discarded-2000")))
                        .containsExactly("n1|" + PARTITION);
                assertThat(older).doesNotExist();
                assertThat(foreign).exists();

                storage.deleteSetAside();
                assertThat(aside).doesNotExist();
                assertThat(dir.resolve("journal/discarded-2000")).doesNotExist();
            }
        }
    }

    @Test
    @Tag("slow")
    void dataThatWasSetAsideIsDeletedBeforeWritesAreRejected() throws Exception {
        try (var directory = DataDirectory.open(dir, Optional.of(new NodeId("n1")));
                var storage = open(directory)) {
            var aside = Files.createDirectory(dir.resolve("store/discarded-1000"));
            new LowSpaceCompactor(storage, dir.toFile().getUsableSpace() / 4 * 3).onSpaceChecked(DiskSpace.ENOUGH);
            Await.until("what was set aside is deleted", () -> !Files.exists(aside));
        }
    }

    @Test
    @Tag("slow")
    void dataThatWasSetAsideIsDeletedBeforeTheReserveOfALargeStoreIsReached() throws Exception {
        try (var directory = DataDirectory.open(dir, Optional.of(new NodeId("n1")));
                var storage = open(directory)) {
            var aside = Files.createDirectory(dir.resolve("store/discarded-1000"));
            Planted.size(storage.store(), 1L << 40);
            long configuredReserve = Math.max(0, dir.toFile().getUsableSpace() / 2 - (4L << 30));
            new LowSpaceCompactor(storage, configuredReserve).onSpaceChecked(DiskSpace.ENOUGH);
            Await.until("what was set aside is deleted", () -> !Files.exists(aside));
        }
    }

    @Test
    @Tag("slow")
    void theJournalFreesSpaceEvenIfTheStoreCannotBeCompacted() throws IOException {
        try (var directory = DataDirectory.open(dir, Optional.of(new NodeId("n1")))) {
            open(directory).close();
            OfflineJournal.write(dir.resolve("journal"), "dropped", 1, List.of(new byte[500_000]));
            try (var storage = open(directory)) {
                storage.journal()
                        .binlogs()
                        .drop("dropped")
                        .toCompletableFuture()
                        .join();
                var segment = dir.resolve("journal/segments/0000000000000001.seg");
                assertThat(segment).exists();
                storage.store().close();
                var compactor = new LowSpaceCompactor(storage, 0);
                Await.until("the segment is deleted", Duration.ofSeconds(15), () -> {
                    compactor.onSpaceChecked(DiskSpace.LOW);
                    return Files.notExists(segment);
                });
            }
        }
    }

    @Test
    void aCorruptRebuildRecordDoesNotCountAsMissing() throws IOException {
        REBUILD.savePending(dir);
        Rebuild.markApplied(dir);
        var file = dir.resolve("rebuild");
        Files.writeString(file, Files.readString(file).replace(" 7", " 6"));
        assertThatThrownBy(() -> Rebuild.lastIn(dir))
                .isInstanceOf(ResourceUnavailableException.class)
                .hasMessageContaining(file + " is corrupt");
    }

    private static NodeStorage open(DataDirectory directory) {
        return NodeStorage.open(TestSettings.live(Map.of()), directory, JournalMetrics.none(), new Corruption());
    }
}
