package io.aitta.tools.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Maps;
import com.google.common.io.Closer;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.ByteText;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.tools.transfer.ImportResult;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.RowWriter;
import io.aitta.tools.transfer.WriteWindow;
import io.aitta.tools.transfer.redis.FollowedPrimary.Position;
import io.aitta.tools.transfer.redis.FollowedTable.Command;
import io.aitta.tools.transfer.redis.FollowedTable.Write;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The state of a live import ({@code import --follow}): the Redis primaries whose replication streams it reads, the
 * tables that it writes, and its progress file. Changes are sent in <em>passes</em>. A pass has one operation for each
 * Redis primary and partition, and the next pass is collected while one is in flight. Not thread-safe.
 *
 * <p>Each partition stores its position in the stream of each primary, or <em>source</em>, and skips the changes that
 * it has applied already. So the progress file may lag behind the tables: a resumed import reads a part of the streams
 * again, and makes the same decisions.
 *
 * <p>Some decisions do not follow from the streams alone, such as to stop following a primary, or to copy a key again.
 * Such a decision changes the <em>plan</em>. Before it takes effect, it is saved in the progress file under a new
 * <em>generation</em>, which every partition then stores too. The generation is a fencing token: if a process finds a
 * later generation in a partition, its progress file is an old copy, or another process has taken over, and it stops.
 *
 * <p>The import's own writes, such as the rows of a Redis snapshot, count as one more source. Their positions are
 * negative, and consist of the generation and a counter. So a partition skips a delayed write of an earlier generation.
 */
final class ImportState implements Closeable {
    static final int MAX_OPERATIONS_AT_ONCE = 256;

    /** The approximate number of bytes that one pass reads from each primary. */
    static final int PASS_BYTES = 256 << 10;

    /**
     * The width of the counter in the position of an own write. It allows 69 billion writes in one generation, and
     * leaves space for 134 million generations.
     */
    private static final int COUNTER_BITS = 36;

    private static final Duration SAVE_INTERVAL = Duration.ofMillis(200);
    private static final Set<String> FLUSHES = Set.of("FLUSHALL", "FLUSHDB");

    /**
     * The content of the progress file, which is first written when the snapshots of all primaries have been copied.
     *
     * @param partitions for each Redis database, the partitions of its table
     * @param finished whether {@code --finish} has applied all changes, so that the tables only remain to be released
     */
    record Progress(
            String what,
            String run,
            List<FollowedPrimary.Progress> primaries,
            Map<Integer, List<FollowedTable.Partition>> partitions,
            long failed,
            boolean finished,
            Plan plan) {
        /**
         * Returns a copy that has the tables of exactly these databases. Their partitions are unknown, and must be read
         * from the cluster.
         */
        Progress withTables(Set<Integer> databases) {
            var unknown = Maps.toMap(databases, database -> List.<FollowedTable.Partition>of());
            return new Progress(what, run, primaries, unknown, failed, finished, plan);
        }
    }

    /**
     * @param cluster whether the import reads from a Redis Cluster
     * @param ownSource the source number of the import's own writes
     * @param nextSource the lowest source number that was never used
     * @param otherChanges the number of applied changes that no current primary counts: the keys of snapshots, and the
     *     commands of primaries that are no longer followed
     */
    record Plan(boolean cluster, long generation, int ownSource, int nextSource, long otherChanges) {}

    final boolean isCluster;
    final String run;
    final List<FollowedPrimary> primaries = new ArrayList<>();
    final LiveImport.Target target;

    private final ImportHost host;
    private final RedisAddress address;
    private final boolean skipsFailures;
    private final String what;
    private final int ownSource;
    private final WriteWindow<RedisReply> window = new WriteWindow<>(MAX_OPERATIONS_AT_ONCE, Pump.TRIES);
    private final Map<Integer, FollowedTable> tables = new TreeMap<>();
    private final Map<String, Integer> databasesByTable = new HashMap<>();
    private final Set<String> warnings = new HashSet<>();

    private long generation;
    private long ownWrites;
    private int nextSource;
    private long otherChanges;
    private long failed;
    private @Nullable ByteString lastFailedKey;

    /** The applied positions in the progress file; null while this process has not written the file. */
    private @Nullable List<Position> saved;

    private long savedNanos;

    /** The progress of an import that has not begun. */
    static Progress start(String what, boolean isCluster) {
        var plan = new Plan(isCluster, 0, 0, 1, 0);
        return new Progress(what, UUID.randomUUID().toString(), List.of(), Map.of(), 0, false, plan);
    }

    ImportState(
            ImportHost host, RedisAddress address, LiveImport.Target target, boolean skipsFailures, Progress progress) {
        this.host = host;
        this.address = address;
        this.target = target;
        this.skipsFailures = skipsFailures;
        what = progress.what;
        run = progress.run;
        failed = progress.failed;
        var plan = progress.plan;
        isCluster = plan.cluster;
        generation = plan.generation;
        ownSource = plan.ownSource;
        nextSource = plan.nextSource;
        otherChanges = plan.otherChanges;
        progress.primaries.forEach(known -> primaries.add(new FollowedPrimary(host, address, known)));
        progress.partitions.forEach((database, partitions) -> tables.put(database, open(database, partitions)));
    }

    long appliedChanges() {
        return otherChanges
                + primaries.stream()
                        .mapToLong(primary -> primary.applied.changes())
                        .sum();
    }

    void countSnapshotKey() {
        otherChanges++;
    }

    ImportResult result(boolean complete) {
        return new ImportResult(appliedChanges(), Math.max(0, appliedChanges() - failed), 0, failed, complete);
    }

    /**
     * Warns of the side effects that replicating from this server has on it. Must be called before each replication
     * link is opened, because a failover or CONFIG SET may have changed these effects.
     */
    void warnOfEffectsOn(RedisAddress server, RedisInfo info) {
        ReplicationLink.effectsOn(info).forEach(effect -> warnOnce(server + " " + effect));
    }

    void warnOnce(String sentence) {
        if (warnings.add(sentence)) {
            target.warn(sentence);
        }
    }

    // ---- the progress file and the plan -------------------------------------------------------------------------

    /**
     * Writes the progress file.
     *
     * @throws UncheckedIOException if that fails. Callers would take an IOException for a broken connection to Redis,
     *     and continue
     */
    void save(boolean finished) {
        var partitions = new TreeMap<Integer, List<FollowedTable.Partition>>();
        tables.forEach((database, table) -> partitions.put(database, table.partitions()));
        var streams = primaries.stream().map(FollowedPrimary::progress).toList();
        var plan = new Plan(isCluster, generation, ownSource, nextSource, otherChanges);
        try {
            host.saveProgress(new Progress(what, run, streams, partitions, failed, finished, plan));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        saved = appliedPositions();
        savedNanos = host.nanos();
    }

    void saveIfChanged(boolean atOnce) {
        if ((atOnce || host.nanos() - savedNanos > SAVE_INTERVAL.toNanos())
                && !appliedPositions().equals(saved)) {
            save(false);
        }
    }

    private List<Position> appliedPositions() {
        return primaries.stream().map(primary -> primary.applied).toList();
    }

    /** Starts a new generation, which fences off any other process that still runs this import. */
    void takeOver() {
        requireNoLaterGeneration();
        startGeneration(generation + 1);
    }

    /**
     * Fails if another process has taken over. Every partition is asked, because a process that was killed while it
     * took over may have stored its generation in only some partitions.
     */
    private void requireNoLaterGeneration() {
        for (var table : tables.values()) {
            for (var state : table.following()) {
                if (state.getRun().equals(run)
                        && generationOf(LiveImportState.positionOf(state, ownSource)) > generation) {
                    throw replaced();
                }
            }
        }
    }

    /**
     * Saves the current sources and their {@link Coverage}s under a new generation. The generation advances by two.
     * Suppose that another process takes over at the same time, with a progress file that lacks this change: it
     * advances the generation only by one, so it is the process that gets fenced off.
     */
    void changePlan() {
        requireNoLaterGeneration();
        startGeneration(generation + 2);
    }

    private void startGeneration(long next) {
        generation = next;
        ownWrites = 0;
        save(false);
        tables.values().forEach(this::storeGeneration);
    }

    private void storeGeneration(FollowedTable table) {
        table.applyNow(ownSource, nextOwnPosition(), SlotRange.ALL, List.of());
        requireOwnGeneration(table);
    }

    private void requireOwnGeneration(FollowedTable table) {
        if (generationOf(table.positionOf(ownSource)) > generation) {
            throw replaced();
        }
    }

    private long nextOwnPosition() {
        Invariant.check(++ownWrites < 1L << COUNTER_BITS, "a generation has too many writes");
        return LiveImportState.START + (generation << COUNTER_BITS) + ownWrites;
    }

    private static long generationOf(long ownPosition) {
        return (ownPosition - LiveImportState.START) >>> COUNTER_BITS;
    }

    private TransferFailure replaced() {
        return new TransferFailure("another process has continued this import, so '" + host.progressFile()
                + "' is out of date; use the progress file of that process. If it is lost, " + LiveImport.START_AGAIN);
    }

    /** Adds a Redis primary as a new source. Its {@link Coverage} is empty until its snapshot has been copied. */
    FollowedPrimary addPrimary(String replicationId, long offset) {
        if (nextSource == LiveImportState.MAX_SOURCES) {
            throw new TransferFailure("an import can follow " + (LiveImportState.MAX_SOURCES - 1)
                    + " shards, including those that have been removed; " + LiveImport.START_AGAIN);
        }
        var start = new FollowedPrimary.Progress(
                "", replicationId, new Position(offset, 0, 0, 0), nextSource++, "", List.of());
        var primary = new FollowedPrimary(host, address, start);
        primaries.add(primary);
        return primary;
    }

    void removePrimary(FollowedPrimary primary) throws IOException {
        drain();
        primary.close();
        primaries.remove(primary);
        otherChanges += primary.applied.changes();
        changePlan();
    }

    /** The slots whose keys the tables have from some primary: see {@link Coverage}. */
    BitSet coveredSlots() {
        var covered = new BitSet();
        primaries.forEach(primary -> covered.or(primary.coverage.slots()));
        return covered;
    }

    int outdatedKeys() {
        return primaries.stream()
                .mapToInt(primary -> primary.coverage.outdatedCount())
                .sum();
    }

    // ---- the tables ---------------------------------------------------------------------------------------------

    Collection<FollowedTable> tables() {
        return tables.values();
    }

    Set<Integer> databases() {
        return tables.keySet();
    }

    /**
     * The table of a Redis database. On first use, the table is {@linkplain FollowedTable#claim claimed} for this
     * import.
     */
    FollowedTable table(int database) {
        var table = tables.get(database);
        if (table == null) {
            table = unclaimed(database);
            table.claim();
            storeGeneration(table);
            tables.put(database, table);
            if (saved != null) {
                save(false);
            }
        }
        return table;
    }

    /** Opens the table of a Redis database without claiming it, and without adding it to {@link #tables}. */
    FollowedTable unclaimed(int database) {
        return open(database, List.of());
    }

    /**
     * Adds a table that a {@link FirstLoad} has created, and that therefore follows this import already. Fails if the
     * table no longer follows it, for example because it was flushed. {@link #table} would claim such a table anew.
     */
    void adopt(int database) {
        var table = unclaimed(database);
        table.requireFollowing();
        tables.put(database, table);
    }

    private FollowedTable open(int database, List<FollowedTable.Partition> partitions) {
        String name = target.tableOf(database);
        if (databasesByTable.computeIfAbsent(name, first -> database) != database) {
            throw new TransferFailure("two databases would go into table '" + name + "'; give another --table");
        }
        return new FollowedTable(host.openTable(name), run, partitions, new FollowedTable.Rules() {
            @Override
            public boolean admits(int source, Command command) {
                return source == ownSource
                        || command.words().isEmpty()
                        || primaryOf(source).coverage.admits(database, command);
            }

            @Override
            public boolean isAtomic(int source) {
                // The import's own writes copy a snapshot, which is not atomic anyway.
                return source != ownSource;
            }

            @Override
            public void rejected(int source, Write write, AittaException failure) {
                if (write.commands().get(0).words().isEmpty()) {
                    throw failure;
                } else if (source == ownSource) {
                    ownWriteRejected(database, write.commands().get(0).words(), failure);
                } else {
                    changeRejected(primaryOf(source), database, write, failure);
                }
            }
        });
    }

    private FollowedPrimary primaryOf(int source) {
        for (var primary : primaries) {
            if (primary.source == source) {
                return primary;
            }
        }
        throw Invariant.broken("source %d has writes, but is not followed", source);
    }

    private void ownWriteRejected(int database, List<ByteString> words, AittaException failure) {
        if (words.size() == 1 || failure.reason() == ErrorReason.REQUEST_TOO_SLOW) {
            throw failure;
        }
        // Ignore a rejected DEL: a key that cannot even be deleted is not in the table. A large key is written in many
        // parts, but is reported only once.
        var key = words.get(1);
        if (!RedisTransaction.word(words, 0).equals("DEL") && !key.equals(lastFailedKey)) {
            fail(database, key, String.valueOf(failure.getMessage()));
            lastFailedKey = key;
        }
    }

    /**
     * Handles a change from Redis that a table has rejected. A change may exceed the limits of one operation although
     * its result fits, as the RENAME of a large collection does. So the change is skipped, and its keys are copied from
     * a new snapshot, in parts. If a key is itself too large, that copy fails.
     */
    private void changeRejected(FollowedPrimary primary, int database, Write write, AittaException failure) {
        var commands = write.commands().stream().map(Command::words).toList();
        String problem = commands.stream()
                        .map(words -> RedisTransaction.word(words, 0))
                        .distinct()
                        .collect(Collectors.joining(", "))
                + ": " + failure.getMessage();
        if (commands.stream().allMatch(ImportState::isUnknown)) {
            fail(database, firstArgument(commands.get(0)), problem);
            return;
        }
        for (var words : commands) {
            if (FLUSHES.contains(RedisTransaction.word(words, 0))) {
                primary.coverage.remove(Coverage.allSlots());
            } else if (isUnknown(words)) {
                fail(database, firstArgument(words), problem);
            }
        }
        write.commands().forEach(command -> primary.coverage.skip(database, command));
        changePlan();
        target.warn(describe(database, firstArgument(commands.get(0)), problem)
                + "; the keys of this change will be copied from a new snapshot");
    }

    private static boolean isUnknown(List<ByteString> words) {
        return RedisTransaction.keysOf(words).isEmpty() && !FLUSHES.contains(RedisTransaction.word(words, 0));
    }

    private static ByteString firstArgument(List<ByteString> words) {
        return words.size() > 1 ? words.get(1) : ByteString.EMPTY;
    }

    /**
     * Handles a key or a command that the tables cannot take: stops the import, or only reports the problem if failures
     * are skipped.
     */
    void fail(int database, ByteString key, String problem) {
        if (!skipsFailures) {
            throw new TransferFailure(describe(database, key, problem)
                    + "; '--resume --on-error skip' leaves out what cannot be applied, so that the tables differ from"
                    + " Redis");
        }
        // Save the first failure at once. Otherwise the tables could advance beyond the failed change before the next
        // save, and a resumed import would never see the failure, and exit with 0.
        if (failed++ == 0 && saved != null) {
            save(false);
        }
        target.failed(database, key, problem);
    }

    private static String describe(int database, ByteString key, String problem) {
        return "database " + database + (key.isEmpty() ? "" : ", key '" + ByteText.QUOTED.write(key) + "'") + ": "
                + problem;
    }

    // ---- writes -------------------------------------------------------------------------------------------------

    /** Reads the next transaction of a connected primary, and adds it to the next pass. */
    void readTransaction(FollowedPrimary primary) throws IOException {
        var link = requireNonNull(primary.link());
        var transaction = RedisTransaction.read(link, address, tables.keySet(), primary.read.database());
        if (!transaction.unsupported().isEmpty()) {
            drain();
            transaction.unsupported().forEach(one -> fail(one.database(), one.key(), one.problem()));
        }
        if (!transaction.flushedSlots().isEmpty()) {
            primary.coverage.remove(transaction.flushedSlots());
        }
        long changes = primary.read.changes() + transaction.unsupported().size();
        for (var ofDatabase : transaction.commands().entrySet()) {
            var commands = new ArrayList<Command>();
            for (var words : ofDatabase.getValue()) {
                if (!FLUSHES.contains(RedisTransaction.word(words, 0))) {
                    commands.add(new Command(slotOf(words), words));
                } else if (primary.coverage.hasAllSlots()) {
                    commands.add(new Command(FollowedTable.ALL_SLOTS, words));
                } else {
                    // A flush of one Redis shard cannot be replayed, because a table cannot delete only that shard's
                    // keys. So the primary loses its coverage, and needs a new snapshot.
                    primary.coverage.remove(Coverage.allSlots());
                }
            }
            table(ofDatabase.getKey()).add(primary.source, new Write(link.offset(), commands));
            changes += ofDatabase.getValue().size();
        }
        boolean isIdle =
                changes == primary.read.changes() && transaction.flushedSlots().isEmpty();
        long idleBytes = isIdle ? link.offset() - primary.read.changedOffset() : 0;
        primary.read = new Position(link.offset(), transaction.database(), changes, idleBytes);
        primary.saw(transaction);
    }

    /** A command that Aitta does not know is sent to the first partition, which rejects it. */
    private static int slotOf(List<ByteString> words) {
        var keys = RedisTransaction.keysOf(words);
        return keys.isEmpty() ? 0 : KeyHash.slotOf(keys.get(0).toByteArray());
    }

    /**
     * Adds the import's own commands to the next pass. The caller must {@link #drain} them before the plan changes,
     * because partitions skip the own writes of an earlier generation.
     */
    void addOwn(int database, List<Command> commands) {
        var table = table(database);
        table.add(ownSource, new Write(nextOwnPosition(), commands));
    }

    /** Adds a row of a snapshot to the next pass: see {@link Snapshots.Sink}. */
    void addRow(Coverage.Key key, Row row, long expiresAtMillis) {
        var write = new Command(
                key.slot(),
                row.isString() ? Element.of("SET", row.key(), row.value()).items() : RowWriter.restorePart(row, false));
        var expire = Element.of("PEXPIREAT", row.key(), expiresAtMillis).items();
        addOwn(
                key.database(),
                row.offset() > 0 || expiresAtMillis == 0
                        ? List.of(write)
                        : List.of(write, new Command(write.slot(), expire)));
    }

    /** Deletes all keys of the partitions within a range, including the expired keys, which no scan shows. */
    void flush(FollowedTable table, SlotRange partitions) {
        table.applyNow(ownSource, nextOwnPosition(), partitions, List.of(ByteString.copyFromUtf8("FLUSHDB")));
    }

    /**
     * Waits for the pass in flight, and sends the next one.
     *
     * <p>The generation is checked after the changes were read from Redis, and before they are sent. So if another
     * process takes over, this process can still send only changes that Redis had made before the takeover. The other
     * process makes the partitions skip those changes, by {@link #confirmAll}.
     */
    void nextPass() {
        window.settle();
        primaries.forEach(primary -> primary.applied = primary.sent);
        for (var table : tables.values()) {
            if (table.hasWaitingWrites()) {
                requireOwnGeneration(table);
                table.send(window);
            }
        }
        primaries.forEach(primary -> primary.sent = primary.read);
    }

    /** Applies all commands that have been read: one pass sends them, and the next one waits for them. */
    void drain() {
        nextPass();
        nextPass();
    }

    /**
     * Applies all commands that have been read, and then advances the position of every partition, even of an idle one.
     * This verifies that all partitions still follow this import. It also makes them skip a delayed copy of any of
     * these commands, and all commands of primaries that are no longer followed.
     *
     * <p>A position advances only to the end of the stream's last change, and not over the pings after it. After a
     * failover in Redis, the new primary may use the offsets of those pings for changes.
     */
    void confirmAll() {
        drain();
        var positions = new TreeMap<Integer, Long>();
        for (int source = 0; source < nextSource; source++) {
            positions.put(source, Long.MAX_VALUE);
        }
        positions.remove(ownSource);
        primaries.forEach(primary -> positions.put(primary.source, primary.read.changedOffset()));
        var nothing = List.of(new Command(FollowedTable.ALL_SLOTS, List.of()));
        for (var table : tables.values()) {
            positions.forEach((source, position) -> table.add(source, new Write(position, nothing)));
        }
        drain();
    }

    @Override
    public void close() throws IOException {
        try (var links = Closer.create()) {
            primaries.forEach(links::register);
        }
    }
}
