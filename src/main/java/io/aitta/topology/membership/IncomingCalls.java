package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.topology.Topology;
import java.util.Optional;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Tracks whether a cluster that this node does not know is trying to reach a node at this address. If so, this node has
 * most likely lost its disk. Such an attempt is a <em>call</em>: either an {@link Invitation}, or an attempt to connect
 * to the replication port. The latter does not say where to join.
 *
 * <table>
 *   <caption>What a call causes</caption>
 *   <tr><th>this node</th><th>effect</th></tr>
 *   <tr><td>has no cluster</td><td>it bootstraps none, and joins the caller's if it can ({@link Joiner})</td></tr>
 *   <tr><td>is the only node of its cluster</td><td>it is not ready; see also {@link #reasonToStop}</td></tr>
 *   <tr><td>has a cluster of any size</td><td>{@code aitta check} reports the {@link #conflict}</td></tr>
 * </table>
 *
 * A call never changes or deletes data, and has no effect once the calls have ended. Callers are authenticated as all nodes are:
 * by TLS between nodes, if that is configured. Thread-safe.
 */
public final class IncomingCalls {
    /**
     * How long the cluster port must be open before the node may conclude that no cluster is calling it. That is time
     * for two invitations and a handshake. In nanoseconds.
     */
    static final long LISTEN = 1_000_000_000L;

    /**
     * How long a call has an effect after it was received, in nanoseconds. Callers repeat their calls at least every
     * two seconds.
     */
    static final long VALIDITY = 5_000_000_000L;

    /** What stays the same when this node loses its disk, and so tells whether a call is meant for it. */
    public enum Identity {
        /** Nothing: the node takes any free cluster port, so a call is meant for an earlier user of that port. */
        NONE,
        /** Only the address: the node has no configured id, and gets a new one with an empty disk. */
        ADDRESS,
        ADDRESS_AND_ID;

        public static Identity of(boolean hasFixedPort, boolean hasConfiguredId) {
            return !hasFixedPort ? NONE : hasConfiguredId ? ADDRESS_AND_ID : ADDRESS;
        }
    }

    /**
     * Tells the process at the address of an absent node which cluster expects it.
     *
     * @param address HOST:PORT of the sender's cluster port
     * @param hasMajority whether the sender reaches most nodes of its cluster, which can therefore serve clients
     */
    public record Invitation(NodeId invited, NodeId sender, String address, String clusterId, boolean hasMajority) {}

    /** What the calls mean for the {@link Joiner} at one point in time. See the methods of the same names. */
    public record Verdict(
            Optional<String> addressToJoin,
            Optional<String> reasonNotToBegin,
            Optional<String> conflict,
            Optional<String> reasonToStop) {}

    /**
     * @param address the caller's host, with its cluster port if there is an invitation
     * @param invitation empty for a call to the replication port
     */
    private record Call(NodeId caller, String address, Optional<Invitation> invitation, long atNanos) {
        String describe() {
            return "node " + caller + " at " + address + ", of "
                    + invitation.map(known -> "cluster " + known.clusterId()).orElse("an existing cluster") + ",";
        }
    }

    private final NodeId self;
    private final Identity identity;
    private final String remembered;
    private final Supplier<Topology> topology;
    private final IntSupplier members;
    private final LongSupplier nanos;
    private final long listeningSinceNanos;

    private volatile Optional<Call> lastInvitation = Optional.empty();
    private volatile Optional<Call> lastConnection = Optional.empty();

    /**
     * Create this when the cluster port has been opened. The functions must not block.
     *
     * @param remembered the id of the cluster in the data directory; empty for none
     * @param topology the newest topology that this node knows
     * @param members the number of members in this node's Pekko cluster
     * @param nanos a monotonic clock, which may be virtual
     */
    public IncomingCalls(
            NodeId self,
            Identity identity,
            String remembered,
            Supplier<Topology> topology,
            IntSupplier members,
            LongSupplier nanos) {
        this.self = self;
        this.identity = identity;
        this.remembered = remembered;
        this.topology = topology;
        this.members = members;
        this.nanos = nanos;
        listeningSinceNanos = nanos.getAsLong();
    }

    public void invited(Invitation invitation) {
        var call = new Call(invitation.sender(), invitation.address(), Optional.of(invitation), nanos.getAsLong());
        if (isMeantForThisNode(invitation.invited()) && counts(call)) {
            lastInvitation = Optional.of(call);
        }
    }

    /** Records that a node of a bootstrapped cluster has tried to connect to the replication port, and was rejected. */
    public void dialed(NodeId caller, String host, NodeId called) {
        var call = new Call(caller, host, Optional.empty(), nanos.getAsLong());
        if (isMeantForThisNode(called) && counts(call)) {
            lastConnection = Optional.of(call);
        }
    }

    private boolean isMeantForThisNode(NodeId called) {
        return identity == Identity.ADDRESS || identity == Identity.ADDRESS_AND_ID && called.equals(self);
    }

    /** Whether a call is recent, and comes from a cluster that this node does not know now. */
    private boolean counts(Call call) {
        var known = topology.get();
        if (nanos.getAsLong() - call.atNanos() > VALIDITY) {
            return false;
        }
        if (call.invitation().isPresent()) {
            String cluster = call.invitation().get().clusterId();
            return !cluster.equals(clusterId()) && !known.formerClusterIds().contains(cluster);
        }
        // A connection does not say which cluster it comes from. So it counts only while this node is alone: in a
        // larger cluster, it may come from a node that has just joined.
        return isAlone()
                && known.node(call.caller()).isEmpty()
                && known.removed().stream()
                        .noneMatch(removed ->
                                removed.getNode().equals(call.caller().value()));
    }

    private String clusterId() {
        String known = topology.get().clusterId();
        return known.isEmpty() ? remembered : known;
    }

    private boolean isAlone() {
        return topology.get().nodes().size() <= 1 && members.getAsInt() <= 1;
    }

    private Optional<Call> current() {
        return lastInvitation.filter(this::counts).or(() -> lastConnection.filter(this::counts));
    }

    public Verdict verdict() {
        return new Verdict(addressToJoin(), reasonNotToBegin(), conflict(), reasonToStop());
    }

    /** HOST:PORT of the cluster port through which a node without a cluster can join the one that calls it. */
    Optional<String> addressToJoin() {
        return clusterId().isEmpty() ? lastInvitation.filter(this::counts).map(Call::address) : Optional.empty();
    }

    /** Why the node must not begin a cluster now; empty if it may. */
    Optional<String> reasonNotToBegin() {
        var call = clusterId().isEmpty() ? current() : Optional.<Call>empty();
        if (call.isPresent()) {
            return Optional.of("it has no data, but " + call.get().describe()
                    + " knows it, so it does not bootstrap a new cluster. "
                    + (call.get().invitation().isPresent()
                            ? "It joins that cluster as soon as possible, unless its --seeds name only other nodes"
                            : "To rejoin, restart it with that node's cluster address in --seeds"));
        }
        // A call has no effect on the start of a node that remembers other nodes.
        boolean isListening =
                identity != Identity.NONE && isAlone() && nanos.getAsLong() - listeningSinceNanos < LISTEN;
        return isListening ? Optional.of("it checks that no existing cluster knows it") : Optional.empty();
    }

    /** A message for operators if this node has a cluster, and another cluster calls it. */
    public Optional<String> conflict() {
        return clusterId().isEmpty()
                ? Optional.empty()
                : current()
                        .map(
                                call -> "node " + self + " belongs to cluster " + clusterId() + ", but "
                                        + call.describe()
                                        + " expects it at the same address, so clients may be using two clusters. If the node has"
                                        + " lost its disk, restart it with an empty data directory, and with nodes of the other"
                                        + " cluster as --seeds. If the other cluster is obsolete, stop its nodes. See docs/operating/recovery.md");
    }

    /** The {@link #conflict} of a node that is alone. A stray node must not make a whole larger cluster unready. */
    public Optional<String> readinessProblem() {
        return isAlone() ? conflict() : Optional.empty();
    }

    /**
     * The {@link #conflict} if the node must stop: it has bootstrapped a cluster alone, and a working cluster calls it by its
     * id. Clients that still have its address would otherwise take locks that are held in that cluster.
     */
    Optional<String> reasonToStop() {
        boolean isExpected = lastInvitation
                .filter(this::counts)
                .flatMap(Call::invitation)
                .filter(invitation ->
                        invitation.hasMajority() && invitation.invited().equals(self))
                .isPresent();
        return isExpected && topology.get().nodes().size() == 1 ? readinessProblem() : Optional.empty();
    }
}
