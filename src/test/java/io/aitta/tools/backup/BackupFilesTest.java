package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.platform.config.Directories;
import io.aitta.tools.backup.restore.Restore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks that corrupt, missing and exchanged backup files are found and named. */
@Tag("slow")
class BackupFilesTest extends BackupFixture {
    @TempDir
    private Path root;

    @BeforeEach
    void backUpTwice() throws IOException {
        createFilled("t", 2, 20);
        createFilled("u", 1, 20);
        create();
        put("t", "key-1", "again");
        put("u", "key-1", "again");
        create();
    }

    private Backup create() throws IOException {
        return schedule(root);
    }

    private List<String> problems() throws IOException {
        return new BackupVerifier(BackupRepository.in(root), bytes -> {}).run().problems();
    }

    private void restoreIsRejectedNaming(Path file) {
        target.table("t").ifPresent(table -> dropTable("t"));
        target.table("u").ifPresent(table -> dropTable("u"));
        assertThatThrownBy(() ->
                        new Restore(BackupRepository.in(root), target, Restore.Options.DEFAULT, state -> {}).run())
                .isInstanceOf(BackupException.Corrupt.class)
                .hasMessageContaining(file.toString());
        assertThat(target.table("t")).as("nothing was written").isEmpty();
        assertThat(target.tables().getLoadsList()).isEmpty();
    }

    private List<Path> files(String suffix) throws IOException {
        try (Stream<Path> all = Files.walk(root)) {
            return all.filter(file -> file.toString().endsWith(suffix)).sorted().toList();
        }
    }

    @Test
    void intactBackupsPassVerification() throws IOException {
        assertThat(problems()).isEmpty();
        assertThat(files(".records")).hasSize(3);
        assertThat(BackupRepository.in(root).catalog().backup(2).orElseThrow().holdsAllData())
                .isFalse();
    }

    @Test
    @Tag("slow")
    void anyCorruptByteIsFoundAndItsFileNamed() throws IOException {
        var random = new Random(5);
        for (Path file : files(".records")) {
            byte[] before = Files.readAllBytes(file);
            for (int tries = 0; tries < 60; tries++) {
                byte[] corrupt = before.clone();
                corrupt[random.nextInt(corrupt.length)] ^= (byte) (1 << random.nextInt(8));
                Files.write(file, corrupt);
                assertThat(problems()).singleElement().asString().contains(file.toString());
            }
            restoreIsRejectedNaming(file);
            Files.write(file, before);
        }
        assertThat(problems()).isEmpty();
    }

    @Test
    void aTruncatedOrOverlongFileIsNamed() throws IOException {
        Path file = files(".records").get(0);
        byte[] before = Files.readAllBytes(file);
        for (int length = 0; length < before.length; length++) {
            Files.write(file, Arrays.copyOf(before, length));
            assertThat(problems()).singleElement().asString().contains(file.toString(), "cut off at byte " + length);
        }
        Files.write(file, Arrays.copyOf(before, before.length + 1));
        assertThat(problems()).singleElement().asString().contains(file.toString(), "more data after its end");
    }

    @Test
    void aMissingOrSwappedFileIsNamed() throws IOException {
        Path file = files("00000.records").get(0);
        Path other = files("00001.records").get(0);
        byte[] before = Files.readAllBytes(file);
        Files.copy(other, file, java.nio.file.StandardCopyOption.REPLACE_EXISTING);
        assertThat(problems()).singleElement().asString().contains(file.toString(), "another partition or backup");
        Files.delete(file);
        assertThat(problems()).singleElement().asString().contains(file.toString(), "is missing");
        restoreIsRejectedNaming(file);
        Files.write(file, before);
        assertThat(problems()).isEmpty();
    }

    @Test
    void anIntactFileOfAnotherBackupIsDetected() throws IOException {
        String name = "u." + target.table("u").orElseThrow().getCreatedEpoch() + "/00000.records";
        Path file = directoryOf(root, 1).resolve(name);
        Path elsewhere = root.resolveSibling(root.getFileName() + "-elsewhere");
        try {
            put("u", "key-2", "later");
            new BackupCreator(
                            BackupRepository.in(elsewhere), source, Manifest.Scope.of("u"), state -> {}, trouble -> {})
                    .run();
            Files.copy(
                    directoryOf(elsewhere, 1).resolve(name), file, java.nio.file.StandardCopyOption.REPLACE_EXISTING);
            assertThat(problems()).singleElement().asString().contains(file.toString(), "manifest");
            restoreIsRejectedNaming(file);
        } finally {
            Directories.delete(elsewhere);
        }
    }

    @Test
    void aCorruptManifestOrMissingClusterDataIsNamed() throws IOException {
        Path file = root.resolve("000001.json");
        String before = Files.readString(file);
        Files.writeString(file, before.replaceFirst("\"events\" : \\d+", "\"events\" : 77"));
        assertThat(problems()).first().asString().contains(file.toString(), "checksum");
        restoreIsRejectedNaming(file);
        Files.writeString(file, before.substring(0, before.length() / 2));
        assertThat(problems()).first().asString().contains(file.toString());
        Files.writeString(file, before.replaceFirst("\"format\" : 5", "\"format\" : 9"));
        assertThat(problems()).first().asString().contains(file.toString(), "format 9");
        Files.writeString(file, before);
        Path clusterData = directoryOf(root, 1).resolve("cluster.json");
        Files.delete(clusterData);
        assertThat(problems()).singleElement().asString().contains(clusterData.toString(), "missing");
        assertThat(create().holdsAllData()).isTrue();
    }

    @Test
    void aCorruptManifestStopsNeitherLaterBackupsNorTheirRestore() throws IOException {
        Files.writeString(root.resolve("000002.increment.json"), "corrupt");
        assertThat(create().bases()).containsExactly(1);
        var before = content("t");
        dropTable("t");
        dropTable("u");
        new Restore(BackupRepository.in(root), target, Restore.Options.DEFAULT, state -> {}).run();
        assertThat(content("t")).isEqualTo(before);
    }

    @Test
    void anIncrementalBackupIsUnusableWithoutItsBase() throws IOException {
        var directory = BackupRepository.in(root);
        Files.delete(root.resolve("000001.json"));
        assertThat(problems()).singleElement().asString().contains("needs the data of backup 1");
        assertThatThrownBy(() -> new Restore(directory, target, Restore.Options.DEFAULT, state -> {}).run())
                .isInstanceOf(BackupException.Corrupt.class)
                .hasMessageContaining("needs the data of backup 1");
        var next = create();
        assertThat(next.number()).isEqualTo(3);
        assertThat(next.holdsAllData()).isTrue();
        var before = content("t");
        dropTable("t");
        dropTable("u");
        new Restore(directory, target, Restore.Options.DEFAULT, state -> {}).run();
        assertThat(content("t")).isEqualTo(before);
        assertThat(content("u")).containsKey(ByteString.copyFromUtf8("key-1"));
    }
}
