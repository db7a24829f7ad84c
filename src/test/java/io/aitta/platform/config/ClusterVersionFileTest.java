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
    void anOldDirectoryIsClaimedSoThatItsReleaseRejectsIt() throws IOException {
        ClusterVersionFile.raise(dir, 1);
        DataDirectory.open(dir, Optional.empty()).close();
        ClusterVersionFile.claim(dir, Optional::empty);
        assertThat(dir.resolve("cluster-version")).hasContent(Integer.toString(Release.CURRENT.minVersion()));
    }

    @Test
    void theCachedTopologyDecidesOnlyIfTheFileIsMissing() {
        ClusterVersionFile.claim(dir, Optional::empty);
        assertThatThrownBy(() -> ClusterVersionFile.claim(dir, () -> Optional.of(99)))
                .hasMessageContaining("too old for the data directory");
        assertThat(dir).isEmptyDirectory();

        ClusterVersionFile.claim(dir, () -> Optional.of(4));
        ClusterVersionFile.claim(dir, () -> Optional.of(99));
        assertThat(dir.resolve("cluster-version")).hasContent(Integer.toString(Release.CURRENT.minVersion()));
    }

    @Test
    void aCorruptFileDoesNotCountAsMissing() throws IOException {
        Files.writeString(dir.resolve("cluster-version"), "");
        assertThatThrownBy(() -> DataDirectory.open(dir, Optional.empty()))
                .isInstanceOf(ResourceUnavailableException.class)
                .hasMessageContaining("cluster-version is corrupt");
    }
}
