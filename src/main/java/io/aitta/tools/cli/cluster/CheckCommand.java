package io.aitta.tools.cli.cluster;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.common.PartitionId;
import io.aitta.common.counts.Counts;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckClusterResponse;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.proto.v1.CompareReplicasRequest;
import io.aitta.proto.v1.CompareReplicasResponse;
import io.aitta.proto.v1.ComparisonResult;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.PartitionCount;
import io.aitta.proto.v1.ReplicaDigest;
import io.aitta.proto.v1.Table;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Checks whether the whole cluster is healthy. */
@Command(
        name = "check",
        description = {
            "Checks the health of the whole cluster and reports problems.",
            "It checks the nodes, their faults and their view of the topology, the orchestrator, the replicas of the "
                    + "topology, the primary and the replicas of every partition, lag, moves without progress, "
                    + "disks (5 %% must be free, and a margin above the reserve) and clocks (they may differ by 500 ms). Problems that "
                    + "are transient are not reported.",
            "The verdict is healthy, degraded (everything works, but one more failure may make data "
                    + "unavailable) or critical. The exit code is 0 if the cluster is healthy, and 1 if not.",
            "A node that reaches no majority of the nodes reports only that, because it may be cut off. "
                    + "The other nodes in --endpoints are then asked.",
            "--deep also compares the data of all replicas, by a checksum at the same log index, while "
                    + "clients continue. Replicas are read one after the other, limited by "
                    + "aitta.replica.snapshot-bandwidth. The exit code is 1 if replicas differ or cannot be compared."
        },
        footerHeading =
                "--deep adds \"deep\":{\"partitions\",\"equal\",\"different\",\"not_compared\",\"problems\":[..]}. A problem is a\n"
                        + "CompareReplicasResponse with \"table\" and \"partition\".",
        footer = {
            "  aitta check",
            "  aitta check --deep",
            "  aitta -t users check --deep           only the replicas of one table are compared",
            "  aitta -o json check | jq -r '.findings[].message'"
        })
@JsonResponse(CheckClusterResponse.class)
final class CheckCommand extends CliCommand {
    /**
     * A sound replica can miss the marker of a comparison: its node gets the request late, or the replica installs a
     * snapshot. In a healthy cluster, nothing else keeps a replica from being compared, so a new comparison helps.
     */
    private static final int ATTEMPTS_IF_HEALTHY = 3;

    @Option(names = "--deep", description = "Also compare the data of all replicas.")
    private boolean deep;

    @Mixin
    private ProgressMixin progress;

    @Override
    public Integer call() {
        CheckClusterResponse check = MajorityView.fetch(
                this,
                admin -> admin.checkCluster(CheckClusterRequest.getDefaultInstance()),
                CheckCommand::isFromMinority);
        boolean isHealthy = check.getVerdict() == CheckVerdict.CHECK_VERDICT_HEALTHY;
        if (!deep) {
            print(check, CheckCommand::text);
            return isHealthy ? ExitStatus.DONE : ExitStatus.NOT_FOUND;
        }
        if (!isJson()) {
            // Comparing replicas is slow, so print the health verdict first.
            printText(text(check));
            io().out().flush();
        }
        List<Comparison> compared = compareAll(isHealthy ? ATTEMPTS_IF_HEALTHY : 1);
        print(() -> deepText(compared), () -> Json.of(check).set("deep", deepJson(compared)));
        return isHealthy && compared.stream().allMatch(Comparison::isEqual) ? ExitStatus.DONE : ExitStatus.NOT_FOUND;
    }

    static boolean isFromMinority(CheckClusterResponse check) {
        return check.getFindingsList().stream().anyMatch(finding -> finding.getKind() == CheckKind.CHECK_KIND_MINORITY);
    }

    /** The result of comparing the replicas of one partition. */
    record Comparison(String table, int partition, CompareReplicasResponse response) {
        boolean isEqual() {
            return response.getResult() == ComparisonResult.COMPARISON_RESULT_EQUAL;
        }
    }

    private List<Comparison> compareAll(int attempts) {
        List<Table> tables = admin().listTables(ListTablesRequest.getDefaultInstance()).getTablesList().stream()
                .filter(table -> tableOption().isEmpty() || tableOption().get().equals(table.getName()))
                .toList();
        if (tables.isEmpty()) {
            throw CommandException.notFound(
                    "there is no table " + Text.quote(tableOption().orElse("")));
        }
        int all = tables.stream().mapToInt(table -> groupsOf(table).size()).sum();
        var compared = new ArrayList<Comparison>(all);
        for (Table table : tables) {
            for (int partition : groupsOf(table)) {
                var response = compare(table.getName(), partition);
                for (int attempt = 1; attempt < attempts && isIncomplete(response); attempt++) {
                    response = compare(table.getName(), partition);
                }
                compared.add(new Comparison(table.getName(), partition, response));
                progress.update(compared.size(), all, () -> compared.size() + " of " + all + " partitions compared");
            }
        }
        return compared;
    }

    /** The numbers of a table's partitions, and that of its coordinator, which stores the changes that it has yet to deliver. */
    private static List<Integer> groupsOf(Table table) {
        var coordinator =
                table.hasCoordinator() ? IntStream.of(table.getCoordinator().getPartition()) : IntStream.empty();
        return IntStream.concat(IntStream.range(0, table.getPartitions()), coordinator)
                .boxed()
                .toList();
    }

    private static boolean isIncomplete(CompareReplicasResponse response) {
        return response.getResult() == ComparisonResult.COMPARISON_RESULT_NOT_COMPARED;
    }

    /**
     * Compares the replicas of one partition, polling until the result is known. --timeout limits each call. The nodes
     * limit the duration of the whole comparison.
     */
    private CompareReplicasResponse compare(String table, int partition) {
        var request = CompareReplicasRequest.newBuilder().setTable(table).setPartition(partition);
        CompareReplicasResponse response;
        do {
            response = admin().compareReplicas(request.build());
            request.setComparison(response.getComparison());
        } while (response.getResult() == ComparisonResult.COMPARISON_RESULT_COMPARING);
        return response;
    }

    private static String text(CheckClusterResponse check) {
        String size = CountsReport.summary(check.getCounts());
        var text =
                new StringBuilder(Text.label(check.getVerdict()) + ": " + size + ", epoch " + check.getEpoch() + "\n");
        String trouble = CountsReport.trouble(check.getCounts().getTotal());
        if (!trouble.isEmpty()) {
            text.append(isFromMinority(check) ? "as this node sees it, " : "")
                    .append(trouble)
                    .append('\n');
        }
        if (check.getFindingsCount() > 0) {
            text.append(new TextTable<CheckFinding>()
                    .column("SEVERITY", CheckCommand::severity)
                    .column("CHECK", CheckFinding::getKind)
                    .column("WHAT", CheckFinding::getMessage)
                    .of(check.getFindingsList()));
        }
        if (check.getFindingsLeftOut() > 0) {
            text.append("and ").append(check.getFindingsLeftOut()).append(" more\n");
        }
        return text.toString();
    }

    private static String severity(CheckFinding finding) {
        return finding.getSeverity() == CheckVerdict.CHECK_VERDICT_HEALTHY ? "note" : Text.label(finding.getSeverity());
    }

    // ---- replicas compared --------------------------------------------------------------------------------------

    private static String deepText(List<Comparison> compared) {
        var all = PartitionCount.newBuilder();
        compared.forEach(one -> Counts.add(all, Counts.one(one.table(), one.partition())));
        var text = new StringBuilder("compared the replicas of " + CountsReport.partitions(all.build()) + ": "
                + count(compared, ComparisonResult.COMPARISON_RESULT_EQUAL) + " equal, "
                + count(compared, ComparisonResult.COMPARISON_RESULT_DIFFERENT) + " different, "
                + count(compared, ComparisonResult.COMPARISON_RESULT_NOT_COMPARED) + " not compared\n");
        for (Comparison one : compared) {
            for (ReplicaDigest replica : one.response().getReplicasList()) {
                if (replica.getResult() != ComparisonResult.COMPARISON_RESULT_EQUAL) {
                    text.append(PartitionId.label(one.table(), one.partition()) + " on node " + replica.getNode()
                            + (replica.getResult() == ComparisonResult.COMPARISON_RESULT_DIFFERENT
                                    ? " differs at log index " + replica.getLogIndex()
                                    : " was not compared")
                            + ": " + replica.getMessage() + "\n");
                }
            }
        }
        return text.toString();
    }

    private static ObjectNode deepJson(List<Comparison> compared) {
        ObjectNode json = Json.object()
                .put("partitions", compared.size())
                .put("equal", count(compared, ComparisonResult.COMPARISON_RESULT_EQUAL))
                .put("different", count(compared, ComparisonResult.COMPARISON_RESULT_DIFFERENT))
                .put("not_compared", count(compared, ComparisonResult.COMPARISON_RESULT_NOT_COMPARED));
        json.set(
                "problems",
                Json.array(compared.stream().filter(one -> !one.isEqual()).toList(), CheckCommand::json));
        return json;
    }

    private static ObjectNode json(Comparison one) {
        return Json.object()
                .put("table", one.table())
                .put("partition", one.partition())
                .setAll(Json.of(one.response()));
    }

    private static long count(List<Comparison> compared, ComparisonResult result) {
        return compared.stream()
                .filter(one -> one.response().getResult() == result)
                .count();
    }
}
