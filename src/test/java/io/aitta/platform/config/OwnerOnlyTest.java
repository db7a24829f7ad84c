package io.aitta.platform.config;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Exposed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OwnerOnlyTest {
    @TempDir
    Path dir;

    @Test
    void newAndReplacedFilesArePrivateAndADirectoryOfTheUserKeepsItsPermissions() throws IOException {
        Path foreign = Files.createFile(dir.resolve("foreign"));
        Path old = Files.createFile(dir.resolve("old"));
        Files.createFile(dir.resolve("durable.new"));
        Exposed.expose(dir);

        OwnerOnly.createDirectories(dir);
        Exposed.expose(
                Files.createFile(OwnerOnly.createDirectories(dir.resolve("a/b")).resolve("of-a-library")));
        OwnerOnly.open(dir.resolve("new"), CREATE, WRITE).close();
        OwnerOnly.open(old, CREATE, WRITE).close();
        DurableFile.replace(dir.resolve("durable"), new byte[1]);

        assertThat(Exposed.filesIn(dir)).containsExactly(foreign);
    }
}
