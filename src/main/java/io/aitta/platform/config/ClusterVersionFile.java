package io.aitta.platform.config;

import io.aitta.common.Release;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Supplier;

/**
 * The file {@code cluster-version} of a data directory: the highest cluster version that its node has known, as a line
 * of text. Its format never changes, so every release can read it before touching any other file. It is missing until
 * the node has received its first topology.
 */
public final class ClusterVersionFile {
    private static final String NAME = "cluster-version";

    private ClusterVersionFile() {}

    /** @throws ResourceUnavailableException if this release is too old or too new for the directory */
    static void requireSupported(Path dataDir) throws IOException {
        read(dataDir).ifPresent(version -> requireSupported(dataDir, version));
    }

    /**
     * Checks a directory whose file has been lost, and does nothing if the file exists.
     *
     * @param cachedVersion supplies the version of the directory's cached topology; empty if there is none
     * @throws ResourceUnavailableException if this release is too old or too new for that version
     */
    public static void requireSupportedIfMissing(Path dataDir, Supplier<Optional<Integer>> cachedVersion) {
        if (!Files.exists(dataDir.resolve(NAME))) {
            cachedVersion.get().ifPresent(version -> requireSupported(dataDir, version));
        }
    }

    private static void requireSupported(Path dataDir, int version) {
        Release.CURRENT.problemWith("the data directory " + dataDir, version).ifPresent(problem -> {
            throw new ResourceUnavailableException(problem);
        });
    }

    /** Stores a version unless the file has the same or a higher one, and returns when it is durable. */
    public static void raise(Path dataDir, int version) throws IOException {
        if (read(dataDir).orElse(0) < version) {
            DurableFile.replace(dataDir.resolve(NAME), (version + "\n").getBytes(StandardCharsets.US_ASCII));
        }
    }

    private static OptionalInt read(Path dataDir) throws IOException {
        Path file = dataDir.resolve(NAME);
        if (!Files.exists(file)) {
            return OptionalInt.empty();
        }
        String text = Files.readString(file, StandardCharsets.ISO_8859_1).strip();
        if (!text.matches("[1-9][0-9]{0,8}")) {
            throw new ResourceUnavailableException(file + " is corrupt: it must contain the cluster version. Delete it:"
                    + " the node then takes the version from its cached topology");
        }
        return OptionalInt.of(Integer.parseInt(text));
    }
}
