package io.aitta.api.admin;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TableNames;
import io.aitta.common.Exceptions;
import io.aitta.common.NodeId;
import io.aitta.common.NumberedDatabases;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.RowRun;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.load.LoadFailure;
import io.aitta.partition.load.LoadHeartbeats;
import io.aitta.partition.load.TableLoads;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.DescribeLoadRequest;
import io.aitta.proto.v1.DescribeLoadResponse;
import io.aitta.proto.v1.DigestRowsRequest;
import io.aitta.proto.v1.DigestRowsResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.LoadProgress;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.Loads;
import io.aitta.proto.v1.TableLoad;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.reconciler.SplitPolicy;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;

/** The gRPC service for loads: see {@link TableLoads}. Each call has its own instance. Methods throw {@link ApiException}. */
record LoadService(
        AdminCommandSender commands,
        TopologyView view,
        LiveStateCollector live,
        PartitionAccess partitions,
        LimitSettings limits,
        SplitPolicy.Settings splits,
        LoadPacer pacer,
        LoadHeartbeats heartbeats,
        Call call)
        implements Loads {
    static final long HEARTBEAT_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** How long a heartbeat is repeated while no orchestrator responds. */
    static final long HEARTBEAT_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

    @Override
    public CompletionStage<TableLoad> beginLoad(BeginLoadRequest request) {
        var command = LoadCommand.newBuilder().setTable(request.getTable()).setBegin(request);
        commands.check(command.build());
        TableService.checkValueLimit(request.getDefinition().getOptions(), limits);
        return live.diskCapacity(call.deadlineNanos())
                .thenCompose(disks -> {
                    disks.availableBytes()
                            .forEach((node, bytes) ->
                                    command.putAvailableBytes(node.value(), bytes - stillToLoad(node, disks)));
                    if (request.getMode() == LoadMode.LOAD_MODE_MERGE) {
                        long bytes = view.current().partitionsOf(request.getTable()).stream()
                                .mapToLong(partition -> disks.bytesOf(partition.id()))
                                .sum();
                        requireLastingMerge(request, bytes);
                        command.getBeginBuilder().setEstimatedBytes(bytes);
                    }
                    return commands.send(command.build(), call);
                })
                .thenApply(done -> {
                    Topology now = view.current();
                    if (now.epoch().value() < done.epoch()) {
                        throw ApiException.outcomeUnknown("this node does not know the load yet", call.isExpired());
                    }
                    return now.load(request.getTable())
                            .filter(load -> load.generation() <= done.epoch())
                            .map(LoadService::messageOf)
                            .orElseThrow(() -> ApiException.of(
                                    ErrorReason.LOAD_CONFLICT,
                                    "another command has ended the load of table '" + request.getTable() + "'"));
                });
    }

    /** A merge that has begun may always be resumed. */
    private void requireLastingMerge(BeginLoadRequest request, long bytes) {
        Topology now = view.current();
        now.table(request.getTable())
                .filter(table -> now.load(table.name()).isEmpty())
                .flatMap(table -> SplitPolicy.mergeObjection(splits, table, bytes, request.getPartitions()))
                .ifPresent(objection -> {
                    throw ApiException.inField(ErrorReason.BAD_PARTITIONS, "partitions", objection);
                });
    }

    /** The disk space that the unfinished loads are going to take on a node. */
    private long stillToLoad(NodeId node, DiskCapacity disks) {
        long bytes = 0;
        for (LoadInfo load : view.current().loads()) {
            long each = load.message().getEstimatedBytes() / load.partitions().size();
            bytes += load.partitions().stream()
                    .filter(partition -> partition.isHeldBy(node))
                    .mapToLong(partition -> Math.max(0, each - disks.bytesOf(partition.id())))
                    .sum();
        }
        return bytes;
    }

    private static TableLoad messageOf(LoadInfo load) {
        return load.message().toBuilder()
                .addAllPartitions(
                        load.partitions().stream().map(PartitionInfo::message).toList())
                .setVersion(load.version())
                .build();
    }

    @Override
    public CompletionStage<DescribeLoadResponse> describeLoad(DescribeLoadRequest request) {
        Topology now = view.current();
        if (now.epoch().value() == 0) {
            throw TableNames.notKnownYet();
        }
        commands.check(LoadCommand.newBuilder().setTable(request.getTable()).build());
        var response = DescribeLoadResponse.newBuilder().setNowMillis(partitions.latestMillis());
        now.table(request.getTable()).map(TableInfo::message).ifPresent(response::setTable);
        now.load(request.getTable()).map(LoadService::messageOf).ifPresent(response::setLoad);
        int ofTable = response.getTable().getOptions().getMaxValueBytes();
        response.getLimitsBuilder()
                .setBitmapBytes(ofTable)
                .setKeyBytes(limits.maxKeyBytes())
                .setValueBytes(ofTable > 0 ? Math.min(ofTable, limits.valueBytes()) : limits.valueBytes())
                .setNameBytes(limits.nameBytes())
                .setRequestBytes(limits.requestBytes());
        return completedFuture(response.build());
    }

    @Override
    public CompletionStage<LoadProgress> appendRun(AppendRunRequest request) {
        // The run is compressed, and has about the target size before that, unless it is the last one.
        int sentBytes = request.getRun().size();
        int bytes = request.getIsLast() || sentBytes == 0 ? sentBytes : Math.max(sentBytes, RowRun.TARGET_BYTES);
        return write(
                request.getTable(),
                request.getGeneration(),
                bytes,
                () -> serve(loads -> loads.append(request, call.deadlineNanos(), more -> expand(sentBytes, more))));
    }

    /** Gives a compressed run the limits that its message would have without compression. */
    private void expand(int sentBytes, long moreBytes) {
        if (sentBytes + moreBytes
                > Math.max(RowRun.MAX_COMPRESSED_RUN_BYTES, limits.requestBytes() + SizeLimits.MESSAGE)) {
            throw ApiException.of(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "a run expands to " + (sentBytes + moreBytes) + " bytes, which is more than the "
                            + limits.requestBytes() + " of aitta.limits.request-bytes; raise that limit");
        }
        call.memory().admit(moreBytes);
    }

    @Override
    public CompletionStage<LoadProgress> copyRuns(LoadRequest request) {
        var sizes = pacer.isLimited() ? new TableLoads.Sizes(RowRun.TARGET_BYTES, 1) : TableLoads.Sizes.DEFAULT;
        return write(
                request.getTable(),
                request.getGeneration(),
                RowRun.TARGET_BYTES,
                () -> serve(sizes, loads -> loads.copy(request, call.deadlineNanos())));
    }

    private CompletionStage<LoadProgress> write(
            String table, long generation, int bytes, Supplier<CompletionStage<LoadProgress>> runs) {
        return heartbeats.around(
                table,
                generation,
                () -> pacer.pace(bytes, call.deadlineNanos(), () -> unlessDiskIsFull(table, runs.get())));
    }

    /** A replica whose disk has run out fails, and cannot say why. The caller must cancel the load instead of retrying. */
    private CompletionStage<LoadProgress> unlessDiskIsFull(String table, CompletionStage<LoadProgress> run) {
        return run.exceptionallyCompose(failure -> {
            ApiException error = ApiException.of(failure);
            if (error.reason() != ErrorReason.NO_PRIMARY && error.reason() != ErrorReason.NO_QUORUM) {
                throw error;
            }
            return live.diskCapacity(call.deadlineNanos()).handle((disks, unknown) -> {
                throw unknown != null
                        ? error
                        : disks.availableBytes().keySet().stream()
                                .filter(node -> disks.isFull(node) && holds(node, table))
                                .findAny()
                                .map(node ->
                                        ApiException.of(ErrorReason.DISK_FULL, "the disk of node " + node + " is full"))
                                .orElse(error);
            });
        });
    }

    private boolean holds(NodeId node, String loadedTable) {
        return view.current().load(loadedTable).stream()
                .flatMap(load -> load.partitions().stream())
                .anyMatch(partition -> partition.isHeldBy(node));
    }

    @Override
    public CompletionStage<DigestRowsResponse> digestRows(DigestRowsRequest request) {
        return heartbeats.around(
                request.getTable(),
                request.getGeneration(),
                () -> serve(loads -> loads.digest(request, call.deadlineNanos())));
    }

    @Override
    public CompletionStage<ChangeResponse> finishLoad(FinishLoadRequest request) {
        var settings = TableSettings.newBuilder()
                .setName(request.getTable())
                .setIsDefault(request.getTable().equals(NumberedDatabases.FIRST))
                .setClusterVersion(view.current().clusterVersion())
                .setMaxKeyBytes(limits.maxKeyBytes())
                .setMaxValueBytes(limits.valueBytes())
                .setMaxNameBytes(limits.nameBytes())
                .setMaxRequestBytes(limits.requestBytes())
                .build();
        return heartbeats
                .around(
                        request.getTable(),
                        request.getGeneration(),
                        () -> serve(loads -> loads.finish(request, settings, call.deadlineNanos())
                                .thenApply(switched -> view.current().epoch().value())))
                .thenApply(epoch -> ChangeResponse.newBuilder().setEpoch(epoch).build());
    }

    @Override
    public CompletionStage<ChangeResponse> cancelLoad(LoadRequest request) {
        return commands.change(
                LoadCommand.newBuilder()
                        .setTable(request.getTable())
                        .setGeneration(request.getGeneration())
                        .setCancel(true)
                        .build(),
                call);
    }

    private <R> CompletionStage<R> serve(Function<TableLoads, CompletionStage<R>> step) {
        return serve(TableLoads.Sizes.DEFAULT, step);
    }

    private <R> CompletionStage<R> serve(TableLoads.Sizes sizes, Function<TableLoads, CompletionStage<R>> step) {
        var loads = new TableLoads(
                partitions,
                view::current,
                (command, deadlineNanos) -> commands.send(command, call, deadlineNanos),
                System::nanoTime,
                sizes);
        return completedFuture(loads).thenCompose(step).exceptionally(failure -> {
            throw failure.getCause() instanceof LoadFailure rejected
                    ? ApiException.of(rejected.reason(), Exceptions.messageOf(rejected))
                    : ApiException.of(failure);
        });
    }
}
