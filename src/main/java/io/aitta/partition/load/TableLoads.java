package io.aitta.partition.load;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.Names;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowRun;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.record.v1.LoadState;
import io.aitta.proto.record.v1.LoadedRun;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RunRequest;
import io.aitta.proto.record.v1.RunResponse;
import io.aitta.proto.record.v1.Seal;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.DigestRowsRequest;
import io.aitta.proto.v1.DigestRowsResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.LoadProgress;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.RowTotals;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Carries out the requests of {@code aitta.v1.Loads} for a load that has begun. Keeps no state, and has no timers or retries: the
 * command repeats a request that has failed. Methods throw {@link LoadFailure}, or return a stage that fails with it. Thread-safe.
 *
 * @param topology this node's topology, which may be stale
 * @param nanos the clock of the deadlines
 */
public record TableLoads(
        PartitionAccess partitions,
        Supplier<Topology> topology,
        Orchestrator orchestrator,
        LongSupplier nanos,
        Sizes sizes) {

    @FunctionalInterface
    public interface Orchestrator {
        /** Completes when the command is in the topology, normally also in that of this node. Fails if it is not known to be. */
        CompletionStage<?> submit(LoadCommand command, long deadlineNanos);
    }

    /** @param runsPerRequest how many runs one request copies or digests */
    public record Sizes(int runBytes, int runsPerRequest) {
        public static final Sizes DEFAULT = new Sizes(RowRun.TARGET_BYTES, 16);
    }

    /** The load with this generation. */
    static LoadInfo find(Topology topology, String table, long generation) {
        require(Names.isTable(table), Names.notATable(table));
        if (Long.compareUnsigned(generation, topology.epoch().value()) > 0) {
            throw new LoadFailure(
                    ErrorReason.PARTITION_NOT_FOUND, "this node does not know the load of table '" + table + "' yet");
        }
        return topology.load(table)
                .filter(load -> load.generation() == generation)
                .orElseThrow(() -> new LoadFailure(
                        ErrorReason.LOAD_CONFLICT,
                        hasSwitched(topology, table, generation)
                                ? "the load of table '" + table + "' was completed by another command"
                                : LoadInfo.wasCancelled(table)));
    }

    static boolean hasSwitched(Topology topology, String table, long generation) {
        return topology.table(table)
                .filter(found -> found.createdEpoch().value() == generation)
                .isPresent();
    }

    private static PartitionInfo partitionOf(LoadInfo load, int number) {
        require(
                number >= 0 && number < load.partitions().size(),
                "the load has no partition " + Integer.toUnsignedString(number));
        return load.partitions().get(number);
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            throw new LoadFailure(ErrorReason.MALFORMED_REQUEST, otherwise);
        }
    }

    /**
     * Checks the run on the calling thread, which takes a few milliseconds.
     *
     * @param memory see {@link RowRun#check}
     */
    public CompletionStage<LoadProgress> append(AppendRunRequest request, long deadlineNanos, LongConsumer memory) {
        LoadInfo load = find(topology.get(), request.getTable(), request.getGeneration());
        PartitionInfo partition = partitionOf(load, request.getPartition());
        var calls = new LoadCalls(partitions, deadlineNanos);
        if (request.getRun().isEmpty()) {
            return calls.stateOf(partition.id()).thenApply(LoadState::getProgress);
        }
        require(!load.isMerge(), "a merge takes only the rows of its table");
        var run = check(request.getRun(), partition, load, memory)
                .setAfter(request.getAfter())
                .setIsLast(request.getIsLast());
        return calls.send(partition.id(), Operation.newBuilder().setRun(run));
    }

    private static LoadedRun.Builder check(
            ByteString run, PartitionInfo partition, LoadInfo load, LongConsumer memory) {
        try {
            return RowRun.check(run, partition.slots(), load.version(), memory);
        } catch (IllegalArgumentException malformed) {
            throw new LoadFailure(ErrorReason.MALFORMED_REQUEST, "the run is malformed: " + malformed.getMessage());
        }
    }

    /** Seals the old generation, and switches: see {@link GenerationSwitch}. */
    public CompletionStage<?> finish(FinishLoadRequest request, TableSettings settings, long deadlineNanos) {
        return new GenerationSwitch(this, request, settings, deadlineNanos).run();
    }

    // ---- merges -------------------------------------------------------------------------------------------------

    /** Copies the next runs of a merge into one of its partitions. */
    public CompletionStage<LoadProgress> copy(LoadRequest request, long deadlineNanos) {
        LoadInfo load = find(topology.get(), request.getTable(), request.getGeneration());
        var calls = new LoadCalls(partitions, deadlineNanos);
        PartitionInfo target = partitionOf(load, request.getPartition());
        return calls.stateOf(target.id()).thenCompose(state -> {
            if (state.getProgress().getIsComplete()) {
                return completedFuture(state.getProgress());
            }
            var from = state.getLastRow().isEmpty()
                    ? firstRowOf(target.slots())
                    : ByteString.copyFrom(RowLayout.after(state.getLastRow().toByteArray()));
            return readRun(load, target, from, calls)
                    .thenCompose(first ->
                            copy(load, target, first, state.getProgress().getTotals(), sizes.runsPerRequest(), calls));
        });
    }

    /** Appends a run, and reads the next one meanwhile. */
    private CompletionStage<LoadProgress> copy(
            LoadInfo load, PartitionInfo target, RunResponse read, RowTotals after, int runs, LoadCalls calls) {
        var run =
                check(read.getRun(), target, load, bytes -> {}).setAfter(after).setIsLast(!hasMore(target, read));
        var appended = calls.send(target.id(), Operation.newBuilder().setRun(run));
        // An empty run does not count toward the request's limit. It records no progress, so if the request ended here,
        // the next request would read the same empty partitions again.
        int left = run.getTotals().getRows() == 0 ? runs : runs - 1;
        if (run.getIsLast() || left == 0) {
            return appended;
        }
        var expected = RowCounter.sum(after, run.getTotals());
        var next = readRun(load, target, read.getNext(), calls);
        return appended.thenCompose(progress -> progress.getTotals().equals(expected)
                ? next.thenCompose(more -> copy(load, target, more, expected, left, calls))
                : completedFuture(progress));
    }

    private CompletionStage<RunResponse> readRun(
            LoadInfo load, PartitionInfo target, ByteString from, LoadCalls calls) {
        return readSealed(load, rowsOf(target, from).setMaxBytes(sizes.runBytes()), calls);
    }

    /** A request for the rows of a new partition. An old partition that serves it may own later buckets too. */
    private static RunRequest.Builder rowsOf(PartitionInfo target, ByteString from) {
        return RunRequest.newBuilder().setFrom(from).setEndBucket(target.slots().lastBucket() + 1);
    }

    private static boolean hasMore(PartitionInfo target, RunResponse read) {
        return !read.getNext().isEmpty() && target.slots().contains(slotOf(read.getNext()));
    }

    /** Reads rows of the table that a merge copies. They no longer change: if they could, this seals the table first. */
    private CompletionStage<RunResponse> readSealed(LoadInfo load, RunRequest.Builder request, LoadCalls calls) {
        Topology now = topology.get();
        require(find(now, load.name(), load.generation()).isMerge(), "the load is not a merge");
        List<PartitionInfo> old = now.partitionsOf(load.name());
        int slot = slotOf(request.getFrom());
        PartitionId source = old.stream()
                .filter(partition -> partition.slots().contains(slot))
                .findAny()
                .orElseThrow()
                .id();

        return calls.read(source, request, Optional.empty())
                .thenCompose(read -> read.getSeal().getWritesEpoch() == load.generation()
                        ? completedFuture(read)
                        : calls.seal(old, Seal.newBuilder().setWritesEpoch(load.generation()))
                                .thenCompose(paused -> calls.read(source, request, Optional.empty())));
    }

    /** Seals the table of a merge against writes. Completes when no partition can acknowledge another one. */
    public static CompletionStage<?> sealWrites(
            PartitionAccess partitions, Topology topology, LoadInfo merge, long deadlineNanos) {
        return new LoadCalls(partitions, deadlineNanos)
                .seal(topology.partitionsOf(merge.name()), Seal.newBuilder().setWritesEpoch(merge.generation()));
    }

    /**
     * Seals the table of a drop against all requests, so that no lock can be granted or renewed.
     *
     * @return the command that drops the table, and pauses the locks that are held
     */
    public static CompletionStage<LoadCommand> sealForDrop(
            PartitionAccess partitions, Topology topology, LoadInfo drop, long switchEpoch, long deadlineNanos) {
        var command = LoadCommand.newBuilder()
                .setTable(drop.name())
                .setGeneration(drop.generation())
                .setDrop(switchEpoch);
        return new LoadCalls(partitions, deadlineNanos)
                .seal(
                        topology.partitionsOf(drop.name()),
                        Seal.newBuilder().setAllEpoch(switchEpoch).setReportsHolders(true))
                .thenApply(report ->
                        GenerationSwitch.withMutexesOf(report, command).build());
    }

    private static ByteString firstRowOf(SlotRange slots) {
        return ByteString.copyFrom(RowLayout.start(slots.firstBucket(), RowLayout.FIELD));
    }

    private static int slotOf(ByteString rowKey) {
        return Byte.toUnsignedInt(rowKey.byteAt(0)) * KeyHash.SLOTS_PER_BUCKET;
    }

    // ---- digests ------------------------------------------------------------------------------------------------

    public CompletionStage<DigestRowsResponse> digest(DigestRowsRequest request, long deadlineNanos) {
        LoadInfo load = find(topology.get(), request.getTable(), request.getGeneration());
        PartitionInfo partition = partitionOf(load, request.getPartition());
        var from = request.getCursor().isEmpty() ? firstRowOf(partition.slots()) : request.getCursor();
        require(partition.slots().contains(slotOf(from)), "the cursor belongs to another partition");
        var rows = rowsOf(partition, from)
                .setMaxBytes(sizes.runBytes() * sizes.runsPerRequest())
                .setOnlyTotals(true);
        var calls = new LoadCalls(partitions, deadlineNanos);
        var reading = request.getNode().isEmpty()
                ? readSealed(load, rows, calls)
                : readReplica(partition, request.getNode(), rows, calls);
        return reading.thenApply(read -> DigestRowsResponse.newBuilder()
                .setTotals(read.getTotals())
                .setCursor(hasMore(partition, read) ? read.getNext() : ByteString.EMPTY)
                .build());
    }

    private static CompletionStage<RunResponse> readReplica(
            PartitionInfo partition, String node, RunRequest.Builder rows, LoadCalls calls) {
        var holder = partition.replicas().stream()
                .map(ReplicaInfo::node)
                .filter(id -> id.value().equals(node))
                .findAny();
        require(holder.isPresent(), "the node holds no replica of " + partition.id());
        // First ask only for the replica's progress, so that polling a lagging replica does not read rows each time.
        return calls.read(partition.id(), RunRequest.newBuilder(), holder)
                .thenApply(read -> requireComplete(read, node))
                .thenCompose(complete -> complete.getLoad().getHasEndedHolders()
                        ? completedFuture(asVerified(complete))
                        : calls.read(partition.id(), rows, holder))
                .thenApply(read -> requireComplete(read, node));
    }

    /** An earlier attempt has verified the partition, and then changed some rows while opening it. */
    private static RunResponse asVerified(RunResponse state) {
        return state.toBuilder()
                .setTotals(state.getLoad().getProgress().getTotals())
                .clearNext()
                .build();
    }

    /**
     * Throws unless the replica on {@code node} has all rows. The responding node is checked too, because a replica
     * that has not started forwards reads to another node.
     */
    private static RunResponse requireComplete(RunResponse read, String node) {
        if (!read.getNode().equals(node) || !read.getLoad().getProgress().getIsComplete()) {
            throw new LoadFailure(ErrorReason.TOO_STALE, "the replica on node " + node + " does not have all rows yet");
        }
        return read;
    }
}
