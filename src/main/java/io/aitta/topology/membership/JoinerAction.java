package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.topology.Topology;
import java.util.Optional;

/** What a {@link Joiner} tells its node to do. Addresses are HOST:PORT of cluster ports. */
public sealed interface JoinerAction {
    /** Send a greeting to the joiner at the address. The greeting may be lost. */
    record Greet(String address, JoinerGreeting greeting) implements JoinerAction {}

    /**
     * Send this cluster's topology to a node that has missed the failover to this cluster. The topology must not arrive
     * after later greetings to the same address, which would stop that node.
     */
    record OfferSuccessor(String address, Topology topology) implements JoinerAction {}

    /** Connect to the port, and then call either {@link Joiner#probed} or {@link Joiner#probeFailed}, once. */
    record Probe(String address) implements JoinerAction {}

    /** Report why the node is not a member yet. */
    record ReportWait(String why) implements JoinerAction {}

    /**
     * Fence the node's replicas, or lift the fence ({@link RegionFence}). A fence is set before the node begins or joins
     * a cluster, and so before any replica runs.
     *
     * @param why a message for operators; empty to lift the fence
     */
    record SetFence(Optional<String> why) implements JoinerAction {}

    /** Report that another cluster has begun to call this node ({@link IncomingCalls#conflict}). */
    record ReportConflict(String message) implements JoinerAction {}

    /** Tell the transport where a member of the node's own cluster has its replication port. */
    record Introduce(NodeId member, String host, int replicationPort) implements JoinerAction {}

    /** Begin the cluster, with this node as its first member. */
    record Begin() implements JoinerAction {}

    /** Join the running cluster through the member at the address. */
    record Join(String address) implements JoinerAction {}

    /** The node is a member, so call {@link Joiner#tick} every {@link Joiner#TICK_AS_MEMBER} from now on. */
    record SlowDown() implements JoinerAction {}

    /** The node must stop or restart. A joiner returns at most one exit, and decides nothing afterwards. */
    sealed interface Exit extends JoinerAction {}

    /** Stop, with this message for the operator. */
    record Stop(String message) implements Exit {}

    /** Stop, because this node listens on a loopback address, and the seed is on another machine. */
    record StopAsUnreachable(String seed) implements Exit {}

    /** Restart and force a new cluster, because no other node with data has responded. */
    record RestartToForce() implements Exit {}

    /** Forget the cluster and restart, because the cluster was replaced, and this node has no data. */
    record RestartToForget() implements Exit {}

    /**
     * Restart, in order to join another part of the same cluster ({@link MergeRule}).
     *
     * @param address the address of a member of that part
     * @param members the number of members of that part
     */
    record RestartToMerge(String address, int members) implements Exit {}
}
