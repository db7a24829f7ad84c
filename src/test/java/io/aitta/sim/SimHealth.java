package io.aitta.sim;

import static io.aitta.sim.SimulationFailure.unless;

import io.aitta.common.NodeId;
import io.aitta.partition.transport.WireSizes;
import io.aitta.platform.health.ClusterHealth.Member;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.health.Heartbeat;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Runs a real {@link HealthMonitor} on each node of a simulated cluster, and tells the replicas its verdicts. No link and
 * no disk fails, so no node may ever be blamed for a fault, except that it is stopping.
 *
 * <p>A node sends a heartbeat to all peers when its view has changed. The periodic heartbeats in between repeat the last
 * one, so they are counted ({@link #idleBytesPerSecond}) but not delivered. Pekko Cluster is a list of members, of which
 * each node learns with a random delay.
 */
final class SimHealth {
    private static final long TICK_NANOS = 250 * Plan.MS;
    private static final long MAX_GOSSIP_NANOS = 800 * Plan.MS;
    private static final long JOIN_NANOS = 1_000 * Plan.MS;
    /** How long peers wait for a closed connection to be opened again. */
    private static final long RECONNECT_NANOS = 500 * Plan.MS;
    /** Until Pekko has noticed that a process was killed, and the majority has removed it. */
    private static final long REMOVAL_NANOS = 3_000 * Plan.MS;

    private final ClusterSimulation world;
    private final ClusterCosts costs;
    private final Map<NodeId, HealthMonitor> running = new LinkedHashMap<>();
    private final Set<HealthMonitor> dueToSend = new LinkedHashSet<>();
    private final List<Member> members = new ArrayList<>();
    private int processes;

    /** Starts with a cluster of these nodes. */
    SimHealth(ClusterSimulation world, ClusterCosts costs, Collection<SimNode> nodes) {
        this.world = world;
        this.costs = costs;
        nodes.forEach(node -> members.add(member(monitor(node), true)));
        running.values().forEach(monitor -> monitor.membersChanged(members));
        world.every(
                TICK_NANOS,
                () -> costs.time(
                        ClusterCosts.Work.HEALTH, () -> running.values().forEach(HealthMonitor::tick)));
    }

    HealthMonitor of(SimNode node) {
        return running.get(node.id);
    }

    /** Called when the process of a node has started. */
    void started(SimNode node) {
        world.nodes().stream().filter(other -> other != node).forEach(other -> node.observe(other.id, false));
        var monitor = monitor(node);
        members.add(member(monitor, false));
        monitor.membersChanged(members);
        gossip();
        world.time.after(JOIN_NANOS, () -> {
            members.replaceAll(member -> member.process() == monitor.process() ? member(monitor, true) : member);
            gossip();
        });
    }

    /** Called when the process of a node has exited. */
    void exited(SimNode node) {
        var monitor = running.remove(node.id);
        // The peers must know when they last heard it.
        running.values().forEach(peer -> deliver(monitor, peer));
        world.time.after(
                RECONNECT_NANOS,
                () -> costs.time(
                        ClusterCosts.Work.HEALTH, () -> running.values().forEach(peer -> peer.lost(node.id))));
        world.time.after(REMOVAL_NANOS, () -> {
            members.removeIf(member -> member.process() == monitor.process());
            gossip();
        });
    }

    /** Whether each running node finds exactly the running nodes healthy. */
    boolean isSettled() {
        return running.values().stream()
                .allMatch(monitor -> monitor.up().equals(running.keySet())
                        && running.keySet().stream().allMatch(monitor::isHealthy));
    }

    /** What one node sends on its peer connections while nothing happens. */
    double idleBytesPerSecond() {
        var monitor = running.values().iterator().next();
        return running.keySet().stream()
                .filter(peer -> !peer.equals(monitor.self()))
                .mapToDouble(peer -> WireSizes.idleBytesPerSecond(
                        monitor.self(), peer, monitor.heartbeatFor(peer), running.size() - 1))
                .sum();
    }

    private HealthMonitor monitor(SimNode node) {
        var disks = new HealthMonitor.Disks(Optional::empty, () -> 1, () -> Duration.ofMillis(100));
        var monitor = new HealthMonitor(node.id, ++processes, disks, address -> {}, world::now);
        // The monitor catches what its listeners throw, so they only schedule the work.
        monitor.onNodeChanged(peer -> world.time.after(0, () -> {
            var fault = monitor.faultOf(peer);
            unless(fault.isEmpty() || monitor.isStopping(peer), "%s reports %s", node.id, fault);
            if (running.get(node.id) == monitor) {
                fault.ifPresentOrElse(
                        any -> node.unhealthy().add(peer),
                        () -> node.unhealthy().remove(peer));
                if (!peer.equals(node.id)) {
                    node.observe(peer, monitor.isConnected(peer));
                }
            }
        }));
        monitor.subscribe(() -> {
            if (dueToSend.add(monitor)) {
                world.later(() -> sendHeartbeats(monitor));
            }
        });
        running.put(node.id, monitor);
        return monitor;
    }

    private static Member member(HealthMonitor of, boolean joined) {
        String address = "pekko://aitta@" + of.self() + ":7401";
        return new Member(of.self(), of.process(), address, 7404, NodeState.UP, (int) of.process(), joined);
    }

    private void gossip() {
        for (var monitor : running.values()) {
            world.time.after(world.random.nextLong(MAX_GOSSIP_NANOS), () -> {
                if (running.get(monitor.self()) == monitor) {
                    costs.time(ClusterCosts.Work.HEALTH, () -> monitor.membersChanged(members));
                }
            });
        }
    }

    private void sendHeartbeats(HealthMonitor from) {
        dueToSend.remove(from);
        if (running.get(from.self()) != from) {
            return;
        }
        costs.sentHeartbeats(from.self(), from.heartbeatFor(from.self()), running.size() - 1);
        costs.time(
                ClusterCosts.Work.HEALTH,
                () -> running.values().stream().filter(to -> to != from).forEach(to -> deliver(from, to)));
    }

    private static void deliver(HealthMonitor from, HealthMonitor to) {
        Heartbeat heartbeat = from.heartbeatFor(to.self());
        to.heard(from.self(), from.process(), heartbeat);
    }
}
