package io.aitta.api.admin;

import com.google.common.collect.ArrayListMultimap;
import com.google.common.collect.ListMultimap;
import com.google.common.collect.Maps;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TextSanitizer;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.KeyTally;
import io.aitta.proto.record.v1.DiskUsageQuery;
import io.aitta.proto.record.v1.KeySample;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetDiskUsageRequest;
import io.aitta.proto.v1.GetDiskUsageResponse;
import io.aitta.proto.v1.PrefixUsage;
import io.aitta.proto.v1.TableDiskUsage;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Serves {@code aitta du}. All nodes report their sizes, and one node for each partition samples its keys. Thread-safe. */
record DiskUsageService(TopologyView view, TopologySource messages, LiveStateCollector live) {
    /** How long the nodes may take. They sample for half of this time. */
    private static final Duration TIMEOUT = Duration.ofSeconds(4);

    private static final int DEFAULT_LIMIT = 10;
    private static final int MAX_LIMIT = 100;
    private static final int MAX_PREFIX_BYTES = 1_024;
    private static final int MAX_UNSAMPLED = 100;
    private static final double MIN_SHARE = 0.01;

    /** A prefix is left out if one longer prefix has this share of it. */
    private static final double DOMINANT_SHARE = 0.95;

    CompletionStage<GetDiskUsageResponse> getDiskUsage(GetDiskUsageRequest given, Call call) {
        var request = checked(given);
        var topology = view.current();
        var nodes = topology.nodes().stream().map(NodeInfo::id).toList();
        var reachable = nodes.stream().filter(node -> !live.isDown(node)).toList();
        Set<NodeId> up = Set.copyOf(live.health().up());
        ListMultimap<NodeId, String> assigned = ArrayListMultimap.create();
        var unsampled = new TreeMap<PartitionId, String>();
        for (var partition : topology.partitions()) {
            if (isSelected(partition.id(), request.getTable())) {
                sampler(partition, up)
                        .ifPresentOrElse(
                                node -> assigned.put(node, partition.id().encoded()),
                                () -> unsampled.put(partition.id(), "no node with a replica is up"));
            }
        }
        long nanosLeft = Math.max(1, (call.deadlineNanos() - System.nanoTime()) / 8 * 7);
        var limit = Duration.ofNanos(Math.min(nanosLeft, TIMEOUT.toNanos()));
        var query = DiskUsageQuery.newBuilder()
                .setRequest(request)
                .setBudgetMillis((int) (limit.toMillis() / 2))
                .build();
        return live.agents()
                .statuses(
                        reachable,
                        node -> NodeQuery.newBuilder()
                                .setDiskUsage(query.toBuilder().addAllPartitions(assigned.get(node)))
                                .build(),
                        limit)
                .thenApply(all -> {
                    var reports = Maps.filterValues(all, NodeReport::hasDiskUsage);
                    var response = combined(List.copyOf(reports.values()), request.getLimit());
                    for (var node : nodes) {
                        addNode(node, Optional.ofNullable(reports.get(node)), assigned.get(node), response, unsampled);
                    }
                    unsampled.entrySet().stream()
                            .limit(MAX_UNSAMPLED)
                            .forEach(entry -> response.putUnsampledPartitions(
                                    entry.getKey().label(), entry.getValue()));
                    return response.setUnsampledPartitionCount(unsampled.size())
                            .setExact(response.getExact() && unsampled.isEmpty())
                            .build();
                });
    }

    /** Returns the request with its limit. */
    private GetDiskUsageRequest checked(GetDiskUsageRequest request) {
        if (!request.getTable().isEmpty()) {
            TableService.table(messages.current(), request.getTable());
        } else if (!request.getPrefix().isEmpty()) {
            throw ApiException.inField(ErrorReason.BAD_OPTION, "prefix", "a prefix needs a table");
        }
        if (request.getPrefixBytes().size() > MAX_PREFIX_BYTES) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION, "prefix", "the prefix is longer than " + MAX_PREFIX_BYTES + " bytes");
        } else if (Integer.compareUnsigned(request.getLimit(), MAX_LIMIT) > 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION,
                    "limit",
                    Integer.toUnsignedString(request.getLimit()) + " entries are more than the maximum, " + MAX_LIMIT);
        }
        return request.getLimit() == 0
                ? request.toBuilder().setLimit(DEFAULT_LIMIT).build()
                : request;
    }

    private static boolean isSelected(PartitionId id, String table) {
        return !id.isCoordinator() && (table.isEmpty() ? !id.equals(PartitionId.META) : table.equals(id.table()));
    }

    /** The primary is preferred, because another replica may lag. */
    private static Optional<NodeId> sampler(PartitionInfo partition, Set<NodeId> up) {
        return Stream.concat(
                        partition.primary().stream().map(primary -> primary.node()),
                        partition.replicas().stream().map(ReplicaInfo::node))
                .filter(up::contains)
                .findFirst();
    }

    private static void addNode(
            NodeId node,
            Optional<NodeReport> report,
            List<String> assigned,
            GetDiskUsageResponse.Builder response,
            Map<PartitionId, String> unsampled) {
        if (report.isEmpty()) {
            response.addSilentNodes(node.value());
            assigned.forEach(name -> unsampled.put(PartitionId.parse(name), "node " + node + " did not respond"));
            return;
        }
        var usage = report.get().getDiskUsage();
        response.addNodes(usage.getNode().toBuilder()
                .setNode(node.value())
                .addAllDisks(report.get().getVitals().getDisksList()));
        for (var group : usage.getUnsampledList()) {
            group.getPartitionsList()
                    .forEach(name -> unsampled.put(PartitionId.parse(name), group.getReason() + " on node " + node));
        }
    }

    /** Adds up the tables and the samples of the nodes. */
    static GetDiskUsageResponse.Builder combined(List<NodeReport> reports, int limit) {
        var response = GetDiskUsageResponse.newBuilder();
        reports.stream()
                .flatMap(report -> report.getDiskUsage().getTablesList().stream())
                .collect(Collectors.toMap(
                        TableDiskUsage::getTable, table -> table, DiskUsageService::plus, TreeMap::new))
                .values()
                .stream()
                .sorted(Comparator.comparingLong(
                        table -> -(table.getStoreBytes() + table.getBinlogBytes() + table.getIndexBytes())))
                .forEach(response::addTables);
        var samples = reports.stream()
                .map(report -> report.getDiskUsage().getSample())
                .toList();
        var total = samples.stream()
                .map(KeySample::getTotal)
                .reduce(PrefixUsage.getDefaultInstance(), DiskUsageService::plus);
        prefixes(samples, total.getBytes()).limit(limit).forEach(response::addPrefixes);
        samples.stream()
                .flatMap(sample -> sample.getLargestKeysList().stream())
                .sorted(Comparator.comparingLong(key -> -key.getUsage().getBytes()))
                .limit(limit)
                .forEach(key -> response.addLargestKeys(
                        key.getUsage().toBuilder().setKey(TextSanitizer.escaped(key.getKey(), KeyTally.KEY_BYTES))));
        return response.setTotal(total)
                .setExact(samples.stream().noneMatch(KeySample::getEstimated))
                .setRowsRead(samples.stream().mapToLong(KeySample::getRowsRead).sum());
    }

    /** The prefixes that are worth listing, the largest first. */
    private static Stream<PrefixUsage> prefixes(List<KeySample> samples, long totalBytes) {
        var large = samples.stream()
                .flatMap(sample -> sample.getPrefixesList().stream())
                .collect(Collectors.toMap(
                        prefix -> List.of(
                                prefix.getUsage().getTable(), prefix.getUsage().getPrefix()),
                        prefix -> prefix,
                        (a, b) -> KeySample.Prefix.newBuilder()
                                .setUsage(plus(a.getUsage(), b.getUsage()))
                                .setPicks(a.getPicks() + b.getPicks())
                                .build()))
                .values()
                .stream()
                .filter(prefix -> prefix.getPicks() >= KeyTally.ENOUGH_PICKS)
                .map(KeySample.Prefix::getUsage)
                .filter(prefix -> prefix.getBytes() >= MIN_SHARE * totalBytes)
                .toList();
        return large.stream()
                .filter(prefix -> large.stream().noneMatch(longer -> dominates(longer, prefix)))
                .sorted(Comparator.<PrefixUsage>comparingLong(prefix -> -prefix.getBytes())
                        .thenComparing(PrefixUsage::getTable)
                        .thenComparing(PrefixUsage::getPrefix));
    }

    private static boolean dominates(PrefixUsage longer, PrefixUsage prefix) {
        return longer.getTable().equals(prefix.getTable())
                && longer.getPrefix().length() > prefix.getPrefix().length()
                && longer.getPrefix().startsWith(prefix.getPrefix())
                && longer.getBytes() >= DOMINANT_SHARE * prefix.getBytes();
    }

    private static PrefixUsage plus(PrefixUsage a, PrefixUsage b) {
        return a.toBuilder()
                .setBytes(a.getBytes() + b.getBytes())
                .setKeys(a.getKeys() + b.getKeys())
                .setNeverExpiringBytes(a.getNeverExpiringBytes() + b.getNeverExpiringBytes())
                .build();
    }

    private static TableDiskUsage plus(TableDiskUsage a, TableDiskUsage b) {
        return a.toBuilder()
                .setStoreBytes(a.getStoreBytes() + b.getStoreBytes())
                .setBinlogBytes(a.getBinlogBytes() + b.getBinlogBytes())
                .setIndexBytes(a.getIndexBytes() + b.getIndexBytes())
                .build();
    }
}
