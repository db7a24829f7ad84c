package io.aitta.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import com.google.common.io.Closer;
import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.common.KeyHash;
import io.aitta.kv.DataCommands;
import io.aitta.kv.rdb.Rdb;
import io.aitta.kv.rdb.RdbFile;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.RedisReply;
import io.aitta.transfer.ImportResult;
import io.aitta.transfer.Pump;
import io.aitta.transfer.Row;
import io.aitta.transfer.RowSplitter;
import io.aitta.transfer.RowWriter;
import io.aitta.transfer.Sidecar;
import io.aitta.transfer.WriteWindow;
import io.aitta.transfer.redis.FollowedPrimary.Position;
import io.aitta.transfer.redis.FollowedTable.Command;
import io.aitta.transfer.redis.FollowedTable.Write;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisException;

/**
 * Makes tables replicas of the databases of a Redis server, or of all primaries of a Redis Cluster. It loads the
 * primaries' snapshots one after the other, and applies no change before it has loaded all of them. Then it works in
 * rounds: one operation for each primary and partition is in flight, while the next ones are collected. The progress
 * file may be behind the tables, which skip the changes that they have applied already. Only {@link #stop} may be
 * called from other threads.
 */
public final class LiveImport {
    /** The approximate number of bytes that one round reads from each primary. */
    private static final int ROUND_BYTES = 256 << 10;

    private static final int MAX_OPERATIONS_AT_ONCE = 256;
    private static final long IDLE_MILLIS = 50;
    private static final long SMALL_BACKLOG_BYTES = 16 << 20;
    private static final Duration SAVE_INTERVAL = Duration.ofMillis(200);
    private static final Duration CLUSTER_CHECK_INTERVAL = Duration.ofSeconds(1);
    private static final Duration RECONNECT_INTERVAL = Duration.ofSeconds(1);
    private static final int RECONNECTS = 60;
    private static final Set<String> FLUSHES = Set.of("FLUSHALL", "FLUSHDB");

    static final String START_AGAIN = "; flush the tables and start again without --resume";

    /** The destination of the keys, and of the reports about them. */
    public interface Target {
        String tableOf(int database);

        /** Creates the table if it is missing. */
        AittaTable open(String table);

        /** Whether the table, which must exist, is sharded. */
        boolean isSharded(String table);

        /** Reports a key that is missing from the table, or incomplete. */
        void failed(int database, ByteString key, String problem);

        void progressed(long keys, long bytes, long totalKeys);

        /** @param lag says how far the tables are behind Redis */
        void followed(long changes, String lag);

        void warn(String sentence);

        /**
         * Compares the tables of these databases with Redis, before {@link LiveImport#finish} releases them, and
         * throws if they differ.
         */
        default void verify(Set<Integer> databases) throws IOException {}
    }

    /**
     * The content of the progress file, which is first written when all snapshots are loaded.
     *
     * @param partitions by Redis database, the partitions of its table
     * @param finished whether {@code --finish} has applied all changes, so that the tables only remain to be released
     */
    record Progress(
            String what,
            String run,
            List<FollowedPrimary.Progress> primaries,
            Map<Integer, List<FollowedTable.Partition>> partitions,
            long failed,
            boolean finished) {}

    private final RedisAddress address;
    private final Target target;
    private final Sidecar<Progress> sidecar;
    private final boolean skipsFailures;
    private final WriteWindow<RedisReply> window = new WriteWindow<>(MAX_OPERATIONS_AT_ONCE, Pump.TRIES);
    private final Map<Integer, FollowedTable> tables = new TreeMap<>();
    private final List<FollowedPrimary> primaries = new ArrayList<>();

    private String run = UUID.randomUUID().toString();
    private boolean isCluster;
    private long failed;
    private @Nullable ByteString lastFailedKey;
    private @Nullable List<FollowedPrimary.Progress> saved;
    private long savedNanos;
    private long checkedNanos;
    private volatile boolean stopped;

    /**
     * @param skipsFailures whether to report and skip the keys and changes that the tables cannot apply, instead of
     *     stopping at the first
     */
    public LiveImport(RedisAddress address, Target target, Path progressFile, boolean skipsFailures) {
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
     * @throws TransferFailure if the import cannot continue for any other reason
     */
    public ImportResult run(boolean resume) throws IOException {
        return run(resume ? sidecar.read().orElse(null) : null, false);
    }

    /**
     * Resumes the import, follows Redis until its writers have stopped, and then makes the tables ordinary tables
     * again. Throws as {@link #run} does.
     */
    public ImportResult finish() throws IOException {
        return run(
                sidecar.read()
                        .orElseThrow(
                                () -> new TransferFailure(
                                        "there is no '" + sidecar.file()
                                                + "'; run --finish where --follow has loaded its snapshot, or give its --progress-file")),
                true);
    }

    /**
     * Makes tables ordinary tables again, with the data that they have, and without contacting Redis. This applies to
     * the tables in the progress file, and to the table of the database in the URL. Returns their names, and throws as
     * {@link #run} does.
     */
    public List<String> detach() throws IOException {
        var progress = sidecar.read();
        progress.ifPresent(this::requireSameImport);
        var databases = new TreeSet<>(Set.of(address.database().orElse(0)));
        progress.ifPresent(known -> databases.addAll(known.partitions.keySet()));
        databases.forEach(database -> tables.put(database, open(database, List.of())));
        tables.values().forEach(FollowedTable::releaseFromAnyRun);
        sidecar.delete();
        return tables.values().stream().map(FollowedTable::name).toList();
    }

    private ImportResult run(@Nullable Progress progress, boolean finishes) throws IOException {
        try (var links = Closer.create()) {
            links.register(() -> {
                for (var primary : primaries) {
                    primary.close();
                }
            });
            if (progress == null) {
                loadSnapshots();
            } else {
                restore(progress);
            }
            if (progress == null || !progress.finished) {
                follow(finishes);
                // After a skipped failure, the tables are known to differ, and the result says so.
                if (failed == 0) {
                    target.verify(tables.keySet());
                    // Apply what a late writer has written during the comparison.
                    follow(finishes);
                }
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

    private void requireSameImport(Progress progress) {
        if (progress.primaries == null || progress.partitions == null) {
            throw new TransferFailure("'" + sidecar.file() + "' is from an import without --follow, or from release"
                    + " 0.1.0; continue that import as it was started, or delete the file");
        }
        if (!what().equals(progress.what)) {
            throw new TransferFailure(
                    "'" + sidecar.file() + "' is from another import; give the same database and table");
        }
    }

    private void restore(Progress progress) {
        requireSameImport(progress);
        run = progress.run;
        failed = progress.failed;
        addPrimaries(progress.primaries);
        progress.partitions.forEach((database, partitions) -> tables.put(database, open(database, partitions)));
        // Read each table's status, to fail before any change if the token or the cluster version would not allow
        // releasing the tables.
        tables.values().forEach(FollowedTable::following);
    }

    private void addPrimaries(List<FollowedPrimary.Progress> all) {
        isCluster = all.get(0).slots() != null;
        var cluster = isCluster
                ? new RedisCluster(
                        address,
                        all.stream().map(FollowedPrimary.Progress::slots).toList())
                : null;
        all.forEach(progress -> primaries.add(new FollowedPrimary(primaries.size(), progress, address, cluster)));
    }

    private List<FollowedPrimary.Progress> progressOfPrimaries() {
        return primaries.stream().map(FollowedPrimary::progress).toList();
    }

    private void save(boolean finished) throws IOException {
        var partitions = new TreeMap<Integer, List<FollowedTable.Partition>>();
        tables.forEach((database, table) -> partitions.put(database, table.partitions()));
        saved = progressOfPrimaries();
        sidecar.write(new Progress(what(), run, saved, partitions, failed, finished));
        savedNanos = System.nanoTime();
    }

    private long appliedChanges() {
        return primaries.stream()
                .mapToLong(primary -> primary.applied.changes())
                .sum();
    }

    private ImportResult result(boolean complete) {
        return new ImportResult(appliedChanges(), Math.max(0, appliedChanges() - failed), 0, failed, complete);
    }

    // ---- snapshots ----------------------------------------------------------------------------------------------

    private void loadSnapshots() throws IOException {
        List<String> shards;
        try (var seed = new RedisSource(address)) {
            shards = seed.isClusterNode() ? RedisCluster.shardsOf(seed) : Collections.singletonList(null);
        }
        if (shards.isEmpty() || shards.size() > LiveImportState.MAX_SOURCES) {
            throw new TransferFailure("the Redis Cluster has " + shards.size()
                    + " primaries with slots; an import needs" + " 1 to " + LiveImportState.MAX_SOURCES);
        }
        addPrimaries(shards.stream().map(FollowedPrimary.Progress::start).toList());
        long totalKeys = 0;
        for (var primary : primaries) {
            totalKeys += prepare(primary);
        }
        sidecar.delete();
        var snapshots = new Snapshots(totalKeys);
        for (var primary : primaries) {
            snapshots.load(primary);
        }
    }

    /** Claims the tables for the databases of a primary, and returns the number of their keys. */
    private long prepare(FollowedPrimary primary) throws IOException {
        try (primary) {
            primary.connect(spoolDirectory());
            var source = primary.lag().connection();
            var databases = source.databases();
            databases.keySet().forEach(this::table);
            long backlog = source.replication("repl_backlog_size");
            if (backlog < SMALL_BACKLOG_BYTES) {
                target.warn(
                        (isCluster ? primary.address() : "Redis") + " keeps only " + backlog + " bytes of changes,"
                                + " so an interrupted import may not be resumable; consider 'CONFIG SET repl-backlog-size 256mb'");
            }
            return databases.values().stream().mapToLong(Long::longValue).sum();
        }
    }

    private Path spoolDirectory() {
        return requireNonNull(sidecar.file().toAbsolutePath().getParent());
    }

    private final class Snapshots implements RdbFile.Visitor {
        private final long totalKeys;
        private long bytes;
        private long roundBytes;

        /** The primary whose snapshot {@link #load} is reading. */
        @SuppressWarnings("NullAway.Init")
        private FollowedPrimary primary;

        Snapshots(long totalKeys) {
            this.totalKeys = totalKeys;
        }

        /**
         * Loads the snapshot of one primary. The replication link stays open, and spools the primary's changes to disk
         * until all snapshots are loaded.
         */
        void load(FollowedPrimary next) throws IOException {
            primary = next;
            var link = primary.connect(spoolDirectory());
            try {
                link.attach(ReplicationLink.NO_HISTORY, -2);
                int database = link.readSnapshot(this);
                drain();
                primary.read = new Position(link.offset(), database, primary.read.changes());
                primary.sent = primary.applied = primary.read;
            } catch (IllegalArgumentException e) {
                throw new TransferFailure(
                        "the snapshot of " + primary.address() + " cannot be read: " + e.getMessage());
            } catch (EOFException e) {
                throw new TransferFailure(primary.address()
                        + " has closed the connection before its snapshot was complete, and its log says why. It may lack"
                        + " the memory to fork, have reached its client-output-buffer-limit for replicas, or hold a type that is newer"
                        + " than " + Rdb.NEWEST_SERVERS + ". Remove the cause and start again");
            }
            primary.replicationId = link.replicationId();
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
            int slot = ownSlot(primary, row.key());
            var write = new Command(
                    slot,
                    row.isString()
                            ? Element.of("SET", row.key(), row.value()).items()
                            : RowWriter.restorePart(row, false));
            var expire = Element.of("PEXPIREAT", row.key(), expiresAtMillis).items();
            var commands = row.offset() > 0 || expiresAtMillis == 0
                    ? List.of(write)
                    : List.of(write, new Command(slot, expire));
            var read = primary.read;
            table(database).add(primary.source, new Write(read.offset() + 1, commands));
            primary.read = new Position(read.offset() + 1, database, read.changes() + (row.offset() == 0 ? 1 : 0));
            bytes += row.bytes();
            roundBytes += row.bytes();
            if (roundBytes >= ROUND_BYTES) {
                roundBytes = 0;
                nextRound();
                target.progressed(appliedChanges(), bytes, totalKeys);
                checkStopped();
            }
        }

        @Override
        public void unsupported(int database, ByteString key, String problem) {
            if (key.isEmpty() || address.includes(database)) {
                primary.read = new Position(primary.read.offset(), database, primary.read.changes() + 1);
                fail(database, key, problem);
            }
        }
    }

    // ---- changes ------------------------------------------------------------------------------------------------

    private void follow(boolean finishes) throws IOException {
        for (var primary : primaries) {
            if (primary.link() == null) {
                resumeFirstTime(primary);
            }
        }
        save(false);
        confirmAll();
        checkedNanos = System.nanoTime();
        boolean isFinished;
        do {
            readRound();
            nextRound();
            if (!progressOfPrimaries().equals(saved)
                    && (stopped || System.nanoTime() - savedNanos > SAVE_INTERVAL.toNanos())) {
                save(false);
            }
            for (var primary : primaries) {
                if (primary.link() != null) {
                    primary.link().acknowledge(primary.applied.offset());
                    primary.lag().update(primary.applied.offset());
                }
            }
            target.followed(appliedChanges(), lag() + (finishes ? "  waiting for the writers to stop" : ""));
            checkStopped();
            isFinished = finishes && primaries.stream().allMatch(FollowedPrimary::haveWritersStopped);
            if (isCluster && (isFinished || System.nanoTime() - checkedNanos > CLUSTER_CHECK_INTERVAL.toNanos())) {
                isFinished &= checkCluster();
            }
        } while (!isFinished);
        confirmAll();
    }

    /**
     * Connects to a primary at the start of a resumed import. A wrong URL fails at once. But a shard of a cluster may
     * be in a failover, so it gets further attempts.
     */
    private void resumeFirstTime(FollowedPrimary primary) throws IOException {
        try {
            resume(primary);
        } catch (IOException | JedisConnectionException e) {
            if (!isCluster || primary.address() == address && primary.source == 0) {
                throw e;
            }
            disconnect(primary, e);
        }
    }

    private void readRound() throws IOException {
        boolean isIdle = primaries.stream().allMatch(primary -> primary.applied.equals(primary.read));
        for (var primary : primaries) {
            long waitMillis = isIdle ? Math.max(1, IDLE_MILLIS / primaries.size()) : 0;
            try {
                if (primary.link() != null) {
                    isIdle &= !read(primary, primary.link(), waitMillis);
                } else if (System.nanoTime() - primary.reconnectNanos >= 0) {
                    resume(primary);
                } else {
                    LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(waitMillis));
                }
            } catch (IOException | JedisConnectionException e) {
                disconnect(primary, e);
            }
        }
    }

    /**
     * Reads the transactions that have arrived from a primary, up to one round's worth. Returns whether there were any.
     */
    private boolean read(FollowedPrimary primary, ReplicationLink link, long waitMillis) throws IOException {
        long start = link.offset();
        while (link.offset() - start < ROUND_BYTES && link.awaitCommand(link.offset() == start ? waitMillis : 0)) {
            var transaction = RedisTransaction.read(link, address, tables.keySet(), primary.read.database());
            add(primary, transaction, link.offset());
        }
        return link.offset() > start;
    }

    /** Schedules the next attempt to connect, or throws if there have been too many. */
    private void disconnect(FollowedPrimary primary, Exception cause) throws IOException {
        primary.close();
        checkStopped();
        String problem =
                primary.address() + ": " + Throwables.getRootCause(cause).getMessage();
        if (++primary.reconnects > RECONNECTS) {
            throw new TransferFailure(problem + "; --resume continues from here");
        }
        drain();
        target.warn(problem + "; connecting again");
        primary.reconnectNanos = System.nanoTime() + RECONNECT_INTERVAL.toNanos();
    }

    /**
     * Connects to a primary, and asks for the changes after the last one read. This also works after a failover, if the
     * new primary continues the replication history of the old one.
     */
    private void resume(FollowedPrimary primary) throws IOException {
        var link = primary.connect(spoolDirectory());
        link.attach(primary.replicationId, primary.read.offset());
        if (link.hasSnapshot()) {
            throw new TransferFailure(primary.address() + " no longer has the changes after offset "
                    + primary.read.offset() + ", because it has restarted, has lost changes in a failover, or its"
                    + " repl-backlog-size is too small" + START_AGAIN);
        }
        if (!link.replicationId().equals(primary.replicationId)) {
            requireCommonHistory(primary);
            primary.replicationId = link.replicationId();
            // With the old id in the file, --resume would take the changes of the new primary for lost ones.
            save(false);
        }
        primary.reconnects = 0;
    }

    /**
     * After a failover or restart, checks that no table has applied changes that the new primary lacks. Redis has only
     * checked the offset that it was asked for, which may come from the progress file, and the tables may be ahead of
     * that offset.
     */
    private void requireCommonHistory(FollowedPrimary primary) throws IOException {
        long firstNewOffset = primary.lag().connection().replication("second_repl_offset");
        for (var table : tables.values()) {
            if (table.following().stream()
                    .anyMatch(state -> LiveImportState.positionOf(state, primary.source) >= firstNewOffset)) {
                throw new TransferFailure("table '" + table.name() + "' has changes that " + primary.address()
                        + " has lost in a failover or restart" + START_AGAIN);
            }
        }
    }

    /**
     * Detects slots that move to a shard which is not followed, and primaries that were replaced although their links
     * are intact. A replaced primary that is cut off from its cluster does not know that it was replaced, but the other
     * primaries do.
     *
     * @return whether all links are to the current primaries
     */
    private boolean checkCluster() throws IOException {
        var views = new LinkedHashMap<FollowedPrimary, List<Long>>();
        var replaced = new LinkedHashMap<FollowedPrimary, IOException>();
        for (var primary : primaries) {
            try {
                if (primary.link() != null) {
                    views.put(primary, primary.checkCluster());
                }
            } catch (IOException e) {
                replaced.put(primary, e);
            }
        }
        views.forEach((primary, own) -> {
            if (views.values().stream().anyMatch(view -> view.get(primary.source) > own.get(primary.source))) {
                replaced.put(primary, new IOException("other nodes report a newer primary for its slots"));
            }
        });
        for (var one : replaced.entrySet()) {
            // Disconnect only after the commands that have arrived were read, because the backlog of the new primary
            // may not reach back far enough to repeat them.
            if (!requireNonNull(one.getKey().link()).awaitCommand(0)) {
                disconnect(one.getKey(), one.getValue());
            }
        }
        checkedNanos = System.nanoTime();
        return replaced.isEmpty() && views.size() == primaries.size();
    }

    private String lag() {
        var lags = new ArrayList<ReplicationLag>();
        for (var primary : primaries) {
            if (primary.link() == null) {
                return "lag unknown: not connected to " + primary.address();
            }
            lags.add(primary.lag());
        }
        return ReplicationLag.describe(lags);
    }

    private void add(FollowedPrimary primary, RedisTransaction transaction, long offset) {
        if (transaction.slotMove().isPresent() && isCluster) {
            throw new TransferFailure(
                    primary.address() + " has sent " + transaction.slotMove().get()
                            + ", so keys are moving between shards" + RedisCluster.SLOTS_MUST_STAY);
        }
        var writes = new TreeMap<Integer, Write>();
        transaction
                .commands()
                .forEach((database, commands) -> writes.put(
                        database,
                        new Write(
                                offset,
                                commands.stream()
                                        .map(words -> new Command(slotOf(primary, words), words))
                                        .toList())));
        if (!transaction.unsupported().isEmpty()) {
            drain();
            transaction.unsupported().forEach(one -> fail(one.database(), one.key(), one.problem()));
        }
        long changes = primary.read.changes() + transaction.unsupported().size();
        for (var write : writes.entrySet()) {
            table(write.getKey()).add(primary.source, write.getValue());
            changes += write.getValue().commands().size();
        }
        primary.read = new Position(offset, transaction.database(), changes);
        primary.saw(transaction);
    }

    /**
     * The slot by which a command is routed. A command that Aitta does not know is sent to an arbitrary partition,
     * which rejects it.
     */
    private int slotOf(FollowedPrimary primary, List<ByteString> words) {
        String name = RedisTransaction.word(words, 0);
        if (FLUSHES.contains(name)) {
            if (primaries.size() > 1) {
                throw new TransferFailure(primary.address() + " has sent " + name + ", and the import cannot delete the"
                        + " keys of only one shard" + START_AGAIN);
            }
            return FollowedTable.ALL_SLOTS;
        }
        return DataCommands.find(name.toLowerCase(Locale.ROOT))
                .flatMap(command -> command.keyPositions(command.with(words.subList(1, words.size()))).stream()
                        .findFirst())
                .map(position -> ownSlot(primary, words.get(position)))
                .orElse(primary.firstSlot());
    }

    private static int ownSlot(FollowedPrimary primary, ByteString key) {
        int slot = KeyHash.slotOf(key.toByteArray());
        if (!primary.owns(slot)) {
            throw new TransferFailure(primary.address() + " has sent the key '" + TextFormat.escapeBytes(key)
                    + "', whose slot " + slot + " belonged to another shard" + RedisCluster.SLOTS_MUST_STAY);
        }
        return slot;
    }

    private void checkStopped() {
        if (stopped || Thread.currentThread().isInterrupted()) {
            throw new CancellationException();
        }
    }

    // ---- the tables ---------------------------------------------------------------------------------------------

    private FollowedTable table(int database) {
        if (!tables.containsKey(database)) {
            var table = open(database, List.of());
            if (!isCluster && target.isSharded(table.name())) {
                throw new TransferFailure("table '" + table.name() + "' is sharded; --follow from a single Redis server"
                        + " needs a single-partition table, in which any keys can change atomically");
            }
            table.claim();
            tables.put(database, table);
        }
        return tables.get(database);
    }

    private FollowedTable open(int database, List<FollowedTable.Partition> partitions) {
        String name = target.tableOf(database);
        if (tables.values().stream().anyMatch(table -> table.name().equals(name))) {
            throw new TransferFailure("two databases would go into table '" + name + "'; give another --table");
        }
        return new FollowedTable(target.open(name), run, partitions, (write, problem) -> {
            var first = write.commands().get(0).words();
            String names = write.commands().stream()
                    .map(command -> RedisTransaction.word(command.words(), 0))
                    .distinct()
                    .collect(Collectors.joining(", "));
            var key = first.size() > 1 ? first.get(1) : ByteString.EMPTY;
            // A large key of the snapshot has many rows, so report only its first failure.
            if (write.position() >= 0 || !key.equals(lastFailedKey)) {
                fail(database, key, write.position() < 0 ? problem : names + ": " + problem);
            }
            lastFailedKey = key;
        });
    }

    private void nextRound() {
        window.settle();
        primaries.forEach(primary -> primary.applied = primary.sent);
        tables.values().forEach(table -> table.send(window));
        primaries.forEach(primary -> primary.sent = primary.read);
    }

    /** Applies all commands that have been read: one round sends them, and the next one waits for them. */
    private void drain() {
        nextRound();
        nextRound();
    }

    /**
     * Applies all commands that have been read, and then advances the position of every partition, even an idle one.
     * This verifies that all partitions still follow this import.
     */
    private void confirmAll() {
        drain();
        var nothing = List.of(new Command(FollowedTable.ALL_SLOTS, List.of()));
        for (var primary : primaries) {
            tables.values().forEach(table -> table.add(primary.source, new Write(primary.read.offset(), nothing)));
        }
        drain();
    }

    private void fail(int database, ByteString key, String problem) {
        if (!skipsFailures) {
            throw new TransferFailure(
                    "database " + database + (key.isEmpty() ? "" : ", key '" + TextFormat.escapeBytes(key) + "'") + ": "
                            + problem
                            + "; '--resume --on-error skip' leaves out what cannot be applied, so that the tables differ from Redis");
        }
        failed++;
        target.failed(database, key, problem);
    }
}
