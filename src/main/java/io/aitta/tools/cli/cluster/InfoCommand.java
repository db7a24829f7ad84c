package io.aitta.tools.cli.cluster;

import io.aitta.common.counts.Counts;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.GetInfoResponse;
import io.aitta.proto.v1.HeapShareUsage;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.proto.v1.ProcessUsage;
import io.aitta.proto.v1.TableCounts;
import io.aitta.proto.v1.TableStatus;
import io.aitta.proto.v1.Traffic;
import io.aitta.tools.cli.command.FollowMixin;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Prints load, latency, capacity and replication. */
@Command(
        name = "info",
        description = {
            "Prints load, latency, capacity and replication, by table and by node.",
            "Load and latency are those of the last 10 s. A request counts for the node that the client "
                    + "sent it to. Failures do not include requests that were rejected because of bad input. KEYS "
                    + "READ/S and OPS/S are the work of a node's own replicas, whichever node got the request. A "
                    + "lag is in log entries. A CPU of 100 %% is one busy core, and MEMORY is the resident set size. "
                    + "FSYNC MS is the time of the last test fsync, which a node does once a second.",
            "LOAD is the share of its cores that a node has used in the last minutes, and FULL the share of its space that "
                    + "its replicas take. Both are missing in a node's first minutes.",
            "For tables with several partitions, a further table covers the last 5 to 10 minutes: the share of requests "
                    + "that crossed partitions, the coordinator's turns, and how often other requests waited for its locks.",
            "The last table has used/limit in MiB: for the heap after garbage collection (? in a node's first "
                    + "minute), and for each share of the heap.",
            "--table prints only one table, --node only one node."
        },
        footerHeading = "With --follow, a line is printed for each change.",
        footer = {"  aitta info", "  aitta info --follow", "  aitta -o json info | jq '.traffic.writes_per_second'"})
@JsonResponse(GetInfoResponse.class)
final class InfoCommand extends AdminCliCommand {
    @Option(names = "--node", paramLabel = "NODE", description = "Only this node.")
    private @Nullable String node;

    @Mixin
    private FollowMixin follow;

    @Override
    int execute() {
        var request = GetInfoRequest.newBuilder()
                .setTable(tableOption().orElse(""))
                .setNode(node == null ? "" : node)
                .build();
        return follow.print(this, () -> fetch(request), InfoCommand::text);
    }

    private GetInfoResponse fetch(GetInfoRequest request) {
        return MajorityView.fetch(
                this,
                admin -> admin.getInfo(request),
                info -> !info.getMinorityWarning().isEmpty());
    }

    private static String text(GetInfoResponse info) {
        String tables = new TextTable<TableStatus>()
                .column("TABLE", TableStatus::getTable)
                .column("READS/S", table -> rate(table.getTraffic().getReadsPerSecond()))
                .column("P50 P99 MS", table -> readQuantiles(table.getTraffic()))
                .column("WRITES/S", table -> rate(table.getTraffic().getWritesPerSecond()))
                .column("P50 P99 MS", table -> writeQuantiles(table.getTraffic()))
                .column("FAILED/S", table -> rate(table.getTraffic().getFailuresPerSecond()))
                .column("SIZE", table -> ByteSizes.approximate(table.getStoreBytes()))
                .column("PARTITIONS", TableStatus::getPartitions)
                .column("MAX LAG", TableStatus::getMaxLag)
                .column("TROUBLE", table -> trouble(info, table))
                .of(info.getTablesList());
        String nodes = new TextTable<NodeStatus>()
                .column("NODE", NodeStatus::getNode)
                .column("STATE", InfoCommand::state)
                .column("READS/S", responded(node -> rate(node.getTraffic().getReadsPerSecond())))
                .column("WRITES/S", responded(node -> rate(node.getTraffic().getWritesPerSecond())))
                .column("FAILED/S", responded(node -> rate(node.getTraffic().getFailuresPerSecond())))
                .column("KEYS READ/S", responded(node -> rate(node.getKeysReadPerSecond())))
                .column("OPS/S", responded(node -> rate(node.getOperationsPerSecond())))
                .column(
                        "CPU",
                        responded(node -> Math.round(100 * node.getProcess().getCpuCores()) + " %"))
                .column("LOAD", node -> node.hasLoadShare() ? Math.round(100 * node.getLoadShare()) + " %" : "")
                .column("FULL", node -> node.hasBytesShare() ? Math.round(100 * node.getBytesShare()) + " %" : "")
                .column("MEMORY", responded(node -> memory(node.getProcess().getResidentBytes())))
                .column("STORE", responded(node -> ByteSizes.approximate(node.getStoreBytes())))
                .column("BINLOGS", responded(node -> ByteSizes.approximate(node.getJournalBytes())))
                .column("DISK FREE", responded(InfoCommand::diskFree))
                .column("FSYNC MS", node -> node.getFsyncMillis() == 0 ? "" : node.getFsyncMillis())
                .column("PRIMARIES", NodeStatus::getPrimaries)
                .column("REPLICAS", node -> node.getPrimaries() + node.getSecondaries() + node.getLearners())
                .column("MAX LAG", responded(NodeStatus::getMaxLag))
                .column("UP FOR", responded(node -> Durations.formatUptime(node.getUptimeMillis())))
                .column("RELEASE", NodeStatus::getRelease)
                .of(info.getNodesList());
        return MajorityView.paragraph(info.getMinorityWarning()) + summary(info) + "\n\n" + tables
                + CrossPartitionReport.tables(info.getTablesList()) + "\n" + nodes + heap(info.getNodesList());
    }

    /** A node that is away for maintenance is neither up nor down, as in the counts. */
    private static String state(NodeStatus node) {
        String state = Text.label(node.getState());
        if (!node.hasMaintenance()) {
            return state;
        }
        return Counts.isAbsent(node.getState()) ? "maintenance" : state + ", maintenance";
    }

    /** Returns the table of heap use and limits, for the nodes that report them; an empty string if no node does. */
    private static String heap(List<NodeStatus> all) {
        var nodes = all.stream()
                .filter(node -> node.getProcess().getHeapSharesCount() > 0)
                .toList();
        var table = new TextTable<NodeStatus>()
                .column("NODE", NodeStatus::getNode)
                .column("HEAP MIB", node -> liveHeap(node.getProcess()));
        nodes.stream()
                .flatMap(node -> node.getProcess().getHeapSharesList().stream())
                .map(HeapShareUsage::getName)
                .distinct()
                .forEach(name ->
                        table.column(name.replace('_', ' ').toUpperCase(Locale.ROOT), node -> share(node, name)));
        return nodes.isEmpty() ? "" : "\n" + table.of(nodes);
    }

    private static String liveHeap(ProcessUsage process) {
        return (process.getHeapLiveBytes() == 0 ? "?" : mebibytes(process.getHeapLiveBytes())) + "/"
                + mebibytes(process.getHeapMaxBytes());
    }

    private static String share(NodeStatus node, String name) {
        return node.getProcess().getHeapSharesList().stream()
                .filter(share -> share.getName().equals(name))
                .map(share -> mebibytes(share.getUsedBytes()) + "/" + mebibytes(share.getLimitBytes()))
                .findAny()
                .orElse("");
    }

    private static String mebibytes(long bytes) {
        return String.valueOf(Math.round(bytes / (double) (1 << 20)));
    }

    /** Wraps the function of a table cell, so that the cell is empty for a node that did not respond. */
    private static Function<NodeStatus, Object> responded(Function<NodeStatus, Object> cell) {
        return node -> node.getResponded() ? cell.apply(node) : "";
    }

    private static String summary(GetInfoResponse info) {
        Traffic all = info.getTraffic();
        long responded =
                info.getNodesList().stream().filter(NodeStatus::getResponded).count();
        return "epoch " + info.getEpoch() + ", " + responded + " of " + info.getNodesCount() + " nodes responded, "
                + rate(all.getReadsPerSecond()) + " reads/s, " + rate(all.getWritesPerSecond()) + " writes/s, "
                + rate(all.getFailuresPerSecond()) + " failed/s, cluster version " + info.getClusterVersion()
                + "\n" + CountsReport.summary(info.getCounts());
    }

    private static String memory(long residentBytes) {
        return residentBytes == 0 ? "" : ByteSizes.approximate(residentBytes);
    }

    private static String diskFree(NodeStatus node) {
        return ByteSizes.approximate(node.getDiskFreeBytes()) + " of " + ByteSizes.approximate(node.getDiskBytes());
    }

    private static String trouble(GetInfoResponse info, TableStatus table) {
        return CountsReport.trouble(
                info.getCounts().getTablesOrDefault(table.getTable(), TableCounts.getDefaultInstance()));
    }

    private static String rate(double perSecond) {
        return String.format(Locale.ROOT, perSecond == 0 || perSecond >= 10 ? "%.0f" : "%.1f", perSecond);
    }

    private static String readQuantiles(Traffic traffic) {
        return quantiles(traffic.getReadP50Millis(), traffic.getReadP99Millis());
    }

    private static String writeQuantiles(Traffic traffic) {
        return quantiles(traffic.getWriteP50Millis(), traffic.getWriteP99Millis());
    }

    private static String quantiles(double median, double high) {
        return high == 0 ? "" : String.format(Locale.ROOT, "%.1f %.1f", median, high);
    }
}
