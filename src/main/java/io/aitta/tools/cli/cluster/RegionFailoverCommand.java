package io.aitta.tools.cli.cluster;

import io.aitta.common.PartitionId;
import io.aitta.kv.space.AffectedTurns;
import io.aitta.kv.space.Turns;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.proto.v1.FailOverResponse;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.KeptPartition;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.cli.command.Clients;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Polling.Status;
import io.aitta.tools.cli.text.TextTable;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Turns a surviving region into a new cluster, after the region of the voters is lost. */
@Command(
        name = "failover",
        description = {
            "Makes a surviving region the cluster, after the region of the voters is lost.",
            "UNSAFE: acknowledged writes that had not reached the surviving nodes are lost. If the lost region may be back "
                    + "soon, wait for it. If it may still be running, stop it or cut it off from its clients first.",
            "Name nodes of the surviving region with --endpoints. The command prints the last write that each partition "
                    + "keeps, and asks for a confirmation. All nodes that can be reached then restart by themselves, as a new "
                    + "cluster. The command returns when every partition has a primary. The lost nodes can come back only "
                    + "with empty data directories. It is rejected with RECOVERY_NOT_NEEDED if all nodes respond, or if "
                    + "those that do can write to all their partitions. Here the default of --timeout is 30s. See docs/operating/second-site.md."
        },
        footer = {
            "  aitta --endpoints 10.2.0.1:7400 region failover west --dry-run",
            "  aitta --endpoints 10.2.0.1:7400 region failover west --yes-i-accept-loss"
        })
@JsonResponse(FailOverResponse.class)
final class RegionFailoverCommand extends AdminCliCommand {
    /**
     * The default of --timeout. It is longer than for other commands, because the client may try several lost nodes
     * before it finds a survivor.
     */
    private static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(30);

    @Parameters(paramLabel = "REGION", description = "The surviving region, which gets the voters.")
    private String region;

    @Option(names = "--dry-run", description = "Only print what would be kept.")
    private boolean dryRun;

    @Option(names = "--yes-i-accept-loss", description = "Do not ask for a confirmation; for scripts.")
    private boolean accepted;

    @Override
    int execute() {
        var request = FailOverRequest.newBuilder().setRegion(region);
        FailOverResponse plan = send(request.setDryRun(true));
        if (dryRun) {
            return print(plan, _ -> report(plan) + (hasBegun(plan) ? "" : "nothing was done\n"));
        }
        FailOverResponse response = plan;
        if (!hasBegun(plan)) {
            if (!accepted) {
                io().err().print(report(plan));
                confirm(
                        "Writes that only the lost nodes had will be lost, even acknowledged ones.",
                        region,
                        "--yes-i-accept-loss");
            }
            response = send(request.setDryRun(false).setAcceptLoss(true).setClusterId(plan.getFormerClusterId()));
        }
        // If the failover had already begun, the response has only the cluster ids, so the report comes from the dry
        // run.
        FailOverResponse begun = response.getSurvivorsCount() > 0
                ? response
                : plan.toBuilder().setClusterId(response.getClusterId()).build();
        // The report cannot be fetched again later, so print it before the wait, which may be interrupted.
        print(begun, RegionFailoverCommand::report);
        io().out().flush();
        Polling.await(Optional.empty(), () -> poll(begun));
        if (!isJson()) {
            printText("region " + region + " accepts writes as cluster " + begun.getClusterId() + "\n");
        }
        return ExitStatus.DONE;
    }

    private FailOverResponse send(FailOverRequest.Builder request) {
        return Clients.admin(client(), timeoutOption().orElse(DEFAULT_TIMEOUT)).failOver(request.build());
    }

    private static boolean hasBegun(FailOverResponse response) {
        return !response.getClusterId().isEmpty();
    }

    private Status<Topology> poll(FailOverResponse begun) {
        Topology topology = admin().getTopology(GetTopologyRequest.getDefaultInstance());
        Set<String> up = topology.getNodesList().stream()
                .filter(node -> node.getState() == NodeState.NODE_STATE_UP || node.getLost())
                .map(Node::getId)
                .collect(Collectors.toSet());
        // A partition without a surviving replica has a lost node as a placeholder for its primary. Such nodes count as
        // up here, so the command does not wait for those partitions.
        long waiting =
                TopologyReport.merged(
                                topology.getPartitionsList(), TopologyReport.coordinators(topology.getTablesList()))
                        .stream()
                        .filter(partition -> !up.contains(TopologyReport.holders(partition, Role.ROLE_PRIMARY)))
                        .count();
        boolean isNew = topology.getClusterId().equals(begun.getClusterId());
        if (isNew && waiting == 0) {
            return Status.done(topology);
        }
        String pending = isNew ? "waiting for the primaries of " + waiting + " partitions" : "the nodes are restarting";
        progress().show("", pending + "\n");
        return Status.pending(pending);
    }

    static String report(FailOverResponse response) {
        if (response.getSurvivorsCount() == 0) {
            return "an earlier command has begun the failover to cluster " + response.getClusterId() + "\n";
        }
        return "surviving nodes: " + String.join(", ", response.getSurvivorsList()) + "\n"
                + "lost nodes: " + String.join(", ", response.getLostNodesList()) + "\n\n"
                + new TextTable<KeptPartition>()
                        .column("TABLE", KeptPartition::getTable)
                        .column("PARTITION", kept -> PartitionId.label(kept.getPartition()))
                        .column("KEPT FROM", KeptPartition::getNode)
                        .column("LOG INDEX", KeptPartition::getLogIndex)
                        .column("LOST", RegionFailoverCommand::loss)
                        .of(response.getPartitionsList())
                + "\nStored scripts are lost, and so are changes of tables and users that had not reached the survivors.\n"
                + halfTransactions(response)
                + unfenced(response);
    }

    private static String halfTransactions(FailOverResponse response) {
        return response.getTablesWithHalfTransactionsList().stream()
                .map(table -> AffectedTurns.warning(table, response.getFirstAffectedTurnsOrDefault(table, Turns.NONE)))
                .map(warning -> "The " + warning + "\n")
                .collect(Collectors.joining());
    }

    private static String unfenced(FailOverResponse response) {
        return response.getUnfencedNodesCount() == 0
                ? ""
                : "NOT FENCED: " + String.join(", ", response.getUnfencedNodesList())
                        + ". Like all survivors, they are in the region of the voters, so they may accept writes if they"
                        + " start without reaching a survivor. Keep them stopped until their data directories are empty.\n";
    }

    private static String loss(KeptPartition partition) {
        if (partition.getNode().isEmpty()) {
            return partition.getPartition() == PartitionId.COORDINATOR
                    ? "no keys: it is replaced with an empty one"
                    : "EVERYTHING: no survivor has a replica";
        } else if (partition.getComplete()) {
            return "nothing: a majority of its voters has survived";
        }
        return partition.getLastWriteMillis() == 0
                ? "any write; none had arrived"
                : "any write after " + Instant.ofEpochMilli(partition.getLastWriteMillis());
    }
}
