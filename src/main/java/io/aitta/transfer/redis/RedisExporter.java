package io.aitta.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.client.PartitionStream;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.codec.ListIndex;
import io.aitta.kv.codec.ListIndexes;
import io.aitta.kv.codec.RedisEdit;
import io.aitta.kv.codec.RedisEdits;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Topology;
import io.aitta.transfer.BinlogCursor;
import io.aitta.transfer.Checkpoint;
import io.aitta.transfer.PartitionRows;
import io.aitta.transfer.Pump;
import io.aitta.transfer.TableFollower;
import io.aitta.transfer.TurnProbe;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Copies a table into a database of Redis, and keeps it up to date. Each partition is copied from one snapshot. Then, in
 * rounds, the entries of its binlog after that snapshot are translated into commands ({@link RedisEdits}).
 * {@link TableFollower} keeps transactions across partitions whole.
 *
 * <p>A key becomes <em>outdated</em> if one of its changes cannot be translated into a command, or if Redis has expired
 * the key before a change that extends its time to live. Such a key is copied again, as of a later log index, and the
 * next round leaves out its changes up to that index. Only after that round does the key count as up to date. So all
 * state that must survive a failure is in Redis ({@link RedisDatabase}), and after any failure the exporter connects
 * again and continues from that state.
 *
 * <p>That state cannot show what else has happened to Redis, such as an eviction or a write by a client. So the export
 * ends with a {@link Comparison} of both sides.
 *
 * <p>Only {@link #stop} may be called from other threads.
 */
public final class RedisExporter {
    /**
     * The minimum time from the start of one round to the next. Each round reads every partition once, even an idle
     * partition.
     */
    private static final Duration MIN_ROUND = Duration.ofMillis(100);

    private static final Duration COMPARING_BETWEEN_ROUNDS = Duration.ofSeconds(1);
    private static final Duration RETRY_PAUSE = Duration.ofSeconds(1);
    private static final int RETRIES = 60;

    /** How long no client must have written to the table before {@code --finish} ends the export. */
    private static final Duration QUIET = Duration.ofSeconds(1);

    private static final int OUTDATED_KEYS_PER_ROUND = 4_096;
    private static final int KEYS_READ_AT_ONCE = 16;

    /**
     * The first copy keeps the index of a list only if the list has more items than this. A shorter list is cheap to
     * copy again, and millions of them would displace the indexes of the long lists.
     */
    private static final int SHORT_LIST_ITEMS = 128;

    /** How many comparisons may find differences that are then repaired, before the export fails. */
    private static final int REPAIRS = 2;

    private static final String MAY_LACK_KEYS = " has restarted, failed over or evicted keys during the export";

    public enum Mode {
        /** Ends when all partitions are copied. */
        COPY,
        /** Ends when it is stopped. */
        FOLLOW,
        /** Continues a {@link #FOLLOW}, and ends when the table's writers have stopped. */
        FINISH
    }

    /** What the export does to find out whether Redis equals the table. */
    public enum Check {
        /** {@link Mode#FINISH} compares all keys, and fails if any differ. */
        COMPARE,
        /** {@link Mode#FINISH} compares the keys only if Redis may have evicted some. */
        SKIP,
        /** Compares all keys, also with {@link Mode#FOLLOW}, and copies those that differ again. */
        REPAIR
    }

    /** The time and the temporary directory of the exporter, which a simulator replaces. */
    interface Host {
        default long nanos() {
            return System.nanoTime();
        }

        /** Returns at once if the time is not positive. */
        default void sleep(Duration time) {
            LockSupport.parkNanos(time.toNanos());
        }

        default FileChannel temporaryFile() throws IOException {
            return PartitionRows.temporaryFile();
        }
    }

    /** Receives reports, on the exporter's thread. */
    public interface Listener {
        /** Reports the progress of a copy. The numbers are those of {@link Result}. */
        void copied(long rows, long bytes);

        /** @param lag says how far Redis is behind the table */
        void followed(long rows, String lag);

        /** Reports a key that a comparison has found to differ. */
        void differs(ByteString key, String how);

        void warn(String sentence);
    }

    /**
     * @param rows the number of keys and changes that were written, including those before the export was resumed
     * @param bytes the approximate size of the keys and changes that were written since the export was started or last
     *     resumed
     */
    public record Result(long rows, long bytes, boolean complete) {}

    private final AittaClient client;
    private final String table;
    private final Duration deadline;
    private final RedisAddress address;
    private final Listener listener;
    private final Host host;

    /** The indexes of lists, as of the positions in {@link #state}, or as of {@link #copiedAt}. */
    private final ListIndexes lists = new ListIndexes();

    /** The outdated keys that were copied before the current round, with the log index of the copy. */
    private final Map<ByteString, Long> copiedAt = new HashMap<>();

    private final TableFollower follower = new TableFollower(new CopyInRedis(), RedisDatabase.BATCH_BYTES);

    // These three belong to the current connection to Redis. The state is null until the first connection has
    // succeeded.
    @SuppressWarnings("NullAway.Init")
    private RedisDatabase redis;

    @SuppressWarnings("NullAway.Init")
    private PartitionRows snapshot;

    private @Nullable ExportState state;

    private long bytes;
    private int retries;
    private int repairs;

    /** The {@link Host#nanos} at which the last round began. */
    private long roundNanos;

    /** The {@link Host#nanos} at which a change other than an expiry was last read from the table. */
    private long writtenNanos;

    /** The {@link Host#nanos} up to which Redis has all changes. */
    private long reachedNanos;

    private volatile boolean stopped;

    /** @param deadline the deadline of each request for the topology */
    public RedisExporter(AittaClient client, String table, Duration deadline, RedisAddress address, Listener listener) {
        this(client, table, deadline, address, listener, new Host() {});
    }

    RedisExporter(
            AittaClient client, String table, Duration deadline, RedisAddress address, Listener listener, Host host) {
        this.client = client;
        this.table = table;
        this.deadline = deadline;
        this.address = address;
        this.listener = listener;
        this.host = host;
        reachedNanos = host.nanos();
    }

    /** Stops after the current batch. */
    public void stop() {
        stopped = true;
    }

    /**
     * @param resume whether to continue an export that the database has; implied by {@link Mode#FINISH}
     * @throws IOException if Redis fails at the start
     * @throws AittaException if the cluster fails at the start, or rejects a request for good
     * @throws TransferFailure if the export cannot continue for any other reason
     */
    public Result run(Mode mode, boolean resume, Check check) throws IOException {
        try {
            while (true) {
                try (var database = new RedisDatabase(address);
                        var rows =
                                new PartitionRows(host::temporaryFile, PartitionRows.Use.COMMANDS, this::keepIndex)) {
                    redis = database;
                    snapshot = rows;
                    begin(mode, resume);
                    copyAll();
                    follow(mode, check);
                    return new Result(state().rows(), bytes, true);
                } catch (IOException | AittaException e) {
                    if (state == null || !PartitionRows.isTemporary(e)) {
                        throw e;
                    }
                    String problem = (e instanceof IOException ? address + ": " : "") + e.getMessage();
                    if (++retries > RETRIES) {
                        throw new TransferFailure(problem + "; remove the cause, and continue with --resume");
                    }
                    listener.warn(problem + "; trying again");
                    pause(RETRY_PAUSE);
                }
            }
        } catch (PartitionRows.Failure e) {
            throw new TransferFailure(e.getMessage() + ", and continue with --resume");
        } catch (CancellationException stop) {
            return new Result(state().rows(), bytes, false);
        }
    }

    private ExportState state() {
        return requireNonNull(state, "no connection to Redis has succeeded yet");
    }

    // ---- the start and the end ----------------------------------------------------------------------------------

    private void begin(Mode mode, boolean resume) throws IOException {
        var start = start(mode, redis.checkServer());
        var stored = redis.open();
        if (stored.isPresent()) {
            requireResumable(stored.get(), start, resume || mode == Mode.FINISH || state != null);
        } else if (state != null) {
            throw redis.stateLost();
        } else if (mode == Mode.FINISH) {
            throw new TransferFailure(address + " has no export to finish. If an earlier --finish was interrupted,"
                    + " --verify shows whether Redis equals the table. Otherwise start an export with --follow");
        } else if (!redis.isEmpty()) {
            throw new TransferFailure(address + " is not empty; give another database, as in redis://host/1, or delete"
                    + " its keys with FLUSHDB once no 'import --follow' reads from it");
        }
        var next = stored.orElse(start);
        // An interrupted copy may have left a part of a large key.
        redis.deleteStagingKey();
        redis.commit(next);
        state = next;
        copiedAt.clear();
        lists.forget(key -> true);
        writtenNanos = host.nanos();
        if (stored.isPresent() && !next.hasAllSlots()) {
            // An interrupted copy may have left some keys of the next partition in Redis. Delete them.
            redis.deleteAll(key -> KeyHash.slotOf(key.toByteArray()) >= next.nextSlot());
        }
    }

    private ExportState start(Mode mode, String stamp) {
        var topology = topology();
        long epoch = topology.getTablesList().stream()
                .filter(one -> one.getName().equals(table))
                .findAny()
                .orElseThrow(this::noTable)
                .getCreatedEpoch();
        return new ExportState(topology.getClusterId(), table, epoch, "", mode != Mode.COPY, 0, Map.of(), 0, stamp);
    }

    private void requireResumable(ExportState stored, ExportState start, boolean resumes) {
        if (!stored.table().equals(table)) {
            throw new TransferFailure(address + " has an export of table '" + stored.table()
                    + "'; give that table with --table, or another database");
        } else if (!stored.clusterId().equals(start.clusterId()) || stored.tableEpoch() != start.tableEpoch()) {
            throw new TransferFailure(address + " has an export from another cluster, or from an earlier table '"
                    + table + "'" + RedisDatabase.START_AGAIN);
        } else if (!resumes || stored.follows() != start.follows()) {
            throw new TransferFailure(address + " has an export that is not finished; continue it with "
                    + (stored.follows() ? "'--follow --resume' or --finish" : "--resume, and without --follow"));
        }
    }

    private void copyAll() throws IOException {
        while (!state().hasAllSlots()) {
            copyNextPartition();
            if (needsChanges()) {
                // Follow the partitions copied so far, so that their binlogs need not reach back to the start of the
                // copy.
                follower.catchUp();
            }
            redis.checkServer();
            retries = 0;
        }
    }

    /** Runs rounds until the export is complete. A new connection may lead to another server, so it compares again. */
    private void follow(Mode mode, Check check) throws IOException {
        boolean mustCompare = check == Check.REPAIR || check == Check.COMPARE && mode == Mode.FINISH;
        String lastStamp = state().intactOn();
        while (true) {
            boolean hasAll = round(mode == Mode.FINISH ? "  waiting for the writers to stop" : "");
            String stamp = redis.checkServer();
            if (!mustCompare && mode != Mode.COPY && !stamp.equals(lastStamp)) {
                listener.warn(address + MAY_LACK_KEYS + ", so --finish compares all keys even with --skip-verify."
                        + " '--follow --resume --repair' compares them beforehand");
            }
            lastStamp = stamp;
            if (mode == Mode.FOLLOW) {
                retries = 0;
                if (mustCompare) {
                    var found = compare(check);
                    markIntact(stamp);
                    mustCompare = false;
                    listener.warn(found.describe() + (found.different() == 0 ? "" : "; they are copied again"));
                }
            } else if (hasAll && (mode == Mode.COPY || roundNanos - writtenNanos >= QUIET.toNanos())) {
                if (!mustCompare && stamp.equals(state().intactOn())) {
                    redis.release();
                    return;
                }
                mustCompare = !isEqual(mode, check);
                if (!mustCompare) {
                    markIntact(stamp);
                }
            }
            awaitNextRound();
        }
    }

    private void markIntact(String stamp) throws IOException {
        var next = state().withIntactOn(stamp);
        redis.commit(next);
        state = next;
    }

    /**
     * Brings Redis up to date with the writes before this call, except for outdated keys.
     *
     * @param note is added to the progress line
     * @return whether no key is outdated
     */
    private boolean round(String note) throws IOException {
        roundNanos = host.nanos();
        long rowsBefore = state().rows();
        copyOutdatedKeys();
        if (!needsChanges() && state().positions().size() > 1) {
            // The first transaction across partitions may have come after a partition was copied.
            follower.see(TurnProbe.newestTurn(client, table, state().positions().keySet()));
        }
        if (needsChanges()) {
            follower.catchUp();
        }
        redis.markUpToDate(copiedAt.keySet());
        copiedAt.clear();
        long outdated = redis.outdatedCount();
        redis.checkState();
        reachedNanos = roundNanos;
        boolean hasWritten = state().rows() != rowsBefore;
        retries = hasWritten ? 0 : retries;
        if (state().follows() || outdated > 0) {
            listener.followed(
                    state().rows(),
                    (hasWritten || outdated > 0 ? lag() : "lag 0")
                            + (outdated == 0 ? "" : ", " + outdated + " keys to copy again")
                            + note);
        }
        return outdated == 0;
    }

    private void awaitNextRound() {
        pause(MIN_ROUND.minusNanos(host.nanos() - roundNanos));
    }

    private String lag() {
        return String.format(Locale.ROOT, "lag %.1f s", (host.nanos() - reachedNanos) / 1e9);
    }

    /** Compares both sides at the end. Returns false if keys have changed meanwhile, or are being repaired. */
    private boolean isEqual(Mode mode, Check check) throws IOException {
        long writtenBefore = writtenNanos;
        var found = compare(check);
        if (found.isEqual()) {
            return true;
        } else if (mode == Mode.COPY) {
            throw new TransferFailure(
                    address + MAY_LACK_KEYS + ", and no longer equals the table" + RedisDatabase.START_AGAIN);
        } else if (found.different() == 0 && writtenNanos != writtenBefore) {
            // The table's writers have started again, so the export waits for them.
            return false;
        } else if (found.different() > 0 && check != Check.REPAIR) {
            throw new TransferFailure(found.describe() + ", because Redis has evicted or lost keys, or a client has"
                    + " written to it. The export is not finished. '--finish --repair' makes these keys in Redis equal"
                    + " to the table");
        } else if (check != Check.REPAIR || ++repairs > REPAIRS) {
            throw new TransferFailure(found.different() + found.changing() + " keys keep changing in Redis, or differ"
                    + " although they were copied again. Stop the clients that write to Redis, and run"
                    + " '--finish --repair' again. " + RedisDatabase.ACCEPT);
        }
        return false;
    }

    private Comparison.Result compare(Check check) throws IOException {
        int database = address.database().orElse(0);
        return Comparison.run(client.table(table).withDeadline(deadline), address, database, new Comparing(check));
    }

    /** Keeps following the table during a comparison, which may take longer than the binlog reaches back. */
    private final class Comparing implements Comparison.Listener {
        private final Check check;
        private long keys;
        private long followedNanos = host.nanos();

        Comparing(Check check) {
            this.check = check;
        }

        @Override
        public void compared(long count) throws IOException {
            checkStopped();
            keys = count;
            if (host.nanos() - followedNanos >= COMPARING_BETWEEN_ROUNDS.toNanos()) {
                awaitFollower();
            }
        }

        @Override
        public void awaitFollower() throws IOException {
            awaitNextRound();
            round(String.format(Locale.ROOT, "  %,d keys compared", keys));
            followedNanos = host.nanos();
        }

        @Override
        public void differ(Map<ByteString, String> differences) throws IOException {
            differences.forEach(listener::differs);
            repair(differences.keySet());
        }

        /** A key that is written all the time may differ too, and no comparison would ever show it. */
        @Override
        public void changing(Set<ByteString> unknown) throws IOException {
            repair(unknown);
        }

        private void repair(Set<ByteString> doubtful) throws IOException {
            if (check == Check.REPAIR) {
                // No table has the empty key, and a read of it would be a read of the whole partition.
                doubtful.forEach(key -> redis.add(key.isEmpty() ? RedisEdit.delete(key) : RedisEdit.copyAgain(key)));
                redis.flush();
            }
        }
    }

    // ---- copies -------------------------------------------------------------------------------------------------

    /**
     * Copies the partition that begins at the next slot. A key that Redis rejects only becomes outdated here. It is
     * reported when it is copied again, so that a resumed run continues with that key.
     */
    private void copyNextPartition() throws IOException {
        int partition = partitions().stream()
                .filter(one -> one.getFirstSlot() == state().nextSlot())
                .findAny()
                .orElseThrow(
                        () -> new Unavailable(ErrorReason.WRONG_PARTITION, "the topology does not show a split yet"))
                .getPartition();
        BackupEnd end;
        try (var stream = client.readPartition(request(partition).build())) {
            end = receiveSnapshot(stream);
        }
        follower.see(end.getNewestTurn());
        var next = state().afterCopy(partition, end, writeSnapshot((key, reason) -> {}));
        snapshot.clear();
        redis.commit(next);
        state = next;
    }

    private void copyOutdatedKeys() throws IOException {
        var keys = redis.outdatedKeys(OUTDATED_KEYS_PER_ROUND);
        if (keys.isEmpty()) {
            return;
        }
        var owners = new SlotMap(partitions().stream()
                .collect(Collectors.toMap(
                        Partition::getPartition, one -> new SlotRange(one.getFirstSlot(), one.getLastSlot()))));
        var rejected = new HashMap<ByteString, String>();
        for (var some : Lists.partition(keys, KEYS_READ_AT_ONCE)) {
            var streams = some.stream()
                    .map(key -> client.readPartition(request(owners.partitionOf(key.toByteArray()))
                            .setKey(key)
                            .build()))
                    .toList();
            try {
                for (int i = 0; i < some.size(); i++) {
                    copyKey(some.get(i), streams.get(i), i > 0, rejected);
                }
            } finally {
                streams.forEach(PartitionStream::close);
            }
        }
        redis.flush().forEach(rejected::putIfAbsent);
        if (!rejected.isEmpty()) {
            var first = rejected.entrySet().iterator().next();
            throw new TransferFailure(address + " cannot store the key '" + TextFormat.escapeBytes(first.getKey())
                    + "' (" + first.getValue() + "). Use a newer server, or delete or change the key in the table;"
                    + " --resume continues from here");
        }
    }

    /** @param hasWaited whether the stream was opened before other keys were copied, so that it may have expired */
    private void copyKey(ByteString key, PartitionStream stream, boolean hasWaited, Map<ByteString, String> rejected)
            throws IOException {
        BackupEnd end;
        try {
            end = receiveSnapshot(stream);
        } catch (AittaException e) {
            if (hasWaited && e.reason() == ErrorReason.SCAN_EXPIRED) {
                // The key stays outdated until a later round.
                return;
            }
            throw e;
        }
        if (!new SlotRange(end.getFirstSlot(), end.getLastSlot()).contains(KeyHash.slotOf(key.toByteArray()))) {
            // A split has just moved the key to another partition. It stays outdated until a later round.
            return;
        }
        if (RedisDatabase.isReserved(key)) {
            if (!snapshot.isEmpty()) {
                // Without --follow, the new name may be in a partition that has been copied already.
                throw new TransferFailure("the table has the key '" + key.toStringUtf8() + "', which the export needs"
                        + " for its own state in Redis; " + (state().follows() ? "rename or delete" : "delete")
                        + " the key, and continue with --resume");
            }
        } else {
            // The old index is of an earlier time than the copy. If the key is a list, the copy has a new index.
            lists.put(key, new ListIndex());
            if (snapshot.isEmpty()) {
                redis.add(RedisEdit.delete(key));
            }
            writeSnapshot(rejected::putIfAbsent);
        }
        copiedAt.put(key, end.getPosition().getIndex());
    }

    private BackupEnd receiveSnapshot(PartitionStream stream) throws IOException {
        if (next(stream).getBegin().getTableEpoch() != state().tableEpoch()) {
            throw tableReplaced();
        }
        return snapshot.receive(() -> next(stream));
    }

    /**
     * Writes the buffered snapshot to Redis, and returns the number of its keys. The last rows stay in the pending
     * batch, which the caller must apply.
     *
     * @param onRejected gets each key that Redis has rejected, with the reason
     */
    private long writeSnapshot(BiConsumer<ByteString, String> onRejected) throws IOException {
        var keys = new KeyReplacer(redis, onRejected);
        Pump.Sink<PartitionRows.Key> sink = (key, row) -> {
            try {
                keys.add(key, row);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            return CompletableFuture.completedStage(true);
        };
        var pump = new Pump<PartitionRows.Key>(sink, Checkpoint.none(), failure -> false, totals -> {
            checkStopped();
            if (!state().hasAllSlots()) {
                listener.copied(state().rows() + totals.rows(), bytes + totals.bytes());
            }
        });
        pump.run(snapshot);
        keys.finishKey();
        bytes += pump.totals().bytes();
        return pump.totals().rows();
    }

    private void keepIndex(ByteString key, ListIndex index) {
        if (state().hasAllSlots() || index.size() > SHORT_LIST_ITEMS) {
            lists.put(key, index);
        }
    }

    // ---- changes ------------------------------------------------------------------------------------------------

    /** Whether the export reads the binlogs. A single copy needs them only to complete transactions across partitions. */
    private boolean needsChanges() {
        return state().follows() || follower.hasSeenTurns();
    }

    /** The partitions that have been copied, and any children that were split off them. */
    private final class CopyInRedis implements TableFollower.Copy {
        @Override
        public Map<Integer, Long> indexes() {
            return Maps.transformValues(state().positions(), BinlogCursor.Position::index);
        }

        @Override
        public TableFollower.Read read(int partition, long maxBytes, long untilIndex) throws IOException {
            var cursor = state().cursorOf(partition);
            var request = cursor.request(maxBytes).setUntilIndex(untilIndex).setWithCommands(true);
            var changes = new ArrayList<Event>();
            BinlogCursor.Outcome outcome;
            try (var stream = client.readPartition(request.build())) {
                outcome = cursor.read(() -> next(stream), events -> changes.addAll(events.getEventsList()));
            }
            if (!(outcome instanceof BinlogCursor.Advanced read)) {
                throw outcome instanceof BinlogCursor.Lost lost ? changesLost(partition, lost) : tableReplaced();
            }
            return new TableFollower.Read(partition, read, changes);
        }

        @Override
        public void apply(List<TableFollower.Read> reads) throws IOException {
            var next = state();
            var changes = new ArrayList<Event>();
            for (var read : reads) {
                next = next.afterChanges(
                        read.partition(), read.result(), read.changes().size());
                changes.addAll(read.changes());
            }
            if (next.equals(state)) {
                return;
            }
            if (!changes.stream().allMatch(RedisExporter::isExpiry)) {
                writtenNanos = host.nanos();
            }
            RedisEdits.of(deleteRanges(changes), lists).forEach(redis::add);
            redis.commit(next).keySet().forEach(copiedAt::remove);
            state = next;
            bytes += changes.stream().mapToLong(Event::getSerializedSize).sum();
            if (next.follows()
                    && next.hasAllSlots()
                    && reads.stream().anyMatch(read -> read.result().isCutOff())) {
                listener.followed(next.rows(), lag());
            }
        }
    }

    private TransferFailure changesLost(int partition, BinlogCursor.Lost lost) {
        if (lost.isFork()) {
            return new TransferFailure("partition " + partition + " has lost writes, in a forced recovery or because"
                    + " its disk was put back, and Redis may have their only copy. " + RedisDatabase.ACCEPT
                    + ". To accept the table as it is, flush the database in Redis and start again without --resume");
        }
        return new TransferFailure("partition " + partition + " no longer has the changes that Redis lacks, because"
                + " its binlog is too short (aitta.replication.retention-size)" + RedisDatabase.START_AGAIN);
    }

    private static boolean isExpiry(Event change) {
        return change.getKind() == Event.Kind.KIND_EXPIRED
                || KeyspaceEvent.of(change.getCommand()) == KeyspaceEvent.HEXPIRED;
    }

    /**
     * Applies the range deletions among the changes, and returns the other changes that still matter. A range deletion
     * takes many requests, so it cannot be part of the atomic batch, and is applied before it. This is safe because a
     * deletion is idempotent, and because earlier changes of the deleted keys are left out of the result.
     */
    private List<Event> deleteRanges(List<Event> changes) throws IOException {
        var deletions = new ArrayList<Event>();
        var others = new ArrayList<Event>();
        for (Event change : Lists.reverse(changes)) {
            if (change.getKind() == Event.Kind.KIND_RANGE_DELETED) {
                deletions.add(change);
            } else if (!isInCopy(change, change.getKey()) && !isDeleted(change.getKey(), deletions)) {
                others.add(change);
            }
        }
        if (!deletions.isEmpty()) {
            redis.deleteAll(key -> isDeleted(key, deletions));
            lists.forget(key -> isDeleted(key, deletions));
        }
        return Lists.reverse(others);
    }

    private boolean isDeleted(ByteString key, List<Event> deletions) {
        return deletions.stream()
                .anyMatch(range -> new KeySpan(range.getKey(), range.getTo()).contains(key)
                        && new SlotRange(range.getFirstSlot(), range.getLastSlot())
                                .contains(KeyHash.slotOf(key.toByteArray()))
                        && !isInCopy(range, key));
    }

    /**
     * Whether a change is already included in the new copy of an outdated key. This holds across splits too, because a
     * child's log continues the indexes of its parent.
     */
    private boolean isInCopy(Event change, ByteString key) {
        return change.getIndex() <= copiedAt.getOrDefault(key, 0L);
    }

    // ---- the cluster --------------------------------------------------------------------------------------------

    private Topology topology() {
        return client.admin()
                .withDeadlineAfter(deadline.toNanos(), TimeUnit.NANOSECONDS)
                .getTopology(GetTopologyRequest.getDefaultInstance());
    }

    private List<Partition> partitions() {
        var partitions = topology().getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals(table))
                .toList();
        if (partitions.isEmpty()) {
            throw noTable();
        }
        return partitions;
    }

    private Rejected noTable() {
        return new Rejected(Rejected.Kind.NOT_FOUND, ErrorReason.TABLE_NOT_FOUND, "there is no table '" + table + "'");
    }

    private ReadPartitionRequest.Builder request(int partition) {
        return ReadPartitionRequest.newBuilder().setTable(table).setPartition(partition);
    }

    private TransferFailure tableReplaced() {
        return new TransferFailure("table '" + table + "' was dropped and created again" + RedisDatabase.START_AGAIN);
    }

    private BackupRecord next(PartitionStream stream) {
        checkStopped();
        return stream.next(PartitionRows.SILENCE).orElseThrow();
    }

    private void pause(Duration time) {
        host.sleep(time);
        checkStopped();
    }

    private void checkStopped() {
        if (stopped || Thread.currentThread().isInterrupted()) {
            throw new CancellationException();
        }
    }
}
