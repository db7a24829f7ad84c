package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.ChildJvm;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class NativeLibraryTest {
    @TempDir
    Path dir;

    /** A process that uses the library and then exits as if it were killed. */
    static final class Killed {
        private Killed() {}

        public static void main(String[] directory) {
            RocksStore.open(Path.of(directory[0]), 1 << 20, 1 << 20);
            Runtime.getRuntime().halt(7);
        }
    }

    @Test
    void aProcessThatIsKilledLeavesNothingBehind() throws Exception {
        var temporary = Files.createDirectory(dir.resolve("tmp"));
        openStoreAndBeKilled(temporary);
        assertThat(temporary).isEmptyDirectory();
        assertThat(dir.resolve("store")).isDirectoryNotContaining("glob:**aitta-rocksdb*");
    }

    /** The temporary directory may forbid running programs (noexec). In this test, there is none at all. */
    @Test
    void theTemporaryDirectoryIsNotNeeded() throws Exception {
        openStoreAndBeKilled(dir.resolve("none"));
    }

    private void openStoreAndBeKilled(Path temporary) throws Exception {
        var process = ChildJvm.of(
                        List.of("-Djava.io.tmpdir=" + temporary),
                        Killed.class,
                        dir.resolve("store").toString())
                .redirectErrorStream(true)
                .redirectOutput(dir.resolve("output").toFile())
                .start();
        assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
        assertThat(process.exitValue()).as("%s", dir.resolve("output")).isEqualTo(7);
    }
}
