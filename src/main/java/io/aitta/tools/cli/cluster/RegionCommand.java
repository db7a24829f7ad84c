package io.aitta.tools.cli.cluster;

import io.aitta.common.Zones;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckClusterResponse;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.GetInfoResponse;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.MoveToRegionRequest;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.proto.v1.SetPlacementRequest;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Polling;
import io.aitta.tools.cli.command.Polling.Status;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the commands for a cluster in several regions. */
@Command(
        name = "region",
        description = "Places voters and learners in regions, and moves the cluster between them.",
        subcommands = {
            RegionCommand.ListCommand.class,
            RegionCommand.PlaceCommand.class,
            RegionCommand.MoveCommand.class,
            RegionFailoverCommand.class
        })
final class RegionCommand extends CommandGroup {
    @Command(
            name = "list",
            description = {
                "Lists the regions with their replicas, and the zones that each table wants.",
                "A region is the part of a zone's name before the first '.', or else the whole name. LAG is the age of "
                        + "the oldest write that a learner there has not acknowledged. The row of _meta is for the cluster: "
                        + "the topology, the orchestrator and new tables."
            },
            footerHeading = """
                    JSON: {"regions":[{"region","nodes","up","primaries","voters","learners","lag_millis"}],
                      "tables":[{"table","voter_zones","primary_zones","learners"}]}
                    """,
            footer = "  aitta region list")
    static final class ListCommand extends AdminCliCommand {
        private record Region(
                String region, long nodes, long up, long primaries, long voters, long learners, long lagMillis) {}

        private record Placed(
                String table, List<String> voterZones, List<String> primaryZones, Map<String, Integer> learners) {}

        private record Listing(List<Region> regions, List<Placed> tables) {}

        @Override
        int execute() {
            Topology topology = admin().getTopology(GetTopologyRequest.getDefaultInstance());
            GetInfoResponse info = admin().getInfo(GetInfoRequest.getDefaultInstance());
            var byRegion = topology.getNodesList().stream()
                    .filter(node -> !node.getZone().isEmpty())
                    .collect(Collectors.groupingBy(
                            node -> Zones.regionOf(node.getZone()), TreeMap::new, Collectors.toList()));
            var listing = new Listing(
                    byRegion.entrySet().stream()
                            .map(region -> region(region.getKey(), region.getValue(), info))
                            .toList(),
                    topology.getTablesList().stream()
                            .map(table -> new Placed(
                                    table.getName(),
                                    table.getVoterZonesList(),
                                    table.getPrimaryZonesList(),
                                    new TreeMap<>(table.getLearnersMap())))
                            .toList());
            return print(
                    () -> MajorityView.paragraph(info.getMinorityWarning()) + text(listing), () -> Json.of(listing));
        }

        private static Region region(String name, List<Node> nodes, GetInfoResponse info) {
            var ids = nodes.stream().map(Node::getId).toList();
            return new Region(
                    name,
                    nodes.size(),
                    nodes.stream()
                            .filter(node -> node.getState() == NodeState.NODE_STATE_UP
                                    || node.getState() == NodeState.NODE_STATE_DRAINING)
                            .count(),
                    nodes.stream().mapToLong(Node::getPrimaries).sum(),
                    nodes.stream()
                            .mapToLong(node -> node.getPrimaries() + node.getSecondaries())
                            .sum(),
                    nodes.stream().mapToLong(Node::getLearners).sum(),
                    info.getNodesList().stream()
                            .filter(status -> ids.contains(status.getNode()))
                            .mapToLong(NodeStatus::getMaxLearnerLagMillis)
                            .max()
                            .orElse(0));
        }

        private static String text(Listing listing) {
            return new TextTable<Region>()
                            .column("REGION", Region::region)
                            .column("NODES", Region::nodes)
                            .column("UP", Region::up)
                            .column("PRIMARIES", Region::primaries)
                            .column("VOTERS", Region::voters)
                            .column("LEARNERS", Region::learners)
                            .column(
                                    "LAG",
                                    region -> region.learners() == 0
                                            ? ""
                                            : String.format(Locale.ROOT, "%.2f s", region.lagMillis() / 1e3))
                            .of(listing.regions())
                    + "\n"
                    + new TextTable<Placed>()
                            .column("TABLE", Placed::table)
                            .column(
                                    "VOTERS",
                                    table -> table.voterZones().isEmpty()
                                            ? "anywhere"
                                            : String.join(",", table.voterZones()))
                            .column("PRIMARIES", table -> String.join(",", table.primaryZones()))
                            .column(
                                    "LEARNERS",
                                    table -> table.learners().entrySet().stream()
                                            .map(zone -> zone.getKey() + "=" + zone.getValue())
                                            .collect(Collectors.joining(",")))
                            .of(listing.tables());
        }
    }

    @Command(
            name = "place",
            description = {
                "Sets the zones of voters, primaries and learners.",
                "The name of a region stands for all its zones. Writes wait only for voters, so learners may be far away. "
                        + "Replicas move in the background. If the zones have fewer nodes than a table has voters, the "
                        + "remaining voters stay elsewhere; the zones must have enough for a majority.",
                "This sets the cluster and all its tables, and replaces what was set for single tables. With --table, it "
                        + "sets only that table. --table _meta sets only the cluster: the topology, the orchestrator, and "
                        + "the tables that are created later. To move the orchestrator, nodes outside the zones may restart "
                        + "by themselves, one at a time. See docs/operating/second-site.md."
            },
            footer = {
                "  aitta region place --voters east --learners west=1 --wait",
                "  aitta region place --table orders --voters east,central --primaries east.a",
                "  aitta region place --anywhere --learners west=0"
            })
    @JsonResponse(ChangeResponse.class)
    static final class PlaceCommand extends AdminCliCommand {
        @Option(
                names = "--voters",
                paramLabel = "ZONE",
                split = ",",
                description = "The zones or regions of the voters.")
        private List<String> voters = List.of();

        @Option(names = "--anywhere", description = "Instead of --voters: voters and primaries may be in any zone.")
        private boolean anywhere;

        @Option(
                names = "--primaries",
                paramLabel = "ZONE",
                split = ",",
                description = "The zones or regions of the primaries (default: those of the voters).")
        private List<String> primaries = List.of();

        @Option(
                names = "--learners",
                paramLabel = "ZONE=N",
                split = ",",
                description =
                        "The number of learners of each partition in a zone or region, 0 to 7. Zones that are not "
                                + "named keep theirs.")
        private List<String> learners = List.of();

        @Mixin
        private WaitMixin waiting;

        @Override
        int execute() {
            boolean wait = waiting.isGiven();
            if (voters.isEmpty() != anywhere) {
                throw CommandException.badInput("give either --voters or --anywhere");
            }
            var request = SetPlacementRequest.newBuilder()
                    .setTable(tableOption().orElse(""))
                    .addAllVoterZones(voters)
                    .addAllPrimaryZones(primaries)
                    .setAnywhere(anywhere);
            for (String zoneAndCount : learners) {
                if (!zoneAndCount.matches("[^=]+=[0-7]")) {
                    throw CommandException.badInput(
                            "--learners takes a zone and a number from 0 to 7, such as west=1, not "
                                    + Text.quote(zoneAndCount));
                }
                String[] parts = zoneAndCount.split("=");
                request.putLearners(parts[0], Integer.parseInt(parts[1]));
            }
            ChangeResponse response = admin().setPlacement(request.build());
            if (wait) {
                awaitSettled(this, response.getEpoch(), waiting.within());
            }
            String whose = tableOption().map(table -> "table " + table).orElse("the cluster");
            String where = anywhere ? "any zone" : String.join(", ", voters);
            return printChange(whose + (wait ? " has" : " will have") + " its voters in " + where, response);
        }
    }

    @Command(
            name = "move",
            description = {
                "Moves the voters and primaries to another region, without losing a write.",
                "Both regions must be running. The learners there become voters, and former voters become learners, so "
                        + "only additional replicas are copied. Tables that were placed in another region than the cluster "
                        + "stay there. At the end, the nodes of the former region restart by themselves, one at a time, "
                        + "until the orchestrator has moved too. For a region that is lost, see 'aitta region failover'."
            },
            footer = "  aitta region move west --wait")
    @JsonResponse(ChangeResponse.class)
    static final class MoveCommand extends AdminCliCommand {
        @Parameters(paramLabel = "REGION", description = "The region that gets the voters.")
        private String region;

        @Mixin
        private WaitMixin waiting;

        @Override
        int execute() {
            boolean wait = waiting.isGiven();
            ChangeResponse response = admin().moveToRegion(
                            MoveToRegionRequest.newBuilder().setRegion(region).build());
            if (wait) {
                awaitSettled(this, response.getEpoch(), waiting.within());
            }
            return printChange("the cluster " + (wait ? "has moved" : "is moving") + " to region " + region, response);
        }
    }

    /**
     * Waits until the cluster is healthy, as {@code wait-healthy} does, and until no table lacks replicas in its zones.
     * A table may lack them in a healthy cluster, for example if those zones are short of disk space.
     */
    private static void awaitSettled(AdminCliCommand command, long epoch, Optional<Duration> within) {
        Polling.await(within, () -> {
            var check = check(command, true);
            if (check.getEpoch() < epoch) {
                return Status.<Boolean>pending(AdminCliCommand.STALE_RESPONSE);
            }
            List<String> problems = (check.getFindingsCount() > 0
                            ? check.getFindingsList().stream()
                            : check(command, false).getFindingsList().stream()
                                    .filter(finding -> finding.getKind() == CheckKind.CHECK_KIND_REGION
                                            && finding.getSeverity() != CheckVerdict.CHECK_VERDICT_HEALTHY))
                    .map(CheckFinding::getMessage)
                    .toList();
            if (problems.isEmpty()) {
                return Status.done(true);
            }
            String summary = WaitHealthyCommand.summary(problems);
            command.progress().show("", summary + "\n");
            return Status.<Boolean>pending(summary);
        });
    }

    private static CheckClusterResponse check(AdminCliCommand command, boolean beforeRestart) {
        return command.admin()
                .checkCluster(CheckClusterRequest.newBuilder()
                        .setBeforeRestart(beforeRestart)
                        .build());
    }
}
