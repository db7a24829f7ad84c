package io.aitta.sim;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.Input;
import io.aitta.raft.Membership;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.reconciler.MoveSteps;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * A node of a simulated cluster. It holds the replicas that its topology lists, executes commands for them and reports
 * on them. It learns of changes of the topology late.
 */
final class SimNode {
    enum Life {
        RUNNING,
        PAUSED,
        DOWN,
        /** Stopped for good, and its disk is lost. */
        DEAD
    }

    final NodeId id;

    private final ClusterSimulation world;
    private final Map<PartitionId, SimMember> members = new HashMap<>();
    private final ArrayDeque<Runnable> frozen = new ArrayDeque<>();
    private final Set<NodeId> suspected = new HashSet<>();
    private final Map<NodeId, Long> suspectedSinceNanos = new HashMap<>();
    private final Set<NodeId> unhealthy = new HashSet<>();
    private Topology topology = Topology.EMPTY;
    private Life life = Life.RUNNING;
    private long changedAt;
    private long gossipStalledUntil;
    private int crashes;

    SimNode(ClusterSimulation world, NodeId id) {
        this.world = world;
        this.id = id;
    }

    Life life() {
        return life;
    }

    /** How often the node has crashed so far. */
    int crashes() {
        return crashes;
    }

    boolean isRunning() {
        return life == Life.RUNNING;
    }

    /** Whether the node runs, or stopped less than {@code graceNanos} ago, so that others cannot know it yet. */
    boolean seemsToRun(long graceNanos) {
        return isRunning() || world.now() - changedAt < graceNanos;
    }

    Map<PartitionId, SimMember> members() {
        return members;
    }

    Set<NodeId> suspected() {
        return suspected;
    }

    /** For how long this node has suspected the peer without a break; 0 if it does not. */
    long suspectedFor(NodeId peer) {
        return suspected.contains(peer) ? world.now() - suspectedSinceNanos.get(peer) : 0;
    }

    /** The nodes that this node knows to have a fault. Only {@link SimHealth} reports faults. */
    Set<NodeId> unhealthy() {
        return unhealthy;
    }

    Topology topology() {
        return topology;
    }

    // ---- life ---------------------------------------------------------------------------------------------------

    void pause() {
        if (life == Life.RUNNING) {
            become(Life.PAUSED);
        }
    }

    void resume() {
        if (life == Life.PAUSED) {
            become(Life.RUNNING);
            while (isRunning() && !frozen.isEmpty()) {
                frozen.poll().run();
            }
        }
    }

    void crash() {
        if (life == Life.RUNNING || life == Life.PAUSED) {
            become(Life.DOWN);
            crashes++;
            frozen.clear();
            suspected.clear();
            unhealthy.clear();
            members.values().forEach(SimMember::stop);
        }
    }

    void die() {
        crash();
        become(Life.DEAD);
    }

    void restart() {
        if (life == Life.DOWN) {
            become(Life.RUNNING);
            for (SimMember member : List.copyOf(members.values())) {
                member.start();
                // The crash may have come before the bootstrap was durable.
                topology.partition(member.group.id)
                        .filter(partition -> partition.initialVoters().contains(id))
                        .ifPresent(partition -> member.tell(new Input.Bootstrap(member.group.initial)));
            }
        }
    }

    /** A dead node returns with an empty disk. None of its groups may count on its former replicas any more. */
    void rejoin() {
        members.keySet().forEach(held -> world.checks.dropped(id, held));
        members.clear();
        topology = Topology.EMPTY;
        become(Life.RUNNING);
    }

    private void become(Life next) {
        life = next;
        changedAt = world.now();
        world.trace("%s is %s", id, next);
    }

    /** Runs an action at once, or when the paused node is resumed. The action never runs if the node crashes first. */
    void whenAwake(Runnable action) {
        if (life == Life.RUNNING) {
            action.run();
        } else if (life == Life.PAUSED) {
            frozen.add(action);
        }
    }

    // ---- the failure detector -----------------------------------------------------------------------------------

    void observe(NodeId peer, boolean isReachable) {
        if (isReachable == suspected.contains(peer)) {
            if (isReachable) {
                suspected.remove(peer);
            } else {
                suspected.add(peer);
                suspectedSinceNanos.put(peer, world.now());
            }
            for (SimMember member : List.copyOf(members.values())) {
                member.tell(isReachable ? new Input.PeerReachable(peer) : new Input.PeerUnreachable(peer));
            }
        }
    }

    // ---- the topology -------------------------------------------------------------------------------------------

    /** Keeps the node on its topology for a while, although commands and Raft messages still reach it. */
    void stallGossip(long nanos) {
        gossipStalledUntil = world.now() + nanos;
    }

    void hear(Topology news) {
        if (!isRunning() || world.now() < gossipStalledUntil || !news.epoch().isNewerThan(topology.epoch())) {
            return;
        }
        topology = news;
        var listed = new HashSet<PartitionId>();
        for (PartitionInfo partition : news.partitionsOn(id)) {
            listed.add(partition.id());
            if (!members.containsKey(partition.id())) {
                begin(partition);
            }
        }
        for (PartitionId held : List.copyOf(members.keySet())) {
            if (!listed.contains(held)) {
                world.checks.dropped(id, held);
                members.remove(held).stop();
            }
        }
    }

    /** Proposes the splits that the topology has begun, and starts the children of those that are committed. */
    void continueSplits() {
        for (PartitionInfo child : topology.partitionsOn(id)) {
            if (isRunning() && !members.containsKey(child.id())) {
                child.splittingFrom()
                        .map(members::get)
                        .filter(SimMember::isPrimary)
                        .ifPresent(parent -> parent.tell(new Input.Propose(world.splitEntry(child.id()))));
                begin(child);
            }
        }
    }

    private void begin(PartitionInfo partition) {
        if (partition.message().hasParent() && world.groupOf(partition.id()) == null) {
            return;
        }
        var member = new SimMember(world, this, world.group(partition));
        members.put(partition.id(), member);
        member.start();
        List<NodeId> initialVoters =
                world.bug == ClusterBug.FOUND_AGAIN && partition.initialVoters().isEmpty()
                        ? List.of(id)
                        : partition.initialVoters();
        if (initialVoters.contains(id)) {
            member.tell(new Input.Bootstrap(
                    partition.initialVoters().isEmpty()
                            ? new Membership(initialVoters, List.of())
                            : member.group.initial));
        } else {
            member.tell(new Input.Join(partition.term()));
        }
    }

    void isPrimary(SimMember member) {
        world.later(() -> whenAwake(() -> tell(List.of(member))));
    }

    /** Reports primaries that this node's topology does not list yet. */
    void reportPrimaries() {
        if (isRunning()) {
            tell(members.values().stream().filter(SimMember::isPrimary).toList());
        }
    }

    private void tell(List<SimMember> primaries) {
        var reports = new ArrayList<PrimaryReport>();
        for (SimMember member : primaries) {
            if (member.isPrimary()) {
                var now = new Primary(member.durable().term(), id);
                boolean isKnown = topology.partition(member.group.id)
                        .filter(known -> !now.term().isNewerThan(known.term()))
                        .isPresent();
                if (!isKnown) {
                    reports.add(new PrimaryReport(member.group.id, now));
                }
            }
        }
        if (!reports.isEmpty()) {
            world.submit(new TopologyCommand.ReportPrimaries(reports));
        }
    }

    // ---- commands and reports ---------------------------------------------------------------------------------

    void perform(ReplicaCommand command) {
        boolean isWanted = world.bug == ClusterBug.TAKE_ANY_COMMAND || MoveSteps.allows(topology, command);
        SimMember member = members.get(command.partition());
        if (isWanted && member != null) {
            if (command instanceof ReplicaCommand.Remove remove) {
                detectFatalDeaths(member.membership().without(remove.member()));
            }
            member.perform(command);
        }
    }

    /**
     * If a group shrinks from three voters to two, and one of the two has died unnoticed, only a forced recovery helps.
     * This simulation kills no majority, so such a death is detected in time.
     */
    private void detectFatalDeaths(Membership remaining) {
        List<NodeId> dead = remaining.voters().stream()
                .filter(voter -> world.node(voter).life == Life.DEAD)
                .toList();
        if (remaining.voters().size() - dead.size() < remaining.majority()) {
            dead.forEach(voter -> observe(voter, false));
        }
    }

    void report(PartitionId partition, Consumer<PartitionReport> to) {
        SimMember member = members.get(partition);
        if (member != null) {
            var epoch = topology.epoch();
            member.report(report -> to.accept(report.withEpoch(epoch)));
        }
    }
}
