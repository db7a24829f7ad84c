package io.aitta.api.admin;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.common.Exceptions;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.load.LoadFailure;
import io.aitta.partition.load.TableLoads;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.RunningBackup;
import io.aitta.proto.v1.AnnounceBackupRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.DropTableResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.topology.LoadInfo;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * Drops one table. A drop deletes the table's binlogs, so the {@link RunningBackups} must have shipped them first:
 *
 * <ol>
 *   <li>Begin a load, and seal the table against writes as a merge does. If this node dies, the orchestrator cancels the load.
 *   <li>Begin the load's switch, which is never committed. Its topology epoch comes after the table's last write.
 *   <li>Wait until each backup has shipped everything before that epoch, or has stopped or fallen silent.
 *   <li>If the table has had locks, seal it against all requests, and learn which are held: see {@link io.aitta.topology.LockPauses}.
 *   <li>Drop the table, which ends the load.
 * </ol>
 *
 * <p>If a step fails or the deadline is near, the load is cancelled, and the table is as it was. Without a running backup or locks, only
 * the last step is taken. If only the locks need the seals, and those fail, all locks of the table's name are paused instead. Each call has its own instance.
 */
final class TableDropper {
    /** The {@code source} of the load. A repeated drop resumes the load of an interrupted one. */
    private static final String SOURCE = "aitta table drop";

    private static final long POLL_MILLIS = 200;

    /** The part of the call's time that is left for the drop itself, or for the cancellation. */
    private static final int RESERVED_FRACTION = 8;

    private final AdminCommandSender commands;
    private final TopologyView view;
    private final LiveStateCollector live;
    private final PartitionAccess partitions;
    private final DropTableRequest request;
    private final Call call;
    private final String table;
    private final long waitUntilNanos;
    private final RunningBackups backups = new RunningBackups(System::nanoTime);

    /** The locations of the backups that should have the table, and are not known to have all its writes. */
    private final Set<String> lacking = new TreeSet<>();

    TableDropper(
            AdminCommandSender commands,
            LiveStateCollector live,
            PartitionAccess partitions,
            DropTableRequest request,
            Call call) {
        this.commands = commands;
        this.view = commands.view();
        this.live = live;
        this.partitions = partitions;
        this.request = request;
        this.call = call;
        this.table = request.getName();
        this.waitUntilNanos = call.deadlineNanos() - (call.deadlineNanos() - System.nanoTime()) / RESERVED_FRACTION;
    }

    static boolean isDrop(LoadInfo load) {
        return load.isMerge() && load.source().equals(SOURCE);
    }

    CompletionStage<DropTableResponse> run() {
        commands.check(request);
        if (request.getForce()) {
            return drop();
        }
        view.current()
                .lastBackup()
                .filter(RecordBackupRequest::getContinuous)
                .ifPresent(last -> lacking.add(last.getLocation()));
        return followers().thenCompose(running -> {
            if (!running.isEmpty()) {
                return dropWhenShipped(running);
            }
            return hasHadLocks()
                            && view.current()
                                    .load(table)
                                    .filter(load -> !isDrop(load))
                                    .isEmpty()
                    ? dropWhenShipped(running).exceptionallyCompose(unsealed -> drop())
                    : drop();
        });
    }

    private boolean hasHadLocks() {
        return view.current().lockPauses().longestMillis(table) > 0;
    }

    private CompletionStage<DropTableResponse> drop() {
        return drop(request);
    }

    private CompletionStage<DropTableResponse> drop(Message command) {
        return commands.send(command, call).thenApply(done -> {
            var response = DropTableResponse.newBuilder().setEpoch(done.epoch());
            lacking.forEach(location -> response.addWarnings("the continuous backup in " + location
                    + " is not running, so it lacks the table's writes since it has stopped"));
            return response.build();
        });
    }

    /** Asks all nodes for the running backups of the table. */
    private CompletionStage<List<AnnounceBackupRequest>> followers() {
        return live.ofNodes(live.health().up(), NodeQuery.getDefaultInstance(), List.of(), call.deadlineNanos())
                .thenApply(reports -> {
                    reports.nodes().values().stream()
                            .flatMap(report -> report.getBackup().getRunningList().stream())
                            .forEach(backup -> backups.add(backup.getAnnouncement(), backup.getAgeNanos()));
                    return backups.list().stream()
                            .map(RunningBackup::getAnnouncement)
                            .filter(backup -> !backup.getStopping() && RunningBackups.follows(backup, table))
                            .toList();
                });
    }

    private CompletionStage<DropTableResponse> dropWhenShipped(List<AnnounceBackupRequest> running) {
        running.forEach(backup -> lacking.add(backup.getLocation()));
        var topology = view.current();
        // The orchestrator rejects a table that does not exist, or that this node does not know yet.
        long createdEpoch =
                topology.table(table).map(found -> found.createdEpoch().value()).orElse(0L);
        topology.load(table).filter(load -> !isDrop(load)).ifPresent(load -> {
            throw notDropped("its unfinished " + load.message().getDescription()
                    + " keeps it from being paused for the continuous backup. Finish or cancel that, and try again");
        });
        var begin = BeginLoadRequest.newBuilder()
                .setTable(table)
                .setMode(LoadMode.LOAD_MODE_MERGE)
                .setSource(SOURCE)
                .setDescription(running.isEmpty() ? "drop" : "drop, which waits for the continuous backup")
                .setReplacesEpoch(createdEpoch);
        return commands.send(
                        LoadCommand.newBuilder().setTable(table).setBegin(begin).build(), call)
                .thenCompose(this::loadAfter)
                .thenCompose(load -> seal(load)
                        .thenCompose(paused ->
                                commands.send(command(load).setBeginSwitch(true).build(), call))
                        .thenCompose(switching -> awaitShipped(load, switching.epoch())
                                .thenCompose(shipped -> dropSealed(load, switching.epoch())))
                        .exceptionallyCompose(failure -> cancel(load, failure)));
    }

    private CompletionStage<DropTableResponse> dropSealed(LoadInfo load, long switchEpoch) {
        return hasHadLocks()
                ? TableLoads.sealForDrop(partitions, view.current(), load, switchEpoch, waitUntilNanos)
                        .thenCompose(this::drop)
                : drop();
    }

    private CompletionStage<LoadInfo> loadAfter(OrchestratorReply.Done begun) {
        return view.first(topology -> topology.epoch().value() >= begun.epoch())
                .orTimeout(waitUntilNanos - System.nanoTime(), TimeUnit.NANOSECONDS)
                .handle((topology, timeout) -> view.current()
                        .load(table)
                        .filter(TableDropper::isDrop)
                        .orElseThrow(() -> notDropped("its pause for the continuous backup has not begun. Try again")));
    }

    private LoadCommand.Builder command(LoadInfo load) {
        return LoadCommand.newBuilder().setTable(table).setGeneration(load.generation());
    }

    private CompletionStage<?> seal(LoadInfo load) {
        return TableLoads.sealWrites(partitions, view.current(), load, waitUntilNanos)
                .exceptionally(failure -> {
                    throw failure.getCause() instanceof LoadFailure rejected
                            ? notDropped("its writes cannot be paused for the continuous backup: "
                                    + Exceptions.messageOf(rejected)
                                    + ". Try again when 'aitta check' finds it available")
                            : ApiException.of(failure);
                });
    }

    private CompletionStage<Void> awaitShipped(LoadInfo load, long epoch) {
        return followers().thenCompose(running -> {
            if (view.current()
                    .load(table)
                    .filter(now -> now.generation() == load.generation())
                    .isEmpty()) {
                throw view.current().table(table).isEmpty()
                        ? ApiException.of(
                                ErrorReason.TABLE_NOT_FOUND, "another command has dropped table '" + table + "'")
                        : notDropped("its pause for the continuous backup was cancelled. Try again");
            }
            var behind = new TreeSet<String>();
            for (var backup : running) {
                if (backup.getShippedEpoch() >= epoch && !backup.getBehindList().contains(table)) {
                    lacking.remove(backup.getLocation());
                } else {
                    behind.add(backup.getLocation());
                }
            }
            if (behind.isEmpty()) {
                return completedFuture(null);
            }
            if (System.nanoTime() - waitUntilNanos >= 0) {
                throw notDropped("the continuous backup in " + String.join(" and in ", behind)
                        + " does not have its last writes yet. Try again when that backup has caught up, or has been"
                        + " silent for " + RunningBackups.MAX_SILENCE.toSeconds() + " s");
            }
            var heartbeat = command(load).setHeartbeat(LoadCommand.Heartbeat.getDefaultInstance());
            // If a heartbeat fails, the next poll sends another, or finds the load cancelled.
            var _ = commands.orchestrator()
                    .apply(heartbeat.build(), System.nanoTime() + LoadService.HEARTBEAT_TIMEOUT_NANOS);
            return CompletableFuture.runAsync(
                            () -> {}, CompletableFuture.delayedExecutor(POLL_MILLIS, TimeUnit.MILLISECONDS))
                    .thenCompose(paused -> awaitShipped(load, epoch));
        });
    }

    /** Ends the pause, and fails with {@code failure}. If the cancellation fails too, the orchestrator ends the pause later. */
    private CompletionStage<DropTableResponse> cancel(LoadInfo load, Throwable failure) {
        return commands.orchestrator()
                .apply(command(load).setCancel(true).build(), System.nanoTime() + LoadService.HEARTBEAT_TIMEOUT_NANOS)
                .thenCompose(reply -> CompletableFuture.failedFuture(failure));
    }

    private ApiException notDropped(String why) {
        return ApiException.of(
                ErrorReason.BACKUP_BEHIND,
                "table '" + table + "' was not dropped, because " + why
                        + ". With --force, it is dropped although the backup may lack writes");
    }
}
