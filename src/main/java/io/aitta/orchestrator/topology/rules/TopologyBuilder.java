package io.aitta.orchestrator.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.topology.Epoch;
import io.aitta.orchestrator.topology.FinishedMove;
import io.aitta.orchestrator.topology.Move;
import io.aitta.orchestrator.topology.Moves;
import io.aitta.orchestrator.topology.NodeInfo;
import io.aitta.orchestrator.topology.PartitionInfo;
import io.aitta.orchestrator.topology.RemovedNode;
import io.aitta.orchestrator.topology.ReplicaInfo;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.TopologyCommand.MoveEnd;
import io.aitta.orchestrator.topology.TopologyEvent;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.BiConsumer;
import java.util.function.UnaryOperator;

/**
 * Applies events to a topology. An event that does not fit fails with an {@link IllegalArgumentException}, and the
 * builder must then be discarded. Not thread-safe.
 */
final class TopologyBuilder {
    /** Maps each kind of event to the change that it makes in a builder. */
    private static final Map<Class<?>, BiConsumer<TopologyBuilder, TopologyEvent>> EFFECTS = new HashMap<>();

    static {
        effect(TopologyEvent.ClusterBootstrapped.class, (builder, event) -> builder.clusterId = event.clusterId());
        effect(TopologyEvent.NodeRegistered.class, (builder, event) -> builder.put(event.node()));
        effect(TopologyEvent.NodeChanged.class, (builder, event) -> builder.put(event.node()));
        effect(
                TopologyEvent.NodeOverridden.class,
                (builder, event) -> builder.put(builder.node(event.node()).withOverrides(event.overrides())));
        effect(TopologyEvent.NodeRemoved.class, (builder, event) -> builder.removeNode(event.node()));
        effect(TopologyEvent.TableCreated.class, TopologyBuilder::createTable);
        effect(
                TopologyEvent.TableAltered.class,
                (builder, event) -> builder.changeTable(event.name(), table -> table.withOptions(event.options())));
        effect(TopologyEvent.TableDropped.class, (builder, event) -> builder.dropTable(event.name()));
        effect(TopologyEvent.ReplicasSet.class, TopologyBuilder::setReplicas);
        effect(TopologyEvent.LearnersSet.class, TopologyBuilder::setLearners);
        effect(TopologyEvent.BalanceDue.class, TopologyBuilder::balanceDue);
        effect(TopologyEvent.BalancingPaused.class, (builder, event) -> builder.balancingPaused = event.paused());
        effect(TopologyEvent.PrimariesReported.class, (builder, event) -> event.reports()
                .forEach(report ->
                        builder.change(report.partition(), partition -> partition.withPrimary(report.primary()))));
        effect(TopologyEvent.PrimariesPreferred.class, (builder, event) -> event.preferences()
                .forEach(item -> builder.change(
                        item.partition(), partition -> partition.withOrder(held(partition, item.primary()), 0))));
        effect(TopologyEvent.Promoted.class, (builder, event) -> event.promoted()
                .forEach(item -> builder.change(
                        item.partition(),
                        partition -> partition.withRole(ReplicaInfo.voter(held(partition, item.primary()))))));
        effect(TopologyEvent.MovesBegun.class, (builder, event) -> event.moves().forEach(builder::begin));
        effect(
                TopologyEvent.ReplicasWanted.class,
                (builder, event) ->
                        builder.change(event.partition(), partition -> partition.withReplicasWanted(event.replicas())));
        effect(
                TopologyEvent.MoveCancelled.class,
                (builder, event) -> builder.inProgress.put(
                        event.id(), builder.move(event.id()).cancelled()));
        effect(TopologyEvent.MovesEnded.class, (builder, event) -> event.ends()
                .forEach(item -> builder.end(item, event.endedMillis())));
        effect(TopologyEvent.PartitionRecovered.class, TopologyBuilder::recover);
        effect(TopologyEvent.RecoveriesDone.class, (builder, event) -> event.partitions()
                .forEach(item -> builder.change(item, partition -> partition.withRecovering(false))));
    }

    private final Epoch epoch;
    private String clusterId;
    private final Map<NodeId, NodeInfo> nodes = new LinkedHashMap<>();
    private final Map<String, TableInfo> tables = new LinkedHashMap<>();
    private final Map<String, List<PartitionInfo>> partitions = new HashMap<>();
    // Tables whose list of partitions was already copied for this builder.
    private final Map<String, List<PartitionInfo>> changed = new HashMap<>();
    private final List<RemovedNode> removed;
    private long movesBegun;
    private final Map<Long, Move> inProgress = new LinkedHashMap<>();
    private final List<FinishedMove> ended;
    private boolean balancingPaused;

    TopologyBuilder(Topology from) {
        epoch = from.epoch().next();
        clusterId = from.clusterId();
        from.nodes().forEach(node -> nodes.put(node.id(), node));
        from.tables().forEach(table -> {
            tables.put(table.name(), table);
            partitions.put(table.name(), from.partitionsOf(table.name()));
        });
        removed = new ArrayList<>(from.removed());
        movesBegun = from.moves().begun();
        from.moves().inProgress().forEach(move -> inProgress.put(move.id(), move));
        ended = new ArrayList<>(from.moves().ended());
        balancingPaused = from.moves().balancingPaused();
    }

    private static <E extends TopologyEvent> void effect(Class<E> kind, BiConsumer<TopologyBuilder, E> effect) {
        EFFECTS.put(kind, (builder, event) -> effect.accept(builder, kind.cast(event)));
    }

    void apply(TopologyEvent event) {
        var effect = EFFECTS.get(event.getClass());
        if (effect == null) {
            throw new IllegalArgumentException("unknown event " + event);
        }
        effect.accept(this, event);
    }

    /** @param epoch the epoch of the new topology */
    Topology finished(Epoch epoch) {
        var withPartitions = new HashMap<TableInfo, List<PartitionInfo>>();
        tables.values()
                .forEach(table ->
                        withPartitions.put(table, changed.getOrDefault(table.name(), partitions.get(table.name()))));
        int forgotten = Math.max(0, removed.size() - Topology.REMOVED_KEPT);
        return new Topology(
                epoch,
                clusterId,
                nodes.values(),
                withPartitions,
                new Moves(movesBegun, List.copyOf(inProgress.values()), ended, balancingPaused),
                removed.subList(forgotten, removed.size()));
    }

    // ---- nodes --------------------------------------------------------------------------------------------------

    private void put(NodeInfo node) {
        nodes.put(node.id(), node);
    }

    private NodeInfo node(NodeId id) {
        return Optional.ofNullable(nodes.get(id))
                .orElseThrow(() -> new IllegalArgumentException("there is no node " + id));
    }

    private void removeNode(NodeId id) {
        removed.add(new RemovedNode(id, node(id).incarnation(), epoch));
        nodes.remove(id);
        nodes.replaceAll((other, node) -> node.overrides().replacedBy().equals(Optional.of(id))
                ? node.withOverrides(node.overrides().drained(Optional.empty()))
                : node);
    }

    // ---- tables -------------------------------------------------------------------------------------------------

    private void createTable(TopologyEvent.TableCreated created) {
        TableInfo table = created.table();
        var held = new ArrayList<PartitionInfo>(table.partitions());
        for (int number = 0; number < created.placement().size(); number++) {
            held.add(PartitionInfo.bootstrapped(
                    table.partition(number), created.placement().get(number)));
        }
        if (tables.put(table.name(), table) != null) {
            throw new IllegalArgumentException("table '" + table.name() + "' is created twice");
        }
        changed.put(table.name(), held);
    }

    private void changeTable(String name, UnaryOperator<TableInfo> change) {
        if (tables.computeIfPresent(name, (same, table) -> change.apply(table)) == null) {
            throw new IllegalArgumentException("there is no table '" + name + "'");
        }
    }

    private void dropTable(String name) {
        tables.remove(name);
        partitions.remove(name);
        changed.remove(name);
        inProgress.values().removeIf(move -> move.partition().table().equals(name));
    }

    private void setReplicas(TopologyEvent.ReplicasSet set) {
        changeTable(set.table(), table -> table.withReplicas(set.replicas()));
        changeable(set.table()).replaceAll(partition -> partition.withReplicasWanted(0));
        inProgress.replaceAll((id, move) ->
                move.partition().table().equals(set.table()) ? move.withReplicasBefore(OptionalInt.empty()) : move);
    }

    private void setLearners(TopologyEvent.LearnersSet set) {
        changeTable(set.table(), table -> table.withLearners(set.zone(), set.count()));
        changeable(set.table()).replaceAll(partition -> partition.withKeepsLearners(false));
    }

    private void balanceDue(TopologyEvent.BalanceDue due) {
        due.tables().forEach(name -> changeTable(name, table -> table.withBalanceDue(due.due())));
    }

    // ---- partitions ---------------------------------------------------------------------------------------------

    private void change(PartitionId id, UnaryOperator<PartitionInfo> change) {
        List<PartitionInfo> ofTable = changeable(id.table());
        if (id.partition() >= ofTable.size()
                || !ofTable.get(id.partition()).id().equals(id)) {
            throw new IllegalArgumentException("there is no partition " + id);
        }
        ofTable.set(id.partition(), change.apply(ofTable.get(id.partition())));
    }

    private List<PartitionInfo> changeable(String table) {
        if (!tables.containsKey(table)) {
            throw new IllegalArgumentException("there is no table '" + table + "'");
        }
        return changed.computeIfAbsent(table, name -> new ArrayList<>(partitions.get(name)));
    }

    private static NodeId held(PartitionInfo partition, NodeId node) {
        if (!partition.isHeldBy(node)) {
            throw new IllegalArgumentException("node " + node + " holds no replica of " + partition.id());
        }
        return node;
    }

    private void recover(TopologyEvent.PartitionRecovered recovered) {
        var survivors = new HashSet<>(recovered.survivors());
        change(recovered.partition(), partition -> partition.recovering(survivors));
        inProgress.values().stream()
                .filter(move -> move.partition().equals(recovered.partition()))
                .findFirst()
                .ifPresent(move -> {
                    inProgress.remove(move.id());
                    ended.add(new FinishedMove(
                            move,
                            FinishedMove.Outcome.FAILED,
                            "the partition was recovered with " + Validation.names(recovered.survivors()) + " alone",
                            recovered.atMillis()));
                });
    }

    // ---- moves --------------------------------------------------------------------------------------------------

    private Move move(long id) {
        return Optional.ofNullable(inProgress.get(id))
                .orElseThrow(() -> new IllegalArgumentException("move " + id + " is not in progress"));
    }

    private void begin(Move move) {
        if (move.id() <= movesBegun) {
            throw new IllegalArgumentException("move " + move.id() + " after move " + movesBegun);
        }
        movesBegun = move.id();
        inProgress.put(move.id(), move);
        move.to().ifPresent(to -> change(move.partition(), partition -> partition.with(ReplicaInfo.learner(to))));
    }

    private void end(MoveEnd end, long endedMillis) {
        Move move = move(end.id());
        inProgress.remove(move.id());
        ended.add(new FinishedMove(move, end.outcome(), end.message(), endedMillis));
        change(move.partition(), partition -> move.ended(partition, end.outcome() == FinishedMove.Outcome.DONE));
    }
}
