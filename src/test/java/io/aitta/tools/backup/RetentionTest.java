package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.SlotRange;
import io.aitta.platform.config.Directories;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.Manifest.TableBackup;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which backups are deleted. They have manifests and empty directories. */
class RetentionTest {
    @TempDir
    private Path root;

    private final List<String> warnings = new ArrayList<>();
    private Manifest newest;
    private int lastNumber;

    private void backUp(Scope scope) throws IOException {
        int number = ++lastNumber;
        var files = List.of(new PartitionFile(0, SlotRange.ALL, 0, 0, 0, 0, 0, 0, "0", List.of()));
        var table = new TableBackup("t", 1, true, 1, Map.of(), TableOptions.getDefaultInstance(), files, List.of());
        newest = new Manifest(
                number,
                beginRun(number),
                "cluster",
                0,
                0,
                scope,
                List.of(table),
                Optional.empty(),
                Optional.empty(),
                Set.of());
        BackupRepository.in(root).complete(newest);
    }

    private void increment(Scope scope, int base) throws IOException {
        BackupRepository.in(root).complete(new Increment(++lastNumber, 0, scope, base, 0, 0, 0, List.of(), List.of()));
    }

    /** A link to itself stands for any error of the file system, such as a timeout of NFS. */
    @Test
    void aClaimThatCannotBeReadDoesNotCountAsMissing() throws IOException {
        var storage = new DirectoryStorage(Files.createSymbolicLink(root.resolve("loop"), Path.of("loop")));
        var claims = new Claims(storage);
        assertThatThrownBy(() -> claims.areAllClaimed(Scope.CLUSTER)).isInstanceOf(FileSystemException.class);
        assertThatThrownBy(claims::bySchedule).isInstanceOf(FileSystemException.class);
    }

    private String beginRun(int number) throws IOException {
        String directory = BackupRepository.newDirectory(number);
        Files.createDirectory(root.resolve(directory));
        return directory;
    }

    private List<Integer> deletedToKeep(int keep) throws IOException {
        return Retention.apply(BackupRepository.in(root), newest, OptionalInt.of(keep), warnings::add);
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
        assertThat(root.toFile().list()).containsExactlyInAnyOrder("000004.json", newest.directory(), "claims");
    }

    @Test
    void anIncrementThatWasMadeWithoutKeepKeepsItsBaseAndIsNamed() throws IOException {
        backUp(Scope.CLUSTER);
        increment(Scope.CLUSTER, 1);
        new Claims(BackupRepository.in(root).storage()).claimManual(2);
        backUp(Scope.CLUSTER);

        assertThat(runSchedule(Scope.CLUSTER, 1)).containsExactly(3);
        assertThat(warnings).singleElement().asString().contains("without --keep", "claims/manual");
    }

    private List<Integer> runSchedule(Scope scope, int keep) throws IOException {
        backUp(scope);
        return deletedToKeep(keep);
    }

    @Test
    void eachScheduleKeepsItsOwnNewestBackups() throws IOException {
        assertThat(runSchedule(Scope.CLUSTER, 2)).isEmpty();
        assertThat(runSchedule(Scope.of("t"), 1)).isEmpty();
        assertThat(runSchedule(Scope.CLUSTER, 1)).isEmpty();
        assertThat(runSchedule(Scope.CLUSTER, 1)).containsExactly(3);
        assertThat(runSchedule(Scope.CLUSTER, 2)).isEmpty();
        assertThat(runSchedule(Scope.CLUSTER, 2)).containsExactly(1);
        assertThat(root.resolve("claims/keep-1").toFile().list()).containsExactlyInAnyOrder("2", "4");
        assertThat(warnings).anyMatch(warning -> warning.contains("delete '" + root.resolve("claims/keep-2") + "'"));

        Directories.delete(root.resolve("claims/keep-2"));
        warnings.clear();
        assertThat(runSchedule(Scope.CLUSTER, 1)).containsExactly(4, 5, 6);
        assertThat(warnings).isEmpty();
    }

    @Test
    void keepDeletesNothingOfAContinuousBackupEvenWhileThatIsStopped() throws IOException {
        try (var world = new BackupWorld(root)) {
            var process = world.start();
            world.ship(process);
            process.backUpIfDue();
            world.ship(process);
            world.ship(process);
            String early = Instant.ofEpochMilli(world.clockMillis() - 1_000).toString();
            process.close();
            world.pass(BackupWorld.HOUR);

            var made = world.backUp(true, false);
            assertThat(Retention.apply(world.repository, made, OptionalInt.of(1), warnings::add))
                    .isEmpty();

            assertThat(world.restore(early).content()).containsKey("a");
            assertThat(warnings).singleElement().asString().contains("continuous backup", "claims/follow'");
            world.storage.delete("claims/follow");
            assertThat(Retention.apply(world.repository, made, OptionalInt.of(1), warnings::add))
                    .containsExactly(1);
        }
    }

    @Test
    void theRetentionOfAContinuousBackupDeletesNothingThatAScheduleKeeps() throws IOException {
        try (var world = new BackupWorld(root)) {
            Retention.apply(world.repository, world.backUp(true, false), OptionalInt.of(4), warnings::add);
            world.retention = Optional.of(Duration.ofHours(1));
            var process = world.start();
            for (int hour = 0; hour < 5; hour++) {
                world.ship(process);
                while (process.backUpIfDue()) {
                    world.ship(process);
                }
                world.pass(BackupWorld.HOUR + 120_000);
            }
            assertThat(world.repository.catalog().backups())
                    .extracting(Backup::number)
                    .contains(1)
                    .doesNotContain(2);
            assertThat(world.restore("1").content()).containsKey("a");
        }
    }

    @Test
    void aWrongClockAgesNoBackupWhenTheLogStartsAgain() throws IOException {
        try (var world = new BackupWorld(root)) {
            world.backUp(true, false);
            world.backUp(true, false);
            world.storage.deleteDirectory(BackupLog.DIRECTORY);
            world.clockErrorMillis = 30 * BackupWorld.DAY;
            world.retention = Optional.of(Duration.ofDays(7));
            var process = world.start();
            world.ship(process);

            process.backUpIfDue();

            assertThat(world.repository.catalog().backups())
                    .extracting(Backup::number)
                    .contains(1, 2);
        }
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
    void onlyRunsThatCanNoLongerCompleteAreRemoved() throws IOException {
        String failed = beginRun(1);
        backUp(Scope.CLUSTER);
        String running = beginRun(2);
        Files.createDirectory(root.resolve("000001-of-a-user"));
        Retention.apply(BackupRepository.in(root), newest, OptionalInt.empty(), warning -> {});
        assertThat(root.toFile().list())
                .doesNotContain(failed)
                .contains(running, newest.directory(), "000001-of-a-user");
    }
}
