package io.aitta.cli.cluster;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.cli.command.CliCommand;
import io.aitta.cli.command.ExitStatus;
import io.aitta.cli.command.Polling;
import io.aitta.cli.text.Durations;
import io.aitta.cli.text.Json;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;

/** Waits until the cluster is healthy. */
@Command(
        name = "wait-healthy",
        description = {
            "Waits until the cluster is healthy, so that any one node can be stopped.",
            "This means that every partition has a primary and accepts writes, that no replica is "
                    + "missing, down, waiting for a full copy or more than 1000 log entries behind, and that no "
                    + "replica is moving.",
            "--timeout is the longest time to wait (here the default is 5m). The exit code is 0 if the "
                    + "cluster is healthy by then, and 1 if not. The command goes on while the cluster cannot be "
                    + "reached, and prints on stderr what is missing."
        },
        footerHeading =
                """
        JSON: {"healthy","epoch","partitions","problems":[..]}; partitions: how many were checked;
              problems: sentences, as of the last check
        """,
        footer = {
            "  aitta wait-healthy",
            "  aitta wait-healthy --timeout 10m && echo 'the next node, please'",
            "  aitta -o json wait-healthy --timeout 1s | jq -r '.problems[]'"
        })
final class WaitHealthyCommand extends CliCommand {
    private static final int MAX_TOLD = 3;

    /** The lag, in log entries, up to which a replica counts as up to date. Under load there always is some lag. */
    private static final long MAX_LAG = 1_000;

    private static final Duration DEFAULT_LIMIT = Duration.ofMinutes(5);

    /** The epoch that was seen last. */
    private long epoch;

    private int partitions;
    private List<String> problems = List.of();
    private String printed = "";

    @Override
    public Integer call() {
        Duration within = namedTimeout().orElse(DEFAULT_LIMIT);
        var result = Polling.until(Optional.of(within), this::missing);
        boolean healthy = result.end() == Polling.End.DONE;
        if (problems.isEmpty() && !healthy) {
            problems = List.of(result.missing()); // no node has answered
        }
        print(() -> healthy ? "healthy: " + partitions + " partitions, epoch " + epoch + "\n" : "", () -> {
            ObjectNode json =
                    Json.object().put("healthy", healthy).put("epoch", epoch).put("partitions", partitions);
            problems.forEach(json.putArray("problems")::add);
            return json;
        });
        if (healthy) {
            return ExitStatus.DONE;
        }
        if (result.end() == Polling.End.INTERRUPTED) {
            return ExitStatus.INTERRUPTED;
        }
        complain("not healthy within " + Durations.shown(within) + ": " + result.missing());
        return ExitStatus.NOT_FOUND;
    }

    /** Gives each call the client's default deadline, because --timeout limits the whole wait here. */
    private AdminGrpc.AdminBlockingStub adminWithDefaultDeadline() {
        return admin(AittaClient.DEFAULT_DEADLINE);
    }

    private Optional<String> missing() {
        var all = new ArrayList<Partition>();
        // One table at a time, because an answer holds a limited number of partitions.
        for (Table table : adminWithDefaultDeadline()
                .listTables(ListTablesRequest.getDefaultInstance())
                .getTablesList()) {
            var request =
                    ListPartitionsRequest.newBuilder().setTable(table.getName()).setLive(true);
            all.addAll(
                    adminWithDefaultDeadline().listPartitions(request.build()).getPartitionsList());
        }
        // Migrations are listed last, so that those that have just begun are included.
        var moves = adminWithDefaultDeadline().listMigrations(ListMigrationsRequest.getDefaultInstance());
        epoch = moves.getEpoch();
        partitions = all.size();
        problems = problems(all, moves);
        if (problems.isEmpty()) {
            return Optional.empty();
        }
        String summary = String.join("; ", problems.subList(0, Math.min(MAX_TOLD, problems.size())))
                + (problems.size() > MAX_TOLD ? "; and " + (problems.size() - MAX_TOLD) + " more" : "");
        if (!summary.equals(printed) && !json()) {
            complain("waiting: " + summary);
        }
        printed = summary;
        return Optional.of(summary);
    }

    /** Returns the problems: a sentence for each partition, and one for running migrations. */
    private static List<String> problems(List<Partition> partitions, ListMigrationsResponse moves) {
        var problems = new ArrayList<String>();
        partitions.forEach(partition -> problem(partition)
                .ifPresent(what -> problems.add(partition.getTable() + "/" + partition.getPartition() + " " + what)));
        if (!MovesReport.isQuiet(moves)) {
            problems.add(MovesReport.summary(moves));
        }
        return problems;
    }

    private static Optional<String> problem(Partition partition) {
        long primaries = with(partition, Role.ROLE_PRIMARY);
        if (partition.getState() == PartitionState.PARTITION_STATE_NO_PRIMARY || primaries == 0) {
            return Optional.of("has no primary");
        }
        if (partition.getState() != PartitionState.PARTITION_STATE_ACTIVE) {
            return Optional.of("is in state " + TopologyReport.state(partition));
        }
        long voters = primaries + with(partition, Role.ROLE_SECONDARY);
        if (voters < partition.getReplicasWanted()) {
            return Optional.of("has " + voters + " of " + partition.getReplicasWanted() + " voters");
        }
        return partition.getReplicasList().stream()
                .flatMap(replica -> problem(replica).stream())
                .findFirst();
    }

    private static Optional<String> problem(Replica replica) {
        var state = replica.getState();
        String word = TopologyReport.state(state);
        if (!word.equals("ok")) {
            return Optional.of("on node " + replica.getNode() + " is " + word);
        }
        return state.getLag() > MAX_LAG
                ? Optional.of("on node " + replica.getNode() + " lacks " + state.getLag() + " entries")
                : Optional.empty();
    }

    private static long with(Partition partition, Role role) {
        return partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() == role)
                .count();
    }
}
