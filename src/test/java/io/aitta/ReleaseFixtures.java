package io.aitta;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.Release;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * What each release has written: one directory for each in {@code src/test/resources/releases}. The tests named
 * {@code *FixturesTest} read all of them. With {@code -Daitta.fixtures.write=true} they first write those of this release.
 */
public final class ReleaseFixtures {
    public static final String WRITE = "aitta.fixtures.write";

    private static final Path ROOT = Path.of("src", "test", "resources", "releases");

    private ReleaseFixtures() {}

    public static boolean areToBeWritten() {
        return Boolean.getBoolean(WRITE);
    }

    public static Path ofThisRelease() throws IOException {
        return Files.createDirectories(ROOT.resolve(Release.CURRENT.name()));
    }

    public static Path of(String release) {
        return ROOT.resolve(release);
    }

    /** The releases whose nodes may be in a cluster with this build. */
    public static List<Path> ofPeers() throws IOException {
        return all().stream()
                .filter(release -> Files.exists(release.resolve("peer-messages.txt")))
                .toList();
    }

    public static List<Path> all() throws IOException {
        try (var directories = Files.list(ROOT)) {
            var all = directories.sorted().toList();
            assertThat(all).isNotEmpty();
            return all;
        }
    }
}
