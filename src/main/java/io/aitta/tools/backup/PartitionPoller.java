package io.aitta.tools.backup;

import com.google.common.base.Throwables;
import com.google.common.collect.Comparators;
import com.google.common.util.concurrent.ThreadFactoryBuilder;
import io.aitta.client.AittaException;
import io.aitta.common.Invariant;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.raft.Term;
import io.aitta.tools.backup.LogBatch.Stream;
import io.aitta.tools.transfer.BinlogCursor;
import io.aitta.tools.transfer.BinlogCursor.Position;
import io.aitta.tools.transfer.Failures;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Reads the new changes of many partitions into memory, for one {@link LogBatch}. The time and the size of a poll are
 * limited, so a partition that is unavailable or far behind does not hold up the others. For use by one thread.
 */
final class PartitionPoller implements AutoCloseable {
    private static final int PARALLEL = 8;

    /** How long a read waits for a silent node, and for how long a poll starts further reads. */
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    /**
     * The maximum timeout of a read. A large log entry may need longer than {@link #TIMEOUT} on a slow link, so a
     * partition's timeout doubles each time that it expires.
     */
    private static final Duration MAX_TIMEOUT = Duration.ofSeconds(40);

    /** The cluster lists the live state of at most this many partitions in one response. */
    private static final int MAX_LISTED = 4_096;

    /**
     * Identifies a partition. {@code epoch} is the topology epoch in which its table was created, which tells the table
     * from a dropped one of the same name.
     */
    record Id(String table, long epoch, int partition) {}

    /** A partition, and the position after which its changes are wanted. */
    record Request(Table table, int partition, Position after) {
        Id id() {
            return new Id(table.getName(), table.getCreatedEpoch(), partition);
        }

        private Stream streamTo(Position end, Map<Integer, Long> splits, int bytes) {
            return new Stream(table.getName(), partition, Optional.of(after), end, splits, bytes);
        }
    }

    sealed interface Outcome {}

    /**
     * The changes of a partition.
     *
     * @param frames the changes as {@link EventFrames}
     * @param cutOffAtMillis empty if the partition's binlog was read to its end. Otherwise the read stopped early, and
     *     is complete only for the changes with a timestamp before this one
     * @param headIndex the partition's newest log index at the time of the read
     */
    record Changes(Stream stream, byte[] frames, OptionalLong cutOffAtMillis, long headIndex) implements Outcome {}

    /** The binlog no longer has the wanted changes, or has another history. */
    record Lost() implements Outcome {}

    /** The partition cannot be read now. */
    record Failed() implements Outcome {}

    private final BackupSource source;
    private final long batchBytes;
    private final int maxAlwaysRead;
    private final Consumer<String> warnings;
    private final ExecutorService pool = Executors.newFixedThreadPool(
            PARALLEL,
            new ThreadFactoryBuilder()
                    .setNameFormat("aitta-backup-poll-%d")
                    .setDaemon(true)
                    .build());

    /**
     * For each partition, the value of {@link #reads} at its last read. The partition that has waited longest is read
     * first.
     */
    private final Map<Id, Long> lastReads = new ConcurrentHashMap<>();

    /** The timeouts of the partitions whose last read has timed out. */
    private final Map<Id, Duration> longerTimeouts = new ConcurrentHashMap<>();

    /** The partitions that held locks at their last read. A transaction may be committed that is not in their logs yet. */
    private final Set<Id> locked = ConcurrentHashMap.newKeySet();

    private final AtomicLong reads = new AtomicLong();

    /**
     * @param batchBytes a poll starts no further reads when it has collected this many bytes. It may return up to twice
     *     as much, and one more log entry for each thread
     * @param maxAlwaysRead up to this many partitions, all are read in each poll. With more partitions, those without
     *     new log entries are skipped
     * @param warnings may be called from any thread
     */
    PartitionPoller(BackupSource source, long batchBytes, int maxAlwaysRead, Consumer<String> warnings) {
        this.source = source;
        this.batchBytes = batchBytes;
        this.maxAlwaysRead = maxAlwaysRead;
        this.warnings = warnings;
    }

    /**
     * Returns the outcome of each request. A request is missing from the result if the poll reached its time or size
     * limit first.
     */
    Map<Request, Outcome> poll(List<Request> requests) throws IOException {
        var ids = requests.stream().map(Request::id).collect(Collectors.toSet());
        lastReads.keySet().retainAll(ids);
        longerTimeouts.keySet().retainAll(ids);
        locked.retainAll(ids);
        var outcomes = new ConcurrentHashMap<Request, Outcome>();
        var live = requests.size() > maxAlwaysRead ? liveState(requests) : Map.<Id, Partition>of();
        var due = new ArrayList<Request>();
        for (Request request : requests) {
            // Read each partition at least once, even an idle one: only a read compares fingerprints, and so detects
            // another history.
            Partition state = lastReads.containsKey(request.id()) ? live.get(request.id()) : null;
            if (state != null && !locked.contains(request.id()) && endsAt(state, request.after())) {
                var stream = request.streamTo(request.after(), Map.of(), 0);
                outcomes.put(
                        request,
                        new Changes(
                                stream,
                                new byte[0],
                                OptionalLong.empty(),
                                stream.end().index()));
            } else {
                due.add(request);
            }
        }
        due.sort(Comparator.comparing(request -> lastReads.getOrDefault(request.id(), 0L)));
        var queue = new ConcurrentLinkedQueue<>(due);
        long streamBytes = Math.max(1, batchBytes / Math.max(1, Math.min(PARALLEL, due.size())));
        long startNanos = System.nanoTime();
        var bytes = new AtomicLong();
        Callable<Void> worker = () -> {
            while (bytes.get() < batchBytes && System.nanoTime() - startNanos < TIMEOUT.toNanos()) {
                Request request = queue.poll();
                if (request == null) {
                    break;
                }
                lastReads.put(request.id(), reads.incrementAndGet());
                Outcome outcome = read(request, streamBytes);
                outcomes.put(request, outcome);
                bytes.addAndGet(outcome instanceof Changes changes ? changes.frames().length : 0);
            }
            return null;
        };
        runAll(Collections.nCopies(PARALLEL, worker));
        return outcomes;
    }

    /**
     * Fetches the log positions that the replicas report, to find the partitions that need no read. A read would wake
     * an idle Raft group to renew its lease. The reports do not, and one request gets those of many partitions.
     */
    private Map<Id, Partition> liveState(List<Request> requests) {
        var epochs = new HashMap<String, Long>();
        var sizes = new HashMap<String, Integer>();
        for (Request request : requests) {
            epochs.put(request.table().getName(), request.table().getCreatedEpoch());
            sizes.merge(request.table().getName(), 1, Integer::sum);
        }
        // List all tables in one request if the response fits. Leave a margin, because that list also has _meta, and
        // may have a few new partitions.
        List<Optional<String>> lists = sizes.size() > 1 && requests.size() < MAX_LISTED - PARALLEL
                ? List.of(Optional.empty())
                : sizes.entrySet().stream()
                        .filter(size -> size.getValue() > 1)
                        .map(size -> Optional.of(size.getKey()))
                        .toList();
        var live = new HashMap<Id, Partition>();
        try {
            for (var table : lists) {
                for (Partition partition : source.partitionsWithLoad(table)) {
                    long epoch = epochs.getOrDefault(partition.getTable(), 0L);
                    live.put(new Id(partition.getTable(), epoch, partition.getPartition()), partition);
                }
            }
        } catch (AittaException e) {
            if (Failures.isDenial(e)) {
                throw e;
            }
            warnings.accept("the state of the partitions is unknown, so all are read: " + e.messageWithReason());
        }
        return live;
    }

    /**
     * Whether the replicas' reports prove that no write has been acknowledged after {@code position}. Such a write
     * would be in the logs of a majority of the voters, so at least one voter of any majority would report it.
     */
    static boolean endsAt(Partition live, Position position) {
        var voters = live.getReplicasList().stream()
                .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                .toList();
        var reports = voters.stream()
                .map(voter -> voter.getState())
                .filter(state ->
                        state.getKnown() && !state.getFailed() && !state.getRestored() && !state.getReceivingSnapshot())
                .toList();
        return live.getMigration() == 0
                && 2 * reports.size() > voters.size()
                && reports.stream()
                        .allMatch(state -> state.getLogIndex() == position.index()
                                && !new Term(position.term()).isOfEarlierRecoveryEpochThan(new Term(state.getTerm())));
    }

    private Outcome read(Request wanted, long maxBytes) throws IOException {
        Table table = wanted.table();
        var cursor = new BinlogCursor(table.getName(), table.getCreatedEpoch(), wanted.partition(), wanted.after());
        Duration timeout = Objects.requireNonNullElse(longerTimeouts.remove(wanted.id()), TIMEOUT);
        var frames = new ByteArrayOutputStream();
        var lastMillis = new AtomicLong();
        // Nothing is known about the locks until a read has succeeded.
        locked.add(wanted.id());
        try (var reading = source.read(table, cursor.request(maxBytes).build())) {
            var outcome = cursor.read(() -> reading.next(timeout), events -> {
                frames.write(EventFrames.encode(events));
                lastMillis.set(events.getEvents(events.getEventsCount() - 1).getTimestampMillis());
            });
            if (outcome instanceof BinlogCursor.Advanced read) {
                if (!read.isLocked()) {
                    locked.remove(wanted.id());
                }
                return new Changes(
                        wanted.streamTo(read.end(), read.splits(), frames.size()),
                        frames.toByteArray(),
                        read.isCutOff() ? OptionalLong.of(lastMillis.get()) : OptionalLong.empty(),
                        read.headIndex());
            }
            // If the table was dropped and created again, the next topology shows it.
            Invariant.checkKind(
                    outcome, outcome instanceof BinlogCursor.Lost || outcome instanceof BinlogCursor.TableReplaced);
            return outcome instanceof BinlogCursor.Lost ? new Lost() : new Failed();
        } catch (AittaException e) {
            if (e.reason() == ErrorReason.DEADLINE_EXCEEDED) {
                longerTimeouts.put(wanted.id(), Comparators.min(timeout.multipliedBy(2), MAX_TIMEOUT));
            }
            warnUnlessDenied(table, e);
            return new Failed();
        }
    }

    /** Returns the current positions of all partitions of each table, except of tables that cannot be read now. */
    Map<String, Map<Integer, Position>> currentPositions(List<Table> tables) throws IOException {
        var found = new ConcurrentHashMap<String, Map<Integer, Position>>();
        runAll(tables.stream()
                .<Callable<Void>>map(table -> () -> {
                    currentPositions(table).ifPresent(positions -> found.put(table.getName(), positions));
                    return null;
                })
                .toList());
        return found;
    }

    private Optional<Map<Integer, Position>> currentPositions(Table table) {
        var positions = new TreeMap<Integer, Position>();
        var slots = new HashMap<Integer, SlotRange>();
        for (int partition = 0; partition < table.getPartitions(); partition++) {
            // Only the position at the end of the stream is needed, so ask for the shortest stream: a single row.
            try (var reading = source.read(table, request(table, partition, 1).build())) {
                BackupRecord record = reading.next(TIMEOUT);
                while (!record.hasEnd()) {
                    record = reading.next(TIMEOUT);
                }
                BackupEnd end = record.getEnd();
                if (end.getPosition().getTableEpoch() != table.getCreatedEpoch()) {
                    return Optional.empty();
                }
                positions.put(partition, Position.of(end));
                slots.put(partition, new SlotRange(end.getFirstSlot(), end.getLastSlot()));
            } catch (AittaException e) {
                warnUnlessDenied(table, e);
                return Optional.empty();
            }
        }
        // During a split, some slots may have been seen twice or not at all.
        return new SlotMap(slots).isComplete() ? Optional.of(positions) : Optional.empty();
    }

    private static ReadPartitionRequest.Builder request(Table table, int partition, long maxBytes) {
        return ReadPartitionRequest.newBuilder()
                .setTable(table.getName())
                .setPartition(partition)
                .setMaxBytes(maxBytes);
    }

    private void warnUnlessDenied(Table table, AittaException failure) {
        if (Failures.isDenial(failure)) {
            throw failure;
        }
        warnings.accept("the changes of table '" + table.getName() + "' cannot be read now, and are shipped later: "
                + failure.messageWithReason());
    }

    private void runAll(List<Callable<Void>> tasks) throws IOException {
        try {
            for (var result : pool.invokeAll(tasks)) {
                result.get();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new BackupException("interrupted", e);
        } catch (ExecutionException e) {
            Throwable cause = Objects.requireNonNullElse(e.getCause(), e);
            Throwables.throwIfInstanceOf(cause, IOException.class);
            Throwables.throwIfUnchecked(cause);
            throw new IllegalStateException(cause);
        }
    }

    @Override
    public void close() {
        pool.shutdownNow();
    }
}
