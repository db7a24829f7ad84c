package io.aitta.topology.balancer;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.Epoch;
import io.aitta.topology.Move;
import io.aitta.topology.Moves;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.UnaryOperator;

/**
 * A simulated cluster for the planner. Its nodes are up, down or lost, and moves are complete as soon as they are
 * applied. It checks each move by its own rules.
 */
final class PlanWorld {
    static final int ROUNDS = 40;
    static final long PARTITION_BYTES = 10 << 20;

    private final Map<NodeId, NodeInfo> nodes = new TreeMap<>();
    private final Map<String, TableInfo> tables = new TreeMap<>();
    private final Map<String, List<PartitionInfo>> partitions = new HashMap<>();
    private final Set<NodeId> down = new TreeSet<>();
    private final Set<NodeId> lost = new TreeSet<>();
    private final Map<NodeId, Long> space = new HashMap<>();
    private Moves moves = Moves.NONE;
    final List<PlannedMove> done = new ArrayList<>();

    static NodeId id(String name) {
        return new NodeId(name);
    }

    PlanWorld node(String name, String zone, int weight) {
        nodes.put(id(name), NodeInfo.unregistered(id(name), "i-" + name, "host", 1, 2, 3, zone, weight));
        return this;
    }

    PlanWorld nodes(String... names) {
        for (String name : names) {
            node(name, "z", 1);
        }
        return this;
    }

    PlanWorld override(String name, UnaryOperator<NodeInfo> change) {
        NodeInfo node = nodes.get(id(name));
        nodes.put(node.id(), change.apply(node));
        return this;
    }

    PlanWorld drain(String name) {
        return override(name, overrides -> overrides.drained(Optional.empty()));
    }

    /** Limits what the node can hold in all. Every partition has {@link #PARTITION_BYTES}. */
    PlanWorld spaceFor(String name, int replicas) {
        space.put(id(name), replicas * PARTITION_BYTES);
        return this;
    }

    PlanWorld down(String name) {
        down.add(id(name));
        return this;
    }

    PlanWorld lost(String name) {
        lost.add(id(name));
        return down(name);
    }

    PlanWorld back(String name) {
        lost.remove(id(name));
        down.remove(id(name));
        return this;
    }

    /** @param places for each partition the names of its nodes, separated by spaces; '+' before a name: a learner */
    PlanWorld table(String name, int replicas, String... places) {
        var epoch = new Epoch(name.equals(PartitionId.META.table()) ? 0 : 1);
        var table = new TableInfo(name, epoch, places.length, replicas);
        var held = new ArrayList<PartitionInfo>();
        for (String place : places) {
            List<String> all = Arrays.asList(place.split(" "));
            List<NodeId> voters = all.stream()
                    .filter(one -> !one.startsWith("+"))
                    .map(PlanWorld::id)
                    .toList();
            var partition = table.newPartition(held.size(), voters);
            for (String one : all) {
                partition = one.startsWith("+") ? partition.with(ReplicaInfo.learner(id(one.substring(1)))) : partition;
            }
            held.add(partition);
        }
        tables.put(name, table);
        partitions.put(name, held);
        return this;
    }

    /** Adds a table whose replicas are placed as those of a new table. */
    PlanWorld placed(String name, int replicas, int count) {
        var candidates = nodes.values().stream()
                .map(node -> new Placement.Candidate(node.id(), node.zone(), node.weight(), 0, 0))
                .toList();
        var table = new TableInfo(name, new Epoch(1), count, replicas);
        var held = new ArrayList<PartitionInfo>();
        for (List<NodeId> place : Placement.place(candidates, replicas, count).orElseThrow()) {
            held.add(table.newPartition(held.size(), place));
        }
        tables.put(name, table);
        partitions.put(name, held);
        return this;
    }

    PlanWorld change(String table, UnaryOperator<TableInfo> change) {
        tables.compute(table, (name, before) -> change.apply(before));
        return this;
    }

    PlanWorld balance(String table) {
        return change(table, before -> before.withBalanceDue(true));
    }

    /** Gives a table its zones. */
    PlanWorld zones(String table, List<String> ofVoters, List<String> ofPrimaries) {
        return change(table, before -> before.withZones(ofVoters, ofPrimaries));
    }

    PlanWorld pauseBalancing() {
        moves = new Moves(moves.begun(), moves.inProgress(), moves.ended(), true);
        return this;
    }

    PlanWorld change(String table, int partition, UnaryOperator<PartitionInfo> change) {
        partitions.get(table).set(partition, change.apply(partitions.get(table).get(partition)));
        return this;
    }

    /** Begins a move, which stays in progress. */
    PlanWorld begin(PlannedMove move) {
        move.to().ifPresent(to -> replace(partition(move.partition()).with(ReplicaInfo.learner(to))));
        var all = new ArrayList<>(moves.inProgress());
        all.add(Move.begun(moves.begun() + 1, move, 0));
        moves = new Moves(moves.begun() + 1, all, List.of(), moves.balancingPaused());
        return this;
    }

    Topology topology() {
        var all = new LinkedHashMap<TableInfo, List<PartitionInfo>>();
        tables.forEach((name, table) -> all.put(table, partitions.get(name)));
        return new Topology(new Epoch(9), "test", nodes.values(), all, moves, List.of());
    }

    Planner.Conditions conditions() {
        var up = new TreeSet<>(nodes.keySet());
        up.removeAll(down);
        return new Planner.Conditions(up, lost, space.isEmpty() ? DiskCapacity.UNLIMITED : capacity());
    }

    /** The data of a move in progress has not arrived yet. */
    private DiskCapacity capacity() {
        var available = new HashMap<>(space);
        var sizes = new HashMap<PartitionId, Long>();
        for (PartitionInfo partition : topology().partitions()) {
            sizes.put(partition.id(), PARTITION_BYTES);
            partition
                    .voters()
                    .forEach(node -> available.computeIfPresent(node, (id, bytes) -> bytes - PARTITION_BYTES));
        }
        return new DiskCapacity(available, sizes);
    }

    Planner.Plan plan() {
        return Planner.plan(topology(), conditions());
    }

    List<PlannedMove> planned() {
        return plan().moves();
    }

    PartitionInfo partition(String table, int number) {
        return partitions.get(table).get(number);
    }

    PartitionInfo partition(PartitionId id) {
        return partition(id.table(), id.partition());
    }

    /** Makes plans and applies them until nothing more is planned. Returns the number of plans. */
    int settle() {
        for (int round = 0; round < ROUNDS; round++) {
            Planner.Plan plan = plan();
            if (plan.moves().isEmpty() && plan.preferences().isEmpty()) {
                return round;
            }
            carryOut(plan);
        }
        throw new AssertionError("not settled after " + ROUNDS + " rounds: " + plan());
    }

    private void carryOut(Planner.Plan plan) {
        assertThat(plan.moves()).extracting(PlannedMove::partition).doesNotHaveDuplicates();
        assertThat(plan.moves()).extracting(PlannedMove::cause).isSorted();
        plan.preferences().forEach(this::prefer);
        plan.moves().forEach(this::carryOut);
    }

    void prefer(Preference preference) {
        PartitionInfo partition = partition(preference.partition());
        assertThat(partition.voters()).contains(preference.primary());
        assertThat(partition.preferredPrimary()).isNotEqualTo(preference.primary());
        replace(partition.withOrder(preference.primary(), 0));
    }

    void carryOut(PlannedMove move) {
        PartitionInfo before = partition(move.partition());
        move.to()
                .ifPresent(
                        to -> assertThat(canAcceptReplicas(to)).as("%s", move).isTrue());
        move.from()
                .ifPresent(
                        from -> assertThat(before.isHeldBy(from)).as("%s", move).isTrue());
        assertThat(move.fits(before)).as("%s fits %s", move, before).isTrue();
        int place = before.replicas().size();
        for (int i = 0; i < before.replicas().size(); i++) {
            place = move.from().equals(Optional.of(before.replicas().get(i).node())) ? i : place;
        }
        PartitionInfo after = before;
        if (move.to().isPresent()) {
            var added = new ReplicaInfo(move.to().get(), move.role());
            after = move.promotes() ? after.withRole(added) : after.with(added);
        }
        if (move.from().isPresent()) {
            after = move.demotes()
                    ? after.withDemoted(move.from().get())
                    : after.without(move.from().get());
        }
        if (move.to().isPresent()) {
            after = after.withOrder(
                    move.to().get(),
                    move.promotes() ? Math.min(place, after.voters().size() - 1) : place);
        }
        checkStep(move, before, after);
        replace(after);
        done.add(move);
    }

    private void checkStep(PlannedMove move, PartitionInfo before, PartitionInfo after) {
        assertThat(2 * up(before.voters()))
                .as("majority before %s", move)
                .isGreaterThan(before.voters().size());
        assertThat(2 * up(after.voters()))
                .as("majority after %s", move)
                .isGreaterThan(after.voters().size());
        if (move.to().isEmpty()
                && move.from()
                        .filter(this::isUp)
                        .filter(before.voters()::contains)
                        .isPresent()) {
            assertThat(after.voters())
                    .as("the reconciler would not begin %s", move)
                    .noneMatch(this::isLost);
        }
        boolean meta = before.id().equals(PartitionId.META);
        if (before.voters().size() <= wanted(before) && !meta) {
            assertThat(up(after.voters())).as("live voters after %s", move).isGreaterThanOrEqualTo(up(before.voters()));
        } else if (!meta) {
            assertThat(after.voters().size()).as("voters after %s", move).isGreaterThanOrEqualTo(wanted(before));
        }
    }

    int wanted(PartitionInfo partition) {
        int own = partition.replicasWanted();
        return own > 0 ? own : tables.get(partition.id().table()).replicas();
    }

    int up(List<NodeId> some) {
        return (int) some.stream().filter(this::isUp).count();
    }

    boolean isUp(NodeId node) {
        return !down.contains(node) && !isLost(node);
    }

    boolean isLost(NodeId node) {
        return lost.contains(node) || nodes.get(node).lost();
    }

    boolean canAcceptReplicas(NodeId node) {
        NodeInfo info = nodes.get(node);
        return isUp(node) && info.weight() > 0 && !info.draining();
    }

    List<NodeId> eligibleNodes() {
        return nodes.keySet().stream().filter(this::canAcceptReplicas).toList();
    }

    NodeInfo info(NodeId node) {
        return nodes.get(node);
    }

    List<PartitionInfo> partitions(String table) {
        return partitions.get(table);
    }

    Set<String> tables() {
        return tables.keySet();
    }

    /** How many voters of the table each node has; those without any are absent. */
    Map<String, Integer> voters(String table) {
        var counts = new TreeMap<String, Integer>();
        partitions.get(table).forEach(one -> one.voters().forEach(node -> counts.merge(node.value(), 1, Integer::sum)));
        return counts;
    }

    Map<String, Integer> learners(String table) {
        var counts = new TreeMap<String, Integer>();
        partitions
                .get(table)
                .forEach(one -> one.learners().forEach(node -> counts.merge(node.value(), 1, Integer::sum)));
        return counts;
    }

    Map<String, Integer> primaries(String table) {
        var counts = new TreeMap<String, Integer>();
        partitions.get(table).forEach(one -> counts.merge(one.preferredPrimary().value(), 1, Integer::sum));
        return counts;
    }

    private void replace(PartitionInfo changed) {
        partitions.get(changed.id().table()).set(changed.id().partition(), changed);
    }

    @Override
    public String toString() {
        var text = new StringBuilder();
        nodes.values()
                .forEach(node -> text.append("\n  ")
                        .append(node.id())
                        .append(' ')
                        .append(node.zone())
                        .append(" weight ")
                        .append(node.weight())
                        .append(isUp(node.id()) ? "" : " down")
                        .append(lost.contains(node.id()) ? " lost" : "")
                        .append(' ')
                        .append(node));
        tables.forEach((name, table) -> {
            text.append("\n  ").append(table);
            partitions
                    .get(name)
                    .forEach(one -> text.append("\n    ")
                            .append(one.voters())
                            .append(" + ")
                            .append(one.learners())
                            .append(" wants ")
                            .append(one.replicasWanted()));
        });
        return text.toString();
    }
}
