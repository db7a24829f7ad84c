package io.aitta.storage.journal;

import com.google.common.base.Supplier;
import com.google.common.base.Suppliers;
import com.google.common.collect.Maps;
import com.google.common.reflect.Reflection;
import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.persistence.AtomicWrite;
import org.apache.pekko.persistence.PersistentRepr;
import org.apache.pekko.persistence.jdbc.config.JournalConfig;
import org.apache.pekko.serialization.SerializationExtension;
import org.apache.pekko.stream.Materializer;
import org.h2.store.fs.FileBaseDefault;
import scala.jdk.javaapi.CollectionConverters;
import scala.jdk.javaapi.FutureConverters;

/** Helpers for the journal's tests: configurations, rows, faults, waiting. */
final class Rig {
    /** Injects faults between the journal and its files or its database. */
    interface Interceptor {
        /**
         * Whether to do an operation or to skip it. Throwing makes it fail.
         *
         * @param operation a method of {@link SqlDatabase}; for segments "sync", "write" or "truncate"
         */
        boolean allows(String operation) throws IOException;
    }

    /** Runs the DAOs of Pekko Persistence JDBC for tests without actors. Its threads are daemons. */
    private static final Supplier<ActorSystem> SYSTEM =
            Suppliers.memoize(() -> ActorSystem.create("rig", with(Map.of("pekko.daemonic", true))));

    /** A DAO, and the materializer of its write queue. The queue keeps the journal on the heap until it is shut down. */
    private record Writer(JdbcExtensions.JournalDao dao, Materializer materializer) {}

    /** Guarded by the class. */
    private static final Map<SqlJournal, Writer> WRITERS = new HashMap<>();

    private Rig() {}

    static Config h2(Path directory) {
        return config("h2", directory);
    }

    /** The default configuration: tables are in segment files, the topology is in H2. */
    static Config segments(Path directory) {
        return config("segments", directory);
    }

    static Config config(String backend, Path directory) {
        return with(Map.of(
                "aitta.journal.backend",
                backend,
                "aitta.journal.dir",
                directory.toString(),
                "aitta.journal.reopen-delay",
                "20ms"));
    }

    static Config with(Map<String, Object> settings) {
        return ConfigFactory.parseMap(settings)
                .withFallback(ConfigFactory.parseString("""
                        pekko.loglevel = WARNING
                        pekko.actor.provider = local
                        pekko.actor.allow-java-serialization = off
                        """))
                .withFallback(ConfigFactory.load())
                .resolve();
    }

    /** Settings of segment files, with those given under {@code aitta.journal} in HOCON. */
    static JournalSettings settings(Path directory, String changes) {
        return JournalSettings.from(
                ConfigFactory.parseString(changes).atPath("aitta.journal").withFallback(segments(directory)));
    }

    static Journal open(Config config) {
        return Journal.open(config, JournalMetrics.none(), new Corruption());
    }

    /** Opens a journal, with each operation on the files or the database for tables passing through the interceptor. */
    static Journal openIntercepted(Config config, Interceptor interceptor) {
        var settings = JournalSettings.from(config);
        return Journal.open(
                settings,
                JournalMetrics.none(),
                new Corruption(),
                (path, options) -> intercepted(FileChannel.open(path, options), interceptor),
                real -> settings.backend() == JournalSettings.Backend.SEGMENTS ? real : intercepted(real, interceptor));
    }

    private static SqlDatabase intercepted(SqlDatabase real, Interceptor interceptor) {
        return Reflection.newProxy(SqlDatabase.class, (self, method, arguments) -> {
            try {
                return interceptor.allows(method.getName()) ? method.invoke(real, arguments) : null;
            } catch (InvocationTargetException failure) {
                throw failure.getCause();
            } catch (IOException failure) {
                throw new SQLException(failure);
            }
        });
    }

    private static FileChannel intercepted(FileChannel real, Interceptor interceptor) {
        return new FileBaseDefault() {
            @Override
            public int read(ByteBuffer destination, long position) throws IOException {
                return real.read(destination, position);
            }

            @Override
            public int write(ByteBuffer source, long position) throws IOException {
                return interceptor.allows("write") ? real.write(source, position) : 0;
            }

            @Override
            public void force(boolean metaData) throws IOException {
                if (interceptor.allows("sync")) {
                    real.force(metaData);
                }
            }

            @Override
            protected void implTruncate(long size) throws IOException {
                if (interceptor.allows("truncate")) {
                    real.truncate(size);
                }
            }

            @Override
            public long size() throws IOException {
                return real.size();
            }

            @Override
            protected void implCloseChannel() throws IOException {
                real.close();
            }
        };
    }

    static EventRow row(long sequenceNumber, byte[] payload) {
        return new EventRow(sequenceNumber, "writer", 1, "", 4, "", payload);
    }

    /** Writes an event as the engine's plugin does. */
    static CompletionStage<Void> write(Journal journal, String id, long sequenceNumber, byte[] payload) {
        if (journal.of(id) instanceof SegmentJournal segments) {
            return segments.append(id, List.of(row(sequenceNumber, payload)));
        }
        var write = AtomicWrite.apply(PersistentRepr.apply(payload, sequenceNumber, id, "", false, null, "writer"));
        var writes = CollectionConverters.asScala(List.of(write)).toList();
        return FutureConverters.asJava(writerOf(journal.sql()).dao().asyncWriteMessages(writes))
                .thenRun(() -> {});
    }

    private static synchronized Writer writerOf(SqlJournal sql) {
        if (!WRITERS.containsKey(sql)) {
            // A closed H2 database still takes 2 to 3 MB, and the tests open a hundred in one JVM.
            var ofClosedJournals = Maps.filterKeys(WRITERS, SqlJournal::isClosing);
            ofClosedJournals.values().forEach(writer -> writer.materializer().shutdown());
            ofClosedJournals.clear();
        }
        return WRITERS.computeIfAbsent(sql, Rig::newWriter);
    }

    private static Writer newWriter(SqlJournal sql) {
        var system = SYSTEM.get();
        var materializer = Materializer.createMaterializer(system);
        var dao = new JdbcExtensions.JournalDao(
                sql.slick(),
                sql.profile(),
                new JournalConfig(system.settings().config().getConfig("jdbc-journal")),
                SerializationExtension.get(system),
                system.dispatcher(),
                materializer);
        return new Writer(dao, materializer);
    }

    static List<EventRow> rows(Journal journal, String id) {
        return await(journal.binlogs().read(id, 0, Long.MAX_VALUE, Long.MAX_VALUE));
    }

    static <T> T await(CompletionStage<T> stage) {
        try {
            return stage.toCompletableFuture().get(30, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof RuntimeException cause) {
                throw cause;
            }
            throw new AssertionError(e.getCause());
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }
}
