package io.aitta.topology;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.FormatMethod;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.LockPausesRecord;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.proto.record.v1.TopologyRecord;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.User;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;

/**
 * Builds the next topology from the current one, and collects the sentences that describe the changes in the history.
 * Not thread-safe.
 */
public final class TopologyBuilder {
    private final Topology base;
    private final Map<NodeId, NodeInfo> nodes = new HashMap<>();
    private final List<RemovedNodeRecord> removed;
    private final Map<String, TableInfo> tables = new HashMap<>();
    private final Map<String, List<PartitionInfo>> partitions = new HashMap<>();
    private final Map<String, User> users = new HashMap<>();
    private final Map<String, LoadInfo> loads = new TreeMap<>();
    private final Map<Long, Move> moves = new TreeMap<>();
    private final List<Move> ended;
    private long movesBegun;
    private boolean balancingPaused;
    private final TopologyRecord.Builder otherFields;
    private final List<String> changes = new ArrayList<>();

    TopologyBuilder(Topology base) {
        this.base = base;
        base.nodes().forEach(this::put);
        base.users().forEach(this::put);
        base.loads().forEach(this::put);
        removed = new ArrayList<>(base.removed());
        base.tables().forEach(table -> put(table, base.groupsOf(table.name())));
        base.moves().inProgress().forEach(this::put);
        ended = new ArrayList<>(base.moves().ended());
        movesBegun = base.moves().begun();
        balancingPaused = base.moves().balancingPaused();
        otherFields = base.otherFields.toBuilder();
    }

    /**
     * Adds a sentence to the topology's history. Every change needs a sentence: if there are none, the command counts
     * as having changed nothing, and no epoch is written.
     */
    @FormatMethod
    public TopologyBuilder describe(String format, Object... arguments) {
        changes.add(String.format(Locale.ROOT, format, arguments));
        return this;
    }

    public List<String> changes() {
        return List.copyOf(changes);
    }

    public TopologyBuilder put(NodeInfo node) {
        nodes.put(node.id(), node);
        return this;
    }

    /**
     * Records that the node's current data directory must never rejoin the cluster. The node must hold no replicas. It
     * stays in the topology.
     */
    public TopologyBuilder removeDirectoryOf(NodeId id) {
        // The Raft groups of a load never change their members, so a load cannot continue without one of its nodes.
        cancelLoads(load -> load.isOn(id), "node " + id + " has lost its replicas");
        String incarnation = requireNonNull(nodes.get(id)).incarnation();
        if (!base.isRemoved(incarnation)) {
            removed.add(RemovedNodeRecord.newBuilder()
                    .setNode(id.value())
                    .setIncarnation(incarnation)
                    .setRemovedEpoch(base.epoch().next().value())
                    .build());
        }
        return this;
    }

    /** Removes a node that holds no replicas, and records that its data directory must never rejoin the cluster. */
    public TopologyBuilder remove(NodeId id) {
        removeDirectoryOf(id);
        nodes.remove(id);
        nodes.replaceAll(
                (other, node) -> node.replacedBy().equals(Optional.of(id)) ? node.drained(Optional.empty()) : node);
        return this;
    }

    /**
     * Records the current cluster id as that of a replaced cluster. The caller must then pass a new cluster id to
     * {@link #build(Epoch, String)}.
     */
    public TopologyBuilder replaceCluster() {
        cancelLoads(load -> true, "the cluster was replaced");
        otherFields.addFormerClusterIds(base.clusterId());
        return this;
    }

    /**
     * Removes a node that is not among the survivors from which a new cluster is forced.
     *
     * @param clusterEndpoint the address at which the node is told that its cluster was replaced, should it come back;
     *     empty if it is not to be contacted
     */
    public TopologyBuilder leaveBehind(NodeId id, String clusterEndpoint) {
        removed.add(requireNonNull(nodes.remove(id))
                .asRemoved()
                .setRemovedEpoch(base.epoch().next().value())
                .setClusterEndpoint(clusterEndpoint)
                .build());
        return this;
    }

    /** @param groups the table's partitions by number, followed by its coordinator if it has one */
    public TopologyBuilder put(TableInfo table, List<PartitionInfo> groups) {
        partitions.put(table.name(), new ArrayList<>(groups));
        return put(table);
    }

    public boolean hasCoordinator(TableInfo table) {
        return siblingsOf(table.coordinator()).stream()
                .anyMatch(group -> group.id().isCoordinator());
    }

    /** Gives a coordinator to a table that has none. */
    public TopologyBuilder addCoordinator(TableInfo table, List<NodeId> voters) {
        siblingsOf(table.coordinator()).add(PartitionInfo.bootstrapped(table.coordinator(), voters));
        return this;
    }

    /** Replaces a table, and keeps its partitions. */
    public TopologyBuilder put(TableInfo table) {
        tables.put(table.name(), table);
        return this;
    }

    /** Removes a table with its partitions and their moves. */
    public TopologyBuilder drop(String table) {
        tables.remove(table);
        partitions.remove(table);
        moves.values().removeIf(move -> move.partition().table().equals(table));
        return this;
    }

    public TopologyBuilder put(LoadInfo load) {
        loads.put(load.name(), load);
        return this;
    }

    public TopologyBuilder removeLoad(String table) {
        loads.remove(table);
        return this;
    }

    /**
     * Removes the selected loads with their hidden generations, and adds a sentence for each to the topology's history.
     */
    public TopologyBuilder cancelLoads(Predicate<LoadInfo> which, String why) {
        for (LoadInfo load : loads.values().stream().filter(which).toList()) {
            removeLoad(load.name()).describe("the load of table '%s' was cancelled: %s", load.name(), why);
        }
        return this;
    }

    public TopologyBuilder put(User user) {
        users.put(user.getName(), user);
        return this;
    }

    public TopologyBuilder removeUser(String name) {
        users.remove(name);
        return this;
    }

    /** Changes an existing partition, which may belong to the hidden generation of a load. */
    public TopologyBuilder update(PartitionId id, UnaryOperator<PartitionInfo> change) {
        LoadInfo load = loads.get(id.table());
        if (load != null && load.generation() == id.tableEpoch()) {
            return put(load.with(change.apply(load.partitions().get(id.partition()))));
        }
        List<PartitionInfo> ofTable = siblingsOf(id);
        int position = id.isCoordinator() ? ofTable.size() - 1 : id.partition();
        ofTable.set(position, change.apply(ofTable.get(position)));
        return this;
    }

    /** Gives the upper half of a partition's slots to a new partition, and returns the new partition. */
    public PartitionInfo split(PartitionId id) {
        SlotRange slots = siblingsOf(id).get(id.partition()).slots();
        return split(id, SplitPoints.upperHalf(slots).first());
    }

    /** Gives a partition's slots from {@code firstSlot} on to a new partition, and returns the new partition. */
    public PartitionInfo split(PartitionId id, int firstSlot) {
        List<PartitionInfo> ofTable = siblingsOf(id);
        PartitionInfo parent = ofTable.get(id.partition());
        TableInfo table = requireNonNull(tables.get(id.table()));
        PartitionInfo child = parent.child(
                table.partitions(), new SlotRange(firstSlot, parent.slots().last()));
        ofTable.set(
                id.partition(), parent.withSlots(new SlotRange(parent.slots().first(), firstSlot - 1)));
        ofTable.add(table.partitions(), child);
        put(table.afterSplit());
        return child;
    }

    /** The modifiable list of all partitions of an existing partition's table, with its coordinator last. */
    private List<PartitionInfo> siblingsOf(PartitionId id) {
        return requireNonNull(partitions.get(id.table()), "the table does not exist");
    }

    public long nextMoveId() {
        return movesBegun + 1;
    }

    /**
     * Records the start of a move. The move's new replica is added to the partition as a learner, unless the move
     * promotes an existing learner.
     */
    public TopologyBuilder begin(Move move) {
        movesBegun = move.id();
        move.to()
                .filter(to -> !move.promotes())
                .ifPresent(to -> update(move.partition(), partition -> partition.with(ReplicaInfo.learner(to))));
        return put(move);
    }

    /** Replaces a move that is in progress. */
    public TopologyBuilder put(Move move) {
        moves.put(move.id(), move);
        return this;
    }

    /** Records the end of a move. The caller changes the replicas. */
    public TopologyBuilder end(Move move, Move.Outcome outcome, String message, long nowMillis) {
        moves.remove(move.id());
        ended.add(move.finished(outcome, message, nowMillis));
        return this;
    }

    public TopologyBuilder setClusterVersion(int version) {
        otherFields.setClusterVersion(version);
        return this;
    }

    public TopologyBuilder put(LockPauses pauses) {
        if (pauses.record().equals(LockPausesRecord.getDefaultInstance())) {
            otherFields.clearLockPauses();
        } else {
            otherFields.setLockPauses(pauses.record());
        }
        return this;
    }

    public TopologyBuilder put(VersionFloors floors) {
        otherFields.setVersionFloors(floors.record());
        return this;
    }

    public TopologyBuilder lastBackup(RecordBackupRequest backup) {
        otherFields.setLastBackup(backup);
        return this;
    }

    public TopologyBuilder putSetting(String key, String value) {
        otherFields.putSettings(key, value);
        return this;
    }

    public TopologyBuilder removeSetting(String key) {
        otherFields.removeSettings(key);
        return this;
    }

    public TopologyBuilder pauseBalancing(boolean paused) {
        balancingPaused = paused;
        return this;
    }

    /**
     * Builds the topology with the changes so far, in the next epoch.
     *
     * @throws IllegalArgumentException if an invariant of {@link Topology} does not hold
     */
    public Topology build() {
        return build(base.epoch().next(), base.clusterId());
    }

    /**
     * Builds the topology with the changes so far, but in the old epoch, so that further commands can be applied before
     * one epoch is written for all of them.
     */
    public Topology preview() {
        return build(base.epoch(), base.clusterId());
    }

    /** Builds the topology with the changes so far, with the given epoch and cluster id. */
    public Topology build(Epoch epoch, String clusterId) {
        var withPartitions = new HashMap<TableInfo, List<PartitionInfo>>();
        tables.forEach((name, table) -> withPartitions.put(table, partitions.get(name)));
        return new Topology(
                epoch,
                clusterId,
                nodes.values(),
                withPartitions,
                new Moves(movesBegun, List.copyOf(moves.values()), ended, balancingPaused),
                removed.subList(Math.max(0, removed.size() - Topology.REMOVED_KEPT), removed.size()),
                users.values(),
                otherFields
                        .clearLoads()
                        .addAllLoads(
                                loads.values().stream().map(LoadInfo::record).toList())
                        .build());
    }
}
