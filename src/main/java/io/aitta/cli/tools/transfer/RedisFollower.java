package io.aitta.cli.tools.transfer;

import com.google.common.base.Throwables;
import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.cli.tools.transfer.FollowedTable.Write;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.kv.Element;
import io.aitta.kv.rdb.Rdb;
import io.aitta.kv.rdb.RdbFile;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.v1.RedisReply;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisException;

/**
 * Makes tables replicas of the databases of a Redis server. It works in rounds: one operation for each table is in flight, while
 * the next ones are collected. The progress file may be behind the tables, which skip what they have applied already. Only
 * {@link #stop} may be called from other threads.
 */
public final class RedisFollower {
    private static final int ROUND_BYTES = 256 << 10;
    private static final int MAX_TABLES_AT_ONCE = 16;
    private static final long IDLE_MILLIS = 50;
    private static final long SMALL_BACKLOG_BYTES = 16 << 20;
    private static final Duration SAVE_INTERVAL = Duration.ofMillis(200);
    private static final Duration RECONNECT_INTERVAL = Duration.ofSeconds(1);
    private static final int RECONNECTS = 60;

    /** For this long no client must have written, before the import is finished. */
    private static final Duration QUIET = Duration.ofSeconds(1);

    static final String START_AGAIN = "; flush the tables and start again without --resume";

    /** The destination of the keys, and of the reports about them. */
    public interface Target {
        String tableOf(int database);

        /** Creates the table if it is missing. */
        AittaTable open(String table);

        /** Reports a key that is missing from the table, or incomplete. */
        void failed(int database, ByteString key, String problem);

        void progressed(long keys, long bytes, long totalKeys);

        /** @param lag says how far the tables are behind Redis */
        void followed(long changes, String lag);

        void warn(String sentence);
    }

    /** The import cannot continue as it is. The message says what to do. */
    public static final class Failure extends RuntimeException {
        private static final long serialVersionUID = 1L;

        Failure(String message) {
            super(message);
        }
    }

    /**
     * A place between two transactions of the replication stream.
     *
     * @param database the one that is selected there
     * @param changes the number of keys and commands before it
     */
    record Position(long offset, int database, long changes) {}

    /**
     * Exists once the snapshot is loaded.
     *
     * @param tables by database, a position that its table has reached
     * @param finished whether only the tables remain to be released
     */
    record Progress(
            String what,
            String run,
            String replicationId,
            Position applied,
            Map<Integer, Long> tables,
            long failed,
            boolean finished) {}

    private final RedisAddress address;
    private final Target target;
    private final Sidecar<Progress> sidecar;
    private final boolean skipsFailures;
    private final WriteWindow<RedisReply> window = new WriteWindow<>(MAX_TABLES_AT_ONCE, Pump.TRIES);
    private final Map<Integer, FollowedTable> tables = new TreeMap<>();

    private String run = UUID.randomUUID().toString();
    private String replicationId = ReplicationLink.NO_HISTORY;

    // applied <= sent <= read
    private Position read = new Position(Long.MIN_VALUE, 0, 0);
    private Position sent = read;
    private Position applied = read;

    private long roundBytes;
    private long failed;
    private ByteString lastFailedKey;
    private Position saved;
    private long savedNanos;
    private long writtenNanos;
    private long deletedNanos;
    private int reconnects;
    private volatile boolean stopped;

    /** @param skipsFailures whether to report and leave out what the tables cannot apply, instead of stopping there */
    public RedisFollower(RedisAddress address, Target target, Path progressFile, boolean skipsFailures) {
        this.address = address;
        this.target = target;
        this.skipsFailures = skipsFailures;
        sidecar = new Sidecar<>(progressFile, Progress.class);
    }

    /** Stops after the current round. */
    public void stop() {
        stopped = true;
    }

    /**
     * Follows until it is stopped.
     *
     * @throws IOException if Redis or a local file fails
     * @throws AittaException if the cluster fails
     * @throws Failure otherwise
     */
    public ImportResult run(boolean resume) throws IOException {
        return run(resume ? sidecar.read().orElse(null) : null, false);
    }

    /** Resumes, follows until the writers have stopped, and makes the tables ordinary ones. Throws as {@link #run} does. */
    public ImportResult finish() throws IOException {
        return run(
                sidecar.read()
                        .orElseThrow(
                                () -> new Failure(
                                        "there is no '" + sidecar.file()
                                                + "'; run --finish where --follow has loaded its snapshot, or give its --progress-file")),
                true);
    }

    private ImportResult run(Progress progress, boolean finishes) throws IOException {
        try {
            if (progress != null) {
                restore(progress);
            }
            if (progress == null || !progress.finished) {
                followAndReconnect(finishes);
                save(true);
            }
            tables.values().forEach(FollowedTable::release);
            sidecar.delete();
            return result(true);
        } catch (CancellationException stop) {
            return result(false);
        } catch (JedisException e) {
            throw RedisRows.failure(e);
        }
    }

    private String what() {
        return "following " + address.database().map(String::valueOf).orElse("all") + " into "
                + target.tableOf(address.database().orElse(0));
    }

    private void restore(Progress progress) {
        if (!what().equals(progress.what)) {
            throw new Failure("'" + sidecar.file() + "' is from another import; give the same database and table");
        }
        run = progress.run;
        replicationId = progress.replicationId;
        read = sent = applied = progress.applied;
        failed = progress.failed;
        progress.tables.forEach((database, position) -> tables.put(database, open(database, position)));
        // Fails before any change if the token or the cluster version would not allow releasing the tables.
        tables.values().forEach(FollowedTable::following);
    }

    private void save(boolean finished) throws IOException {
        var positions = new TreeMap<Integer, Long>();
        tables.forEach((database, table) -> positions.put(database, table.confirmed()));
        sidecar.write(new Progress(what(), run, replicationId, applied, positions, failed, finished));
        saved = applied;
        savedNanos = System.nanoTime();
    }

    private ImportResult result(boolean complete) {
        return new ImportResult(applied.changes, Math.max(0, applied.changes - failed), 0, failed, complete);
    }

    // ---- the source ---------------------------------------------------------------------------------------------

    private void followAndReconnect(boolean finishes) throws IOException {
        while (true) {
            try (var link =
                    new ReplicationLink(address, sidecar.file().toAbsolutePath().getParent())) {
                if (replicationId.equals(ReplicationLink.NO_HISTORY)) {
                    loadSnapshot(link);
                } else {
                    resume(link);
                }
                follow(link, finishes);
                return;
            } catch (IOException | JedisConnectionException e) {
                if (saved == null || ++reconnects > RECONNECTS) {
                    throw e;
                }
                drain();
                target.warn(address + ": " + Throwables.getRootCause(e).getMessage() + "; connecting again");
                LockSupport.parkNanos(RECONNECT_INTERVAL.toNanos());
                checkStopped();
            }
        }
    }

    private void loadSnapshot(ReplicationLink link) throws IOException {
        long totalKeys;
        try (var source = new RedisSource(address)) {
            var databases = source.databases();
            totalKeys = databases.values().stream().mapToLong(Long::longValue).sum();
            databases.keySet().forEach(this::table);
            long backlog = source.replication("repl_backlog_size");
            if (backlog < SMALL_BACKLOG_BYTES) {
                target.warn("Redis keeps only " + backlog + " bytes of changes, so an interrupted import may not be "
                        + "resumable; consider 'CONFIG SET repl-backlog-size 256mb'");
            }
        }
        sidecar.delete();
        try {
            link.attach(ReplicationLink.NO_HISTORY, -2);
            int database = link.readSnapshot(new Snapshot(totalKeys));
            drain();
            read = sent = applied = new Position(link.offset(), database, read.changes);
        } catch (IllegalArgumentException e) {
            throw new Failure("the snapshot of Redis cannot be read: " + e.getMessage());
        } catch (EOFException e) {
            throw new Failure(
                    "Redis has closed the connection before its snapshot was complete, and its log says why. It may lack"
                            + " the memory to fork, have reached its client-output-buffer-limit for replicas, or hold a type that is newer"
                            + " than " + Rdb.NEWEST_SERVERS + ". Remove the cause and start again");
        }
        replicationId = link.replicationId();
    }

    private void resume(ReplicationLink link) throws IOException {
        link.attach(replicationId, read.offset);
        if (link.hasSnapshot()) {
            throw new Failure("Redis no longer has the changes after offset " + read.offset
                    + ", because it has restarted or its repl-backlog-size is too small" + START_AGAIN);
        }
        if (!link.replicationId().equals(replicationId)) {
            requireCommonHistory();
            replicationId = link.replicationId();
        }
    }

    /** Redis has only checked the offset of the progress file, and the tables may be ahead of that. */
    private void requireCommonHistory() throws IOException {
        try (var source = new RedisSource(address)) {
            long firstNewOffset = source.replication("second_repl_offset");
            for (var table : tables.values()) {
                if (table.following().map(Following::getPosition).orElse(0L) >= firstNewOffset) {
                    throw new Failure("table '" + table.name()
                            + "' has changes that Redis has lost in a failover or restart" + START_AGAIN);
                }
            }
        }
    }

    private void follow(ReplicationLink link, boolean finishes) throws IOException {
        save(false);
        confirmAll();
        reconnects = 0;
        writtenNanos = deletedNanos = System.nanoTime();
        try (var lag = new ReplicationLag(address)) {
            do {
                long waitMillis = applied.equals(read) ? IDLE_MILLIS : 0;
                for (; roundBytes < ROUND_BYTES && link.awaitCommand(waitMillis); waitMillis = 0) {
                    add(RedisTransaction.read(link, address, tables.keySet(), read.database), link.offset());
                }
                nextRound();
                link.acknowledge(applied.offset);
                if (!applied.equals(saved) && (stopped || System.nanoTime() - savedNanos > SAVE_INTERVAL.toNanos())) {
                    save(false);
                }
                lag.update(applied.offset);
                target.followed(applied.changes, lag.text() + (finishes ? "  waiting for the writers to stop" : ""));
                checkStopped();
            } while (!finishes || !haveWritersStopped(lag));
        }
        confirmAll();
    }

    /** Deletions look the same whether a client has sent them or a key has expired. Only Redis's counter tells. */
    private boolean haveWritersStopped(ReplicationLag lag) {
        long quietSince = lag.reachedNanos() - QUIET.toNanos();
        return writtenNanos - quietSince <= 0
                && (deletedNanos - quietSince <= 0 || lag.writtenNanos() - quietSince <= 0);
    }

    private void add(RedisTransaction transaction, long offset) {
        if (!transaction.unsupported().isEmpty()) {
            drain();
            transaction.unsupported().forEach(one -> fail(one.database(), one.key(), one.problem()));
        }
        long changes = read.changes + transaction.unsupported().size();
        for (var part : transaction.commands().entrySet()) {
            table(part.getKey()).add(new Write(offset, part.getValue()));
            changes += part.getValue().size();
        }
        roundBytes += offset - read.offset;
        read = new Position(offset, transaction.database(), changes);
        if (transaction.isFromWriter()) {
            writtenNanos = System.nanoTime();
        } else if (!transaction.commands().isEmpty()) {
            deletedNanos = System.nanoTime();
        }
    }

    private final class Snapshot implements RdbFile.Visitor {
        private final long totalKeys;
        private long bytes;

        Snapshot(long totalKeys) {
            this.totalKeys = totalKeys;
        }

        @Override
        public void key(int database, ByteString key, long expiresAtMillis, Rdb.Unread value) {
            if (!address.includes(database)) {
                value.elements().forEach(skipped -> {});
                return;
            }
            var rows = new RowSplitter(
                    key, value.type(), OptionalLong.empty(), row -> add(database, row, expiresAtMillis));
            value.elements().forEach(rows::add);
            rows.flush();
        }

        private void add(int database, Row row, long expiresAtMillis) {
            var write = row.isString()
                    ? Element.of("SET", row.key(), row.value()).items()
                    : RowWriter.restorePart(row, false);
            var commands = row.offset() > 0 || expiresAtMillis == 0
                    ? List.of(write)
                    : List.of(
                            write,
                            Element.of("PEXPIREAT", row.key(), expiresAtMillis).items());
            table(database).add(new Write(read.offset + 1, commands));
            read = new Position(read.offset + 1, database, read.changes + (row.offset() == 0 ? 1 : 0));
            bytes += row.bytes();
            roundBytes += row.bytes();
            if (roundBytes >= ROUND_BYTES) {
                nextRound();
                target.progressed(applied.changes, bytes, totalKeys);
                checkStopped();
            }
        }

        @Override
        public void unsupported(int database, ByteString key, String problem) {
            if (key.isEmpty() || address.includes(database)) {
                read = new Position(read.offset, database, read.changes + 1);
                fail(database, key, problem);
            }
        }
    }

    private void checkStopped() {
        if (stopped || Thread.currentThread().isInterrupted()) {
            throw new CancellationException();
        }
    }

    // ---- the tables ---------------------------------------------------------------------------------------------

    private FollowedTable table(int database) {
        if (!tables.containsKey(database)) {
            var table = open(database, read.offset);
            table.claim();
            tables.put(database, table);
        }
        return tables.get(database);
    }

    private FollowedTable open(int database, long position) {
        String name = target.tableOf(database);
        if (tables.values().stream().anyMatch(table -> table.name().equals(name))) {
            throw new Failure("two databases would go into table '" + name + "'; give another --table");
        }
        return new FollowedTable(target.open(name), run, position, (write, problem) -> {
            var first = write.commands().get(0);
            String names = write.commands().stream()
                    .map(command -> RedisTransaction.word(command, 0))
                    .distinct()
                    .collect(Collectors.joining(", "));
            var key = first.size() > 1 ? first.get(1) : ByteString.EMPTY;
            // A large key of the snapshot has many rows.
            if (write.position() >= 0 || !key.equals(lastFailedKey)) {
                fail(database, key, write.position() < 0 ? problem : names + ": " + problem);
            }
            lastFailedKey = key;
        });
    }

    private void nextRound() {
        window.settle();
        applied = sent;
        tables.values().forEach(table -> table.send(window));
        sent = read;
        roundBytes = 0;
    }

    /** Applies all that was read. */
    private void drain() {
        nextRound();
        nextRound();
    }

    /** Brings the positions of idle tables up to date too, which shows that they still follow. */
    private void confirmAll() {
        tables.values().forEach(table -> table.add(new Write(read.offset, List.of(List.of()))));
        drain();
    }

    private void fail(int database, ByteString key, String problem) {
        if (!skipsFailures) {
            throw new Failure(
                    "database " + database + (key.isEmpty() ? "" : ", key '" + TextFormat.escapeBytes(key) + "'") + ": "
                            + problem
                            + "; '--resume --on-error skip' leaves out what cannot be applied, so that the tables differ from Redis");
        }
        failed++;
        target.failed(database, key, problem);
    }
}
