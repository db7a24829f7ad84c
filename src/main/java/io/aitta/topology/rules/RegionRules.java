package io.aitta.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.Zones;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.MoveToRegionRequest;
import io.aitta.proto.v1.SetPlacementRequest;
import io.aitta.topology.ClusterLimits;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand.ByAdmin;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Rules for the zones of voters, primaries and learners, and for moving them to another region. They change only what the
 * tables want; the planner moves the replicas. The cluster's zones are those of {@code _meta}.
 */
public final class RegionRules {
    private static final int MAX_ZONES = 16;

    private RegionRules() {}

    static void addTo(AdminRules rules) {
        rules.add(SetPlacementRequest.class, RegionRules::place);
        rules.add(MoveToRegionRequest.class, RegionRules::move);
    }

    // ---- placing ------------------------------------------------------------------------------------------------

    private static TopologyBuilder place(Topology topology, SetPlacementRequest set, ByAdmin now) {
        checkFields(set);
        Stream.concat(set.getVoterZonesList().stream(), set.getPrimaryZonesList().stream())
                .forEach(zone -> Validation.requireZone(topology, zone));
        Collection<TableInfo> tables =
                set.getTable().isEmpty() ? topology.tables() : List.of(Validation.table(topology, set.getTable()));
        var next = topology.toBuilder();
        var all = new HashMap<String, TableInfo>();
        topology.tables().forEach(table -> all.put(table.name(), table));
        for (TableInfo table : tables) {
            TableInfo placed = table.withZones(set.getVoterZonesList(), set.getPrimaryZonesList());
            for (var learners : set.getLearnersMap().entrySet()) {
                if (learners.getValue() > table.message().getLearnersOrDefault(learners.getKey(), 0)) {
                    TableRules.checkNodesForLearners(topology, learners.getKey(), learners.getValue());
                }
                placed = placed.withLearners(learners.getKey(), learners.getValue());
            }
            checkNodes(topology, placed, now.up());
            all.put(placed.name(), placed);
            put(topology, next, placed);
        }
        checkLimit(all.values());
        return next;
    }

    private static void checkFields(SetPlacementRequest set) {
        if (!set.getTable().isEmpty()) {
            Validation.checkTableName(set.getTable());
        }
        Validation.rejectField(
                set.getVoterZonesList().isEmpty() != set.getAnywhere(),
                ErrorReason.BAD_ZONE,
                "voter_zones",
                "name the zones or regions of the voters, or set anywhere, but not both");
        checkZones("voter_zones", set.getVoterZonesList());
        checkZones("primary_zones", set.getPrimaryZonesList());
        checkZones("learners", set.getLearnersMap().keySet());
        for (String zone : set.getPrimaryZonesList()) {
            Validation.rejectField(
                    set.getAnywhere() || !Zones.allow(set.getVoterZonesList(), zone),
                    ErrorReason.BAD_ZONE,
                    "primary_zones",
                    "a primary is a voter, so '" + zone + "' or its region must be among the zones of the voters");
        }
        set.getLearnersMap()
                .values()
                .forEach(count -> TableRules.checkReplicas("learners", count, 0, " learners in a zone"));
    }

    private static void checkZones(String field, Collection<String> zones) {
        Validation.rejectField(
                zones.size() > MAX_ZONES,
                ErrorReason.BAD_ZONE,
                field,
                "name at most " + MAX_ZONES + " zones; the name of a region stands for all its zones");
        zones.forEach(zone -> Validation.checkZone(field, zone));
    }

    /**
     * Rejects a placement whose voter zones have too few nodes for a majority, so that each write would wait for a
     * voter elsewhere. Also rejects one that could leave a partition without a voter in the primary zones.
     */
    private static void checkNodes(Topology topology, TableInfo table, Set<NodeId> up) {
        if (table.voterZones().isEmpty()) {
            return;
        }
        long carriers =
                topology.nodes().stream().filter(NodeInfo::takesReplicas).count();
        long majority = Math.min(table.replicas(), carriers) / 2 + 1;
        List<String> zonesOfNodes = topology.nodes().stream()
                .filter(TableRules.usable(up))
                .map(NodeInfo::zone)
                .filter(table::isVoterZone)
                .toList();
        Validation.rejectIf(
                zonesOfNodes.size() < majority,
                ErrorReason.NOT_ENOUGH_NODES,
                "table '" + table.name() + "' needs " + Descriptions.count((int) majority, "node") + " in "
                        + String.join(", ", table.voterZones())
                        + " for a majority of its voters; up, not being drained,"
                        + " not in maintenance and with a weight above 0: " + zonesOfNodes.size()
                        + ". Start more nodes there");
        // Voters are spread evenly over zones, so only this ensures that each partition has one in the primary zones.
        long otherZones = zonesOfNodes.stream()
                .filter(zone -> !table.isPrimaryZone(zone))
                .distinct()
                .count();
        Validation.rejectIf(
                otherZones >= table.replicas(),
                ErrorReason.BAD_ZONE,
                "table '" + table.name() + "' has " + Descriptions.count(table.replicas(), "voter") + " and "
                        + Descriptions.count((int) otherZones, "voter zone") + " besides those of its primaries, so a"
                        + " partition might have no voter there; name fewer zones for the voters, or more for the"
                        + " primaries");
    }

    private static void checkLimit(Collection<TableInfo> tables) {
        Validation.rejectIf(
                tables.stream().mapToLong(TableInfo::totalReplicasWanted).sum() > ClusterLimits.MAX_REPLICAS_OF_CLUSTER,
                ErrorReason.BAD_REPLICAS,
                "the cluster would have more than " + ClusterLimits.MAX_REPLICAS_OF_CLUSTER
                        + " replicas in all tables; ask for fewer learners, or drop a table");
    }

    /**
     * Stores a table's new placement, and marks the table as due for balancing. As with SetTableLearners, a change of
     * the learner counts also overrides learners that were placed by hand.
     */
    private static void put(Topology topology, TopologyBuilder next, TableInfo placed) {
        TableInfo before = topology.table(placed.name()).orElseThrow();
        if (placed.equals(before)) {
            return;
        }
        var partitions = topology.groupsOf(placed.name()).stream()
                .map(partition ->
                        placed.learners().equals(before.learners()) ? partition : partition.withKeepsLearners(false))
                .toList();
        next.put(placed.withBalanceDue(!placed.isMeta()), partitions)
                .describe("table '%s' wants %s", placed.name(), describe(placed));
    }

    private static String describe(TableInfo table) {
        var text = new StringBuilder("its voters in ")
                .append(table.voterZones().isEmpty() ? "any zone" : String.join(", ", table.voterZones()));
        if (!table.primaryZones().isEmpty()) {
            text.append("; its primaries in ").append(String.join(", ", table.primaryZones()));
        }
        table.learners()
                .forEach((zone, count) -> text.append("; ")
                        .append(Descriptions.count(count, "learner"))
                        .append(" in ")
                        .append(zone));
        return text.toString();
    }

    // ---- moving -------------------------------------------------------------------------------------------------

    private static TopologyBuilder move(Topology topology, MoveToRegionRequest move, ByAdmin now) {
        String region = move.getRegion();
        checkRegion(region);
        Validation.requireZone(topology, region);
        var next = topology.toBuilder();
        for (TableInfo table : topology.tables()) {
            if (followsCluster(topology, table)) {
                TableInfo moved = movedTo(region, table);
                checkNodes(topology, moved, now.up());
                put(topology, next, moved);
            }
        }
        return next;
    }

    static void checkRegion(String region) {
        Validation.checkZone("region", region);
        Validation.rejectField(
                !Zones.regionOf(region).equals(region),
                ErrorReason.BAD_ZONE,
                "region",
                "'" + region + "' is a zone; name its region, '" + Zones.regionOf(region) + "'");
    }

    /** Whether a table has its voters in the cluster's regions, and was not placed elsewhere on purpose. */
    private static boolean followsCluster(Topology topology, TableInfo table) {
        return table.voterZones().isEmpty()
                ? new Regions(topology).voterZones().isEmpty()
                : new Regions(topology).ofVoters().containsAll(regionsOf(table));
    }

    private static Set<String> regionsOf(TableInfo table) {
        return table.voterZones().stream().map(Zones::regionOf).collect(Collectors.toCollection(TreeSet::new));
    }

    /**
     * Returns the table with its voters in {@code region}. The learners that the table had in that region go to the
     * first of the regions that the voters leave.
     */
    private static TableInfo movedTo(String region, TableInfo table) {
        if (regionsOf(table).equals(Set.of(region))) {
            return table;
        }
        TableInfo moved = table.withZones(List.of(region), List.of());
        int replaced = 0;
        for (var learners : table.learners().entrySet()) {
            if (Zones.covers(region, learners.getKey())) {
                replaced += learners.getValue();
                moved = moved.withLearners(learners.getKey(), 0);
            }
        }
        Optional<String> left =
                regionsOf(table).stream().filter(other -> !other.equals(region)).findFirst();
        return left.isPresent() && replaced > moved.learners().getOrDefault(left.get(), 0)
                ? moved.withLearners(left.get(), Math.min(replaced, TopologyState.MAX_REPLICAS))
                : moved;
    }

    // ---- failing over -------------------------------------------------------------------------------------------

    /**
     * Returns the topology with the voters moved to {@code region}. This applies to the tables that follow the
     * cluster's placement, and to the tables whose own voter zones have no survivor.
     */
    static Topology failedOver(Topology topology, String region, Set<NodeId> survivors) {
        var next = topology.toBuilder();
        for (TableInfo table : topology.tables()) {
            if (followsCluster(topology, table)
                    || survivors.stream().map(topology::zoneOf).noneMatch(table::isVoterZone)) {
                put(topology, next, movedTo(region, table));
            }
        }
        return next.preview();
    }
}
