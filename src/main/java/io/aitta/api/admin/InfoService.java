package io.aitta.api.admin;

import com.google.common.collect.Maps;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.common.counts.Counts;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.CrossPartitionReports;
import io.aitta.platform.metrics.EventLog;
import io.aitta.platform.metrics.SlowRequest;
import io.aitta.platform.metrics.TopLists;
import io.aitta.proto.record.v1.CrossPartitionQuery;
import io.aitta.proto.record.v1.LoadReport;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.GetInfoResponse;
import io.aitta.proto.v1.GetSlowLogRequest;
import io.aitta.proto.v1.GetSlowLogResponse;
import io.aitta.proto.v1.GetTopRequest;
import io.aitta.proto.v1.GetTopResponse;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.TopOrder;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Reports traffic, latency and capacity, from the topology and from the reports of all nodes. Thread-safe.
 *
 * @param slowThreshold requests that take at least this long count as slow
 */
record InfoService(
        TopologyView view,
        TopologySource messages,
        LiveStateCollector live,
        Supplier<Duration> slowThreshold,
        LongSupplier nowMillis) {
    private static final int DEFAULT_SLOW_LIMIT = 100;
    private static final int DEFAULT_TOP_LIMIT = 10;

    /** The maximum number of slow requests that a client may ask for. This many fit into one message between nodes. */
    private static final int MAX_SLOW = 1_000;

    CompletionStage<GetInfoResponse> getInfo(GetInfoRequest request, Call call) {
        checkNames(request.getTable(), request.getNode());
        if (request.getHistory() && !request.getTable().isEmpty()) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION, "history", "the history covers all tables together; leave out the table");
        }
        Topology topology = view.current();
        var nodes = nodes(request.getNode());
        List<PartitionInfo> wanted =
                request.getTable().isEmpty() ? topology.partitions() : topology.groupsOf(request.getTable());
        var query = NodeQuery.newBuilder()
                .setLoad(true)
                .setCrossPartition(CrossPartitionQuery.newBuilder().setTable(request.getTable()))
                .setHistory(request.getHistory())
                .setEvents(request.getEvents())
                .build();
        // Ask every node, because only the primary knows the lag of its secondaries.
        return live.ofNodesWithLags(ids(nodes("")), query, wanted, call.deadlineNanos())
                .thenApply(reports -> {
                    var loads = new HashMap<NodeId, LoadReport>();
                    ids(nodes).forEach(node -> reports.node(node).ifPresent(own -> loads.put(node, own.getLoad())));
                    var reported = Maps.filterKeys(reports.nodes(), loads::containsKey);
                    var report =
                            new InfoReport(request.getTable(), LivePartition.all(topology, wanted, reports), loads);
                    var counts = Counts.of(nodes(""), report.partitions());
                    var response = GetInfoResponse.newBuilder()
                            .setEpoch(topology.epoch().value())
                            .setClusterVersion(topology.knownClusterVersion())
                            .setWallTimeMillis(nowMillis.getAsLong())
                            .setTraffic(report.traffic())
                            .setCounts(counts);
                    topology.lastBackup().ifPresent(response::setLastBackup);
                    MinorityView.of(
                                    topology,
                                    node -> reports.node(node).isPresent()
                                            || live.health().hasHungDisk(node))
                            .ifPresent(minority -> response.setMinorityWarning(minority.warning()));
                    messages.current().getTablesList().stream()
                            .filter(table -> request.getTable().isEmpty()
                                    || request.getTable().equals(table.getName()))
                            .forEach(table -> {
                                var status = response.addTablesBuilder().mergeFrom(report.table(table, counts));
                                if (table.hasCoordinator()) {
                                    status.setCrossPartition(
                                            CrossPartitionReports.combined(table.getName(), reported.values()));
                                }
                            });
                    for (var node : nodes) {
                        var status = response.addNodesBuilder().mergeFrom(report.node(node));
                        Optional.ofNullable(reports.usage().nodes().get(new NodeId(node.getId())))
                                .ifPresent(usage ->
                                        status.setLoadShare(usage.loadShare()).setBytesShare(usage.bytesShare()));
                    }
                    if (request.getHistory()) {
                        response.addAllHistory(
                                InfoReport.history(Maps.transformValues(reported, NodeReport::getHistoryList)));
                    }
                    response.addAllEvents(EventLog.combined(
                            reports.nodes().values().stream().flatMap(own -> own.getEventsList().stream())));
                    return response.build();
                });
    }

    /**
     * @throws ApiException if the table or the node does not exist. An empty name means all tables or all nodes, and is
     *     always valid
     */
    private void checkNames(String table, String node) {
        var now = messages.current();
        if (!table.isEmpty()) {
            TableService.table(now, table);
        }
        if (nodes(node).isEmpty() && !node.isEmpty()) {
            throw NodeService.noSuchNode(now, node);
        }
    }

    /** @param wanted the id of one node; empty for all nodes */
    private List<Node> nodes(String wanted) {
        return messages.current().getNodesList().stream()
                .filter(node -> wanted.isEmpty() || node.getId().equals(wanted))
                .toList();
    }

    private static List<NodeId> ids(List<Node> nodes) {
        return nodes.stream().map(node -> new NodeId(node.getId())).toList();
    }

    CompletionStage<GetTopResponse> getTop(GetTopRequest request, Call call) {
        checkNames(request.getTable(), request.getNode());
        if (Integer.compareUnsigned(request.getLimit(), TopLists.MAX_ENTRIES) > 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION,
                    "limit",
                    Integer.toUnsignedString(request.getLimit()) + " entries are more than the maximum, "
                            + TopLists.MAX_ENTRIES);
        } else if (request.getOrder() == TopOrder.UNRECOGNIZED) {
            throw ApiException.inField(ErrorReason.BAD_OPTION, "order", "give one of the values of TopOrder");
        }
        var nodes = ids(nodes(request.getNode()));
        var query = NodeQuery.newBuilder().setTop(request).build();
        return live.ofNodes(nodes, query, List.of(), call.deadlineNanos()).thenApply(reports -> {
            var reported = Maps.filterValues(reports.nodes(), NodeReport::hasTop);
            var response = TopLists.sum(
                    reported.values().stream().map(NodeReport::getTop).toList(),
                    request.getOrder(),
                    request.getLimit() == 0 ? DEFAULT_TOP_LIMIT : request.getLimit());
            nodes.stream()
                    .filter(node -> !reported.containsKey(node))
                    .forEach(node -> response.addSilentNodes(node.value()));
            return response.build();
        });
    }

    CompletionStage<GetSlowLogResponse> getSlowLog(GetSlowLogRequest request, Call call) {
        checkNames(request.getTable(), request.getNode());
        if (Integer.compareUnsigned(request.getLimit(), MAX_SLOW) > 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION,
                    "limit",
                    Integer.toUnsignedString(request.getLimit()) + " slow requests are more than the maximum, "
                            + MAX_SLOW);
        }
        int most = request.getLimit() == 0 ? DEFAULT_SLOW_LIMIT : request.getLimit();
        var nodes = ids(nodes(request.getNode()));
        var query = NodeQuery.newBuilder()
                .setSlowLog(request.toBuilder().setLimit(most))
                .setCrossPartition(CrossPartitionQuery.newBuilder().setTable(request.getTable()))
                .build();
        return live.ofNodes(nodes, query, List.of(), call.deadlineNanos()).thenApply(reports -> {
            var response = GetSlowLogResponse.newBuilder()
                    .setThresholdMillis(SlowRequest.millis(slowThreshold.get().toNanos()));
            reports.nodes().values().stream()
                    .flatMap(report -> report.getSlowRequestsList().stream())
                    .sorted(Comparator.comparingLong(slow -> -slow.getWallTimeMillis()))
                    .limit(most)
                    .forEach(response::addRequests);
            for (var table : view.current().tables()) {
                var traffic = CrossPartitionReports.combined(
                        table.name(), reports.nodes().values());
                if (traffic.getCrossing() > 0) {
                    response.putCrossPartition(table.name(), traffic);
                }
            }
            nodes.stream()
                    .filter(node -> reports.node(node).isEmpty())
                    .forEach(node -> response.addSilentNodes(node.value()));
            return response.build();
        });
    }
}
