package io.aitta.backup;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Maps;
import io.aitta.backup.BackupException.Corrupt;
import io.aitta.backup.ContinuousBackup.Tuning;
import io.aitta.backup.LogBatch.Checkpoint;
import io.aitta.backup.LogBatch.ClockStep;
import io.aitta.backup.LogBatch.Gap;
import io.aitta.backup.LogBatch.Header;
import io.aitta.backup.LogBatch.LoggedTable;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.backup.PartitionPoller.Changes;
import io.aitta.backup.PartitionPoller.Id;
import io.aitta.backup.PartitionPoller.Request;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.transfer.BinlogCursor.Position;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Appends the cluster's new changes to a {@link BackupLog}, one batch in each round. The shipper's positions in the
 * binlogs advance only when a batch has been stored, and it rebuilds them from the log's newest group. So nothing is
 * lost if a round fails or the process is killed: the next round reads the same changes from the binlogs again.
 *
 * <p>A table is <i>attached</i> when the shipper takes the current positions of its partitions. That happens at the
 * start of the log, when a binlog has lost changes that were not shipped or has another history, and when the log is
 * broken. It leaves a {@link Gap}, after which a restore needs a new full backup. A table that is created later is
 * followed from its first log entry, and a new partition from the split in its parent's binlog.
 *
 * <p>The cluster's clock only labels the batches. The shipper compares it with its own monotonic clock, and records each
 * jump as a {@link ClockStep}.
 *
 * <p>One thread calls {@link #ship} and the methods that describe its work. Other threads may call {@link #progress},
 * {@link #isWriting} and {@code offer}.
 */
final class ChangeShipper implements AutoCloseable {
    /** The maximum number of gaps in a checkpoint. Beyond it, the two oldest gaps are combined into one. */
    private static final int MAX_GAPS = 100;

    /** A shipper that stands by takes over when the log has not grown in this many rounds. */
    static final int QUIET_ROUNDS = 3;

    /** The number of failed attempts that are remembered. A forgotten attempt that was stored causes a short standby. */
    private static final int MAX_ATTEMPTS = 100;

    /** If the topology stays older than the log for this long, it was rolled back. A cut-off node exits earlier. */
    static final long STALE_TOPOLOGY_MILLIS = 60_000;

    /** The end of the log, as far as this shipper knows. */
    record Progress(Header newest, Checkpoint checkpoint) {}

    private enum Role {
        /** The end of the log must be read. */
        LOADING,
        /** The log did not end where this shipper expected it to. */
        OVERTAKEN,
        /** Another process writes the log. Two writers could fork it, if the storage ignores conditional writes. */
        STANDING_BY,
        /** The log is new, or its end is missing or corrupt. The next batch attaches all tables. */
        STARTING,
        WRITING
    }

    /** The cluster's time, which was read between two readings of the monotonic clock. All are in milliseconds. */
    private record Time(long cluster, long before, long after) {
        boolean hasJumpedSince(Time earlier) {
            long passed = cluster - earlier.cluster;
            return passed < before - earlier.after - ClockPeriod.TOLERANCE_MILLIS
                    || passed > after - earlier.before + ClockPeriod.TOLERANCE_MILLIS;
        }
    }

    private final BackupRepository repository;
    private final BackupLog log;
    private final BackupSource source;
    private final LoggedIndexes indexes;
    private final Scope scope;
    private final Tuning tuning;
    private final Consumer<String> warnings;
    private final PartitionPoller poller;

    /** Users and scripts that wait for the next batch; null if there are none. */
    private final AtomicReference<@Nullable ClusterData> clusterData = new AtomicReference<>();

    /** Gaps in earlier groups that wait for the next checkpoint. */
    private final Queue<Gap> foundGaps = new ConcurrentLinkedQueue<>();

    /** The end of the log; null until a batch has been read or written. */
    private volatile @Nullable Progress progress;

    private volatile Role role = Role.LOADING;

    /** While standing by: for how many rounds the log has not grown. */
    private int quietRounds;

    /** The intact batches of the log's newest group. */
    private LogChain chain = new LogChain();

    /** The number of the next batch. If the end of the log is broken, it is further ahead of the chain than by 1. */
    private long nextSequence;

    /** By {@link LogBatch#id}, the times of this shipper's newest stored batch, and of its attempts since. */
    private final Map<Long, Time> ownBatches = new HashMap<>();

    private Topology newestTopology = Topology.getDefaultInstance();

    /** Since when the responses have had an older topology than the log, by the monotonic clock. */
    private OptionalLong staleSinceMillis = OptionalLong.empty();

    /** The names of the tables that must be attached again, because changes of theirs are missing from the log. */
    private final Set<String> lost = new HashSet<>();

    /**
     * For each partition, the time before which all its writes are in the log, in Unix milliseconds. For a partition
     * without an entry, the newest batch's time for the table applies.
     */
    private Map<Id, Long> completeUntil = new HashMap<>();

    /** For each partition that was read since it was attached, the index at which its binlog ended in the first read. */
    private Map<Id, Long> firstHeads = Map.of();

    private long firstBatch;
    private long bytesOfChanges;

    /** @param warnings may be called from any thread */
    ChangeShipper(
            BackupRepository repository, BackupSource source, Scope scope, Tuning tuning, Consumer<String> warnings) {
        this.repository = repository;
        this.log = repository.log();
        this.source = source;
        this.indexes = new LoggedIndexes(source);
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

    /** Whether this process writes the log, so that its {@link #progress} is current. */
    boolean isWriting() {
        return role == Role.WRITING;
    }

    boolean isStandingBy() {
        return role == Role.STANDING_BY;
    }

    /** Whether the log has every write that was acknowledged before this shipper's first round. */
    boolean hasCaughtUp() {
        return isWriting()
                && ownBatches.containsKey(chain.newestId())
                && staleSinceMillis.isEmpty()
                && foundGaps.isEmpty()
                && entriesBehind() == 0;
    }

    /** The log entries that {@link #hasCaughtUp} still waits for. A partition that was not read yet counts as one. */
    long entriesBehind() {
        long behind = 0;
        for (LoggedTable table : chain.tables().values()) {
            behind += table.positions().isEmpty() ? 1 : 0;
            for (var position : table.positions().entrySet()) {
                Long head =
                        firstHeads.get(new Id(table.name(), table.definition().epoch(), position.getKey()));
                behind += head == null
                        ? 1
                        : Math.max(0, head - position.getValue().index());
            }
        }
        return behind;
    }

    /** The number of the first batch that this shipper has tried to store; 0 if there is none. */
    long firstBatch() {
        return firstBatch;
    }

    /** The size of the changes that this shipper has stored. */
    long bytesOfChanges() {
        return bytesOfChanges;
    }

    long newestId() {
        return chain.newestId();
    }

    /** By table, the number of partitions at the end of the log. */
    Map<String, Integer> partitions() {
        return Maps.transformValues(chain.tables(), table -> table.positions().size());
    }

    /** Reads the end of the log, and tells whether the log has other tables than this shipper is to follow. */
    boolean findsLogOfAnotherScope() throws IOException {
        becomeWriter();
        return checkpoint().filter(found -> !found.scope().equals(scope)).isPresent();
    }

    /** Adds users and scripts to the next batch. */
    void offer(ClusterData data) {
        clusterData.set(data);
    }

    /**
     * Has the next batch record a gap in an earlier group.
     *
     * @return false if the log records that gap already
     */
    boolean offer(Gap found) {
        boolean isNew = progress().checkpoint().gaps().stream()
                .noneMatch(gap -> gap.tables().isEmpty()
                        && gap.lastBatch() <= found.lastBatch()
                        && gap.nextBatch() >= found.nextBatch());
        return isNew && foundGaps.add(found);
    }

    /**
     * Runs one round. If it throws, it can be called again.
     *
     * @return whether more changes are known to be waiting, so that the next round should follow at once
     * @throws BackupException.Mismatch if the log belongs to another cluster or scope
     */
    boolean ship() throws IOException {
        if (role != Role.WRITING && role != Role.STARTING && !becomeWriter()) {
            return false;
        }
        // Take the time first, so that the batch has every table and every write from before it.
        long before = monotonicMillis();
        var time = new Time(source.now().toEpochMilli(), before, monotonicMillis());
        Topology topology = source.topology();
        checkpoint().ifPresent(checkpoint -> checkSameBackup(checkpoint, topology));
        boolean isRolledBack = isRolledBack(topology);
        // Otherwise never go back to an older topology, which another node may still have: tables created since would
        // seem to have been dropped.
        if (isRolledBack || topology.getEpoch() >= newestTopology.getEpoch()) {
            newestTopology = topology;
        }
        if (!isRolledBack && newestTopology.getEpoch() < loggedEpoch()) {
            warnings.accept("the node that responded has an older topology than the log; is it cut off?");
            return false;
        }
        return new Round(time, newestTopology, isRolledBack || isBroken()).run();
    }

    private long monotonicMillis() {
        return TimeUnit.NANOSECONDS.toMillis(source.nanoTime());
    }

    private Optional<Checkpoint> checkpoint() {
        return chain.ofGroup().flatMap(Header::checkpoint);
    }

    private long loggedEpoch() {
        return chain.newest().map(Header::topologyEpoch).orElse(0L);
    }

    /** Whether the next batch has no batch to continue, because the log is new, or its end is missing or corrupt. */
    private boolean isBroken() {
        return chain.newest()
                .filter(last -> last.sequence() == nextSequence - 1)
                .isEmpty();
    }

    private void checkSameBackup(Checkpoint checkpoint, Topology topology) {
        repository.checkCluster(checkpoint.clusterId(), topology.getClusterId());
        if (!checkpoint.scope().equals(scope)) {
            throw new BackupException.Mismatch("the continuous backup in '" + repository.location()
                    + "' has another --table or --tables-only; give the same, or another location");
        }
    }

    /**
     * Whether the cluster has gone back to an older topology than that of the log, because its disks were put back. The
     * responding node may also just be behind, so this needs proof: a binlog that is lost too, or a long wait.
     */
    private boolean isRolledBack(Topology topology) throws IOException {
        if (topology.getEpoch() >= loggedEpoch()) {
            staleSinceMillis = OptionalLong.empty();
            return false;
        }
        staleSinceMillis = OptionalLong.of(staleSinceMillis.orElse(monotonicMillis()));
        var requests = new ArrayList<Request>();
        for (Table table : topology.getTablesList()) {
            var known = chain.tables().get(table.getName());
            if (known != null && known.definition().epoch() == table.getCreatedEpoch()) {
                known.positions().forEach((partition, after) -> requests.add(new Request(table, partition, after)));
            }
        }
        boolean isProven = monotonicMillis() - staleSinceMillis.getAsLong() >= STALE_TOPOLOGY_MILLIS
                || poller.poll(requests).containsValue(new PartitionPoller.Lost());
        if (isProven) {
            warnings.accept("the cluster has an older state than the log; was its disk put back? The log continues"
                    + " after a gap, with a new full backup");
        }
        return isProven;
    }

    /** Reads the end of the log, unless another process is writing it. Returns whether this round may write. */
    private boolean becomeWriter() throws IOException {
        if (role == Role.STANDING_BY) {
            long next = log.list().last() + 1;
            quietRounds = next == nextSequence ? quietRounds + 1 : 0;
            nextSequence = next;
            if (quietRounds < QUIET_ROUNDS) {
                return false;
            }
        }
        long expected = nextSequence;
        load();
        boolean isOfAnother = role == Role.OVERTAKEN
                && nextSequence >= expected
                && !isBroken()
                && !ownBatches.containsKey(chain.newestId());
        if (isOfAnother) {
            warnings.accept("the log in '" + repository.location() + "' has grown meanwhile, so another process"
                    + " follows into this location. This one stands by until the log stops growing");
        }
        quietRounds = 0;
        role = isOfAnother ? Role.STANDING_BY : isBroken() ? Role.STARTING : Role.WRITING;
        return !isOfAnother;
    }

    private void load() throws IOException {
        // Backups name batches, so their numbers must not be used again even if the batches are lost.
        long named = repository.catalog().lastNamedBatch();
        var listing = log.list();
        var loaded = new LogChain();
        try {
            var head = log.head(listing);
            if (head.isPresent()) {
                try (var reader = log.read(listing, head.get().ofGroup().sequence())) {
                    loaded = reader.chain();
                    while (reader.next() != null) {
                        // The reader adds each batch to its chain.
                    }
                }
            }
        } catch (Corrupt corrupt) {
            warnings.accept(corrupt.getMessage() + "; the log continues after a gap");
        }
        long lastWritten = Math.max(named, listing.last() + (listing.hasLostItsEnd() ? 1 : 0));
        if (lastWritten > listing.last()) {
            warnings.accept("the log has lost its batches up to " + lastWritten + "; it continues after a gap");
        }
        chain = loaded;
        nextSequence = lastWritten + 1;
        completeUntil = new HashMap<>();
        firstHeads = Map.of();
        lost.clear();
        publish();
    }

    private void publish() {
        checkpoint()
                .ifPresent(checkpoint -> progress = new Progress(chain.newest().orElseThrow(), checkpoint));
    }

    /** One attempt to ship a batch. It changes the shipper's positions only when the batch is stored. */
    private final class Round {
        private final Time time;
        private final long now;
        private final Topology topology;
        private final boolean attachesAll;
        private final Optional<Header> newest = chain.newest();
        private final Optional<ClockStep> step;
        private final long steadyMillis;

        /** When the current {@link ClockPeriod} began. */
        private final long periodMillis;

        /**
         * The tables to back up in this round, by name. {@link #followed} has the same tables, with their binlog
         * positions before this batch.
         */
        private final Map<String, Table> current = new HashMap<>();

        private final SortedMap<String, LoggedTable> followed = new TreeMap<>();
        private final Set<String> stillLost = new HashSet<>();
        private final Map<Id, Long> nextCompleteUntil = new HashMap<>();
        private final Map<Id, Long> nextHeads = new HashMap<>();
        private final Map<String, Long> behind = new TreeMap<>();
        private final Set<String> withUnreadIndexes = new HashSet<>();
        private final List<Changes> changes = new ArrayList<>();
        private boolean hasMore;

        Round(Time time, Topology topology, boolean attachesAll) {
            this.time = time;
            this.now = time.cluster();
            this.topology = topology;
            this.attachesAll = attachesAll;
            // If another process has written the newest batch, only a jump backward can be seen.
            Time earlier = ownBatches.get(chain.newestId());
            this.step = newest.filter(last -> earlier == null
                            ? now < last.readMillis() - ClockPeriod.TOLERANCE_MILLIS
                            : time.hasJumpedSince(earlier))
                    .map(last -> new ClockStep(nextSequence, last.readMillis(), last.behind(), now));
            this.steadyMillis = newest.map(Header::steadyMillis).orElse(now)
                    + (earlier == null ? 0 : time.after() - earlier.after());
            var steps = steps();
            this.periodMillis =
                    steps.isEmpty() ? 0 : steps.get(steps.size() - 1).toMillis();
        }

        boolean run() throws IOException {
            findTables();
            var found = List.copyOf(foundGaps);
            var gaps = new ArrayList<>(found);
            attach().ifPresent(gaps::add);
            poll();
            withUnreadIndexes.forEach(table -> behind.merge(table, beforeNow(shippedUntil(table)), Math::min));
            indexes.retain(current.keySet());
            ClusterData offered = clusterData.get();
            if (!gaps.isEmpty() || step.isPresent() || offered != null || isWorthABatch()) {
                if (!store(batch(gaps, offered))) {
                    role = Role.OVERTAKEN;
                    return true;
                }
                foundGaps.removeAll(found);
                clusterData.compareAndSet(offered, null);
            }
            completeUntil = nextCompleteUntil;
            nextHeads.keySet().removeIf(id -> stillLost.contains(id.table()));
            firstHeads = nextHeads;
            lost.clear();
            lost.addAll(stillLost);
            return hasMore;
        }

        private boolean store(LogBatch batch) throws IOException {
            // An attempt whose response was lost may be stored all the same, so remember it until the log has advanced.
            if (ownBatches.size() > MAX_ATTEMPTS) {
                ownBatches.keySet().retainAll(Set.of(chain.newestId()));
            }
            ownBatches.put(batch.id(), time);
            firstBatch = firstBatch == 0 ? nextSequence : firstBatch;
            if (!log.append(batch)) {
                return false;
            }
            ownBatches.keySet().retainAll(Set.of(batch.id()));
            chain.add(batch);
            nextSequence++;
            bytesOfChanges += batch.bytesOfChanges();
            publish();
            role = Role.WRITING;
            step.ifPresent(jump -> warnings.accept("the cluster's clock has jumped from "
                    + Instant.ofEpochMilli(jump.fromMillis()) + " to " + Instant.ofEpochMilli(jump.toMillis())
                    + "; no change is lost, but check the clocks of the nodes"));
            return true;
        }

        /** A table that cannot be read keeps its logged indexes, and counts as behind. */
        private List<List<String>> indexesOf(Table table, @Nullable LoggedTable known) {
            try {
                return indexes.of(topology, table, known);
            } catch (AittaException unavailable) {
                withUnreadIndexes.add(table.getName());
                return known != null && known.definition().epoch() == table.getCreatedEpoch()
                        ? known.definition().indexes()
                        : List.of();
            }
        }

        private void findTables() {
            for (Table table : topology.getTablesList()) {
                if (!BackupCreator.isOfUsers(table) || !scope.includes(table.getName())) {
                    continue;
                }
                var known = chain.tables().get(table.getName());
                var definition = TableBackup.of(table, List.of()).withIndexes(indexesOf(table, known));
                current.put(table.getName(), table);
                if (!attachesAll && known != null && known.definition().epoch() == table.getCreatedEpoch()) {
                    followed.put(table.getName(), new LoggedTable(definition, known.attachedIn(), known.positions()));
                    if (lost.contains(table.getName()) || known.positions().isEmpty()) {
                        stillLost.add(table.getName());
                    }
                } else if (attachesAll || table.getCreatedEpoch() <= loggedEpoch()) {
                    // A table that is older than the log's topology, and not in it, is of another history.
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
            if (attached.isEmpty() && !attachesAll) {
                return Optional.empty();
            }
            attached.forEach((name, positions) -> {
                var definition = requireNonNull(followed.get(name)).definition();
                followed.put(name, new LoggedTable(definition, nextSequence, positions));
            });
            stillLost.removeAll(attached.keySet());
            boolean isOfAll = attachesAll || attached.size() == followed.size();
            long from = newest.map(last -> isOfAll
                            ? last.completeUntil(scope)
                            : attached.keySet().stream()
                                    .mapToLong(last::completeUntil)
                                    .reduce(Long.MAX_VALUE, Math::min))
                    .orElse(0L);
            List<String> names =
                    isOfAll ? List.of() : attached.keySet().stream().sorted().toList();
            return Optional.of(new Gap(newest.map(Header::sequence).orElse(0L), from, nextSequence, now, names));
        }

        private void poll() throws IOException {
            var requests = new ArrayList<Request>();
            for (LoggedTable table : followed.values()) {
                if (stillLost.contains(table.name())) {
                    behind.put(table.name(), beforeNow(shippedUntil(table.name())));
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
            // The other partitions of a lost table may have continued in another history.
            changes.removeIf(read -> stillLost.contains(read.stream().table()));
        }

        private long shippedUntil(String table) {
            return newest.map(last -> last.completeUntil(table)).orElse(0L);
        }

        /** What was not read to its end must count as behind, even if the clock has gone back. */
        private long beforeNow(long millis) {
            return Math.min(millis, now - 1);
        }

        /** @param outcome null if the partition was not read */
        private void take(Request request, PartitionPoller.@Nullable Outcome outcome) {
            Id id = request.id();
            long before = beforeNow(completeUntil.getOrDefault(id, shippedUntil(id.table())));
            long until = before;
            if (firstHeads.containsKey(id)
                    && requireNonNull(followed.get(id.table())).attachedIn() != nextSequence) {
                nextHeads.put(id, firstHeads.get(id));
            }
            if (outcome instanceof Changes read) {
                nextHeads.putIfAbsent(id, read.headIndex());
                until = read.cutOffAtMillis().isEmpty()
                        ? now
                        : reached(before, read.cutOffAtMillis().getAsLong());
                hasMore |= read.cutOffAtMillis().isPresent();
                if (read.stream().end().index() != request.after().index()) {
                    changes.add(read);
                }
                for (int child : read.stream().splits().keySet()) {
                    setCompleteUntil(new Id(id.table(), id.epoch(), child), before);
                    hasMore = true;
                }
            } else if (outcome instanceof PartitionPoller.Lost && stillLost.add(id.table())) {
                warnings.accept("the binlog of table '" + id.table() + "' has lost changes that were not shipped, or no"
                        + " longer continues the log. The log continues after a gap, with a new full backup");
                hasMore = true;
            } else if (outcome == null) {
                hasMore = true;
            }
            setCompleteUntil(id, until);
        }

        /**
         * The time until which a partition is complete after a read that was cut off. The last change's timestamp
         * proves nothing if it is in the future, or may be from before a jump of the clock.
         */
        private long reached(long before, long cutOffAtMillis) {
            boolean isOfThisClock = before >= periodMillis && cutOffAtMillis <= now + ClockPeriod.TOLERANCE_MILLIS;
            return isOfThisClock ? Math.max(before, Math.min(now, cutOffAtMillis) - 1) : before;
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
            Header last = newest.orElseThrow();
            return !changes.isEmpty()
                    || !followed.equals(chain.tables())
                    || !last.streams().isEmpty()
                    || !last.behind().equals(behind)
                    // The first batch of a process starts the steady clock again.
                    || !ownBatches.containsKey(chain.newestId())
                    || steadyMillis - last.steadyMillis()
                            >= tuning.idleInterval().toMillis();
        }

        private LogBatch batch(List<Gap> gaps, @Nullable ClusterData offered) throws IOException {
            var group = chain.ofGroup()
                    .filter(first -> gaps.isEmpty()
                            && step.isEmpty()
                            // Each process begins a group, because the steady clock stands still between scheduled
                            // runs.
                            && ownBatches.containsKey(chain.newestId())
                            && steadyMillis - first.steadyMillis()
                                    < tuning.groupAge().toMillis()
                            && chain.bytes() - first.bytesBefore() < tuning.groupBytes());
            var header = new Header(
                    nextSequence,
                    isBroken() ? LogBatch.NO_BATCH : chain.newestId(),
                    group.map(Header::sequence).orElse(nextSequence),
                    group.map(Header::readMillis).orElse(now),
                    now,
                    now + monotonicMillis() - time.before() + 1,
                    steadyMillis,
                    behind,
                    topology.getEpoch(),
                    chain.bytes(),
                    group.isEmpty() ? Optional.of(nextCheckpoint(gaps)) : Optional.empty(),
                    group.isEmpty() || !followed.equals(chain.tables())
                            ? Optional.of(followed.values().stream()
                                    .map(table -> new LoggedTable(
                                            table.definition(), table.attachedIn(), new TreeMap<>(table.positions())))
                                    .toList())
                            : Optional.empty(),
                    Optional.ofNullable(offered),
                    changes.stream().map(Changes::stream).toList());
            var body = ByteBuffer.allocate(
                    changes.stream().mapToInt(read -> read.frames().length).sum());
            changes.forEach(read -> body.put(read.frames()));
            return LogBatch.of(header, body.array());
        }

        private Checkpoint nextCheckpoint(List<Gap> newGaps) {
            var gaps = new ArrayList<>(checkpoint().map(Checkpoint::gaps).orElse(List.of()));
            gaps.addAll(newGaps);
            while (gaps.size() > MAX_GAPS) {
                Gap one = gaps.remove(0);
                Gap other = gaps.get(0);
                Gap first = one.lastBatch() <= other.lastBatch() ? one : other;
                Gap last = one.nextBatch() > other.nextBatch() ? one : other;
                gaps.set(
                        0,
                        new Gap(first.lastBatch(), first.fromMillis(), last.nextBatch(), last.toMillis(), List.of()));
            }
            return new Checkpoint(topology.getClusterId(), scope, gaps, steps());
        }

        private List<ClockStep> steps() {
            var steps = new ArrayList<>(checkpoint().map(Checkpoint::steps).orElse(List.of()));
            step.ifPresent(steps::add);
            return steps.subList(Math.max(0, steps.size() - ClockPeriod.MAX_STEPS), steps.size());
        }
    }

    @Override
    public void close() {
        poller.close();
    }
}
