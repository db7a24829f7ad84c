package io.aitta.storage.journal;

import static java.util.Objects.requireNonNull;

import com.typesafe.config.Config;
import io.aitta.platform.config.ConfigSection;
import io.aitta.platform.config.LocalPaths;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

/** The settings under {@code aitta.journal}, parsed and checked once. reference.conf explains them. */
record JournalSettings(
        Backend backend,
        Path directory,
        int segmentBytes,
        int cacheKib,
        long compactAboveBytes,
        Duration reopenDelay,
        String postgresUrl,
        String postgresUser,
        String postgresPassword) {
    private static final int MIB = 1 << 20;
    private static final Map<String, Backend> BACKENDS =
            Map.of("segments", Backend.SEGMENTS, "h2", Backend.H2, "postgres", Backend.POSTGRES);

    enum Backend {
        /** Keeps tables in segment files and the topology in H2. */
        SEGMENTS,
        H2,
        POSTGRES
    }

    /**
     * @throws io.aitta.platform.config.ConfigException if a setting is invalid; the message names its key and the allowed
     *     values
     */
    static JournalSettings from(Config root) {
        var section = ConfigSection.of(root, "aitta.journal");
        var postgres = ConfigSection.of(root, "aitta.journal.postgres");
        String name = section.string("backend");
        section.require(BACKENDS.containsKey(name), "backend", "segments, h2 or postgres");
        Backend backend = requireNonNull(BACKENDS.get(name));
        String directory = section.string("dir");
        section.require(!directory.isBlank(), "dir", "the directory of the journal");
        String url = postgres.string("url");
        postgres.require(
                backend != Backend.POSTGRES || url.startsWith("jdbc:postgresql:"),
                "url",
                "of the form jdbc:postgresql://host:5432/database");
        return new JournalSettings(
                backend,
                LocalPaths.of(directory).toAbsolutePath(),
                section.bytes("segment-size", 4096, 32 * MIB),
                section.bytes("cache", 1024, 1024 * MIB) / 1024,
                section.bytes("compact-above", 1, Integer.MAX_VALUE),
                section.duration("reopen-delay", Duration.ofMillis(1), Duration.ofMinutes(1)),
                url,
                postgres.string("user"),
                postgres.string("password"));
    }
}
