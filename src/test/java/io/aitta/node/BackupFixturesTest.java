package io.aitta.node;

import static io.aitta.node.DataFixturesTest.ENCRYPTED_BACKUP;
import static io.aitta.node.DataFixturesTest.contentOf;
import static io.aitta.node.DataFixturesTest.hasTheDataOf;
import static io.aitta.node.DataFixturesTest.locationAndKeyIn;
import static io.aitta.node.DataFixturesTest.run;
import static io.aitta.node.DataFixturesTest.start;
import static io.aitta.node.DataFixturesTest.unzip;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.ReleaseFixtures;
import io.aitta.common.Fingerprint;
import io.aitta.tools.backup.Backup;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.Manifest.PartitionFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Lists, verifies and restores the backups that each release has written, and compares every key. Each location has a
 * full and an incremental backup. {@link DataFixturesWriter} writes them.
 */
@Tag("slow")
@Timeout(300)
class BackupFixturesTest {
    @TempDir
    Path dir;

    @ParameterizedTest
    @MethodSource("io.aitta.ReleaseFixtures#all")
    void theBackupsAreListedVerifiedAndRestoredUnchanged(Path release) throws IOException {
        Path backup = unzip(release.resolve("backup.zip"), dir.resolve("backup"));
        var before = contentOf(backup);
        assertReads(release, backup.toString(), " --with-users");
        assertThat(contentOf(backup)).isEqualTo(before);
    }

    static List<Path> sinceVersion6() throws IOException {
        return ReleaseFixtures.all().stream()
                .filter(DataFixturesTest::hasVersion6)
                .toList();
    }

    @ParameterizedTest
    @MethodSource("sinceVersion6")
    void theEncryptedBackupsAreListedVerifiedAndRestored(Path release) throws IOException {
        assertReads(release, locationAndKeyIn(unzip(release.resolve(ENCRYPTED_BACKUP), dir.resolve("encrypted"))), "");
    }

    private void assertReads(Path release, String location, String restoreOptions) throws IOException {
        int tables = Version7Fixtures.areIn(release) ? 4 : 3;
        try (var node = start(dir, dir.resolve("data"))) {
            assertThat(run(dir, node, "backup list " + location))
                    .containsPattern("(?m)^ *1 .* whole +" + tables + " ")
                    .containsPattern("(?m)^ *2 .* changes +" + tables + " ");
            assertThat(run(dir, node, "backup describe " + location)).contains("default", "ordered", "split");
            assertThat(run(dir, node, "backup verify " + location)).contains("2 backups", "no corruption found");
            run(dir, node, "restore " + location + restoreOptions);
            hasTheDataOf(dir, release, node);
        }
    }

    @ParameterizedTest
    @MethodSource("io.aitta.ReleaseFixtures#all")
    void newBackupsContinueInTheLocation(Path release) throws IOException {
        Path backup = unzip(release.resolve("backup.zip"), dir.resolve("backup"));
        try (var node = start(dir, unzip(release.resolve("data.zip"), dir.resolve("data")))) {
            run(dir, node, "backup create --keep 4 " + backup);
            run(dir, node, "-t ordered set added afterwards");
            run(dir, node, "backup create --keep 4 " + backup);
            // Backup 1 is not among the newest four, but backup 2 needs it.
            run(dir, node, "backup create --keep 4 " + backup);
            run(dir, node, "backup verify " + backup);

            assertThat(fingerprintsInNewBackup(node)).isNotEmpty().doesNotContain(Fingerprint.UNKNOWN);
        }
        try (var repository = BackupRepository.in(backup)) {
            var backups = repository.catalog().backups();
            assertThat(backups).extracting(Backup::number).containsExactly(1, 2, 3, 4, 5);
            assertThat(backups.get(3).holdsAllData()).isFalse();
        }
        try (var node = start(dir, dir.resolve("restored"))) {
            run(dir, node, "restore " + backup + " --until 4 --with-users");
            assertThat(run(dir, node, "-t ordered get added")).contains("afterwards");
            run(dir, node, "-t ordered del added");
            hasTheDataOf(dir, release, node);
        }
    }

    static List<Path> sinceVersion7() throws IOException {
        return ReleaseFixtures.all().stream().filter(Version7Fixtures::areIn).toList();
    }

    /** A schedule with {@code --keep 9} has made the release's backups. */
    @ParameterizedTest
    @MethodSource("sinceVersion7")
    void theClaimsOfAScheduleAndTheKeysOfALeaseAreKept(Path release) throws IOException {
        Path backup = unzip(release.resolve("backup.zip"), dir.resolve("backup"));
        try (var node = start(dir, unzip(release.resolve("data.zip"), dir.resolve("data")))) {
            run(dir, node, "backup create --full --keep 1 " + backup);
            run(dir, node, "-t leased del in-store-0");
            run(dir, node, "node end-maintenance n1");
            run(dir, node, "restore " + backup + " --until 2 --table leased --overwrite");
            Version7Fixtures.verifyLease(release, node);
        }
    }

    private List<Long> fingerprintsInNewBackup(AittaNode node) throws IOException {
        Path location = dir.resolve("new");
        run(dir, node, "-t ordered backup create " + location);
        try (var repository = BackupRepository.in(location)) {
            return repository.catalog().manifests().get(0).tables().get(0).files().stream()
                    .map(PartitionFile::fingerprint)
                    .toList();
        }
    }
}
