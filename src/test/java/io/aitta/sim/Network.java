package io.aitta.sim;

import io.aitta.common.NodeId;
import io.aitta.raft.Input;
import io.aitta.raft.PeerMessage;
import java.util.function.Consumer;

/**
 * The network between the nodes. It loses, duplicates, delays and reorders messages. Links are cut in one or both
 * directions.
 */
final class Network {
    private final Simulation world;

    private boolean faultless;
    private long sent;

    Network(Simulation world) {
        this.world = world;
    }

    void send(NodeId from, NodeId to, PeerMessage message) {
        send(from, to, message, receiver -> receiver.tell(new Input.Receive(from, message)));
    }

    /** @param message for the trace */
    void send(NodeId from, NodeId to, Object message, Consumer<SimReplica> arrival) {
        sent++;
        world.trace("%s -> %s %s", from, to, message);
        if (!happens(world.plan.loss)) {
            deliver(from, to, arrival, delay());
        }
        if (happens(world.plan.duplicate)) {
            deliver(from, to, arrival, delay() + world.random.nextLong(world.plan.maxLateNanos));
        }
    }

    /** A message that is in flight when its sender crashes may or may not arrive. */
    private void deliver(NodeId from, NodeId to, Consumer<SimReplica> arrival, long delayNanos) {
        int incarnation = world.replica(from).incarnation();
        boolean outlivesSender = world.random.nextInt(3) == 0;
        world.time.after(delayNanos, () -> {
            boolean arrives =
                    outlivesSender || incarnation == world.replica(from).incarnation();
            if (arrives && !isCut(from, to)) {
                arrival.accept(world.replica(to));
            }
        });
    }

    /** The delay of one message, from a peer or a client. */
    long delay() {
        long usual = world.random.nextLong(Plan.MS / 20, world.plan.usualDelayNanos);
        return happens(world.plan.lateness) ? usual + world.random.nextLong(world.plan.maxLateNanos) : usual;
    }

    boolean losesClientMessage() {
        return happens(world.plan.loss);
    }

    private boolean happens(double chance) {
        return !faultless && !world.isCalm() && chance > 0 && world.chance(chance);
    }

    boolean isCut(NodeId from, NodeId to) {
        return world.links.hasTimedCuts() && !world.isCalm() && world.links.isCut(from, to);
    }

    /** Whether both can hear each other. */
    boolean isConnected(NodeId a, NodeId b) {
        return !isCut(a, b) && !isCut(b, a);
    }

    /** From now on no message is lost, duplicated or late. */
    void becomeFaultless() {
        world.links.heal();
        faultless = true;
    }

    /** How many messages were sent so far. */
    long sent() {
        return sent;
    }
}
