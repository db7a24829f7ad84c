package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SlotRange;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.Manifest.TableBackup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which backups are deleted. They have manifests and empty directories. */
class RetentionTest {
    @TempDir
    private Path root;

    private Manifest newest;
    private int lastNumber;

    private void backUp(Scope scope) throws IOException {
        int number = ++lastNumber;
        var files = List.of(new PartitionFile(0, SlotRange.ALL, 0, 0, 0, 0, 0, 0, "0", List.of()));
        var table = new TableBackup("t", 1, true, 1, Map.of(), TableOptions.getDefaultInstance(), files, List.of());
        newest = new Manifest(
                number, beginRun(number), "cluster", 0, 0, scope, List.of(table), Optional.empty(), Optional.empty());
        BackupRepository.in(root).complete(newest);
    }

    private void increment(Scope scope, int base) throws IOException {
        BackupRepository.in(root).complete(new Increment(++lastNumber, 0, scope, base, 0, 0, 0, List.of(), List.of()));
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
    void aBackupIsKeptWhileARetainedBackupNeedsIt() throws IOException {
        backUp(Scope.CLUSTER);
        backUp(Scope.CLUSTER);
        increment(Scope.CLUSTER, 2);
        backUp(Scope.CLUSTER);
        assertThat(deletedToKeep(5)).isEmpty();
        assertThat(deletedToKeep(2)).containsExactly(1);
        assertThat(deletedToKeep(1)).containsExactly(2, 3);
        assertThat(root.toFile().list()).containsExactlyInAnyOrder("000004.json", newest.directory());
    }

    @Test
    void tableBackupsDoNotDisplaceClusterBackups() throws IOException {
        backUp(Scope.CLUSTER);
        backUp(Scope.of("t"));
        backUp(Scope.of("t"));
        assertThat(deletedToKeep(1)).containsExactly(2);
    }

    @Test
    void anUnreadableManifestProtectsAllOlderBackupsUntilItIsOldItself() throws IOException {
        backUp(Scope.CLUSTER);
        backUp(Scope.CLUSTER);
        backUp(Scope.CLUSTER);
        Path directory = root.resolve(newest.directory());
        Files.writeString(root.resolve("000003.json"), "corrupt");
        backUp(Scope.CLUSTER);
        assertThat(deletedToKeep(2)).isEmpty();
        assertThat(directory).exists();
        assertThat(deletedToKeep(1)).containsExactly(1, 2, 3);
        assertThat(directory).doesNotExist();
    }

    @Test
    void aBackupThatOnlyAnOlderReleaseReadsIsNeverDeleted() throws IOException {
        backUp(Scope.CLUSTER);
        Path directory = root.resolve(newest.directory());
        Path manifest = Files.writeString(root.resolve("000001.json"), "{\"format\":4}");
        backUp(Scope.CLUSTER);
        backUp(Scope.CLUSTER);
        assertThat(deletedToKeep(1)).containsExactly(2);
        assertThat(List.of(manifest, directory)).allMatch(Files::exists);
    }

    @Test
    void onlyRunsThatCanNoLongerCompleteAreRemoved() throws IOException {
        String failed = beginRun(1);
        backUp(Scope.CLUSTER);
        String running = beginRun(2);
        Files.createDirectory(root.resolve("000001-of-a-user"));
        Retention.apply(BackupRepository.in(root), newest, OptionalInt.empty());
        assertThat(root.toFile().list())
                .doesNotContain(failed)
                .contains(running, newest.directory(), "000001-of-a-user");
    }
}
