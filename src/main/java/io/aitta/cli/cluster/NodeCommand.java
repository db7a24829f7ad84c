package io.aitta.cli.cluster;

import io.aitta.cli.command.CliCommand;
import io.aitta.cli.command.CommandGroup;
import io.aitta.cli.command.FollowMixin;
import io.aitta.cli.command.JsonResponse;
import io.aitta.cli.command.Numbers;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.DescribeNodeResponse;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.ListNodesResponse;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.SetNodeWeightRequest;
import io.aitta.proto.v1.SetNodeZoneRequest;
import io.aitta.proto.v1.UndrainNodeRequest;
import java.util.List;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** Groups the node commands. */
@Command(
        name = "node",
        description = "Shows, drains, replaces and removes nodes.",
        subcommands = {
            NodeCommand.ListCommand.class,
            NodeCommand.DescribeCommand.class,
            DrainCommands.NodeDrainCommand.class,
            NodeCommand.UndrainCommand.class,
            DrainCommands.NodeReplaceCommand.class,
            NodeRemoveCommand.class,
            NodeCommand.SetWeightCommand.class,
            NodeCommand.SetZoneCommand.class
        })
final class NodeCommand extends CommandGroup {
    @Command(
            name = "list",
            description = {
                "Lists all nodes with their state, zone and number of replicas.",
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

    @Command(
            name = "undrain",
            description = {
                "Lets a drained node have replicas again.",
                "Running moves are completed. Replicas come back only when the cluster is rebalanced."
            },
            footer = "  aitta node undrain n2")
    @JsonResponse(ChangeResponse.class)
    static final class UndrainCommand extends AdminCliCommand.ForNode {
        @Override
        int execute() {
            var request = UndrainNodeRequest.newBuilder().setNode(node);
            return printChange("node " + node + " can have replicas again", admin().undrainNode(request.build()));
        }
    }

    @Command(
            name = "set-weight",
            description = {
                "Sets a node's share of replicas.",
                "A node with weight 2 gets twice as many replicas as one with weight 1. A node with weight 0 "
                        + "gets none, and loses those that it has. This overrides the node's own configuration, also "
                        + "after a restart. Replicas move in the background."
            },
            footer = {"  aitta node set-weight n2 2", "  aitta node set-weight n3 0"})
    @JsonResponse(ChangeResponse.class)
    static final class SetWeightCommand extends AdminCliCommand.ForNode {
        @Parameters(index = "1", paramLabel = "WEIGHT", description = "0 to 10000.")
        private int weight;

        @Override
        int execute() {
            Numbers.checkWithin("WEIGHT", weight, 0, 10_000);
            var request = SetNodeWeightRequest.newBuilder().setNode(node).setWeight(weight);
            return printChange("node " + node + " has weight " + weight, admin().setNodeWeight(request.build()));
        }
    }

    @Command(
            name = "set-zone",
            description = {
                "Sets the zone of a node.",
                "Nodes that can fail together, such as those of a rack or data centre, belong in one zone. "
                        + "The replicas of a partition are spread over zones, and move in the background if necessary. "
                        + "This overrides the node's own configuration, also after a restart."
            },
            footer = "  aitta node set-zone n2 west")
    @JsonResponse(ChangeResponse.class)
    static final class SetZoneCommand extends AdminCliCommand.ForNode {
        @Parameters(index = "1", paramLabel = "ZONE", description = "1 to 64 letters, digits, '-', '_' and '.'.")
        private String zone;

        @Override
        int execute() {
            var request = SetNodeZoneRequest.newBuilder().setNode(node).setZone(zone);
            return printChange("node " + node + " is in zone " + zone, admin().setNodeZone(request.build()));
        }
    }
}
