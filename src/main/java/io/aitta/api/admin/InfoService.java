package io.aitta.api.admin;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TextSanitizer;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.metrics.SlowRequest;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.NodeAgents;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.GetInfoResponse;
import io.aitta.proto.v1.GetSlowLogRequest;
import io.aitta.proto.v1.GetSlowLogResponse;
import io.aitta.proto.v1.HotKey;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.WriteStages;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.PartitionUsage;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;

/**
 * Reports load, latency and capacity, from the topology and from the reports of all nodes. Thread-safe.
 *
 * @param slowThreshold requests that take at least this long count as slow
 */
record InfoService(TopologyView view, TopologySource messages, LiveStateCollector live, Duration slowThreshold) {
    private static final int DEFAULT_SLOW_LIMIT = 100;

    CompletionStage<GetInfoResponse> getInfo(GetInfoRequest request, Call call) {
        checkNames(request.getTable(), request.getNode());
        long deadlineNanos = call.deadlineNanos();
        Topology topology = view.current();
        var nodes = nodes(request.getNode());
        var statistics = live.ask(ids(nodes), deadlineNanos, live.agents()::statistics);
        // Ask every node, because only the primary knows the lag of its secondaries.
        return live.ofAll(ids(nodes("")), deadlineNanos).thenCombine(statistics, (reports, load) -> {
            List<PartitionInfo> wanted =
                    request.getTable().isEmpty() ? topology.partitions() : topology.partitionsOf(request.getTable());
            var report = new InfoReport(request.getTable(), LivePartition.all(topology, wanted, reports), load);
            var response = GetInfoResponse.newBuilder()
                    .setEpoch(topology.epoch().value())
                    .setWallTimeMillis(System.currentTimeMillis())
                    .setTraffic(report.traffic());
            MinorityView.of(
                            topology,
                            node -> reports.node(node).isPresent()
                                    || live.health().hasHungDisk(node))
                    .ifPresent(minority -> response.setMinorityWarning(minority.warning()));
            messages.current().getTablesList().stream()
                    .filter(table ->
                            request.getTable().isEmpty() || request.getTable().equals(table.getName()))
                    .forEach(table -> response.addTables(report.table(table)));
            nodes.forEach(node -> response.addNodes(report.node(node, reports.node(new NodeId(node.getId())))));
            return response.build();
        });
    }

    /** @throws ApiException if there is no such table or node; an empty name stands for all */
    private void checkNames(String table, String node) {
        var now = messages.current();
        if (!table.isEmpty()) {
            AdminValidator.table(now, table);
        }
        if (nodes(node).isEmpty() && !node.isEmpty()) {
            throw AdminValidator.noSuchNode(now, "node", node);
        }
    }

    /** @param wanted empty: all */
    private List<Node> nodes(String wanted) {
        return messages.current().getNodesList().stream()
                .filter(node -> wanted.isEmpty() || node.getId().equals(wanted))
                .toList();
    }

    private static List<NodeId> ids(List<Node> nodes) {
        return nodes.stream().map(node -> new NodeId(node.getId())).toList();
    }

    CompletionStage<GetSlowLogResponse> getSlowLog(GetSlowLogRequest request, Call call) {
        checkNames(request.getTable(), request.getNode());
        if (Integer.compareUnsigned(request.getLimit(), NodeAgents.MAX_SLOW) > 0) {
            throw AdminValidator.badOption(
                    "limit",
                    Integer.toUnsignedString(request.getLimit()) + " slow requests are more than the maximum, "
                            + NodeAgents.MAX_SLOW);
        }
        int most = request.getLimit() == 0 ? DEFAULT_SLOW_LIMIT : request.getLimit();
        var nodes = ids(nodes(request.getNode()));
        var asked = live.ask(nodes, call.deadlineNanos(), (node, limit) -> live.agents()
                .slow(node, request.getTable(), most, limit));
        return asked.thenCombine(live.usage(nodes, call.deadlineNanos()), (responses, usage) -> {
            var all = new ArrayList<io.aitta.proto.v1.SlowRequest>();
            responses.forEach((node, requests) -> requests.forEach(slow -> all.add(encoded(node, slow))));
            var response = GetSlowLogResponse.newBuilder().setThresholdMillis(millis(slowThreshold.toNanos()));
            all.stream()
                    .sorted(Comparator.comparingLong(io.aitta.proto.v1.SlowRequest::getWallTimeMillis)
                            .reversed())
                    .limit(most)
                    .forEach(response::addRequests);
            new TreeMap<>(usage.partitions()).forEach((id, partition) -> partition
                    .hot()
                    .filter(hot ->
                            request.getTable().isEmpty() || request.getTable().equals(id.table()))
                    .ifPresent(hot -> response.addHotKeys(encoded(id, hot))));
            nodes.stream()
                    .filter(node -> !responses.containsKey(node))
                    .forEach(node -> response.addSilentNodes(node.value()));
            return response.build();
        });
    }

    private static io.aitta.proto.v1.SlowRequest encoded(NodeId node, SlowRequest slow) {
        var message = io.aitta.proto.v1.SlowRequest.newBuilder()
                .setWallTimeMillis(slow.wallMillis())
                .setNode(node.value())
                .setOperation(slow.operation())
                .setTable(slow.table())
                .setKey(slow.key())
                .setMillis(millis(slow.nanos()))
                .setOutcome(slow.outcome())
                .setRequestId(slow.requestId())
                .setTraceId(slow.traceId());
        if (slow.partition() >= 0) {
            message.setPartition(slow.partition());
        }
        if (slow.stages() != null) {
            message.setStages(WriteStages.newBuilder()
                    .setQueueMillis(millis(slow.stages().queueNanos()))
                    .setJournalMillis(millis(slow.stages().journalNanos()))
                    .setReplicationMillis(millis(slow.stages().replicationNanos()))
                    .setApplyMillis(millis(slow.stages().applyNanos())));
        }
        return message.build();
    }

    private static HotKey.Builder encoded(PartitionId id, PartitionUsage.HotSlot hot) {
        return HotKey.newBuilder()
                .setTable(id.table())
                .setPartition(id.partition())
                .setSlot(hot.slot())
                .setKey(TextSanitizer.escaped(hot.key()))
                .setPercent(hot.percent());
    }

    private static double millis(long nanos) {
        return Math.round(nanos / 1e3) / 1e3;
    }
}
