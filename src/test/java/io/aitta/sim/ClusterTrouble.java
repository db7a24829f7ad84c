package io.aitta.sim;

import io.aitta.common.NodeId;
import io.aitta.raft.Membership;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Preference;
import io.aitta.topology.Regions;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.RejoinRules;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Collectors;

/** Causes random faults in a simulated cluster, and sends random admin commands meanwhile. */
final class ClusterTrouble {
    private static final long TICK_NANOS = 200 * Plan.MS;
    private static final int MAX_NODES = 10;

    private final ClusterSimulation world;
    private int rejoined;

    ClusterTrouble(ClusterSimulation world) {
        this.world = world;
    }

    void begin() {
        world.repeat(() -> TICK_NANOS, world::troubled, this::tick);
    }

    private void tick() {
        switch (world.random.nextInt(30)) {
            case 0, 1 -> crash(world.pick(world.nodes().stream().toList()));
            case 2 ->
                crash(
                        world.orchestrator() == null
                                ? world.pick(List.copyOf(world.nodes()))
                                : world.orchestrator().host());
            case 3 -> pause(world.pick(List.copyOf(world.nodes())));
            case 4 -> cutOff();
            case 5 -> kill(world.pick(List.copyOf(world.nodes())));
            case 6 -> join();
            case 7, 8 -> world.nextOrchestrator(world.random.nextBoolean());
            case 9, 10, 11, 12, 13, 14, 15 -> submit();
            case 16, 17 -> split();
            case 18 -> cancelMovesUnnoticed();
            default -> {}
        }
    }

    // ---- faults -------------------------------------------------------------------------------------------------

    private void crash(SimNode victim) {
        victim.crash();
        world.within(5_000, victim::restart);
    }

    private void pause(SimNode victim) {
        victim.pause();
        world.within(3_000, victim::resume);
    }

    private void cutOff() {
        int few = world.random.nextInt(1, Math.max(2, world.nodes().size() / 2));
        Set<NodeId> some = world.nodes().stream()
                .map(node -> node.id)
                .filter(any -> world.random.nextInt(3) == 0)
                .limit(few)
                .collect(Collectors.toSet());
        world.links.cutOff(some);
        world.within(4_000, () -> world.links.cutOff(Set.of()));
    }

    /** Nodes learn late that the moves are cancelled, and still accept delayed commands for them. */
    private void cancelMovesUnnoticed() {
        world.nodes().forEach(node -> node.stallGossip(world.random.nextLong(3_000 * Plan.MS)));
        world.topology().moves().inProgress().forEach(move -> world.submit(new TopologyCommand.AbortMove(move.id())));
    }

    /** Stops a node for good, but only if every group keeps a majority without it and the nodes that died before. */
    private void kill(SimNode victim) {
        var gone = new HashSet<NodeId>();
        gone.add(victim.id);
        world.nodes().stream().filter(node -> node.life() == SimNode.Life.DEAD).forEach(node -> gone.add(node.id));
        boolean survives = world.nodes().stream().filter(SimNode::isRunning).count() > 4
                && world.groups().stream().allMatch(group -> survives(group, gone));
        if (survives) {
            victim.die();
        }
    }

    /** Kills a node, which then tries to register with a new data directory until it succeeds. */
    void loseDisk() {
        SimNode victim = world.pick(List.copyOf(world.nodes()));
        NodeInfo known = world.topology().node(victim.id).orElse(null);
        if (known != null && victim.life() != SimNode.Life.DEAD) {
            kill(victim);
            if (victim.life() == SimNode.Life.DEAD) {
                String incarnation = known.incarnation() + "+";
                rejoin(
                        victim,
                        NodeInfo.unregistered(victim.id, incarnation, "h", 1, 2, 3, known.zone(), known.weight()));
            }
        }
    }

    private void rejoin(SimNode node, NodeInfo wiped) {
        Topology now = world.topology();
        var stored = world.nodes().stream()
                .collect(Collectors.toMap(
                        one -> one.id, one -> one.topology().epoch().value()));
        world.change(new TopologyCommand.RegisterNode(wiped, RejoinRules.uninformed(now, node.id, stored)));
        if (world.topology().node(node.id).map(NodeInfo::incarnation).equals(Optional.of(wiped.incarnation()))) {
            node.rejoin();
            rejoined++;
        } else {
            world.time.after(TICK_NANOS, () -> rejoin(node, wiped));
        }
    }

    int rejoined() {
        return rejoined;
    }

    private boolean survives(SimGroup group, Set<NodeId> dead) {
        var gone = new HashSet<>(dead);
        group.membership().voters().stream()
                .filter(voter -> needsSnapshotToVote(voter, group))
                .forEach(gone::add);
        boolean all = keepsMajority(group.membership(), gone);
        for (SimNode node : world.nodes()) {
            SimMember member = node.members().get(group.id);
            all &= member == null || keepsMajority(member.membership(), gone);
        }
        return all;
    }

    /** A voter that has missed the creation of its group cannot bootstrap it after a move has removed an initial voter. */
    private boolean needsSnapshotToVote(NodeId voter, SimGroup group) {
        Topology topology = world.topology();
        boolean mayBootstrap = !topology.moves().byPartition().containsKey(group.id)
                && topology.partition(group.id).orElseThrow().initialVoters().contains(voter);
        return !mayBootstrap
                && world.member(voter, group.id)
                        .map(SimMember::membership)
                        .orElse(Membership.NONE)
                        .equals(Membership.NONE);
    }

    /** A learner that has just died may still be promoted, because its primary does not know that yet. */
    private static boolean keepsMajority(Membership members, Set<NodeId> gone) {
        return hasMajority(members, gone)
                && members.learners().stream().allMatch(learner -> hasMajority(members.promoted(learner), gone));
    }

    private static boolean hasMajority(Membership members, Set<NodeId> gone) {
        return members.voters().stream().filter(voter -> !gone.contains(voter)).count() >= members.majority()
                || members.voters().isEmpty();
    }

    private void join() {
        if (world.nodes().stream()
                        .filter(node -> node.life() != SimNode.Life.DEAD)
                        .count()
                < MAX_NODES) {
            world.join();
        }
    }

    // ---- admin commands -----------------------------------------------------------------------------------------

    private void submit() {
        SimNode node = world.pick(List.copyOf(world.nodes()));
        Set<NodeId> up = world.nodes().stream()
                .filter(SimNode::isRunning)
                .map(one -> one.id)
                .collect(Collectors.toSet());
        switch (world.random.nextInt(12)) {
            case 0 -> world.submit(new ByAdmin(AdminRequests.drainNode(node.id, Optional.empty()), up));
            case 1 -> world.nodes().forEach(any -> world.submit(new ByAdmin(AdminRequests.undrainNode(any.id), up)));
            case 2 -> world.submit(new ByAdmin(AdminRequests.setNodeWeight(node.id, world.random.nextInt(4)), up));
            case 3 ->
                world.submit(new ByAdmin(AdminRequests.setReplicas("t", world.random.nextInt(3) == 0 ? 5 : 3), up));
            case 4 ->
                world.submit(new ByAdmin(
                        AdminRequests.setLearners("t", "z" + world.random.nextInt(2), world.random.nextInt(2)), up));
            case 5, 6, 7 -> migrate(up);
            case 8 -> cancel(up);
            case 9 -> world.submit(new ByAdmin(AdminRequests.rebalance(Optional.empty(), OptionalLong.empty()), up));
            case 10 -> world.submit(new ByAdmin(AdminRequests.pauseBalancing(world.random.nextInt(4) == 0), up));
            default -> remove(node, up);
        }
    }

    void moveToOtherRegion() {
        Set<NodeId> all = world.nodes().stream().map(node -> node.id).collect(Collectors.toSet());
        List<String> zones = new Regions(world.topology()).voterZones();
        world.submit(new ByAdmin(
                zones.isEmpty()
                        ? AdminRequests.place("z1", Map.of("z0", 1))
                        : AdminRequests.moveToRegion(zones.contains("z1") ? "z0" : "z1"),
                all));
    }

    /** Requests a few more partitions, or none, which cancels the earlier request. */
    private void split() {
        int wanted = world.topology().partitionsOf("t").size() + world.random.nextInt(4);
        world.submit(new ByAdmin(AdminRequests.splitTable("t", OptionalInt.of(wanted)), Set.of()));
        Topology now = world.topology();
        if (world.bug == ClusterBug.SPLIT_WHILE_MOVING) {
            now.moves().inProgress().stream()
                    .map(Move::partition)
                    .filter(id -> id.table().equals("t")
                            && SplitPoints.buckets(
                                            now.partition(id).orElseThrow().slots())
                                    > 1)
                    .findFirst()
                    .ifPresent(id -> {
                        var next = now.toBuilder();
                        next.split(id);
                        world.write(now, null, new Decision.Changed(next.build(), List.of()));
                    });
        }
    }

    private void migrate(Set<NodeId> up) {
        PartitionInfo partition = world.pick(world.topology().partitionsOf("t"));
        SimNode to = world.pick(List.copyOf(world.nodes()));
        NodeId from = world.pick(partition.replicas()).node();
        world.submit(new TopologyCommand.PreferPrimaries(
                List.of(new Preference(partition.id(), world.pick(partition.voters())))));
        int number = partition.id().partition();
        int what = world.random.nextInt(8);
        var move = AdminRequests.moveReplica(
                "t",
                number,
                what == 0 ? Optional.empty() : Optional.of(from),
                what == 1 ? Optional.empty() : Optional.of(to.id),
                world.random.nextBoolean(),
                OptionalLong.empty());
        world.submit(new ByAdmin(move, up));
    }

    private void cancel(Set<NodeId> up) {
        List<Move> moves = world.topology().moves().inProgress();
        if (!moves.isEmpty()) {
            world.submit(new ByAdmin(AdminRequests.cancelMove(world.pick(moves).id()), up));
        }
    }

    private void remove(SimNode node, Set<NodeId> up) {
        boolean isDead = node.life() == SimNode.Life.DEAD;
        if (isDead) {
            world.submit(new ByAdmin(AdminRequests.removeNode(node.id, true), up));
        }
    }
}
