package io.aitta.storage.journal;

import com.typesafe.config.Config;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.persistence.AtomicWrite;
import org.apache.pekko.persistence.SnapshotMetadata;
import org.apache.pekko.persistence.jdbc.config.JournalConfig;
import org.apache.pekko.persistence.jdbc.config.SnapshotConfig;
import org.apache.pekko.persistence.jdbc.db.SlickDatabase;
import org.apache.pekko.persistence.jdbc.db.SlickDatabaseProvider;
import org.apache.pekko.persistence.jdbc.journal.dao.DefaultJournalDao;
import org.apache.pekko.persistence.jdbc.snapshot.dao.DefaultSnapshotDao;
import org.apache.pekko.serialization.Serialization;
import org.apache.pekko.stream.Materializer;
import scala.collection.immutable.Seq;
import scala.concurrent.ExecutionContext;
import scala.concurrent.Future;
import scala.jdk.javaapi.CollectionConverters;
import scala.runtime.BoxedUnit;
import scala.util.Try;
import slick.jdbc.JdbcBackend.JdbcDatabaseDef;
import slick.jdbc.JdbcProfile;

/**
 * The extensions that aitta-journal.conf plugs into Pekko Persistence JDBC. The DAOs behave like the default ones, but
 * also report in-flight writes to the {@link SqlJournal}.
 */
public final class JdbcExtensions {
    private JdbcExtensions() {}

    /** Provides the journal's database, which is opened and checked before the ActorSystem starts. */
    public record DatabaseProvider(ActorSystem system) implements SlickDatabaseProvider {
        private record Shared(JdbcDatabaseDef database, JdbcProfile profile, boolean allowShutdown)
                implements SlickDatabase {}

        @Override
        public SlickDatabase database(Config plugin) {
            var sql = Journal.of(system).sql();
            return new Shared(sql.slick(), sql.profile(), false);
        }
    }

    public static final class JournalDao extends DefaultJournalDao {
        public JournalDao(
                JdbcDatabaseDef database,
                JdbcProfile profile,
                JournalConfig config,
                Serialization serialization,
                ExecutionContext executor,
                Materializer materializer) {
            super(database, profile, config, serialization, executor, materializer);
        }

        @Override
        public Future<Seq<Try<BoxedUnit>>> asyncWriteMessages(Seq<AtomicWrite> writes) {
            long bytes = CollectionConverters.asJava(writes).stream()
                    .flatMap(write -> CollectionConverters.asJava(write.payload()).stream())
                    .mapToLong(event -> bytesOf(event.payload()))
                    .sum();
            var sql = (SqlJournal) db().source();
            return sql.track(writes.head().persistenceId(), bytes, super.asyncWriteMessages(writes));
        }
    }

    public static final class SnapshotDao extends DefaultSnapshotDao {
        private final SqlJournal sql;

        public SnapshotDao(
                JdbcDatabaseDef database,
                JdbcProfile profile,
                SnapshotConfig config,
                Serialization serialization,
                ExecutionContext executor,
                Materializer materializer) {
            super(database, profile, config, serialization, executor, materializer);
            sql = (SqlJournal) database.source();
        }

        @Override
        public Future<BoxedUnit> save(SnapshotMetadata metadata, Object snapshot) {
            return sql.track(metadata.persistenceId(), bytesOf(snapshot), super.save(metadata, snapshot));
        }
    }

    /** The events and snapshots of binlogs are byte arrays. */
    private static long bytesOf(Object payload) {
        return payload instanceof byte[] bytes ? bytes.length : 0;
    }
}
