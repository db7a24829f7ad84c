package io.aitta.tools.cli.cluster;

import com.google.common.base.Ascii;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.GetSlowLogRequest;
import io.aitta.proto.v1.GetSlowLogResponse;
import io.aitta.proto.v1.SlowRequest;
import io.aitta.proto.v1.WriteStages;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.TextTable;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Prints the slowest requests. */
@Command(
        name = "slow-log",
        description = {
            "Prints the last slow requests, the newest first, and what crosses partitions.",
            "The settings aitta.slow-log of a node say which requests count as slow, and how many it "
                    + "keeps. For writes to one partition, the columns show the time at the primary: QUEUE "
                    + "(waiting for other writes and the binlog), EXECUTION (of the command or script, also of a read), "
                    + "JOURNAL (write and fsync), REPLICATION (until a majority has "
                    + "it) and APPLY (writing to the store). The rest is waiting at the node that received "
                    + "the request, and the time between nodes.",
            "WAITED FOR names a slow write that has held up the partition. The requests of a node that have "
                    + "waited for the same write share one line.",
            "Requests that crossed partitions are shown as TABLE/coordinator.",
            "--table prints only requests to one table, --node only those that one node received."
        },
        footer = {
            "  aitta slow-log",
            "  aitta slow-log --node n2 --limit 10",
            "  aitta -o json slow-log | jq '.requests[] | select(.millis > 1000)'"
        })
@JsonResponse(GetSlowLogResponse.class)
final class SlowLogCommand extends AdminCliCommand {
    @Option(names = "--node", paramLabel = "NODE", description = "Only requests that this node received.")
    private @Nullable String node;

    @Option(names = "--limit", paramLabel = "N", description = "The maximum number to print, 1 to 1000 (default: 100).")
    private int limit = 100;

    @Override
    int execute() {
        Numbers.checkWithin("--limit", limit, 1, 1_000);
        var request = GetSlowLogRequest.newBuilder()
                .setTable(tableOption().orElse(""))
                .setNode(node == null ? "" : node)
                .setLimit(limit);
        var slow = admin().getSlowLog(request.build());
        String none = slow.getThresholdMillis() < 0
                ? "the slow log is off; 'aitta config set slow-log.threshold 100ms' turns it on\n"
                : String.format(Locale.ROOT, "no request took %.0f ms or more\n", slow.getThresholdMillis());
        print(
                slow,
                _ -> (slow.getRequestsCount() == 0 ? none : table(slow.getRequestsList()))
                        + CrossPartitionReport.causes(slow.getCrossPartitionMap()));
        if (!isJson() && slow.getSilentNodesCount() > 0) {
            warn("no response from " + String.join(", ", slow.getSilentNodesList()));
        }
        return ExitStatus.DONE;
    }

    private static String table(List<SlowRequest> requests) {
        return new TextTable<SlowRequest>()
                .column("TIME", one -> Instant.ofEpochMilli(one.getWallTimeMillis()))
                .column("NODE", SlowRequest::getNode)
                .column("CLIENT", SlowRequest::getClient)
                .column("USER", SlowRequest::getUser)
                .column("OPERATION", one -> (one.getOperation() + " " + Ascii.truncate(one.getScript(), 8, "")).strip())
                .column(
                        "TABLE",
                        one -> one.getTable() + (one.hasPartition() ? "/" + PartitionId.label(one.getPartition()) : ""))
                .column("KEY", SlowRequest::getKey)
                .column("MS", one -> millis(one.getMillis()))
                .column("QUEUE", stage(WriteStages::getQueueMillis))
                .column(
                        "EXECUTION",
                        one -> one.getStages().getExecutionMillis() > 0
                                ? millis(one.getStages().getExecutionMillis())
                                : "")
                .column("JOURNAL", stage(WriteStages::getJournalMillis))
                .column("REPLICATION", stage(WriteStages::getReplicationMillis))
                .column("APPLY", stage(WriteStages::getApplyMillis))
                .column("OUTCOME", SlowRequest::getOutcome)
                .column("REQUEST", SlowRequest::getRequestId)
                .column(
                        "WAITED FOR",
                        one -> one.getWaitedFor()
                                + (one.getFurtherWaiters() == 0 ? "" : ", as did " + one.getFurtherWaiters() + " more"))
                .of(requests);
    }

    /**
     * Returns the function for a table cell with the duration of one write stage. The cell is empty if the stages of a
     * request are not known, or if it is a read.
     */
    private static Function<SlowRequest, Object> stage(ToDoubleFunction<WriteStages> time) {
        return one -> one.getStages().getJournalMillis() + one.getStages().getQueueMillis() > 0
                ? millis(time.applyAsDouble(one.getStages()))
                : "";
    }

    private static String millis(double millis) {
        return String.format(Locale.ROOT, "%.1f", millis);
    }
}
