package io.aitta.journal;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.metrics.JournalMetrics;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/** Helpers for the journal's tests: configurations, rows, waiting. */
final class Rig {
    private Rig() {}

    static Config h2(Path directory) {
        return h2(directory, "");
    }

    static Config h2(Path directory, String urlPrefix) {
        return with(Map.of(
                "aitta.journal.backend",
                "h2",
                "aitta.journal.dir",
                directory.toString(),
                "aitta.journal.url-prefix",
                urlPrefix,
                "aitta.journal.reopen-delay",
                "20ms"));
    }

    /** The default configuration: tables are in RocksDB, the topology is in H2. */
    static Config rocks(Path directory) {
        return with(Map.of("aitta.journal.dir", directory.toString(), "aitta.journal.reopen-delay", "20ms"));
    }

    static Config with(Map<String, Object> settings) {
        return ConfigFactory.parseMap(settings)
                .withFallback(
                        ConfigFactory.parseString(
                                """
                        pekko.loglevel = WARNING
                        pekko.actor.provider = local
                        pekko.actor.allow-java-serialization = off
                        pekko.persistence.journal.plugin = jdbc-journal
                        """))
                .withFallback(ConfigFactory.parseResources("aitta-journal.conf"))
                .withFallback(ConfigFactory.load());
    }

    static Journal open(Config config) {
        return Journal.open(config, JournalMetrics.none());
    }

    static EventRow row(long sequenceNumber, byte[] payload) {
        return new EventRow(sequenceNumber, "writer", 1, "", 4, "", payload);
    }

    static CompletionStage<Void> write(Journal journal, String id, long sequenceNumber, byte[] payload) {
        return journal.of(id).writer().insert(id, List.of(row(sequenceNumber, payload)));
    }

    static List<EventRow> rows(Journal journal, String id) {
        return read(journal, id, (rows, replica) -> rows.events(replica, 0, Long.MAX_VALUE, Long.MAX_VALUE));
    }

    static <T> T read(Journal journal, String id, BinlogWork<T> work) {
        return await(journal.of(id).readers().submit(id, work));
    }

    static <T> T await(CompletionStage<T> stage) {
        try {
            return stage.toCompletableFuture().get(30, TimeUnit.SECONDS);
        } catch (java.util.concurrent.ExecutionException e) {
            if (e.getCause() instanceof RuntimeException cause) {
                throw cause;
            }
            throw new AssertionError(e.getCause());
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }
}
