package io.aitta.topology.rules;

import static io.aitta.topology.rules.Descriptions.count;
import static java.util.Objects.requireNonNull;

import io.aitta.common.Feature;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Zones;
import io.aitta.proto.record.v1.Holders;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.PauseBalancingRequest;
import io.aitta.proto.v1.PipelineOrder;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RebalanceRequest;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.SetTableLearnersRequest;
import io.aitta.proto.v1.SetTableReplicasRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.topology.ClusterLimits;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.balancer.Placement;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Rules for creating, changing and dropping tables, and for their numbers of replicas. */
final class TableRules {
    /** A revision has 19 bits for its recovery epoch. This limit allows a load of a table every hour for 14 years. */
    private static final int MAX_FIRST_RECOVERY_EPOCH = 500_000;

    private TableRules() {}

    static void addTo(AdminRules rules) {
        rules.add(CreateTableRequest.class, TableRules::create);
        rules.add(AlterTableRequest.class, TableRules::alter);
        rules.add(DropTableRequest.class, TableRules::drop);
        rules.add(SetTableReplicasRequest.class, TableRules::setReplicas);
        rules.add(SetTableLearnersRequest.class, TableRules::setLearners);
        rules.add(RebalanceRequest.class, TableRules::rebalance);
        rules.add(PauseBalancingRequest.class, TableRules::pauseBalancing);
    }

    // ---- creating, altering, dropping ---------------------------------------------------------------------------

    private static TopologyBuilder create(Topology topology, CreateTableRequest create, ByAdmin now) {
        String name = create.getName();
        TableInfo table = define(topology, create, now)
                .beginningIn(firstRecoveryEpoch(topology, name, 0, ErrorReason.BAD_TABLE_NAME));
        int partitions = table.partitions();
        LoadRules.requireNone(topology, name);
        Validation.rejectIf(
                topology.table(name).isPresent(),
                ErrorReason.TABLE_EXISTS,
                "table '" + name + "' exists already; drop it first or choose another name");

        List<Placement.Candidate> usable = candidates(topology, now.up());
        int wanted = table.replicas();
        // Without a requested number, the table gets as many replicas as possible now, and the others when there are
        // nodes for them.
        int placed = create.hasReplicas() ? wanted : Math.max(1, Math.min(wanted, usable.size()));
        checkLimits(topology, table, ErrorReason.BAD_PARTITIONS);
        checkNodes(
                topology,
                name,
                placed,
                usable.stream().map(Placement.Candidate::id).toList());

        var next = add(topology.toBuilder(), table, place(table, partitions, usable, placed));
        CoordinatorRules.addIfDue(next, table, () -> CoordinatorRules.place(next.preview(), table, now.up()));
        // The initial placement ignores the primary zones, so a table that has them must be balanced.
        boolean isDue =
                isAnyCarrierDown(topology, now.up()) || !table.primaryZones().isEmpty();
        return isDue ? setBalanceDue(next, List.of(table), true) : next;
    }

    /** The recovery epoch in which a new generation begins, so that its versions are above all that its name has had. */
    static int firstRecoveryEpoch(Topology topology, String name, long atLeast, ErrorReason ifUsedUp) {
        long first = Math.max(atLeast, topology.versionFloors().of(name));
        Validation.rejectIf(
                first > MAX_FIRST_RECOVERY_EPOCH,
                ifUsedUp,
                "table '" + name + "' was dropped or replaced so often that its versions are used up; choose another"
                        + " name, and move any keys there with 'aitta export' and 'aitta import'");
        return (int) first;
    }

    /** Checks the fields of a request, and returns the table that it describes. */
    static TableInfo define(Topology topology, CreateTableRequest create, ByAdmin now) {
        String name = create.getName();
        int partitions = create.hasPartitions() ? create.getPartitions() : 1;
        Validation.checkOrdinaryTableName(name);
        Validation.rejectField(
                partitions < 1 || partitions > TopologyState.MAX_PARTITIONS,
                ErrorReason.BAD_PARTITIONS,
                "partitions",
                Integer.toUnsignedString(partitions) + " partitions: a table has 1 to " + TopologyState.MAX_PARTITIONS
                        + "; leave it out to start with one");

        if (create.hasReplicas()) {
            checkReplicas("replicas", create.getReplicas(), 1, "; leave it out for the cluster's default");
        }
        Validation.rejectField(
                create.getOptions().getOrderedIndex() && (!create.getSinglePartition() || partitions > 1),
                ErrorReason.BAD_OPTION,
                "options.ordered_index",
                "it needs a table of one partition that splits only on command, because a split drops the index");
        checkOptions(topology, create.getOptions());
        int replicas = create.hasReplicas() ? create.getReplicas() : now.defaultReplicas();
        var table = new TableInfo(name, topology.epoch().next(), partitions, replicas)
                .withOptions(create.getOptions())
                .withSharded(!create.getSinglePartition());
        return topology.table(TopologyState.META_TABLE).map(table::placedLike).orElse(table);
    }

    /**
     * Chooses the nodes of each partition's voters. Nodes outside the table's voter zones are used only if the voter
     * zones have too few nodes.
     */
    static List<List<NodeId>> place(TableInfo table, int partitions, List<Placement.Candidate> usable, int replicas) {
        var byZone = usable.stream().collect(Collectors.partitioningBy(node -> table.isVoterZone(node.zone())));
        List<Placement.Candidate> inside = requireNonNull(byZone.get(true));
        List<Placement.Candidate> outside = requireNonNull(byZone.get(false));
        int inVoterZones = Math.min(replicas, inside.size());
        var places = new ArrayList<List<NodeId>>();
        IntStream.range(0, partitions).forEach(partition -> places.add(new ArrayList<>()));
        addVoters(places, inside, inVoterZones);
        addVoters(places, outside, replicas - inVoterZones);
        return places;
    }

    private static void addVoters(List<List<NodeId>> places, List<Placement.Candidate> nodes, int voters) {
        if (voters > 0) {
            var more = Placement.place(nodes, voters, places.size()).orElseThrow();
            IntStream.range(0, places.size()).forEach(i -> places.get(i).addAll(more.get(i)));
        }
    }

    /** @param placement for each partition its nodes, in order of election preference */
    static TopologyBuilder add(TopologyBuilder next, TableInfo table, List<List<NodeId>> placement) {
        var partitions = IntStream.range(0, placement.size())
                .mapToObj(i -> table.newPartition(i, placement.get(i)))
                .toList();
        return next.put(table, partitions)
                .describe(
                        "table '%s' was created with %s of %s",
                        table.name(), count(table.partitions(), "partition"), count(table.replicas(), "replica"));
    }

    private static TopologyBuilder alter(Topology topology, AlterTableRequest alter) {
        Validation.checkOrdinaryTableName(alter.getName());
        Validation.rejectField(
                alter.getOptions().equals(TableOptions.getDefaultInstance())
                        && !alter.getSharded()
                        && !alter.getManualSplits(),
                ErrorReason.BAD_OPTION,
                "options",
                "nothing to alter; give sharded, manual_splits, default_time_to_live_millis, default_read_consistency,"
                        + " redis_mode, pipeline_order, previous_values or max_value_bytes");
        if (alter.getManualSplits()) {
            Validation.rejectField(
                    alter.getSharded(), ErrorReason.BAD_OPTION, "manual_splits", "it is the opposite of sharded");
        }
        Validation.rejectField(
                alter.getOptions().hasOrderedIndex(),
                ErrorReason.BAD_OPTION,
                "options.ordered_index",
                "it is fixed when a table is created; export the keys into a new table");
        checkOptions(topology, alter.getOptions());
        TableInfo table = Validation.table(topology, alter.getName());
        TableInfo altered = table.withOptions(alter.getOptions());
        var next = topology.toBuilder();
        if (!altered.equals(table)) {
            next.put(altered).describe("table '%s' has new options", table.name());
        }
        if (alter.getSharded() && !table.isSharded()) {
            next.put(altered.withSharded(true)).describe("table '%s' became sharded", table.name());
        }
        if (alter.getManualSplits() && table.isSharded()) {
            next.put(table.withManualSplits().withOptions(alter.getOptions()))
                    .describe("table '%s' splits only on command", table.name());
        }
        return next;
    }

    /**
     * Validates table options. The upper limit of {@code max_value_bytes} is a node setting, so it is not checked here,
     * but by the node that receives the request.
     */
    private static void checkOptions(Topology topology, TableOptions options) {
        if (options.getDefaultReadConsistency() == ReadConsistency.READ_CONSISTENCY_LEASE) {
            Validation.requireFeature(topology, Feature.CONFIRMED_READS, "options.default_read_consistency");
        }
        if (options.hasPipelineOrder()) {
            Validation.rejectField(
                    options.getPipelineOrder() == PipelineOrder.UNRECOGNIZED || options.getPipelineOrderValue() == 0,
                    ErrorReason.BAD_OPTION,
                    "options.pipeline_order",
                    "it must be PIPELINE_ORDER_TABLE or PIPELINE_ORDER_PARTITION");
        }
        Validation.rejectField(
                !options.getKeyspaceEvents().matches("[Ag$lshzxeKEtmdna]{0,64}"),
                ErrorReason.BAD_OPTION,
                "options.keyspace_events",
                "invalid event class character; use 'Ag$lshzxeKEtmdna'");
        Validation.rejectField(
                options.getDefaultTimeToLiveMillis() < 0,
                ErrorReason.BAD_OPTION,
                "options.default_time_to_live_millis",
                Long.toUnsignedString(options.getDefaultTimeToLiveMillis())
                        + " ms is too large; 0 means that values never expire");
        Validation.rejectField(
                options.getDefaultReadConsistency() == ReadConsistency.UNRECOGNIZED
                        || options.hasDefaultReadConsistency() && options.getDefaultReadConsistencyValue() == 0,
                ErrorReason.BAD_OPTION,
                "options.default_read_consistency",
                "it must be READ_CONSISTENCY_STRONG, READ_CONSISTENCY_LEASE, READ_CONSISTENCY_SESSION or READ_CONSISTENCY_EVENTUAL");
        Validation.rejectField(
                options.getRedisMode() == RedisMode.UNRECOGNIZED
                        || options.hasRedisMode() && options.getRedisModeValue() == 0,
                ErrorReason.BAD_OPTION,
                "options.redis_mode",
                "it must be REDIS_MODE_AUTO, REDIS_MODE_CLUSTER or REDIS_MODE_STANDALONE");
    }

    private static TopologyBuilder drop(Topology topology, DropTableRequest drop) {
        Validation.checkOrdinaryTableName(drop.getName());
        return remove(topology, Validation.table(topology, drop.getName()), Optional.empty());
    }

    /** @param held see {@link LockRules#afterLoss} */
    static TopologyBuilder remove(Topology topology, TableInfo table, Optional<Holders> held) {
        String name = table.name();
        return topology.toBuilder()
                .drop(name)
                .put(LockRules.afterLoss(topology, name, held).withLongest(name, 0))
                .put(topology.versionFloors().above(table))
                .describe("table '%s' was dropped", name)
                .cancelLoads(load -> load.name().equals(name) && load.isMerge(), "it was a merge")
                .cancelLoads(
                        load -> load.name().equals(name) && load.isOvertakenBy(table),
                        "forced recoveries have raised the table's versions above those of the load");
    }

    // ---- numbers of replicas ------------------------------------------------------------------------------------

    /**
     * Sets the number of voters of a table. This also clears the numbers that manual moves have set for individual
     * partitions.
     */
    private static TopologyBuilder setReplicas(Topology topology, SetTableReplicasRequest set, ByAdmin now) {
        Validation.checkTableName(set.getTable());
        checkReplicas("replicas", set.getReplicas(), 1, "");
        boolean isMeta = set.getTable().equals(TopologyState.META_TABLE);
        TableInfo table = isMeta
                ? Validation.table(topology, set.getTable())
                : Validation.ordinaryTable(topology, set.getTable(), "changed");
        Validation.rejectIf(
                isMeta && set.getReplicas() % 2 == 0,
                ErrorReason.BAD_REPLICAS,
                "table '_meta' has 1, 3, 5 or 7 replicas, not " + set.getReplicas()
                        + "; an odd number tolerates as many failures with fewer replicas");
        // Fewer replicas need no additional nodes.
        if (set.getReplicas() > table.replicas()) {
            List<NodeId> nodes = topology.nodes().stream()
                    .filter(usable(now.up()))
                    .map(NodeInfo::id)
                    .toList();
            checkNodes(topology, set.getTable(), set.getReplicas(), nodes);
            checkLimits(topology, table.withReplicas(set.getReplicas()), ErrorReason.BAD_REPLICAS);
        }
        var next = topology.toBuilder();
        List<PartitionInfo> partitions = topology.groupsOf(table.name());
        var reset = partitions.stream()
                .map(partition -> partition.withReplicasWanted(0))
                .toList();
        if (table.replicas() == set.getReplicas() && reset.equals(partitions)) {
            return next;
        }
        topology.moves().inProgress().stream()
                .filter(move -> move.partition().table().equals(table.name()))
                .forEach(move -> next.put(move.withReplicasBefore(OptionalInt.empty())));
        return next.put(table.withReplicas(set.getReplicas()), reset)
                .describe("table '%s' wants %s of each partition", table.name(), count(set.getReplicas(), "replica"));
    }

    private static TopologyBuilder setLearners(Topology topology, SetTableLearnersRequest set) {
        Validation.checkTableName(set.getTable());
        Validation.checkZone(set.getZone());
        checkReplicas("count", set.getCount(), 0, " learners in a zone");
        TableInfo table = Validation.ordinaryTable(topology, set.getTable(), "given learners");
        int before = table.learners().getOrDefault(set.getZone(), 0);
        if (set.getCount() > before) {
            checkNodesForLearners(topology, set.getZone(), set.getCount());
            checkLimits(topology, table.withLearners(set.getZone(), set.getCount()), ErrorReason.BAD_REPLICAS);
        }
        var next = topology.toBuilder();
        List<PartitionInfo> partitions = topology.groupsOf(table.name());
        var reset = partitions.stream()
                .map(partition -> partition.withKeepsLearners(false))
                .toList();
        if (set.getCount() == before && reset.equals(partitions)) {
            return next;
        }
        return next.put(table.withLearners(set.getZone(), set.getCount()), reset)
                .describe(
                        "table '%s' wants %s of each partition in zone '%s'",
                        table.name(), count(set.getCount(), "learner"), set.getZone());
    }

    static void checkNodesForLearners(Topology topology, String zone, int count) {
        Validation.requireZone(topology, zone);
        long usableNodes = topology.nodes().stream()
                .filter(NodeInfo::takesReplicas)
                .filter(node -> Zones.covers(zone, node.zone()))
                .count();
        Validation.rejectIf(
                usableNodes < count,
                ErrorReason.NOT_ENOUGH_NODES,
                count + " learner(s) of a partition need as many nodes in zone '" + zone
                        + "'; usable nodes there (weight above 0, not being drained): " + usableNodes
                        + "; start more nodes there or ask for fewer");
    }

    /** @param more text to append to the error message */
    static void checkReplicas(String field, int count, int least, String more) {
        Validation.rejectField(
                count < least || count > TopologyState.MAX_REPLICAS,
                ErrorReason.BAD_REPLICAS,
                field,
                Integer.toUnsignedString(count) + " replicas: a partition has " + least + " to "
                        + TopologyState.MAX_REPLICAS + more);
    }

    private static void checkNodes(Topology topology, String table, int replicas, List<NodeId> usable) {
        boolean isAnyInMaintenance = topology.nodes().stream().anyMatch(NodeInfo::inMaintenance);
        Validation.rejectIf(
                usable.size() < replicas,
                ErrorReason.NOT_ENOUGH_NODES,
                "table '" + table + "' needs " + replicas + " node(s) for " + replicas + " replica(s); up, not being"
                        + " drained and with a weight above 0: "
                        + (usable.isEmpty() ? "none" : usable.size() + " (" + Validation.names(usable) + ")")
                        + (isAnyInMaintenance ? "; nodes in maintenance do not count" : "")
                        + "; start more nodes or ask for fewer replicas");
    }

    static void checkLimits(Topology topology, TableInfo table, ErrorReason reason) {
        Validation.rejectIf(
                !ClusterLimits.allow(topology.tables(), table),
                reason,
                "the cluster would have more than " + ClusterLimits.MAX_TABLES + " tables, or "
                        + ClusterLimits.MAX_PARTITIONS_OF_CLUSTER + " partitions or "
                        + ClusterLimits.MAX_REPLICAS_OF_CLUSTER
                        + " replicas in all tables; ask for fewer or drop a table");
    }

    // ---- balancing ----------------------------------------------------------------------------------------------

    /**
     * Whether a node that should carry replicas is unreachable or in maintenance. A table that is created now must be balanced when it is
     * back.
     */
    private static boolean isAnyCarrierDown(Topology topology, Set<NodeId> up) {
        return topology.nodes().stream()
                .anyMatch(node -> node.takesReplicas() && !usable(up).test(node));
    }

    private static TopologyBuilder rebalance(Topology topology, RebalanceRequest rebalance) {
        Validation.requireEpoch(
                topology,
                Validation.expectedEpoch(topology, rebalance.hasExpectedEpoch(), rebalance.getExpectedEpoch()));
        Collection<TableInfo> tables = rebalance.getTable().isEmpty()
                ? topology.tables()
                : List.of(Validation.ordinaryTable(topology, rebalance.getTable(), "balanced"));
        var next = topology.toBuilder();
        tables.stream()
                .flatMap(table -> topology.groupsOf(table.name()).stream())
                .filter(PartitionInfo::isPlacedByHand)
                .forEach(partition -> next.update(partition.id(), placed -> placed.withPlacedByHand(false))
                        .describe("%s is no longer placed by hand", Descriptions.of(partition.id())));
        return setBalanceDue(next, tables, true);
    }

    /** Marks tables as due for balancing, or as balanced. System tables are never balanced. */
    static TopologyBuilder setBalanceDue(TopologyBuilder next, Collection<TableInfo> tables, boolean due) {
        var names = new ArrayList<String>();
        for (TableInfo table : tables) {
            if (!table.isMeta() && table.balanceDue() != due) {
                next.put(table.withBalanceDue(due));
                names.add(table.name());
            }
        }
        return names.isEmpty()
                ? next
                : next.describe(due ? "%s due for balancing" : "%s balanced", Descriptions.tables(names));
    }

    static TopologyBuilder balanced(Topology topology, TopologyCommand.ReportBalanced report) {
        Validation.requireEpoch(topology, OptionalLong.of(report.expected().value()));
        var tables = report.tables().stream()
                .distinct()
                .flatMap(name -> topology.table(name).stream())
                .toList();
        return setBalanceDue(topology.toBuilder(), tables, false);
    }

    private static TopologyBuilder pauseBalancing(Topology topology, PauseBalancingRequest pause) {
        var next = topology.toBuilder();
        return topology.moves().balancingPaused() == pause.getPaused()
                ? next
                : next.pauseBalancing(pause.getPaused())
                        .describe(pause.getPaused() ? "balancing was paused" : "balancing was resumed");
    }

    // ---- nodes for tables ---------------------------------------------------------------------------------------

    static Predicate<NodeInfo> usable(Set<NodeId> up) {
        return node -> up.contains(node.id()) && node.takesReplicas() && !node.inMaintenance();
    }

    /** The nodes that can take a new replica now. */
    static List<Placement.Candidate> candidates(Topology topology, Set<NodeId> up) {
        return topology.nodes().stream()
                .filter(usable(up))
                .map(node -> candidate(topology, node))
                .toList();
    }

    /**
     * Describes a node for {@link Placement}, with its numbers of replicas and preferred primaries. Those of
     * {@code _meta} are not counted.
     */
    private static Placement.Candidate candidate(Topology topology, NodeInfo node) {
        List<PartitionInfo> held = topology.partitionsOn(node.id()).stream()
                .filter(partition -> !partition.id().equals(PartitionId.META))
                .toList();
        long primaries = held.stream()
                .filter(partition -> partition.preferredPrimary().equals(node.id()))
                .count();
        return new Placement.Candidate(node.id(), node.zone(), node.weight(), held.size(), (int) primaries);
    }
}
