package io.aitta.partition.replica;

import static io.aitta.partition.replica.ShellOrchestrator.TABLE;
import static io.aitta.sim.World.MILLI;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.common.base.Throwables;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowRun;
import io.aitta.partition.load.LoadFailure;
import io.aitta.partition.replica.ShellLoads.Situation;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.DigestRowsRequest;
import io.aitta.proto.v1.DigestRowsResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ErrorsProto;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.RowTotals;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.PartitionInfo;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * One command that loads the table. It sends the requests of {@code TableLoader}, which has threads and so cannot run in virtual
 * time. Each request goes to any node, and the command may be killed after any of them.
 */
final class ShellLoadTool {

    /** The rejections that may end a command. Any other one must be retryable, or a passing fault would end a load of hours. */
    private static final Set<ErrorReason> FINAL =
            Set.of(ErrorReason.LOAD_CONFLICT, ErrorReason.TABLE_NOT_EMPTY, ErrorReason.DISK_FULL);

    private final ShellLoads loads;
    private final ShellWorld world;
    private final Map<Integer, RowTotals> expected = new HashMap<>();

    /** The longest time between two requests. Slow loads meet checkpoints and snapshots. */
    private long pauseNanos;

    /** The time by which the command leaves out expired keys; 0 unless that bug is planted. */
    private long judgedAtMillis;

    Runnable beforeSwitch = () -> {};

    private LoadInfo load;
    private boolean isVerified;
    private boolean hasEnded;
    private boolean isSuspended;

    ShellLoadTool(ShellLoads loads) {
        this.loads = loads;
        this.world = loads.world;
        pauseNanos = (loads.planted == LoadBug.NONE && loads.happens(5) ? 100 : 2) * MILLI;
    }

    boolean hasEnded() {
        return hasEnded;
    }

    boolean isVerified() {
        return isVerified;
    }

    void kill() {
        hasEnded = true;
    }

    /** A suspended command sends no request, so the cluster cannot tell it from a dead one. */
    void setSuspended(boolean suspended) {
        isSuspended = suspended;
    }

    void slowDown(long maxPauseNanos) {
        pauseNanos = maxPauseNanos;
    }

    boolean hasSwitched() {
        return load != null && loads.model.hasSwitchedTo(load.generation());
    }

    /** @param cancels whether the command cancels the load instead of finishing it */
    ShellLoadTool run(BeginLoadRequest request, boolean cancels) {
        loads.watch(call(node -> node.begin(request))
                .thenCompose(begun -> {
                    load = begun;
                    if (loads.planted == LoadBug.LOAD_JUDGES_EXPIRY) {
                        judgedAtMillis =
                                world.nowMillis() + world.clocks.errorMillisOf(world.pick(List.copyOf(world.nodes())));
                    }
                    return load.isMerge() ? copy() : forAll(load.partitions(), this::fill);
                })
                .thenCompose(filled -> forAll(load.partitions(), this::verify))
                .thenCompose(verified -> cancels ? cancel() : finish())
                .thenRun(() -> hasEnded = true));
        return this;
    }

    private static <T> CompletionStage<Void> forAll(List<T> items, Function<T, CompletionStage<?>> step) {
        return CompletableFuture.allOf(items.stream()
                .map(item -> step.apply(item).toCompletableFuture())
                .toArray(CompletableFuture[]::new));
    }

    private CompletionStage<Void> copy() {
        var request = LoadRequest.newBuilder()
                .setTable(TABLE)
                .setGeneration(load.generation())
                .build();
        return call(node -> node.steps().copy(request, node.deadline())).thenCompose(progress -> {
            expected.put(0, progress.getTotals());
            return progress.getIsComplete() ? completedFuture(null) : copy();
        });
    }

    private CompletionStage<Void> fill(PartitionInfo partition) {
        var address = AppendRunRequest.newBuilder()
                .setTable(TABLE)
                .setGeneration(load.generation())
                .setPartition(partition.id().partition())
                .build();
        var rows = rowsOf(partition.slots());
        expected.put(address.getPartition(), totalsOf(rows));
        return append(address, rows);
    }

    /** Unlike the real command, this one continues if another is ahead, so that the two keep competing. */
    private CompletionStage<Void> append(AppendRunRequest request, List<Map.Entry<byte[], byte[]>> rows) {
        return call(node -> node.steps().append(request, node.deadline(), bytes -> {}))
                .thenCompose(progress -> {
                    int from = (int) progress.getTotals().getRows();
                    loads.model.check(
                            from >= request.getAfter().getRows()
                                    && progress.getTotals().equals(totalsOf(rows.subList(0, from))),
                            "the progress is %s after %s",
                            progress,
                            request.getAfter());
                    if (progress.getIsComplete()) {
                        return completedFuture(null);
                    }
                    if (request.getRun().isEmpty() && from > 0) {
                        loads.note(Situation.RESUMED_HALFWAY);
                    }
                    int to = Math.min(rows.size(), from + 1 + world.random.nextInt(4));
                    var run = new RowRun.Builder();
                    rows.subList(from, to).forEach(row -> run.put(row.getKey(), row.getValue()));
                    return append(
                            request.toBuilder()
                                    .setAfter(progress.getTotals())
                                    .setRun(run.build())
                                    .setIsLast(to == rows.size())
                                    .build(),
                            rows);
                });
    }

    /** Some of the keys expire during the load. No sweeper may remove them before the switch. */
    private List<Map.Entry<byte[], byte[]>> rowsOf(SlotRange slots) {
        var rows = new TreeMap<byte[], byte[]>(Arrays::compareUnsigned);
        long version = loads.planted == LoadBug.VERSIONS_START_AGAIN ? 1 : load.version();
        ShellLoadModel.valuesOf(load.table().message().getLoadSource()).forEach((key, value) -> {
            var stored = StoredValue.newBuilder()
                    .setValue(ByteString.copyFromUtf8(value))
                    .setVersion(version);
            if (!Expiry.hasPassed(loads.expiresAtMillis, judgedAtMillis)) {
                put(rows, key, stored.setExpiresAtMillis(loads.expiresAtMillis));
            }
            if (key.endsWith("0}")) {
                put(
                        rows,
                        key + "-expiring",
                        stored.setExpiresAtMillis(load.message().getStartedMillis()));
            }
        });
        return rows.entrySet().stream()
                .filter(row -> slots.contains(RowLayout.bucketOf(row.getKey()) * KeyHash.SLOTS_PER_BUCKET))
                .toList();
    }

    private static void put(Map<byte[], byte[]> rows, String key, StoredValue.Builder stored) {
        rows.put(RowLayout.value(ByteString.copyFromUtf8(key)), stored.build().toByteArray());
        if (stored.getExpiresAtMillis() != 0) {
            rows.put(
                    new RowLayout.ExpiryEntry(stored.getExpiresAtMillis(), ByteString.copyFromUtf8(key)).rowKey(),
                    new byte[0]);
        }
    }

    private static RowTotals totalsOf(List<Map.Entry<byte[], byte[]>> rows) {
        var counter = new RowCounter();
        rows.forEach(row -> counter.put(row.getKey(), row.getValue()));
        return counter.totals();
    }

    /** Waits for the digests of a majority of the voters, and of the table that a merge has copied. The others are compared if they come. */
    private CompletionStage<?> verify(PartitionInfo partition) {
        var request = DigestRowsRequest.newBuilder()
                .setTable(TABLE)
                .setGeneration(load.generation())
                .setPartition(partition.id().partition())
                .build();
        var majority = new CompletableFuture<Void>();
        var missing = new HashSet<>(partition.voters());
        for (var replica : partition.replicas()) {
            loads.watch(
                    compare(request.toBuilder().setNode(replica.node().value()).build(), RowTotals.getDefaultInstance())
                            .thenRun(() -> {
                                missing.remove(replica.node());
                                if (2 * missing.size() < partition.voters().size()) {
                                    majority.complete(null);
                                }
                            }));
        }
        return load.isMerge()
                ? compare(request, RowTotals.getDefaultInstance()).thenCompose(equal -> majority)
                : majority;
    }

    private CompletionStage<Void> compare(DigestRowsRequest request, RowTotals before) {
        return call(node -> {
                    if (isVerified) {
                        return new CompletableFuture<DigestRowsResponse>();
                    }
                    loads.onStep.accept(ShellLoadCrashes.Step.VERIFYING, node.node());
                    return node.steps().digest(request, node.deadline());
                })
                .thenCompose(page -> {
                    var totals = RowCounter.sum(before, page.getTotals());
                    if (!page.getCursor().isEmpty()) {
                        return compare(
                                request.toBuilder().setCursor(page.getCursor()).build(), totals);
                    } else if (totals.equals(expected.get(request.getPartition()))
                            || loads.planted == LoadBug.DIGESTS_ARE_IGNORED) {
                        return completedFuture(null);
                    }
                    loads.digestDiffers(request);
                    giveUp();
                    return new CompletableFuture<>();
                });
    }

    private CompletionStage<Void> finish() {
        isVerified = true;
        beforeSwitch.run();
        var request = FinishLoadRequest.newBuilder()
                .setTable(TABLE)
                .setGeneration(load.generation())
                .build();
        return call(node -> node.steps().finish(request, Commands.TABLE, node.deadline()))
                .thenRun(() ->
                        loads.model.check(hasSwitched(), "load %d has finished without a switch", load.generation()));
    }

    private CompletionStage<Void> cancel() {
        return call(node -> node.submit(ShellLoads.cancellationOf(load))).thenRun(() -> hasEnded = true);
    }

    private void giveUp() {
        loads.watch(cancel());
    }

    // ---- requests -----------------------------------------------------------------------------------------------

    /** Repeats a request until it succeeds. The stage never completes if the command ends before. */
    private <T> CompletionStage<T> call(Function<ShellLoadService, CompletionStage<T>> request) {
        var result = new CompletableFuture<T>();
        world.time.after(world.random.nextLong(pauseNanos), () -> attempt(request, result));
        return result;
    }

    private <T> void attempt(Function<ShellLoadService, CompletionStage<T>> request, CompletableFuture<T> result) {
        if (hasEnded) {
            return;
        } else if (isSuspended) {
            world.time.after(50 * MILLI, () -> attempt(request, result));
            return;
        }
        var node = world.pick(List.copyOf(world.nodes()));
        var response = new CompletableFuture<T>();
        world.time.after(
                node.isUp() ? ShellLoadService.DEADLINE : 0,
                () -> response.completeExceptionally(new LoadFailure(ErrorReason.NO_PRIMARY, "no response")));
        node.process()
                .ifPresent(process -> process.virtual.execute(() ->
                        loads.watch(completedFuture(new ShellLoadService(loads, world, node, process))
                                .thenCompose(service -> service.serve(load, () -> request.apply(service)))
                                .handle((value, failure) -> failure == null
                                        ? response.complete(value)
                                        : response.completeExceptionally(failure)))));
        loads.watch(response.handle((value, failure) -> {
            if (failure == null) {
                if (loads.happens(6)) {
                    loads.atStep(node);
                }
                hasEnded |= loads.happens(100);
                result.complete(value);
            } else if (mayPass(Throwables.getRootCause(failure))) {
                world.time.after(world.random.nextLong(30 * MILLI), () -> attempt(request, result));
            }
            return null;
        }));
    }

    /** Ends the command unless the request may be repeated. */
    private boolean mayPass(Throwable failure) {
        if (!(failure instanceof LoadFailure rejected)) {
            throw new AssertionError(failure);
        }
        var reason = rejected.reason();
        if (FINAL.contains(reason)) {
            world.trace("a command ends: %s", failure.getMessage());
            if (reason == ErrorReason.LOAD_CONFLICT) {
                loads.note(Situation.CONFLICT);
                hasEnded = true;
            } else {
                loads.note(reason == ErrorReason.DISK_FULL ? Situation.DISK_FULL : Situation.NOT_EMPTY);
                giveUp();
            }
            return false;
        }
        loads.lastRejection = reason + ": " + failure.getMessage();
        loads.model.check(
                reason.getValueDescriptor().getOptions().getExtension(ErrorsProto.retryMillis) > 0
                        || reason == ErrorReason.NODE_NOT_UP
                        || reason == ErrorReason.DEADLINE_EXCEEDED,
                "a command fails with %s",
                loads.lastRejection);
        return true;
    }
}
