package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.tools.backup.BackupException.MissingKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The writers of an encrypted location, with rotated and wrong keys, and with planted files. */
class EncryptedBackupTest {
    @TempDir
    private Path temporary;

    private BackupKeys keys;
    private BackupWorld world;
    private Map<String, byte[]> files;
    private int writes;

    @BeforeEach
    void createWorld() throws IOException {
        keys = BackupWorld.newKeys(temporary);
        world = new BackupWorld(temporary, Optional.of(keys));
        files = world.storage.files;
        write();
    }

    @AfterEach
    void closeWorld() {
        world.close();
    }

    private void write() {
        world.node.write("a", "key-" + writes++, "secret", world.clockMillis());
    }

    private void ship(ContinuousBackup process) throws IOException {
        write();
        world.ship(process);
    }

    private List<String> unusedKeys() throws IOException {
        var repository = BackupRepository.open(world.storage, Optional.of(keys));
        var report = new BackupVerifier(repository, now -> {}).run();
        assertThat(report.problems()).isEmpty();
        return report.unusedKeys();
    }

    @Test
    void aRunningBackupTakesANewKeyAndVerifyTellsWhenTheOldOneMayGo() throws IOException {
        String first = keys.current().get(0).id();
        var process = world.start();
        ship(process);
        process.backUpIfDue();
        String second = keys.rotate();
        ship(process);
        assertThat(process.backUpIfDue()).isFalse();
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
        assertThat(unusedKeys()).isEmpty();

        world.pass(BackupWorld.HOUR);
        ship(process);
        files.remove(Claims.ofContinuous(Manifest.Scope.CLUSTER));
        Retention.apply(world.repository, world.backUpBeside(false), OptionalInt.of(1), warning -> {});
        assertThat(unusedKeys()).containsExactly(first);
        Files.write(
                keys.file(),
                Files.readAllLines(keys.file()).stream()
                        .filter(line -> line.startsWith(second))
                        .toList());
        ship(process);
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
    }

    @Test
    void aWriterWithAWrongKeyChangesNothingAndContinuesWithTheRightOne() throws IOException {
        var process = world.start();
        ship(process);
        process.backUpIfDue();
        var before = new TreeMap<>(files);
        String right = Files.readString(keys.file());
        Files.write(
                keys.file(), Files.readAllBytes(BackupWorld.newKeys(temporary).file()));

        assertThatThrownBy(() -> ship(process)).isInstanceOf(MissingKey.class);
        assertThatThrownBy(() -> world.backUp(true, false)).isInstanceOf(MissingKey.class);
        assertThatThrownBy(() -> world.restore("")).hasMessageContaining("needs the key");
        assertThat(files).isEqualTo(before);

        Files.writeString(keys.file(), right);
        ship(process);
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
    }

    @Test
    void aLocationIsOpenedOnlyAsItWasWritten() throws IOException {
        world.backUp(false, false);
        assertThatThrownBy(() -> BackupRepository.open(world.storage, Optional.empty()))
                .hasMessageContaining("is encrypted; give its key file");

        String marker = new String(files.remove(EncryptedStorage.MARKER)).strip();
        for (var given : List.of(Optional.of(keys), Optional.<BackupKeys>empty())) {
            assertThatThrownBy(() -> BackupRepository.open(world.storage, given))
                    .hasMessageEndingWith("with the line " + marker);
        }

        try (var plain = new BackupWorld(temporary)) {
            plain.backUp(false, false);
            assertThatThrownBy(() -> BackupRepository.open(plain.storage, Optional.of(keys)))
                    .hasMessageContaining("not encrypted");
        }
    }

    @Test
    void retentionNeitherCountsNorDeletesABackupThatItCannotAuthenticate() throws IOException {
        for (int i = 0; i < 3; i++) {
            world.backUp(true, false);
        }
        var made = world.backUp(true, false);
        files.put("000005.json", files.get("000004.json"));
        assertThat(Retention.apply(world.repository, made, OptionalInt.of(4), warning -> {}))
                .isEmpty();

        files.remove("000005.json");
        files.get("000001.json")[100] ^= 1;
        assertThat(Retention.apply(world.repository, made, OptionalInt.of(2), warning -> {}))
                .containsExactly(2);
        assertThat(files.keySet()).contains("000001.json").anyMatch(name -> name.startsWith("000001-"));
    }

    @Test
    void aPlantedMergedFileDoesNotMakeTheWriterDeleteBatches() throws IOException {
        var process = world.start();
        ship(process);
        process.backUpIfDue();
        ship(process);
        world.pass(BackupWorld.HOUR);
        ship(process);
        String planted = new BackupLog.Merged(1, 2, 0).name();
        files.put(planted, new byte[100]);
        process.merge();

        files.remove(planted);
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
    }

    @Test
    void aBackupIsNotContinuedWithTheLogOfAnotherCluster() throws IOException {
        var full = (Manifest) world.backUp(false, false);
        write();
        world.backUp(false, false);
        files.remove("000001.json");
        ChecksummedJson.create(
                world.repository.storage(),
                "000001.json",
                new Manifest(
                        1,
                        full.directory(),
                        "another",
                        full.startedMillis(),
                        full.completedMillis(),
                        full.scope(),
                        full.tables(),
                        full.log(),
                        full.copyFor(),
                        full.bases()));
        assertThatThrownBy(() -> world.restore("")).hasMessageContaining("two locations were mixed");
    }

    @Test
    void anInterruptedBackupIsResumedAfterARotation() throws IOException {
        for (int i = 0; i < 20; i++) {
            write();
        }
        world.storage.step = request -> {
            if (request.startsWith("put") && request.endsWith("-2.records")) {
                throw new BackupException("killed");
            }
        };
        assertThatThrownBy(() -> world.backUp(false, false)).hasMessage("killed");
        var unfinished = world.repository.catalog().unfinished();
        world.storage.step = request -> {};
        keys.rotate();

        assertThat(unfinished).containsExactly(((Manifest) world.backUp(false, true)).directory());
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
    }
}
