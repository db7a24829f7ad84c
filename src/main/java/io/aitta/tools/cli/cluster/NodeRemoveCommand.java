package io.aitta.tools.cli.cluster;

import io.aitta.common.PartitionId;
import io.aitta.proto.v1.PartitionName;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.RemoveNodeResponse;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.JsonResponse;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Removes a node from the cluster. */
@Command(
        name = "remove",
        description = {
            "Removes a node from the cluster for good.",
            "A node that has replicas is rejected with NODE_NOT_EMPTY. --drain first moves them to other nodes, "
                    + "like 'aitta node drain NODE --wait'. If the command is interrupted, the drain continues: run "
                    + "it again, or cancel the drain with 'aitta node undrain'. Stop the node's process afterwards.",
            "If the node is lost for good, use --force: its replicas are rebuilt from the others. The "
                    + "command first shows which data would be lost or without a majority, and asks for a "
                    + "confirmation. A removed node cannot come back with its old data directory."
        },
        footer = {
            "  aitta node remove n2 --drain --within 1h",
            "  aitta node remove n2 --force --dry-run",
            "  aitta node remove n2 --force --yes"
        })
@JsonResponse(RemoveNodeResponse.class)
final class NodeRemoveCommand extends AdminCliCommand.ForNode {
    private static final int MAX_NAMED = 20;

    @Option(names = "--drain", description = "Drain the node first, and wait until it is empty.")
    private boolean drain;

    @Option(
            names = "--within",
            paramLabel = "TIME",
            description = "With --drain: the longest time to wait (default: no limit). After it, the exit code is 1 "
                    + "and the drain continues.")
    private @Nullable Duration within;

    @Option(names = "--force", description = "The node is down and lost for good, with its data.")
    private boolean force;

    @Option(names = "--yes", description = "With --force: do not ask.")
    private boolean yes;

    @Option(names = "--dry-run", description = "Show the consequences and change nothing.")
    private boolean dryRun;

    @Override
    int execute() {
        if (yes && !force) {
            throw CommandException.badInput("--yes goes with --force; without it nothing is asked");
        }
        if (within != null && !drain) {
            throw CommandException.badInput("--within goes with --drain");
        }
        if (drain && (force || dryRun)) {
            throw CommandException.badInput("a drain does not go with " + (force ? "--force" : "--dry-run"));
        }
        if (drain) {
            long epoch = DrainCommands.start(this, node, "").getEpoch();
            DrainCommands.awaitEmpty(this, node, epoch, Optional.ofNullable(within));
        }
        if (dryRun) {
            var plan = remove(true);
            String outcome = force ? " would be declared lost" : " can be removed";
            return printResult("node " + node + outcome + consequences(plan), plan);
        }
        if (force && !yes) {
            warn("node " + node + " would be declared lost for good" + consequences(remove(true)));
            confirm("This cannot be undone.", node, "--yes");
        }
        var response = remove(false);
        String outcome = force ? " is declared lost" : " is removed";
        return printResult(
                "node " + node + outcome + ", epoch " + response.getEpoch() + consequences(response), response);
    }

    private RemoveNodeResponse remove(boolean onlyPlan) {
        var request =
                RemoveNodeRequest.newBuilder().setNode(node).setForce(force).setDryRun(onlyPlan);
        return admin().removeNode(request.build());
    }

    private static String consequences(RemoveNodeResponse response) {
        var text = new StringBuilder();
        if (response.getReplicasToReplace() > 0) {
            text.append("; ").append(response.getReplicasToReplace()).append(" replicas will be copied to other nodes");
        }
        appendPartitions(text, "WITHOUT A MAJORITY", response.getWithoutMajorityList());
        appendPartitions(text, "LOST, with all their data", response.getLostList());
        return text.toString();
    }

    private static void appendPartitions(StringBuilder text, String what, List<PartitionName> partitions) {
        if (!partitions.isEmpty()) {
            text.append("; ")
                    .append(what)
                    .append(": ")
                    .append(partitions.stream()
                            .limit(MAX_NAMED)
                            .map(partition -> PartitionId.label(partition.getTable(), partition.getPartition())
                                    + (partition.getPartition() == PartitionId.COORDINATOR ? " (without keys)" : ""))
                            .collect(Collectors.joining(", ")));
            if (partitions.size() > MAX_NAMED) {
                text.append(" and ").append(partitions.size() - MAX_NAMED).append(" more");
            }
        }
    }
}
