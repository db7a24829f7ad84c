package io.aitta.tools.transfer.load;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Ascii;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.common.Exceptions;
import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowSink;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.LoadProgress;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.RowTotals;
import io.aitta.proto.v1.TableLoad;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.ObjIntConsumer;

/**
 * Drives one load: {@link #begin}, then {@link #fill} or {@link #merge}, then {@link #finish}. The table is unchanged until the last
 * step. After any failure, the load stays in the cluster until it is {@linkplain #cancel cancelled}, and a loader with the same request
 * resumes it. The exception is a load that has filled a disk or has failed its verification: the loader cancels that one.
 *
 * <p>Methods block, and throw {@link AittaException} or {@link LoadException}. For one thread.
 */
public final class TableLoader {
    /** The source of every merge. */
    public static final String MERGE_SOURCE = "merge";

    /** How long a request is repeated while the cluster is unavailable. That covers the restart of a node. */
    private static final Duration RETRY_TIME = Duration.ofMinutes(5);

    /** The same for the switch, whose attempts may each pause the table. */
    private static final Duration SWITCH_RETRY_TIME = Duration.ofSeconds(30);

    /** Each partition that is being loaded takes three threads, and about 15 MB. */
    private static final int MAX_PARALLEL_PARTITIONS = 8;

    /** Produces the rows of a table. */
    @FunctionalInterface
    public interface Source {
        /**
         * Writes all rows of these slots in ascending order: keys with the load's {@code version}, their elements, and their entries of
         * the expiry index. Called for several partitions at the same time. A resumed load must get the same rows again.
         */
        void write(SlotRange slots, RowSink sink) throws IOException;
    }

    /** A source that one thread reads from front to back: each range of slots directly follows the previous one. */
    public interface SequentialSource extends Source, Closeable {}

    /** Is called by several threads, but by one at a time. */
    public interface Listener {
        /** @param buckets how many of the table's 256 buckets are loaded */
        default void loading(RowTotals loaded, int buckets) {}

        default void verifying(long doneBytes, long totalBytes) {}

        default void warn(String warning) {}
    }

    private final LoadTarget target;
    private final TableLoad load;
    private final Listener listener;
    private final Workers workers;

    @GuardedBy("this")
    private final Map<Integer, LoadProgress> progress = new HashMap<>();

    private boolean isVerified;

    private TableLoader(LoadTarget target, TableLoad load, Listener listener, BooleanSupplier isStopped) {
        this.target = target;
        this.load = load;
        this.listener = listener;
        this.workers = new Workers(isStopped);
    }

    /**
     * Begins a load, or resumes the one with the same mode and source.
     *
     * @param isStopped is polled by several threads; once it is true, the current step throws {@link LoadException}
     */
    public static TableLoader begin(
            LoadTarget target, BeginLoadRequest request, Listener listener, BooleanSupplier isStopped) {
        return new TableLoader(target, target.begin(request), listener, isStopped);
    }

    public TableLoad load() {
        return load;
    }

    /** Throws if the load was stopped or has failed. For a source that works for long without writing a row, on any thread. */
    public void checkRunning() {
        workers.check();
    }

    private LoadRequest id() {
        return LoadRequest.newBuilder()
                .setTable(load.getTable().getName())
                .setGeneration(load.getTable().getCreatedEpoch())
                .build();
    }

    /** Loads the rows of all partitions that do not have them yet, and verifies the replicas. Returns the table's totals. */
    public RowTotals fill(Source source) throws IOException {
        return fillAndVerify((expected, threads) -> workers.forEach(
                load.getPartitionsList(),
                threads,
                partition -> expected.put(partition.getPartition(), fill(partition, source))));
    }

    /**
     * Like {@link #fill(Source)}, for rows in which a seek is expensive. Each thread loads adjacent partitions from one source.
     *
     * @param open returns the source of a range of slots, which is then read to its end unless the load fails
     */
    public RowTotals fillSequentially(Function<SlotRange, SequentialSource> open) throws IOException {
        return fillAndVerify((expected, threads) -> {
            workers.forEach(load.getPartitionsList(), MAX_PARALLEL_PARTITIONS, partition -> {
                var loaded = append(partition, addressOf(partition));
                if (loaded.getIsComplete()) {
                    expected.put(partition.getPartition(), loaded.getTotals());
                }
            });
            workers.forEach(adjacentGroups(expected.keySet(), threads), threads, group -> {
                try (var source = open.apply(slotsOf(group.get(0)).span(slotsOf(group.get(group.size() - 1))))) {
                    group.forEach(partition ->
                            expected.put(partition.getPartition(), send(partition, progressOf(partition), source)));
                } catch (IOException failure) {
                    throw new UncheckedIOException(failure);
                }
            });
        });
    }

    /** @param filler loads the partitions on the given number of threads, and puts the totals of each into the map */
    private RowTotals fillAndVerify(ObjIntConsumer<Map<Integer, RowTotals>> filler) throws IOException {
        var expected = new ConcurrentHashMap<Integer, RowTotals>();
        int threads = Math.min(MAX_PARALLEL_PARTITIONS, Runtime.getRuntime().availableProcessors());
        try {
            filler.accept(expected, threads);
        } catch (UncheckedIOException failure) {
            throw failure.getCause();
        } catch (AittaException failure) {
            throw cancelIfDiskIsFull(failure);
        }
        return verify(expected);
    }

    /** Divides the incomplete partitions into one group for each thread, or into more if complete ones lie between them. */
    private List<List<Partition>> adjacentGroups(Set<Integer> complete, int threads) {
        int maxSize = (load.getPartitionsCount() - complete.size() + threads - 1) / threads;
        var groups = new ArrayList<List<Partition>>();
        int nextSlot = -1;
        for (Partition partition : load.getPartitionsList()) {
            if (!complete.contains(partition.getPartition())) {
                if (partition.getFirstSlot() != nextSlot
                        || groups.get(groups.size() - 1).size() == maxSize) {
                    groups.add(new ArrayList<>());
                }
                groups.get(groups.size() - 1).add(partition);
                nextSlot = partition.getLastSlot() + 1;
            }
        }
        return groups;
    }

    private synchronized LoadProgress progressOf(Partition partition) {
        return requireNonNull(progress.get(partition.getPartition()));
    }

    private RowTotals fill(Partition partition, Source source) {
        var loaded = append(partition, addressOf(partition));
        return loaded.getIsComplete() ? loaded.getTotals() : send(partition, loaded, source);
    }

    private AppendRunRequest addressOf(Partition partition) {
        return AppendRunRequest.newBuilder()
                .setTable(id().getTable())
                .setGeneration(id().getGeneration())
                .setPartition(partition.getPartition())
                .build();
    }

    private LoadProgress append(Partition partition, AppendRunRequest request) {
        return report(partition, workers.retry(RETRY_TIME, () -> target.append(request)));
    }

    private RowTotals send(Partition partition, LoadProgress loaded, Source source) {
        try (var sender = new RunSender(
                addressOf(partition), loaded.getTotals(), request -> append(partition, request), workers)) {
            source.write(slotsOf(partition), sender);
            return sender.finish();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** Lets the cluster copy the table into the load's partitions, and verifies the replicas. Returns the table's totals. */
    public RowTotals merge() {
        var expected = new HashMap<Integer, RowTotals>();
        try {
            load.getPartitionsList().forEach(partition -> expected.put(partition.getPartition(), copy(partition)));
        } catch (AittaException failure) {
            throw cancelIfDiskIsFull(failure);
        }
        return verify(expected);
    }

    private RowTotals copy(Partition partition) {
        var request = id().toBuilder().setPartition(partition.getPartition()).build();
        var copied = LoadProgress.getDefaultInstance();
        while (!copied.getIsComplete()) {
            copied = report(partition, workers.retry(RETRY_TIME, () -> target.copy(request)));
        }
        return copied.getTotals();
    }

    /** A full disk rejects the writes of all tables, so the load must give its space back. */
    private RuntimeException cancelIfDiskIsFull(AittaException failure) {
        return failure.reason() == ErrorReason.DISK_FULL ? cancelBecause(Exceptions.messageOf(failure)) : failure;
    }

    private LoadException cancelBecause(String problem) {
        cancel();
        return new LoadException.Permanent(
                "the load of table '" + id().getTable() + "' was cancelled, and the table is unchanged: " + problem);
    }

    private synchronized LoadProgress report(Partition partition, LoadProgress now) {
        // Responses may overtake each other.
        progress.merge(
                partition.getPartition(),
                now,
                (old, next) -> old.getTotals().getRows() > next.getTotals().getRows() ? old : next);
        var totals = RowTotals.getDefaultInstance();
        int buckets = 0;
        for (var entry : progress.entrySet()) {
            var slots = slotsOf(load.getPartitions(entry.getKey()));
            int reached = entry.getValue().getIsComplete()
                    ? slots.lastBucket() + 1
                    : entry.getValue().getBucket();
            buckets += Math.max(0, reached - slots.firstBucket());
            totals = RowCounter.sum(totals, entry.getValue().getTotals());
        }
        listener.loading(totals, buckets);
        return now;
    }

    private static SlotRange slotsOf(Partition partition) {
        return new SlotRange(partition.getFirstSlot(), partition.getLastSlot());
    }

    private RowTotals verify(Map<Integer, RowTotals> expected) {
        var difference = new Verification(target, load, expected, listener, workers).run(RETRY_TIME);
        if (difference.isPresent()) {
            throw cancelBecause(difference.get() + ". Check the disks, and repeat the command");
        }
        isVerified = true;
        return expected.values().stream().reduce(RowTotals.getDefaultInstance(), RowCounter::sum);
    }

    /**
     * Replaces the table with the verified generation.
     *
     * @param commands Redis commands without keys, such as FT.CREATE, that each partition runs before clients see it
     */
    public void finish(List<List<ByteString>> commands) {
        Invariant.check(isVerified, "a load is finished before it is verified");
        var request = FinishLoadRequest.newBuilder().setTable(id().getTable()).setGeneration(id().getGeneration());
        for (var command : commands) {
            request.addCommandsBuilder()
                    .addArguments(ByteString.copyFromUtf8(
                            Ascii.toLowerCase(command.get(0).toStringUtf8())))
                    .addAllArguments(command.subList(1, command.size()));
        }
        workers.retry(SWITCH_RETRY_TIME, () -> {
            target.finish(request.build());
            return request;
        });
    }

    /** Deletes the loaded rows, and ends any pause of the table. */
    public void cancel() {
        target.cancel(id());
    }
}
