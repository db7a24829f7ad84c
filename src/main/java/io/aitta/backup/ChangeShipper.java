package io.aitta.backup;

import static java.util.Objects.requireNonNull;

import io.aitta.backup.BackupException.Corrupt;
import io.aitta.backup.ContinuousBackup.Tuning;
import io.aitta.backup.LogBatch.Checkpoint;
import io.aitta.backup.LogBatch.Gap;
import io.aitta.backup.LogBatch.Header;
import io.aitta.backup.LogBatch.LoggedTable;
import io.aitta.backup.LogBatch.Stream;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.backup.PartitionPoller.Changes;
import io.aitta.backup.PartitionPoller.Id;
import io.aitta.backup.PartitionPoller.Request;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.transfer.BinlogCursor.Position;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Appends the cluster's new changes to a {@link BackupLog}, one batch in each round. The shipper's positions in the
 * binlogs advance only when a batch has been stored, and it rebuilds them from the log's newest group. So nothing is
 * lost if a round fails or the process is killed: the next round reads the same changes from the binlogs again.
 *
 * <p>A table is <i>attached</i> when the shipper takes the current positions of its partitions. That happens at the
 * start of the log, and when a binlog has lost changes that were not shipped. It leaves a {@link Gap}, after which a
 * restore needs a new full backup. A table that is created later is followed from its first log entry, and a new
 * partition from the split in its parent's binlog.
 *
 * <p>One thread calls {@link #ship}. The other methods are thread-safe.
 */
final class ChangeShipper implements AutoCloseable {
    /** The maximum number of gaps in a checkpoint. Beyond it, the two oldest gaps are combined into one. */
    private static final int MAX_GAPS = 100;

    /** The end of the log, as far as this shipper knows. */
    record Progress(Header newest, Checkpoint checkpoint) {}

    private final BackupRepository repository;
    private final BackupLog log;
    private final BackupSource source;
    private final Scope scope;
    private final Tuning tuning;
    private final Consumer<String> warnings;
    private final PartitionPoller poller;

    /** Users and scripts that wait for the next batch; null if there are none. */
    private final AtomicReference<@Nullable ClusterData> clusterData = new AtomicReference<>();

    /** The end of the log; null until a batch has been read or written. */
    private volatile @Nullable Progress progress;

    private Topology newestTopology = Topology.getDefaultInstance();
    private boolean isLoaded;
    private boolean needsCheckpoint;
    private long nextSequence;
    private long logBytes;
    private long logBytesBeforeGroup;

    /** The tables that the log follows, by name, with their binlog positions after the newest batch. */
    private SortedMap<String, LoggedTable> tables = new TreeMap<>();

    /** The names of the tables that must be attached again, because changes of theirs are missing from the log. */
    private final Set<String> lost = new HashSet<>();

    /**
     * For each partition, the time before which all its writes are in the log, in Unix milliseconds. For a partition
     * without an entry, the newest batch's time for the table applies.
     */
    private Map<Id, Long> completeUntil = new HashMap<>();

    /** @param warnings may be called from any thread */
    ChangeShipper(
            BackupRepository repository, BackupSource source, Scope scope, Tuning tuning, Consumer<String> warnings) {
        this.repository = repository;
        this.log = repository.log();
        this.source = source;
        this.scope = scope;
        this.tuning = tuning;
        this.warnings = warnings;
        this.poller = new PartitionPoller(source, tuning.batchBytes(), tuning.maxAlwaysRead(), warnings);
    }

    /** Whether a batch has been read or written, so that the end of the log is known. */
    boolean hasProgress() {
        return progress != null;
    }

    /** The end of the log. Must only be called if the shipper {@link #hasProgress}. */
    Progress progress() {
        return requireNonNull(progress, "no batch has been read or written");
    }

    /** Adds users and scripts to the next batch. */
    void offer(ClusterData data) {
        clusterData.set(data);
    }

    /**
     * Runs one round. If it throws, it can be called again.
     *
     * @return whether more changes are known to be waiting, so that the next round should follow at once
     * @throws BackupException.Mismatch if the log belongs to another cluster or scope
     */
    boolean ship() throws IOException {
        if (!isLoaded) {
            load();
        }
        // Take the time first, so that the batch has every table and every write from before it.
        long now = source.now().toEpochMilli();
        Topology topology = source.topology();
        if (progress != null) {
            checkSameBackup(progress.checkpoint(), topology);
        }
        // Never go back to an older topology, which another node may still have: tables created since would seem to
        // have been dropped.
        if (topology.getEpoch() >= newestTopology.getEpoch()) {
            newestTopology = topology;
        }
        if (progress != null && newestTopology.getEpoch() < progress.newest().topologyEpoch()) {
            throw new BackupException("the node that responded has an older topology than the log; is it cut off?");
        }
        return new Round(now, newestTopology).run();
    }

    private void checkSameBackup(Checkpoint checkpoint, Topology topology) {
        repository.checkCluster(checkpoint.clusterId(), topology.getClusterId());
        if (!checkpoint.scope().equals(scope)) {
            throw new BackupException.Mismatch("the continuous backup in '" + repository.location()
                    + "' has another --table or --tables-only; give the same, or another location");
        }
    }

    private void load() throws IOException {
        var listing = log.list();
        tables = new TreeMap<>();
        completeUntil = new HashMap<>();
        lost.clear();
        needsCheckpoint = listing.last() == 0;
        try {
            var head = log.head(listing);
            if (head.isPresent()) {
                try (var reader = log.read(listing, head.get().ofGroup().sequence())) {
                    for (var batch = reader.next(); batch != null; batch = reader.next()) {
                        advance(batch);
                    }
                }
            }
        } catch (Corrupt corrupt) {
            warnings.accept(corrupt.getMessage() + "; the log continues after a gap");
            lost.addAll(tables.keySet());
            needsCheckpoint = true;
        }
        nextSequence = listing.last() + 1;
        isLoaded = true;
    }

    /** Moves the positions to the end of a stored batch. */
    private void advance(LogBatch batch) {
        Header header = batch.header();
        header.tables().ifPresent(all -> {
            tables = new TreeMap<>();
            for (var table : all) {
                var positions = new TreeMap<>(table.positions());
                tables.put(table.name(), new LoggedTable(table.definition(), table.attachedIn(), positions));
            }
        });
        for (Stream stream : header.streams()) {
            var positions = requireNonNull(tables.get(stream.table())).positions();
            positions.put(stream.partition(), stream.end());
            stream.splits()
                    .forEach((child, index) -> positions.put(child, stream.end().ofChild(index)));
        }
        if (header.checkpoint().isPresent()) {
            logBytesBeforeGroup = header.bytesBefore();
        }
        logBytes = header.bytesBefore() + batch.bytes();
        nextSequence = header.sequence() + 1;
        progress = new Progress(
                header, header.checkpoint().orElseGet(() -> progress().checkpoint()));
    }

    private long shippedUntil(String table) {
        return progress == null ? 0 : progress.newest().completeUntil(table);
    }

    /** One attempt to ship a batch. It changes the shipper's positions only when the batch is stored. */
    private final class Round {
        private final long now;
        private final Topology topology;
        private final boolean startsLog = progress == null || needsCheckpoint && tables.isEmpty();

        /**
         * The tables to back up in this round, by name. {@link #followed} has the same tables, with their binlog
         * positions before this batch.
         */
        private final Map<String, Table> current = new HashMap<>();

        private final SortedMap<String, LoggedTable> followed = new TreeMap<>();
        private final Set<String> stillLost = new HashSet<>();
        private final Map<Id, Long> nextCompleteUntil = new HashMap<>();
        private final Map<String, Long> behind = new TreeMap<>();
        private final List<Changes> changes = new ArrayList<>();
        private boolean hasMore;

        Round(long now, Topology topology) {
            this.now = now;
            this.topology = topology;
        }

        boolean run() throws IOException {
            findTables();
            Optional<Gap> gap = attach();
            poll();
            ClusterData offered = clusterData.get();
            if (gap.isPresent() || offered != null || isWorthABatch()) {
                var batch = batch(gap, offered);
                if (!log.append(batch)) {
                    isLoaded = false;
                    warnings.accept("the log in '" + repository.location() + "' has grown meanwhile, so this process"
                            + " continues at its end. If that repeats, two processes follow into this location");
                    return false;
                }
                advance(batch);
                needsCheckpoint = false;
                clusterData.compareAndSet(offered, null);
            }
            completeUntil = nextCompleteUntil;
            lost.clear();
            lost.addAll(stillLost);
            return hasMore;
        }

        private void findTables() {
            for (Table table : topology.getTablesList()) {
                if (!BackupCreator.isOfUsers(table) || !scope.includes(table.getName())) {
                    continue;
                }
                var definition = TableBackup.of(table, List.of());
                var known = tables.get(table.getName());
                current.put(table.getName(), table);
                if (known != null && known.definition().epoch() == table.getCreatedEpoch()) {
                    followed.put(table.getName(), new LoggedTable(definition, known.attachedIn(), known.positions()));
                    if (lost.contains(table.getName()) || known.positions().isEmpty()) {
                        stillLost.add(table.getName());
                    }
                } else if (startsLog) {
                    followed.put(table.getName(), new LoggedTable(definition, 0, Map.of()));
                    stillLost.add(table.getName());
                } else {
                    followed.put(table.getName(), new LoggedTable(definition, nextSequence, firstPositions(table)));
                }
            }
        }

        private Map<Integer, Position> firstPositions(Table table) {
            var positions = new TreeMap<Integer, Position>();
            topology.getPartitionsList().stream()
                    .filter(partition -> partition.getTable().equals(table.getName()) && !partition.hasParent())
                    .forEach(partition -> positions.put(partition.getPartition(), new Position(0, 0)));
            return positions;
        }

        private Optional<Gap> attach() throws IOException {
            var attached =
                    poller.currentPositions(stillLost.stream().map(current::get).toList());
            if (attached.isEmpty() && !startsLog) {
                return Optional.empty();
            }
            attached.forEach((name, positions) -> {
                var definition = requireNonNull(followed.get(name)).definition();
                followed.put(name, new LoggedTable(definition, nextSequence, positions));
            });
            stillLost.removeAll(attached.keySet());
            long from = attached.keySet().stream()
                    .mapToLong(ChangeShipper.this::shippedUntil)
                    .min()
                    .orElse(0);
            boolean isOfAll = startsLog || attached.size() == followed.size();
            List<String> names =
                    isOfAll ? List.of() : attached.keySet().stream().sorted().toList();
            return Optional.of(new Gap(from, source.now().toEpochMilli(), names));
        }

        private void poll() throws IOException {
            var requests = new ArrayList<Request>();
            for (LoggedTable table : followed.values()) {
                if (stillLost.contains(table.name())) {
                    behind.put(table.name(), shippedUntil(table.name()));
                } else {
                    Table inCluster = requireNonNull(current.get(table.name()));
                    table.positions()
                            .forEach(
                                    (partition, position) -> requests.add(new Request(inCluster, partition, position)));
                }
            }
            var outcomes = poller.poll(requests);
            for (Request request : requests) {
                take(request, outcomes.get(request));
            }
        }

        /** @param outcome null if the partition was not read */
        private void take(Request request, PartitionPoller.@Nullable Outcome outcome) {
            Id id = request.id();
            long before = completeUntil.getOrDefault(id, shippedUntil(id.table()));
            long until = before;
            if (outcome instanceof Changes read) {
                until = read.cutOffAtMillis().isEmpty()
                        ? now
                        : Math.max(before, Math.min(now, read.cutOffAtMillis().getAsLong() - 1));
                hasMore |= read.cutOffAtMillis().isPresent();
                if (read.stream().end().index() != request.after().index()) {
                    changes.add(read);
                }
                for (int child : read.stream().splits().keySet()) {
                    setCompleteUntil(new Id(id.table(), id.epoch(), child), before);
                    hasMore = true;
                }
            } else if (outcome instanceof PartitionPoller.Lost && stillLost.add(id.table())) {
                warnings.accept("the binlog of table '" + id.table() + "' has lost changes that were not shipped. The"
                        + " log continues after a gap, with a new full backup");
                hasMore = true;
            } else if (outcome == null) {
                hasMore = true;
            }
            setCompleteUntil(id, until);
        }

        private void setCompleteUntil(Id id, long millis) {
            nextCompleteUntil.put(id, millis);
            if (millis < now) {
                behind.merge(id.table(), millis, Math::min);
            }
        }

        /**
         * Whether to write a batch in this round. A batch with changes is always followed by another one, even an empty
         * one, because its changes may be newer than its {@code readMillis}, and cannot be restored by time until a
         * later batch covers them.
         */
        private boolean isWorthABatch() {
            if (needsCheckpoint || !changes.isEmpty() || !followed.equals(tables)) {
                return true;
            }
            Header newest = progress().newest();
            return !newest.streams().isEmpty()
                    || !newest.behind().equals(behind)
                    || Math.abs(now - newest.readMillis())
                            >= tuning.idleInterval().toMillis();
        }

        private LogBatch batch(Optional<Gap> gap, @Nullable ClusterData offered) throws IOException {
            boolean startsGroup = needsCheckpoint
                    || gap.isPresent()
                    || Math.abs(now - progress().newest().groupMillis())
                            >= tuning.groupAge().toMillis()
                    || logBytes - logBytesBeforeGroup >= tuning.groupBytes();
            var header = new Header(
                    nextSequence,
                    startsGroup ? nextSequence : progress().newest().group(),
                    startsGroup ? now : progress().newest().groupMillis(),
                    now,
                    behind,
                    topology.getEpoch(),
                    logBytes,
                    startsGroup ? Optional.of(checkpoint(gap)) : Optional.empty(),
                    startsGroup || !followed.equals(tables)
                            ? Optional.of(List.copyOf(followed.values()))
                            : Optional.empty(),
                    Optional.ofNullable(offered),
                    changes.stream().map(Changes::stream).toList());
            var body = ByteBuffer.allocate(
                    changes.stream().mapToInt(read -> read.frames().length).sum());
            changes.forEach(read -> body.put(read.frames()));
            return LogBatch.of(header, body.array());
        }

        private Checkpoint checkpoint(Optional<Gap> gap) {
            var gaps = new ArrayList<Gap>();
            if (progress != null) {
                gaps.addAll(progress.checkpoint().gaps());
            }
            gap.ifPresent(gaps::add);
            if (gaps.size() > MAX_GAPS) {
                Gap oldest = gaps.remove(0);
                Gap second = gaps.get(0);
                gaps.set(0, new Gap(Math.min(oldest.fromMillis(), second.fromMillis()), second.toMillis(), List.of()));
            }
            return new Checkpoint(topology.getClusterId(), scope, gaps);
        }
    }

    @Override
    public void close() {
        poller.close();
    }
}
