package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.Release;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ClusterVersionFileTest {
    @TempDir
    Path dir;

    @Test
    void aDirectoryOfANewerVersionIsRejectedBeforeAnythingIsWritten() throws IOException {
        ClusterVersionFile.raise(dir, 99);
        ClusterVersionFile.raise(dir, Release.CURRENT.maxVersion());
        assertThatThrownBy(() -> DataDirectory.open(dir, Optional.empty()))
                .isInstanceOf(ResourceUnavailableException.class)
                .hasMessageContaining("too old for the data directory " + dir + ", which has cluster version 99");
        assertThat(dir.toFile().list()).containsExactly("cluster-version");
    }

    @Test
    void aDirectoryOfVersionFourIsRejectedWithAdviceBeforeAnythingIsWritten() throws IOException {
        ClusterVersionFile.raise(dir, 4);
        assertThatThrownBy(() -> DataDirectory.open(dir, Optional.empty()))
                .isInstanceOf(ResourceUnavailableException.class)
                .hasMessageContaining("too new for the data directory " + dir + ", which has cluster version 4")
                .hasMessageContaining("Finalize the upgrade with release 0.5.0 first")
                .hasMessageContaining("'aitta upgrade finalize'");
        assertThat(dir.toFile().list()).containsExactly("cluster-version");
        assertThat(dir.resolve("cluster-version")).hasContent("4");
    }

    @Test
    void aStillOlderDirectoryMustGoThroughEachRelease() throws IOException {
        ClusterVersionFile.raise(dir, 3);
        assertThatThrownBy(() -> DataDirectory.open(dir, Optional.empty()))
                .hasMessageContaining("one release at a time up to 0.5.0");
    }

    @Test
    void theCachedTopologyDecidesOnlyIfTheFileIsMissing() throws IOException {
        ClusterVersionFile.requireSupportedIfMissing(dir, Optional::empty);
        ClusterVersionFile.requireSupportedIfMissing(dir, () -> Optional.of(Release.CURRENT.minVersion()));
        assertThatThrownBy(() -> ClusterVersionFile.requireSupportedIfMissing(dir, () -> Optional.of(4)))
                .hasMessageContaining("Finalize the upgrade with release 0.5.0 first");

        // A node crashed after it had raised the file, and before it had cached the finalized topology.
        ClusterVersionFile.raise(dir, Release.CURRENT.minVersion());
        ClusterVersionFile.requireSupportedIfMissing(dir, () -> Optional.of(4));
    }

    @Test
    void aCorruptFileDoesNotCountAsMissing() throws IOException {
        Files.writeString(dir.resolve("cluster-version"), "");
        assertThatThrownBy(() -> DataDirectory.open(dir, Optional.empty()))
                .isInstanceOf(ResourceUnavailableException.class)
                .hasMessageContaining("cluster-version is corrupt");
    }
}
