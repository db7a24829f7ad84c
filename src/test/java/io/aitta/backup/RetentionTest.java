package io.aitta.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.backup.Manifest.PartitionFile;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.TableOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which backups are deleted. They have manifests and empty directories. */
class RetentionTest {
    @TempDir
    private Path root;

    private Manifest newest;

    /** @param bases for each partition, the backup on which it is based; 0 for none */
    private void backUp(Scope scope, int... bases) throws IOException {
        int number = newest == null ? 1 : newest.number() + 1;
        var files = IntStream.of(bases)
                .mapToObj(base ->
                        new PartitionFile(0, SlotRange.ALL, Map.of(), base, 0, 0, 0, 0, 0, 0, 0, "0", List.of()))
                .toList();
        var table = new TableBackup("t", 1, true, 1, Map.of(), TableOptions.getDefaultInstance(), files, List.of());
        newest = new Manifest(
                number, beginRun(number), "cluster", 0, 0, scope, List.of(table), Optional.empty(), Optional.empty());
        BackupRepository.in(root).complete(newest);
    }

    private String beginRun(int number) throws IOException {
        String directory = BackupRepository.newDirectory(number);
        Files.createDirectory(root.resolve(directory));
        return directory;
    }

    private List<Integer> deletedToKeep(int keep) throws IOException {
        return Retention.apply(BackupRepository.in(root), newest, OptionalInt.of(keep));
    }

    @Test
    void aBackupIsKeptWhileAnyPartitionOfARetainedBackupNeedsIt() throws IOException {
        backUp(Scope.CLUSTER, 0, 0);
        backUp(Scope.CLUSTER, 0, 0);
        backUp(Scope.CLUSTER, 2, 0);
        backUp(Scope.CLUSTER, 0, 3);
        assertThat(deletedToKeep(5)).isEmpty();
        assertThat(deletedToKeep(1)).containsExactly(1);
        backUp(Scope.CLUSTER, 0, 0);
        assertThat(deletedToKeep(2)).isEmpty();
        assertThat(deletedToKeep(1)).containsExactly(2, 3, 4);
        assertThat(root.toFile().list()).containsExactlyInAnyOrder("000005.json", newest.directory());
    }

    @Test
    void tableBackupsDoNotDisplaceClusterBackups() throws IOException {
        backUp(Scope.of("t"), 0);
        backUp(Scope.CLUSTER, 1);
        backUp(Scope.of("t"), 2);
        backUp(Scope.of("t"), 0);
        assertThat(deletedToKeep(1)).containsExactly(3);
    }

    @Test
    void anUnreadableManifestProtectsAllOlderBackupsUntilItIsOldItself() throws IOException {
        backUp(Scope.CLUSTER, 0);
        backUp(Scope.CLUSTER, 0);
        backUp(Scope.CLUSTER, 0);
        Path directory = root.resolve(newest.directory());
        Files.writeString(root.resolve("000003.json"), "corrupt");
        backUp(Scope.CLUSTER, 0);
        assertThat(deletedToKeep(2)).isEmpty();
        assertThat(directory).exists();
        assertThat(deletedToKeep(1)).containsExactly(1, 2, 3);
        assertThat(directory).doesNotExist();
    }

    @Test
    void onlyRunsThatCanNoLongerCompleteAreRemoved() throws IOException {
        String failed = beginRun(1);
        backUp(Scope.CLUSTER, 0);
        String running = beginRun(2);
        Files.createDirectory(root.resolve("000001-of-a-user"));
        Retention.apply(BackupRepository.in(root), newest, OptionalInt.empty());
        assertThat(root.toFile().list())
                .doesNotContain(failed)
                .contains(running, newest.directory(), "000001-of-a-user");
    }
}
