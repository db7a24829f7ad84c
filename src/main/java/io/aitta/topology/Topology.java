package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.proto.record.v1.TopologyRecord;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.User;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/**
 * The nodes, tables, partitions and replicas of a cluster, at one epoch. Immutable. Nodes are sorted by id, tables by
 * name, partitions by number.
 *
 * <p>Invariants, which the constructor checks: every table has as many partitions as it says, each with its own number
 * and the name of the table; every replica is on a known node; every move is of an existing partition, which holds the
 * replicas that the move names; a partition has at most one move; each slot of a table has one owner.
 *
 * <p>A table may also have a {@linkplain #coordinatorOf coordinator}. Code that deals with keys uses
 * {@link #partitionsOf}, which leaves the coordinator out. All other methods treat it as a partition, so that it is
 * placed, moved and repaired like one.
 */
public final class Topology {
    /** The topology before anything is known. */
    public static final Topology EMPTY = new Topology(Epoch.ZERO, "", List.of(), Map.of());

    /** How many removed nodes are remembered. */
    public static final int REMOVED_KEPT = 1_000;

    private final Epoch epoch;
    private final String clusterId;
    private final Map<NodeId, NodeInfo> nodes;
    private final Map<String, TableInfo> tables;
    private final Map<String, List<PartitionInfo>> partitions;
    private final Map<String, PartitionInfo> coordinators = new HashMap<>();
    private final Moves moves;
    private final Map<String, LoadInfo> loads = new TreeMap<>();
    private final List<RemovedNodeRecord> removed;
    private final List<User> users;
    private final Set<String> removedIncarnations = new HashSet<>();
    /**
     * The fields of the protobuf record that are not held by the fields above, such as the cluster version. This
     * includes fields that only newer releases know.
     */
    final TopologyRecord otherFields;

    private final Map<PartitionId, PartitionId> splitting = new TreeMap<>();
    // Both caches are filled on first use. Two threads may do so at the same time, which is harmless.
    private volatile @Nullable Map<NodeId, List<PartitionInfo>> byNode;
    volatile byte @Nullable [] encoded;

    /** Creates a topology without moves and without removed nodes. */
    public Topology(
            Epoch epoch, String clusterId, Collection<NodeInfo> nodes, Map<TableInfo, List<PartitionInfo>> tables) {
        this(epoch, clusterId, nodes, tables, Moves.NONE, List.of());
    }

    /**
     * A topology without users, at the oldest cluster version that this release supports. To derive one from another, use
     * {@link #toBuilder}, which keeps the version.
     *
     * @param clusterId empty only for {@link #EMPTY}
     * @param tables maps each table to its partitions, sorted by partition number, and so with its coordinator last
     * @param removed the last nodes that were removed, the newest last, at most {@link #REMOVED_KEPT}
     * @throws IllegalArgumentException if an invariant does not hold
     */
    public Topology(
            Epoch epoch,
            String clusterId,
            Collection<NodeInfo> nodes,
            Map<TableInfo, List<PartitionInfo>> tables,
            Moves moves,
            List<RemovedNodeRecord> removed) {
        this(
                epoch,
                clusterId,
                nodes,
                tables,
                moves,
                removed,
                List.of(),
                TopologyRecord.newBuilder()
                        .setClusterVersion(Release.CURRENT.minVersion())
                        .build());
    }

    Topology(
            Epoch epoch,
            String clusterId,
            Collection<NodeInfo> nodes,
            Map<TableInfo, List<PartitionInfo>> tables,
            Moves moves,
            List<RemovedNodeRecord> removed,
            Collection<User> users,
            TopologyRecord otherFields) {
        this.users = users.stream().sorted(Comparator.comparing(User::getName)).toList();
        this.otherFields = otherFields;
        this.moves = moves;
        this.removed = List.copyOf(removed);
        removed.forEach(node -> removedIncarnations.add(node.getIncarnation()));
        this.epoch = epoch;
        this.clusterId = clusterId;
        var nodesById = new TreeMap<NodeId, NodeInfo>();
        nodes.forEach(node -> nodesById.put(node.id(), node));
        this.nodes = ordered(nodesById);
        var tablesByName = new TreeMap<String, TableInfo>();
        var partitionsByTable = new TreeMap<String, List<PartitionInfo>>();
        tables.forEach((table, held) -> {
            check(table, held, nodesById);
            tablesByName.put(table.name(), table);
            partitionsByTable.put(table.name(), List.copyOf(held.subList(0, table.partitions())));
            if (held.size() > table.partitions()) {
                coordinators.put(table.name(), held.get(table.partitions()));
            }
        });
        if (tablesByName.size() != tables.size()) {
            throw new IllegalArgumentException("two tables of one name in " + tables.keySet());
        }
        this.tables = ordered(tablesByName);
        this.partitions = ordered(partitionsByTable);
        otherFields.getLoadsList().stream().map(LoadInfo::new).forEach(this::add);
        checkMoves();
        for (PartitionInfo child : partitions()) {
            child.splittingFrom().ifPresent(parent -> {
                splitting.put(parent, child.id());
                splitting.put(child.id(), parent);
            });
        }
    }

    private void add(LoadInfo load) {
        check(load.table(), load.partitions(), nodes);
        boolean isNewest = table(load.name())
                .map(old -> load.table().createdEpoch().isNewerThan(old.createdEpoch()))
                .orElse(!load.isMerge());
        if (!isNewest || loads.put(load.name(), load) != null) {
            throw new IllegalArgumentException("the load of table '" + load.name() + "' does not fit the topology");
        }
    }

    private void checkMoves() {
        if (moves.byPartition().size() != moves.inProgress().size()) {
            throw new IllegalArgumentException("two moves of one partition in " + moves.inProgress());
        }
        for (Move move : moves.inProgress()) {
            boolean fits = partition(move.partition())
                    .filter(partition -> move.to().map(partition::isHeldBy).orElse(true))
                    .filter(partition -> move.from().map(partition::isHeldBy).orElse(true))
                    .isPresent();
            if (!fits || move.id() > moves.begun()) {
                throw new IllegalArgumentException(move + " does not fit the topology");
            }
        }
    }

    public TopologyBuilder toBuilder() {
        return new TopologyBuilder(this);
    }

    public Epoch epoch() {
        return epoch;
    }

    /** The cluster's id; empty before the cluster was bootstrapped. */
    public String clusterId() {
        return clusterId;
    }

    /**
     * The cluster version, which decides which features are enabled ({@link io.aitta.common.Feature}). It never
     * decreases. The topology of an old release counts as having the lowest version that this release supports.
     */
    public int clusterVersion() {
        return Math.max(storedClusterVersion(), Release.CURRENT.minVersion());
    }

    /** Below {@link #clusterVersion} until the orchestrator has converted the topology of an old release. */
    public int storedClusterVersion() {
        return otherFields.getClusterVersion();
    }

    /** The {@link #clusterVersion} to report to others; 0 if the cluster has not been bootstrapped. */
    public int knownClusterVersion() {
        return epoch.equals(Epoch.ZERO) ? 0 : clusterVersion();
    }

    public Collection<NodeInfo> nodes() {
        return nodes.values();
    }

    public Optional<NodeInfo> node(NodeId id) {
        return Optional.ofNullable(nodes.get(id));
    }

    public Moves moves() {
        return moves;
    }

    /** The last {@link #REMOVED_KEPT} nodes that were removed from the cluster, the newest last. */
    public List<RemovedNodeRecord> removed() {
        return removed;
    }

    /** The users, sorted by name, with the hashes of their tokens. Only administrators may see them. */
    public List<User> users() {
        return users;
    }

    public Optional<User> user(String name) {
        return users.stream().filter(user -> user.getName().equals(name)).findAny();
    }

    /** The values from {@code aitta config set}, by key. */
    public Map<String, String> settings() {
        return otherFields.getSettingsMap();
    }

    public LockPauses lockPauses() {
        return new LockPauses(otherFields.getLockPauses());
    }

    public VersionFloors versionFloors() {
        return VersionFloors.in(otherFields, epoch);
    }

    /** The ids of the clusters that this one has replaced by {@code --force-new-cluster}. */
    public List<String> formerClusterIds() {
        return otherFields.getFormerClusterIdsList();
    }

    /**
     * Whether the data directory with this incarnation (its unique id) belongs to one of the {@link #removed} nodes.
     */
    public boolean isRemoved(String incarnation) {
        return removedIncarnations.contains(incarnation);
    }

    /**
     * Whether a data directory must not take part in Raft under this node id: either the directory was removed from the
     * cluster, or the id is registered with another directory that has not been removed. Any other directory is
     * accepted even if this topology does not know it, because the topology may be stale.
     */
    public boolean isFenced(NodeId id, String incarnation) {
        NodeInfo known = nodes.get(id);
        return isRemoved(incarnation)
                || known != null && !known.incarnation().equals(incarnation) && !isRemoved(known.incarnation());
    }

    /** The last successful backup of the whole cluster; empty if there never was one. */
    public Optional<RecordBackupRequest> lastBackup() {
        return otherFields.hasLastBackup() ? Optional.of(otherFields.getLastBackup()) : Optional.empty();
    }

    /** All tables, including the system table {@code _meta}. */
    public Collection<TableInfo> tables() {
        return tables.values();
    }

    public Optional<TableInfo> table(String name) {
        return Optional.ofNullable(tables.get(name));
    }

    /** The partitions that own a table's slots, by number; empty if there is no such table. */
    public List<PartitionInfo> partitionsOf(String table) {
        return partitions.getOrDefault(table, List.of());
    }

    /**
     * The hidden partition that runs a table's transactions across partitions. A table has one if it has several
     * partitions.
     */
    public Optional<PartitionInfo> coordinatorOf(String table) {
        return Optional.ofNullable(coordinators.get(table));
    }

    /** All Raft groups of a table: {@link #partitionsOf}, followed by {@link #coordinatorOf}. */
    public List<PartitionInfo> groupsOf(String table) {
        var groups = new ArrayList<>(partitionsOf(table));
        coordinatorOf(table).ifPresent(groups::add);
        return groups;
    }

    /**
     * The partition with this id. Empty if there is none, which includes the case that the id is that of a dropped
     * table and a table of the same name was created since.
     */
    public Optional<PartitionInfo> partition(PartitionId id) {
        return partition(id.table(), id.partition())
                .filter(partition -> partition.id().equals(id));
    }

    /**
     * The unfinished loads, sorted by table. The other methods of this class leave out the hidden generations that
     * these loads are filling, unless their comments say otherwise.
     */
    public Collection<LoadInfo> loads() {
        return Collections.unmodifiableCollection(loads.values());
    }

    public Optional<LoadInfo> load(String table) {
        return Optional.ofNullable(loads.get(table));
    }

    /** The unfinished load to whose generation a partition belongs. */
    public Optional<LoadInfo> loadOf(PartitionId id) {
        return load(id.table()).filter(load -> load.generation() == id.tableEpoch());
    }

    /**
     * The generation of its table to which a partition belongs: the one in service, or the hidden one of an unfinished
     * load.
     */
    public Optional<TableInfo> generationOf(PartitionId id) {
        return table(id.table())
                .filter(table -> table.createdEpoch().value() == id.tableEpoch())
                .or(() -> loadOf(id).map(LoadInfo::table));
    }

    /** Like {@link #partition(PartitionId)}, but also finds the partitions of loads. */
    public Optional<PartitionInfo> group(PartitionId id) {
        return partition(id)
                .or(() -> loadOf(id)
                        .filter(load -> id.partition() < load.partitions().size())
                        .map(load -> load.partitions().get(id.partition())));
    }

    /**
     * Whether a partition may ignore the seal of a topology epoch, because the load was cancelled or its attempt to
     * switch was aborted. A later attempt to switch sets a new seal with a later epoch. So a seal that is withdrawn
     * stays withdrawn, and a true result is right even if this topology is outdated.
     */
    public boolean isSealWithdrawn(PartitionId id, long sealEpoch) {
        return epoch.value() >= sealEpoch
                && partition(id.sibling(0)).isPresent()
                && load(id.table()).filter(load -> load.hasSeal(sealEpoch)).isEmpty();
    }

    /**
     * Whether the first split of a table, which was planned for this topology epoch, has not begun. It then never will, because a
     * planned split is valid for one epoch only.
     */
    public boolean isFirstSplitWithdrawn(PartitionId id, long splitEpoch) {
        return epoch.value() >= splitEpoch
                && partition(id).isPresent()
                && partitionsOf(id.table()).size() == 1;
    }

    /** Empty if there is no such table, or it has no partition of that number. */
    public Optional<PartitionInfo> partition(String table, int number) {
        if (number == PartitionId.COORDINATOR) {
            return coordinatorOf(table);
        }
        List<PartitionInfo> ofTable = partitionsOf(table);
        return number >= 0 && number < ofTable.size() ? Optional.of(ofTable.get(number)) : Optional.empty();
    }

    /** The partitions and coordinators of all tables, ordered by table and number. */
    public List<PartitionInfo> partitions() {
        var all = new ArrayList<PartitionInfo>();
        tables.keySet().forEach(table -> all.addAll(groupsOf(table)));
        return all;
    }

    /**
     * The parent and the child of each split in progress, each mapped to the other. Neither may move or split again
     * until the split is over.
     */
    public Map<PartitionId, PartitionId> splitting() {
        return Collections.unmodifiableMap(splitting);
    }

    public boolean maySplit(PartitionInfo partition) {
        TableInfo table = tableOf(partition);
        return (table.isSharded() || table.awaitsSplits())
                && !partition.id().isCoordinator()
                && SplitPoints.buckets(partition.slots()) > 1
                && partition.term().isNewerThan(Term.ZERO)
                && !partition.recovering()
                && !splitting().containsKey(partition.id())
                && !moves().byPartition().containsKey(partition.id())
                && ClusterLimits.allow(tables(), table.afterSplit());
    }

    /**
     * The partition to whose primary the requests for {@code partition} are routed: the parent while {@code partition}
     * is being split off, and otherwise {@code partition} itself.
     */
    public PartitionInfo routedLike(PartitionInfo partition) {
        return partition.splittingFrom().flatMap(this::partition).orElse(partition);
    }

    /** Whether all replicas of the partition are on nodes that are {@link NodeInfo#lost}. */
    public boolean hasLostAllReplicas(PartitionInfo partition) {
        return partition.replicas().stream()
                .allMatch(replica -> node(replica.node()).orElseThrow().lost());
    }

    /** @param node one of {@link #nodes} */
    public String zoneOf(NodeId node) {
        return node(node).orElseThrow().zone();
    }

    /** {@link TableInfo#electionRank} for the voters of a partition. */
    public ToIntFunction<NodeId> electionRank(PartitionInfo partition) {
        return tableOf(partition).electionRank(partition.voters(), this::zoneOf);
    }

    /** The node that should be primary if it is healthy: the first voter among those with the best {@link #electionRank}. */
    public NodeId preferredPrimaryOf(PartitionInfo partition) {
        return tableOf(partition).voterZones().isEmpty()
                ? partition.preferredPrimary()
                : Collections.min(partition.voters(), Comparator.comparingInt(electionRank(partition)));
    }

    private TableInfo tableOf(PartitionInfo partition) {
        return table(partition.id().table()).orElseThrow();
    }

    public int partitionCount() {
        return partitions.values().stream().mapToInt(List::size).sum() + coordinators.size();
    }

    /** The partitions with a replica on the node, in any role, ordered by table and number. */
    public List<PartitionInfo> partitionsOn(NodeId node) {
        Map<NodeId, List<PartitionInfo>> index = byNode;
        if (index == null) {
            index = indexByNode();
            byNode = index;
        }
        return index.getOrDefault(node, List.of());
    }

    private Map<NodeId, List<PartitionInfo>> indexByNode() {
        var index = new HashMap<NodeId, List<PartitionInfo>>();
        for (PartitionInfo partition : partitions()) {
            for (ReplicaInfo replica : partition.replicas()) {
                index.computeIfAbsent(replica.node(), node -> new ArrayList<>()).add(partition);
            }
        }
        index.replaceAll((node, held) -> Collections.unmodifiableList(held));
        return index;
    }

    private static void check(TableInfo table, List<PartitionInfo> held, Map<NodeId, NodeInfo> nodes) {
        boolean hasCoordinator =
                !held.isEmpty() && held.get(held.size() - 1).id().isCoordinator();
        if (held.size() != table.partitions() + (hasCoordinator ? 1 : 0)) {
            throw new IllegalArgumentException("table '" + table.name() + "' should have " + table.partitions()
                    + " partitions and has " + held.size());
        }
        var slots = new HashMap<Integer, SlotRange>();
        for (int number = 0; number < held.size(); number++) {
            PartitionInfo partition = held.get(number);
            PartitionId expected = number < table.partitions() ? table.partition(number) : table.coordinator();
            if (!partition.id().equals(expected)) {
                throw new IllegalArgumentException("partition " + partition.id() + " in the place of " + expected);
            }
            for (ReplicaInfo replica : partition.replicas()) {
                if (!nodes.containsKey(replica.node())) {
                    throw new IllegalArgumentException(
                            "partition " + partition.id() + " is on the unknown node " + replica.node());
                }
            }
            if (!expected.isCoordinator()) {
                slots.put(number, partition.slots());
            }
        }
        if (!new SlotMap(slots).isComplete()) {
            throw new IllegalArgumentException(
                    "the slots of table '" + table.name() + "' have a gap or an overlap: " + slots);
        }
    }

    private static <K, V> Map<K, V> ordered(TreeMap<K, V> sorted) {
        return Collections.unmodifiableMap(new LinkedHashMap<>(sorted));
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Topology that
                && epoch.equals(that.epoch)
                && clusterId.equals(that.clusterId)
                && nodes.equals(that.nodes)
                && tables.equals(that.tables)
                && partitions.equals(that.partitions)
                && coordinators.equals(that.coordinators)
                && users.equals(that.users)
                && moves.equals(that.moves)
                && removed.equals(that.removed)
                && otherFields.equals(that.otherFields);
    }

    @Override
    public int hashCode() {
        return Objects.hash(epoch, clusterId);
    }

    @Override
    public String toString() {
        return "Topology(epoch " + epoch + ", cluster '" + clusterId + "', " + nodes.size() + " nodes, " + tables.size()
                + " tables, " + partitionCount() + " partitions)";
    }
}
