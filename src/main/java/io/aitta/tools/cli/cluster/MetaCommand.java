package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.DescribePartitionResponse;
import io.aitta.proto.v1.MigrateResponse;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.JsonResponse;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Groups the commands that manage the topology's replicas. */
@Command(
        name = "meta",
        description = "Shows and changes the nodes that store the topology.",
        subcommands = {MetaCommand.ListCommand.class, MetaCommand.AddCommand.class, MetaCommand.RemoveCommand.class})
final class MetaCommand extends CommandGroup {
    private static final String TABLE = "_meta";
    private static final int PARTITION = 0;

    @Command(
            name = "list",
            description = {
                "Lists the nodes that store the topology.",
                "The topology is in the only partition of the table _meta. While this partition has no "
                        + "majority, clients can read and write, but tables and nodes cannot be changed, and replicas "
                        + "cannot move."
            },
            footer = "  aitta meta list")
    @JsonResponse(DescribePartitionResponse.class)
    static final class ListCommand extends AdminCliCommand {
        @Override
        int execute() {
            return print(describePartition(TABLE, PARTITION), PartitionCommand::text);
        }
    }

    @Command(
            name = "add",
            description = {
                "Adds a node that stores the topology.",
                "This is the same as 'aitta add-replica _meta 0 NODE'. The cluster itself uses three such "
                        + "nodes, and replaces those that are lost. For five, use 'aitta table set-replicas _meta 5'."
            },
            footer = "  aitta meta add n4 --wait")
    static final class AddCommand extends MoveCommands.StartMoveCommand {
        @Parameters(paramLabel = "NODE", description = "The node.")
        private String node;

        @Override
        MigrateResponse begin() {
            return addReplica(TABLE, PARTITION, node, false);
        }
    }

    @Command(
            name = "remove",
            description = {
                "Removes the topology from a node.",
                "This is the same as 'aitta remove-replica _meta 0 NODE'. The node stays in the cluster."
            },
            footer = "  aitta meta remove n1 --wait")
    static final class RemoveCommand extends MoveCommands.StartMoveCommand {
        @Parameters(paramLabel = "NODE", description = "The node.")
        private String node;

        @Override
        MigrateResponse begin() {
            return removeReplica(TABLE, PARTITION, node);
        }
    }
}
