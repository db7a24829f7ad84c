package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.tools.backup.BackupException.Corrupt;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Somebody who may write to a backup's location plants files with valid checksums, or links. */
class PlantedFilesTest extends BackupFixture {
    private Path root;
    private Path outside;
    private BackupRepository repository;

    @BeforeEach
    void backUp(@TempDir Path parent) throws IOException {
        root = parent.resolve("backups");
        outside = Files.createDirectory(parent.resolve("outside"));
        Files.writeString(outside.resolve("precious"), "untouched");
        repository = BackupRepository.in(root);
        createFilled("t", 1, 2);
        schedule(root);
    }

    /** Replaces a JSON file, and gives it the right checksum. */
    private void edit(String name, Consumer<ObjectNode> change) throws IOException {
        var content = (ObjectNode)
                new ObjectMapper().readTree(root.resolve(name).toFile()).get("content");
        change.accept(content);
        repository.storage().delete(name);
        ChecksummedJson.create(repository.storage(), name, content);
    }

    private void manifestIsRejected(Consumer<ObjectNode> change, String problem) throws IOException {
        byte[] before = Files.readAllBytes(root.resolve("000001.json"));
        edit("000001.json", change);
        assertThatThrownBy(() -> repository.catalog().backup(1))
                .isInstanceOf(Corrupt.class)
                .hasMessageContainingAll("000001.json", problem);
        Files.write(root.resolve("000001.json"), before);
    }

    private static ObjectNode table(ObjectNode manifest) {
        return (ObjectNode) manifest.at("/tables/0");
    }

    @Test
    void aManifestCannotNameOtherFilesOrRunOtherCommands() throws IOException {
        manifestIsRejected(manifest -> manifest.put("directory", outside.toString()), "not the name of a backup");
        manifestIsRejected(manifest -> manifest.put("directory", "000002-aaaaaaaaaaaa"), "another backup");
        manifestIsRejected(manifest -> table(manifest).put("name", "../../up"), "not a table name");
        manifestIsRejected(
                manifest -> table(manifest)
                        .putArray("indexes")
                        .addArray()
                        .add("SET")
                        .add("k")
                        .add("v"),
                "neither an index nor an alias");
    }

    @Test
    void anUnfinishedRunCannotNameAnotherDirectory() throws IOException {
        String directory = directoryOf(root, 1).getFileName().toString();
        repository.deleteManifest(1);
        for (String planted : List.of(directory + "/../../outside", "000001-aaaaaaaaaaaa")) {
            edit(directory + "/begun.json", begun -> begun.put("directory", planted));
            assertThatThrownBy(() -> repository.resumable(repository.catalog()))
                    .isInstanceOf(Corrupt.class)
                    .hasMessageContaining("begun.json");
        }
    }

    @Test
    void noNameAndNoLinkLeadsOutOfTheLocation() throws IOException {
        var storage = repository.storage();
        Files.createSymbolicLink(root.resolve("link"), outside);
        for (String name : List.of("../outside/precious", outside + "/precious", "link/precious")) {
            assertThatThrownBy(() -> storage.read(name)).isInstanceOf(Corrupt.class);
            assertThatThrownBy(() -> storage.create(name)).isInstanceOf(Corrupt.class);
            assertThatThrownBy(() -> storage.lock(name)).isInstanceOf(Corrupt.class);
            assertThatThrownBy(() -> storage.delete(name)).isInstanceOf(Corrupt.class);
            assertThatThrownBy(() -> storage.deleteDirectory(name)).isInstanceOf(Corrupt.class);
        }

        Files.createLink(root.resolve("new.part"), outside.resolve("precious"));
        ChecksummedJson.create(storage, "new", ClusterData.NONE);

        assertThat(outside.resolve("precious")).hasContent("untouched");
    }

    @Test
    void aDeclaredLengthIsNotAllocatedBeforeItsBytesAreFound() {
        for (int length : List.of(Integer.MAX_VALUE, -1)) {
            byte[] frame = ByteBuffer.allocate(12).putInt(length).array();
            assertThatThrownBy(() -> EventFrames.read(new ByteArrayInputStream(frame)))
                    .isInstanceOf(IOException.class);
            assertThatThrownBy(() -> BackupFormat.decompress(frame, Integer.MAX_VALUE))
                    .hasMessage("its length is invalid");
        }
    }
}
