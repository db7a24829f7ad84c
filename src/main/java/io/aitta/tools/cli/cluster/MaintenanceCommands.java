package io.aitta.tools.cli.cluster;

import io.aitta.client.AittaException;
import io.aitta.proto.v1.BeginMaintenanceRequest;
import io.aitta.proto.v1.BeginMaintenanceResponse;
import io.aitta.proto.v1.CanStopRequest;
import io.aitta.proto.v1.CanStopResponse;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.EndMaintenanceRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Polling.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The commands for the planned absence of nodes. */
final class MaintenanceCommands {
    private static final String ALLOW_DOWNTIME =
            "Ignore tables with one or two replicas, which are unavailable while one of their nodes is stopped.";

    private MaintenanceCommands() {}

    /** The base class for commands for several nodes, or for a zone. */
    abstract static class ForNodes extends AdminCliCommand {
        @Parameters(paramLabel = "NODE", arity = "0..*", description = "The nodes.")
        List<String> nodes = new ArrayList<>();

        @Option(names = "--zone", paramLabel = "ZONE", description = "All nodes of this zone or region, instead.")
        String zone = "";

        /** The nodes as the user has named them, for the output. */
        final String named() {
            return zone.isEmpty() ? String.join(", ", nodes) : "zone " + zone;
        }

        final void checkSelection() {
            if (nodes.isEmpty() == zone.isEmpty()) {
                throw CommandException.badInput("name either nodes or a --zone");
            }
        }
    }

    @Command(
            name = "can-stop",
            description = {
                "Says whether some nodes may stop now, and if not, which partitions forbid it.",
                "Each partition must keep a majority of voters that are up, caught up and not in maintenance. The exit "
                        + "code is 0 if the nodes may stop, and 1 if not. This reserves nothing: before you stop the "
                        + "nodes, run 'aitta node maintenance', which makes the same check."
            },
            footer = {"  aitta node can-stop n1 n4", "  aitta node can-stop --zone a"})
    @JsonResponse(CanStopResponse.class)
    static final class CanStopCommand extends ForNodes {
        @Option(names = "--allow-downtime", description = ALLOW_DOWNTIME)
        private boolean allowDowntime;

        @Override
        int execute() {
            checkSelection();
            var response = admin().canStop(CanStopRequest.newBuilder()
                    .addAllNodes(nodes)
                    .setZone(zone)
                    .setAllowDowntime(allowDowntime)
                    .build());
            print(response, this::text);
            return response.getObstaclesCount() == 0 ? ExitStatus.DONE : ExitStatus.NOT_FOUND;
        }

        private String text(CanStopResponse response) {
            if (response.getObstaclesCount() == 0) {
                return named() + " may stop now\n";
            }
            return named() + " may not stop now:\n"
                    + response.getObstaclesList().stream()
                            .map(obstacle -> "  " + obstacle.getMessage() + "\n")
                            .collect(Collectors.joining())
                    + (response.getObstaclesLeftOut() > 0 ? "  and " + response.getObstaclesLeftOut() + " more\n" : "");
        }
    }

    @Command(
            name = "maintenance",
            description = {
                "Announces a planned absence of nodes, if they may stop now.",
                "Their primaries move to other nodes, which the command waits for, up to 30 s. Until the time is over, "
                        + "the nodes get no new replicas, their replicas are not rebuilt elsewhere, and 'aitta check' "
                        + "and the alerts treat their absence as planned. Repeat the command to extend the time.",
                "The exit code is 0 if the nodes may stop, and 1 if a partition would lose its majority; nothing is "
                        + "changed then. Concurrent requests are safe: each counts the maintenance of the earlier ones."
            },
            footer = {
                "  aitta node maintenance n2 --for 30m && ssh n2 sudo poweroff",
                "  aitta node maintenance --zone a --for 10m --until-restart --within 5m"
            })
    @JsonResponse(BeginMaintenanceResponse.class)
    static final class BeginCommand extends ForNodes {
        private static final Duration TRANSFER_TIMEOUT = Duration.ofSeconds(30);

        @Option(
                names = "--for",
                paramLabel = "TIME",
                required = true,
                description = "How long the maintenance lasts: 1s to 24h.")
        private Duration duration = Duration.ZERO;

        @Option(
                names = "--until-restart",
                description = "End the maintenance of a node when the node has restarted, unless it is down already.")
        private boolean untilRestart;

        @Option(names = "--allow-downtime", description = ALLOW_DOWNTIME)
        private boolean allowDowntime;

        @Option(
                names = "--within",
                paramLabel = "TIME",
                description = "If the nodes may not stop now, keep asking for this long (default: ask once).")
        private Duration within = Duration.ZERO;

        @Override
        int execute() {
            checkSelection();
            var request = BeginMaintenanceRequest.newBuilder()
                    .addAllNodes(nodes)
                    .setZone(zone)
                    .setDurationMillis(duration.toMillis())
                    .setUntilRestart(untilRestart)
                    .setAllowDowntime(allowDowntime)
                    .build();
            var grant = Polling.poll(Optional.of(within), Polling.INTERVAL, () -> ask(request));
            if (grant.interrupted()) {
                return ExitStatus.INTERRUPTED;
            }
            BeginMaintenanceResponse granted = grant.last().value();
            if (granted == null) {
                throw CommandException.notFound(
                        named() + " may not stop now: " + grant.last().pending());
            }
            var transfers = Polling.poll(Optional.of(TRANSFER_TIMEOUT), Polling.INTERVAL, () -> transfers(granted));
            if (!transfers.last().isDone()) {
                warn("the maintenance has begun, but " + transfers.last().pending()
                        + ". A node that is stopped with SIGTERM transfers its primaries itself");
            }
            printResult(
                    "in maintenance, and may stop now: " + String.join(", ", granted.getNodesList()) + "; epoch "
                            + granted.getEpoch(),
                    granted);
            return transfers.interrupted() ? ExitStatus.INTERRUPTED : ExitStatus.DONE;
        }

        private Status<BeginMaintenanceResponse> ask(BeginMaintenanceRequest request) {
            try {
                return Status.done(admin().beginMaintenance(request));
            } catch (AittaException e) {
                if (e.reason() == ErrorReason.QUORUM_AT_RISK || e.reason() == ErrorReason.STALE_EPOCH) {
                    return Status.pending(CommandException.describe(e));
                }
                throw e;
            }
        }

        private Status<Topology> transfers(BeginMaintenanceResponse granted) {
            Topology now = admin().getTopology(GetTopologyRequest.getDefaultInstance());
            if (now.getEpoch() < granted.getEpoch()) {
                return Status.pending(STALE_RESPONSE);
            }
            long left = Stream.concat(
                            now.getPartitionsList().stream(),
                            now.getTablesList().stream().map(Table::getCoordinator))
                    .filter(partition -> awaitsTransfer(partition, granted.getNodesList()))
                    .count();
            return left == 0 ? Status.done(now) : Status.pending(left + " primaries have not left yet");
        }

        /** A primary without a secondary on another node has nowhere to go. */
        private static boolean awaitsTransfer(Partition partition, List<String> leaving) {
            var replicas = partition.getReplicasList();
            return replicas.stream()
                            .anyMatch(one -> one.getRole() == Role.ROLE_PRIMARY && leaving.contains(one.getNode()))
                    && replicas.stream()
                            .anyMatch(one -> one.getRole() == Role.ROLE_SECONDARY && !leaving.contains(one.getNode()));
        }
    }

    @Command(
            name = "end-maintenance",
            description = {
                "Ends the maintenance of nodes before its time is over.",
                "A node that is up gets its primaries back. If a node is still down, its replicas are rebuilt elsewhere "
                        + "after repair-after, which counts from now."
            },
            footer = {"  aitta node end-maintenance n2", "  aitta node end-maintenance --zone a"})
    @JsonResponse(ChangeResponse.class)
    static final class EndCommand extends ForNodes {
        @Override
        int execute() {
            checkSelection();
            var request = EndMaintenanceRequest.newBuilder().addAllNodes(nodes).setZone(zone);
            return printChange("no longer in maintenance: " + named(), admin().endMaintenance(request.build()));
        }
    }
}
