package io.aitta.partition.load;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.common.base.Throwables;
import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.common.Feature;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.proto.record.v1.Holders;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.record.v1.OpenGeneration;
import io.aitta.proto.record.v1.Seal;
import io.aitta.proto.record.v1.Sealed;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.LockPauses;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * One attempt to replace a table with its next generation. The table rejects requests from its seals until the switch, so the
 * attempt first checks that all partitions respond, and withdraws its seals if it fails. It runs to its end even if its
 * command is killed. If this node dies, the next attempt or the orchestrator ({@code LoadSupervisor}) withdraws the seals.
 */
record GenerationSwitch(TableLoads node, FinishLoadRequest request, TableSettings settings, long deadlineNanos) {
    /** How long the seals may wait for a partition, or for the release of its locks. */
    private static final long SEAL_NANOS = TimeUnit.SECONDS.toNanos(10);

    CompletionStage<?> run() {
        Topology now = node.topology().get();
        if (TableLoads.hasSwitched(now, request.getTable(), request.getGeneration())) {
            return completedFuture(null);
        }
        LoadInfo load = TableLoads.find(now, request.getTable(), request.getGeneration());
        var calls = calls();
        // First withdraw any seals that an interrupted attempt has left. They would reject the reads below.
        return abort(load)
                .thenCompose(unsealed ->
                        LoadCalls.forEach(load.partitions(), partition -> requireComplete(partition, calls)))
                .thenCompose(complete -> LoadCalls.forEach(
                        now.partitionsOf(load.name()), partition -> requireAvailable(partition, calls)))
                .thenCompose(available -> submit(command().setBeginSwitch(true)))
                .thenCompose(begun -> sealAndCommit());
    }

    private LoadCalls calls() {
        long now = node.nanos().getAsLong();
        return new LoadCalls(node.partitions(), now + Math.min(SEAL_NANOS, (deadlineNanos - now) / 2));
    }

    private static CompletionStage<?> requireComplete(PartitionInfo partition, LoadCalls calls) {
        return calls.stateOf(partition.id()).thenAccept(state -> {
            if (!state.getProgress().getIsComplete()) {
                throw new LoadFailure(
                        ErrorReason.LOAD_CONFLICT, "partition " + partition.id() + " does not have all its rows");
            }
        });
    }

    private CompletionStage<?> requireAvailable(PartitionInfo old, LoadCalls calls) {
        return calls.stateOf(old.id()).exceptionally(failure -> {
            throw cannotSeal(failure);
        });
    }

    private LoadFailure cannotSeal(Throwable failure) {
        boolean isMerge = node.topology()
                .get()
                .load(request.getTable())
                .filter(LoadInfo::isMerge)
                .isPresent();
        return new LoadFailure(
                ErrorReason.NO_QUORUM,
                "table '" + request.getTable() + "' cannot be sealed: "
                        + Throwables.getRootCause(failure).getMessage()
                        + (isMerge
                                ? ""
                                : ". If its nodes are lost for good, run 'aitta table drop " + request.getTable()
                                        + " --yes --force', which keeps the loaded data, and resume this command"));
    }

    private CompletionStage<?> sealAndCommit() {
        Topology now = node.topology().get();
        if (TableLoads.hasSwitched(now, request.getTable(), request.getGeneration())) {
            return completedFuture(null);
        }
        LoadInfo load = TableLoads.find(now, request.getTable(), request.getGeneration());
        if (!load.isSwitching()) {
            throw new LoadFailure(ErrorReason.TABLE_PAUSED, "this node does not know of the switch; try again");
        }
        List<PartitionInfo> old = now.partitionsOf(load.name());
        var calls = calls();
        // A merge copies the leases and mutexes as they are.
        var all = Seal.newBuilder()
                .setAllEpoch(load.switchEpoch())
                .setReportsHolders(!load.isMerge() && Feature.LEASE_TIMERS.isEnabledAt(now.clusterVersion()));
        return requireEmptyIfNeeded(load, old, calls)
                .thenCompose(empty -> seal(old, all, calls))
                .thenCompose(report -> open(load, report, all.getReportsHolders(), calls)
                        .thenCompose(
                                opened -> submit(withMutexesOf(report, command().setCommitSwitch(load.switchEpoch())))))
                .exceptionallyCompose(failure -> abort(load)
                        .handle((aborted, alsoFailed) -> failure)
                        .thenCompose(CompletableFuture::failedFuture));
    }

    static LoadCommand.Builder withMutexesOf(Sealed sealed, LoadCommand.Builder command) {
        return sealed.hasHolders() ? command.setHolders(LockPauses.fewer(sealed.getHolders())) : command;
    }

    private CompletionStage<Sealed> seal(List<PartitionInfo> old, Seal.Builder seal, LoadCalls calls) {
        return calls.seal(old, seal).exceptionally(failure -> {
            throw cannotSeal(failure);
        });
    }

    private CompletionStage<?> requireEmptyIfNeeded(LoadInfo load, List<PartitionInfo> old, LoadCalls calls) {
        return load.message().getMode() != LoadMode.LOAD_MODE_IF_EMPTY
                ? completedFuture(null)
                : seal(old, Seal.newBuilder().setWritesEpoch(load.switchEpoch()), calls)
                        .thenCompose(
                                paused -> LoadCalls.forEach(old, partition -> requireEmpty(partition, null, calls)));
    }

    /** A page may be empty although more rows follow, if many keys have expired. */
    private CompletionStage<Void> requireEmpty(PartitionInfo old, @Nullable ByteString after, LoadCalls calls) {
        var query = ScanQuery.of(new Selection(KeySpan.ALL, old.slots(), false), ScanQuery.Content.KEYS, 1, 1)
                .withAfter(after);
        return node.partitions()
                .scan(old.id(), query, ReadLevel.STRONG, calls.deadlineNanos())
                .thenCompose(reply -> {
                    if (reply instanceof Rejection rejection) {
                        throw new LoadFailure(rejection);
                    }
                    var page = (ScanReply.Page) reply;
                    node.partitions().release(old.id(), page.snapshot());
                    if (!page.rows().rows().isEmpty()) {
                        throw new LoadFailure(
                                ErrorReason.TABLE_NOT_EMPTY,
                                "table '" + request.getTable() + "' has keys, which the load would delete");
                    }
                    return page.rows().next() == null
                            ? completedFuture(null)
                            : requireEmpty(old, page.rows().next(), calls);
                });
    }

    private CompletionStage<?> open(LoadInfo load, Sealed old, boolean endsOthers, LoadCalls calls) {
        if (old.getRevision() >= load.version()) {
            throw new LoadFailure(
                    ErrorReason.LOAD_CONFLICT,
                    "forced recoveries have raised the versions of table '" + load.name()
                            + "' above those of its load; run 'aitta table cancel-load " + load.name()
                            + "', and start again");
        }
        var open = OpenGeneration.newBuilder()
                .setTimeMillis(old.getTimeMillis() + 1)
                .setSessionFloorMillis(old.getSessionFloorMillis());
        for (var command : request.getCommandsList()) {
            open.addCommandsBuilder()
                    .setTable(settings)
                    .addCommandsBuilder()
                    .addAllArguments(command.getArgumentsList());
        }
        return CompletableFuture.allOf(load.partitions().stream()
                .map(partition -> calls.open(
                                partition.id(),
                                (endsOthers ? open.setAlive(holdersIn(partition.slots(), old)) : open).build())
                        .toCompletableFuture())
                .toArray(CompletableFuture[]::new));
    }

    private static Holders.Builder holdersIn(SlotRange slots, Sealed old) {
        return Holders.newBuilder()
                .addAllMutexes(Iterables.filter(
                        old.getHolders().getMutexesList(), held -> slots.contains(held.getFirstSlot())))
                .addAllLeases(Iterables.filter(
                        old.getHolders().getLeasesList(), tag -> slots.contains(LeaseIds.slotOf(tag))));
    }

    /** Has a deadline of its own, because the attempt may have failed for lack of time. */
    private CompletionStage<?> abort(LoadInfo load) {
        return !load.isSwitching()
                ? completedFuture(null)
                : node.orchestrator()
                        .submit(
                                command().setAbortSwitch(load.switchEpoch()).build(),
                                node.nanos().getAsLong() + SEAL_NANOS);
    }

    private LoadCommand.Builder command() {
        return LoadCommand.newBuilder().setTable(request.getTable()).setGeneration(request.getGeneration());
    }

    private CompletionStage<?> submit(LoadCommand.Builder command) {
        return node.orchestrator().submit(command.build(), deadlineNanos);
    }
}
