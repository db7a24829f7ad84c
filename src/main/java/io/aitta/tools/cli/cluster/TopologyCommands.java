package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.ClusterCounts;
import io.aitta.proto.v1.DiffTopologyRequest;
import io.aitta.proto.v1.DiffTopologyResponse;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.TopologyHistory;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.JsonResponse;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The commands that print the topology, now or in a past epoch. */
final class TopologyCommands {
    private TopologyCommands() {}

    @Command(
            name = "topology",
            description = {
                "Prints all nodes, tables and replicas.",
                "This is the topology as the node that responds knows it: its epoch, the state of the nodes, "
                        + "the tables, and the nodes and roles of all replicas."
            },
            footer = {"  aitta topology", "  aitta -o json topology | jq .epoch"})
    @JsonResponse(Topology.class)
    static final class TopologyCommand extends CliCommand {
        @Override
        public Integer call() {
            return print(admin().getTopology(GetTopologyRequest.getDefaultInstance()), TopologyReport::topology);
        }
    }

    @Command(
            name = "query",
            description = {
                "Prints the topology of an epoch, or the changes between two.",
                "Each change of the topology has its own epoch, and the last 1,000 are kept. The state of the "
                        + "nodes is not known for past epochs. If there is no such epoch, the exit code is 1."
            },
            footerHeading = "--diff prints the second; its \"changes\" has what is new, changed or removed.",
            footer = {
                "  aitta query",
                "  aitta query 17",
                "  aitta query 20 --diff 17",
                "  aitta query --diff 17                          until now"
            })
    @JsonResponse({Topology.class, DiffTopologyResponse.class})
    static final class QueryCommand extends AdminCliCommand {
        @Parameters(arity = "0..1", paramLabel = "EPOCH", description = "The epoch (default: the present one).")
        private @Nullable Long epoch;

        @Option(
                names = "--diff",
                paramLabel = "FROM-EPOCH",
                description = "Print the changes since this epoch and their causes.")
        private @Nullable Long from;

        @Override
        int execute() {
            EpochMixin.check(epoch);
            EpochMixin.check(from);
            if (from != null && epoch != null && from > epoch) {
                throw CommandException.badInput("--diff goes forward in time: " + from + " is after " + epoch);
            }
            if (from == null) {
                var request = GetTopologyRequest.newBuilder();
                if (epoch != null) {
                    request.setEpoch(epoch);
                }
                return print(admin().getTopology(request.build()), TopologyReport::topology);
            }
            var request = DiffTopologyRequest.newBuilder().setFromEpoch(from);
            if (epoch != null) {
                request.setToEpoch(epoch);
            }
            return print(admin().diffTopology(request.build()), this::text);
        }

        private String text(DiffTopologyResponse diff) {
            Topology changes = diff.getChanges();
            var text = new StringBuilder("from epoch " + from + " to " + changes.getEpoch() + "\n");
            for (TopologyHistory one : diff.getHistoryList()) {
                text.append("\nepoch ").append(one.getEpoch()).append("  ");
                text.append(MovesReport.formatTime(one.getWallTimeMillis())).append(" UTC\n");
                one.getChangesList()
                        .forEach(change -> text.append("  ").append(change).append('\n'));
            }
            changes.getRemovedNodesList()
                    .forEach(node -> text.append("\nnode ").append(node).append(" is gone\n"));
            changes.getRemovedTablesList()
                    .forEach(table -> text.append("\ntable ").append(table).append(" is gone\n"));
            if (changes.getNodesCount() > 0) {
                text.append('\n').append(TopologyReport.nodes(changes.getNodesList()));
            }
            if (changes.getTablesCount() > 0) {
                text.append('\n')
                        .append(TopologyReport.tables(changes.getTablesList(), ClusterCounts.getDefaultInstance()));
            }
            if (changes.getPartitionsCount() > 0) {
                text.append('\n').append(TopologyReport.partitions(changes.getPartitionsList()));
            }
            return text.toString();
        }
    }
}
