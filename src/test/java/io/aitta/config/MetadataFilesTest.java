package io.aitta.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MetadataFilesTest {
    @Test
    void aChangedOrDeletedFileGetsTheContentThatTheNodeHasLastWritten(@TempDir Path dir) throws IOException {
        Path identity = Files.writeString(dir.resolve("identity"), "n1");
        Path topology = dir.resolve("topology");
        try (var files = new MetadataFiles(List.of(topology, identity, dir.resolve("never-written")))) {
            DurableFile.replace(topology, new byte[] {1});
            assertThat(files.findLost()).isEmpty();
            DurableFile.replace(topology, new byte[] {2});
            Files.delete(topology);
            Files.setLastModifiedTime(Files.writeString(identity, "n2"), FileTime.fromMillis(0));
            assertThat(files.findLost()).containsExactly(topology, identity);
            files.restore();
        }
        assertThat(identity).hasContent("n1");
        assertThat(topology).hasBinaryContent(new byte[] {2});
    }
}
