package io.aitta.platform.internals;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.internals.LibraryVersions.Library;
import org.junit.jupiter.api.Test;

class LibraryVersionsTest {
    @Test
    void theBuildRecordsTheVersionsThatItPutsOnTheClassPath() {
        assertThat(LibraryVersions.onClassPath()).hasSize(4).allSatisfy(library -> {
            assertThat(library.found()).matches("[0-9]+[.][0-9]+[.][0-9]+").isEqualTo(library.builtFor());
            assertThat(library.warning()).isEmpty();
        });
        assertThat(LibraryVersions.check()).isEmpty();
    }

    @Test
    void anotherPatchReleaseCausesOnlyAWarning() {
        var library = new Library("Pekko", "1.7.0", "1.7.1");
        assertThat(library.problem()).isEmpty();
        assertThat(library.warning().orElseThrow()).contains("Pekko on the class path is 1.7.1", "use version 1.7.0");
    }

    @Test
    void anotherMinorOrMajorReleaseIsRejected() {
        for (String found : new String[] {"1.6.0", "1.70.0", "2.7.0"}) {
            assertThat(new Library("Pekko", "1.7.0", found).problem().orElseThrow())
                    .contains("Pekko on the class path is " + found, "Set the version to 1.7.0");
        }
    }

    @Test
    void anUnknownVersionCausesOnlyAWarning() {
        var library = new Library("Pekko", "1.7.0", "unknown");
        assertThat(library.problem()).isEmpty();
        assertThat(library.warning().orElseThrow()).contains("cannot be compared");
    }

    @Test
    void aClassPathWithoutTheRightNettyIsExplained() {
        assertThat(LibraryVersions.nettyProblem(ClassLoader.getPlatformClassLoader())
                        .orElseThrow())
                .contains("io.netty:netty-bom 4.2.", "netty.version=4.2.");
    }
}
