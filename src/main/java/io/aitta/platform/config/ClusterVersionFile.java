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

    /** @throws ResourceUnavailableException if this release is too old for the directory */
    static void requireSupported(Path dataDir) throws IOException {
        read(dataDir).ifPresent(version -> requireSupported(dataDir, version));
    }

    /**
     * Marks the directory of an old release as converted, so that this release may write to it: the old release then rejects the
     * directory. Call this with the directory's lock, and before the journal or the store is opened.
     *
     * @param cachedVersion supplies the version of the directory's cached topology, in case the file has been lost; empty if there is none
     * @throws ResourceUnavailableException if this release is too old for the directory, or the file cannot be written
     */
    public static void claim(Path dataDir, Supplier<Optional<Integer>> cachedVersion) {
        try {
            int version = read(dataDir).orElseGet(() -> cachedVersion.get().orElse(0));
            if (version > 0) {
                requireSupported(dataDir, version);
                raise(dataDir, Math.max(version, Release.CURRENT.minVersion()));
            }
        } catch (IOException failure) {
            throw new ResourceUnavailableException(
                    dataDir.resolve(NAME) + " cannot be updated: " + failure.getMessage(), failure);
        }
    }

    private static void requireSupported(Path dataDir, int version) {
        int converted = Math.max(version, Release.CURRENT.minVersion());
        Release.CURRENT.problemWith("the data directory " + dataDir, converted).ifPresent(problem -> {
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
