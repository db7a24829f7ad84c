package io.aitta.api.admin;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableNames;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.common.SlotRange;
import io.aitta.common.counts.Counts;
import io.aitta.orchestrator.SplitVeto;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.CrossPartitionReports;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.AlterTableResponse;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.CreateTableResponse;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DescribeTableResponse;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.DropTableResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.SplitEstimate;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.proto.v1.SplitTableResponse;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.reconciler.SplitAdvice;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Lists and describes tables from the topology that this node knows, and sends requested changes to the orchestrator.
 * Thread-safe.
 */
record TableService(
        AdminCommandSender commands,
        TopologyView view,
        TopologySource messages,
        LiveStateCollector live,
        PartitionAccess replicas,
        LimitSettings limits,
        SplitVeto splitVeto) {
    CompletionStage<CreateTableResponse> createTable(CreateTableRequest request, Call call) {
        checkValueLimit(request.getOptions(), limits);
        return commands.send(request, call).thenApply(done -> {
            var response = CreateTableResponse.newBuilder()
                    .setEpoch(done.epoch())
                    .setPartitionsNotReady(done.partitionsNotReady());
            tableIfKnown(messages.current(), request.getName()).ifPresent(response::setTable);
            return response.build();
        });
    }

    CompletionStage<AlterTableResponse> alterTable(AlterTableRequest request, Call call) {
        checkValueLimit(request.getOptions(), limits);
        return commands.send(request, call).thenApply(done -> {
            var response = AlterTableResponse.newBuilder().setEpoch(done.epoch());
            tableIfKnown(messages.current(), request.getName()).ifPresent(response::setTable);
            return response.build();
        });
    }

    CompletionStage<SplitTableResponse> splitTable(SplitTableRequest request, Call call) {
        commands.check(request);
        return requireNoObjection(request, call).thenCompose(none -> splitUnindexed(request, call));
    }

    private CompletionStage<SplitTableResponse> splitUnindexed(SplitTableRequest request, Call call) {
        var now = view.current();
        List<PartitionInfo> partitions = now.partitionsOf(request.getName());
        if (!request.getDryRun()) {
            return commands.send(request, call).thenApply(done -> plan(done.epoch(), partitions, request));
        }
        AdminCommandSender.dryRun(now, request, Set.of());
        var plan = plan(now.epoch().value(), partitions, request);
        return request.getCancel()
                ? CompletableFuture.completedFuture(plan)
                : estimate(now, request.getName(), plan, call)
                        .thenApply(estimate ->
                                plan.toBuilder().setEstimate(estimate).build());
    }

    /** Asks every node which of its recent requests to the table would cross the planned partitions. */
    private CompletionStage<SplitEstimate> estimate(
            io.aitta.topology.Topology now, String table, SplitTableResponse plan, Call call) {
        var query = NodeQuery.newBuilder();
        var planned = query.getCrossPartitionBuilder()
                .setTable(table)
                .setOrdersPipelines(
                        new RoutingTable(messages.current()).table(table).ordersPipelinesAcrossPartitions());
        plan.getPartitionsList().forEach(partition -> planned.addFirstSlots(partition.getFirstSlot()));
        var nodes = now.nodes().stream()
                .filter(node -> !node.lost())
                .map(NodeInfo::id)
                .toList();
        return live.ofNodes(nodes, query.build(), List.of(), call.deadlineNanos())
                .thenApply(reports -> SplitAdvice.of(
                        table,
                        CrossPartitionReports.combined(table, reports.nodes().values()),
                        now.partitionsOf(table).stream()
                                .flatMap(partition -> reports.usage().of(partition).stream())
                                .toList(),
                        nodes.stream()
                                .filter(node -> reports.node(node)
                                        .filter(NodeReport::hasCrossPartition)
                                        .isEmpty())
                                .map(NodeId::value)
                                .toList()));
    }

    private static SplitTableResponse plan(long epoch, List<PartitionInfo> partitions, SplitTableRequest request) {
        var response = SplitTableResponse.newBuilder().setEpoch(epoch);
        for (SlotRange slots : SplitPoints.plan(partitions, request.getPartitions())) {
            partitions.stream()
                    .filter(source -> source.slots().contains(slots))
                    .forEach(source -> response.addPartitionsBuilder()
                            .setFirstSlot(slots.first())
                            .setLastSlot(slots.last())
                            .setSource(source.id().partition()));
        }
        return response.build();
    }

    static void checkValueLimit(TableOptions options, LimitSettings limits) {
        if (Integer.compareUnsigned(options.getMaxValueBytes(), limits.valueBytes()) > 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION,
                    "options.max_value_bytes",
                    Integer.toUnsignedString(options.getMaxValueBytes())
                            + " bytes are more than aitta.limits.value-bytes = " + limits.valueBytes());
        }
    }

    CompletionStage<DropTableResponse> dropTable(DropTableRequest request, Call call) {
        return new TableDropper(commands, live, replicas, request, call).run();
    }

    CompletionStage<ListTablesResponse> listTables(ListTablesRequest request) {
        // The loads are read first, so that a generation which switches meanwhile is not missing from both lists.
        var loads = view.current().loads().stream()
                .map(load -> load.table().message())
                .toList();
        Topology now = messages.current();
        return CompletableFuture.completedFuture(ListTablesResponse.newBuilder()
                .setEpoch(now.getEpoch())
                .addAllTables(now.getTablesList())
                .addAllLoads(loads)
                .setCounts(Counts.of(now))
                .build());
    }

    CompletionStage<DescribeTableResponse> describeTable(DescribeTableRequest request) {
        Topology now = messages.current();
        Table table = table(now, request.getName());
        var partitions = partitions(now, request.getName());
        return CompletableFuture.completedFuture(DescribeTableResponse.newBuilder()
                .setEpoch(now.getEpoch())
                .setTable(table)
                .addAllPartitions(partitions)
                .setCounts(Counts.of(now.getNodesList(), List.of(table), partitions))
                .build());
    }

    /** @throws ApiException if there is no such table */
    static Table table(Topology topology, String name) {
        return tableIfKnown(topology, name).orElseThrow(() -> TableNames.unknown(name, topology));
    }

    private static Optional<Table> tableIfKnown(Topology topology, String name) {
        return topology.getTablesList().stream()
                .filter(table -> table.getName().equals(name))
                .findFirst();
    }

    static List<Partition> partitions(Topology topology, String table) {
        return topology.getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals(table))
                .toList();
    }

    /** This only gives the operator an error at once. If the check misses an objection, the orchestrator holds the split back. */
    private CompletionStage<Void> requireNoObjection(SplitTableRequest request, Call call) {
        var topology = view.current();
        var partitions = topology.partitionsOf(request.getName());
        if (partitions.size() != 1 || request.getCancel() || request.getPartitions() < 2) {
            return CompletableFuture.completedFuture(null);
        }
        return splitVeto
                .objection(partitions.get(0).id(), topology, call.deadlineNanos() - call.remainingNanos() / 2)
                .thenAccept(objection -> objection.ifPresent(why -> {
                    throw ApiException.of(ErrorReason.BAD_PARTITIONS, why);
                }));
    }
}
