package io.aitta.cli.cluster;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.cli.command.CommandException;
import io.aitta.cli.text.Json;
import io.aitta.proto.v1.PartitionName;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.RemoveNodeResponse;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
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
        footerHeading =
                """
        JSON: {"epoch","done","replicas_to_replace","without_majority":[{"table","partition"}],
               "lost":[{"table","partition"}]}; done is false with --dry-run
        """,
        footer = {
            "  aitta node remove n2 --drain --within 1h",
            "  aitta node remove n2 --force --dry-run",
            "  aitta node remove n2 --force --yes"
        })
final class NodeRemoveCommand extends AdminCliCommand.OfNode {
    private static final int MAX_NAMED = 20;

    @Option(names = "--drain", description = "Drain the node first, and wait until it is empty.")
    private boolean drain;

    @Option(
            names = "--within",
            paramLabel = "TIME",
            description = "With --drain: the longest time to wait (default: no limit). After it, the exit code is 1 "
                    + "and the drain continues.")
    private Duration within;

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
            var plan = remove(force, true);
            return respond(
                    "node " + node + (force ? " would be declared lost" : " can be removed") + sum(plan),
                    () -> json(plan, false));
        }
        if (!force) {
            var response = remove(false, false);
            return respond("node " + node + " is removed, epoch " + response.getEpoch(), () -> json(response, true));
        }
        if (!yes) {
            var plan = remove(true, true);
            complain("node " + node + " would be declared lost for good" + sum(plan));
            confirm("This cannot be undone.", node, "--yes");
        }
        var response = remove(true, false);
        return respond(
                "node " + node + " is declared lost, epoch " + response.getEpoch() + sum(response),
                () -> json(response, true));
    }

    private RemoveNodeResponse remove(boolean force, boolean dryRun) {
        var request =
                RemoveNodeRequest.newBuilder().setNode(node).setForce(force).setDryRun(dryRun);
        return admin().removeNode(request.build());
    }

    private static String sum(RemoveNodeResponse response) {
        var text = new StringBuilder();
        if (response.getReplicasToReplace() > 0) {
            text.append("; ").append(response.getReplicasToReplace()).append(" replicas will be copied to other nodes");
        }
        name(text, "WITHOUT A MAJORITY", response.getWithoutMajorityList());
        name(text, "LOST, with all their data", response.getLostList());
        return text.toString();
    }

    private static void name(StringBuilder text, String what, List<PartitionName> partitions) {
        if (!partitions.isEmpty()) {
            text.append("; ")
                    .append(what)
                    .append(": ")
                    .append(partitions.stream()
                            .limit(MAX_NAMED)
                            .map(partition -> partition.getTable() + "/" + partition.getPartition())
                            .collect(Collectors.joining(", ")));
            if (partitions.size() > MAX_NAMED) {
                text.append(" and ").append(partitions.size() - MAX_NAMED).append(" more");
            }
        }
    }

    private static ObjectNode json(RemoveNodeResponse response, boolean done) {
        return Json.of(response, "epoch")
                .put("done", done)
                .setAll(Json.of(response, "replicas_to_replace,without_majority,lost"));
    }
}
