package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.DescribeNodeResponse;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.ListNodesResponse;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.Partition;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.FollowMixin;
import io.aitta.tools.cli.command.JsonResponse;
import java.util.List;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** Groups the node commands. */
@Command(
        name = "node",
        description = "Shows, drains, replaces and removes nodes.",
        subcommands = {
            NodeCommand.ListCommand.class,
            NodeCommand.DescribeCommand.class,
            DrainCommands.NodeDrainCommand.class,
            DrainCommands.NodeReplaceCommand.class,
            NodeRemoveCommand.class,
            MaintenanceCommands.CanStopCommand.class,
            MaintenanceCommands.BeginCommand.class,
            MaintenanceCommands.EndCommand.class
        })
final class NodeCommand extends CommandGroup {
    @Command(
            name = "list",
            description = {
                "Lists all nodes with their state, zone, number of replicas and release.",
                "The states are joining (not registered yet), up, unreachable, draining (up, and its "
                        + "replicas are moving to other nodes), down and removed. Text output shortens long host "
                        + "names, JSON does not. A fault of a node, such as a slow disk, is described below the list.",
                "'aitta info' and 'aitta node describe' print the load."
            },
            footer = {
                "  aitta node list",
                "  aitta node list --follow",
                "  aitta -o json node list | jq -r '.nodes[] | select(.state == \"NODE_STATE_UP\") | .id'"
            })
    @JsonResponse(ListNodesResponse.class)
    static final class ListCommand extends CliCommand {
        @Mixin
        private FollowMixin follow;

        @Override
        public Integer call() {
            return follow.print(this, this::fetch, ListCommand::text);
        }

        private ListNodesResponse fetch() {
            return MajorityView.fetch(
                    this,
                    admin -> admin.listNodes(ListNodesRequest.getDefaultInstance()),
                    response -> !response.getMinorityWarning().isEmpty());
        }

        private static String text(ListNodesResponse response) {
            return MajorityView.paragraph(response.getMinorityWarning())
                    + TopologyReport.nodes(response.getNodesList());
        }
    }

    @Command(
            name = "describe",
            description = {
                "Prints the state, load, replicas and moves of a node.",
                "The node itself reports the load, of the last 10 s, and the state of its replicas."
            },
            footerHeading = "\"stranded\" says why replicas of a draining node cannot move.",
            footer = "  aitta node describe n2")
    @JsonResponse(DescribeNodeResponse.class)
    static final class DescribeCommand extends AdminCliCommand.ForNode {
        @Override
        int execute() {
            return print(describeNode(node), this::text);
        }

        private String text(DescribeNodeResponse response) {
            List<Partition> partitions = response.getPartitionsList();
            List<Migration> moves = response.getMigrationsList();
            return TopologyReport.node(response.getNode())
                    + response.getStrandedList().stream().map(why -> why + "\n").collect(Collectors.joining())
                    + (partitions.isEmpty() ? "" : "\n" + TopologyReport.replicasOn(node, partitions))
                    + (moves.isEmpty() ? "" : "\n" + MovesReport.progress(moves));
        }
    }
}
