package io.aitta.orchestrator;

import io.aitta.common.NodeId;
import io.aitta.platform.config.CborMessage;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.IncomingCalls;
import io.aitta.topology.membership.SeedElection.Port;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.typed.Cluster;

/**
 * Invites the nodes of the topology that are absent from the cluster, and records the invitations of other nodes in
 * {@link IncomingCalls}. A node that has lost its disk has forgotten its cluster, so the cluster must find the node. On
 * every node this actor must run under the user guardian with the name {@link #NAME}, from as early as possible.
 */
public final class Inviter extends AbstractBehavior<Inviter.Message> {
    public static final String NAME = "inviter";

    /** Short enough that two invitations arrive while a new node listens for them ({@link IncomingCalls}). */
    static final Duration INTERVAL = Duration.ofMillis(400);

    public sealed interface Message {}

    /** An {@link IncomingCalls.Invitation} between nodes. This record's name and components are on the wire. */
    record Invitation(NodeId invited, NodeId sender, String address, String clusterId, boolean hasMajority)
            implements Message, CborMessage {
        IncomingCalls.Invitation content() {
            return new IncomingCalls.Invitation(invited, sender, address, clusterId, hasMajority);
        }
    }

    private enum Tick implements Message {
        INSTANCE
    }

    private record Probed(NodeInfo node, boolean isOpen) implements Message {}

    /**
     * @param topology the newest topology that this node knows; must not block
     * @param forgotten addresses that must not be contacted; see {@link RememberedAddresses#forgotten}
     */
    public record Parts(
            NodeId self, Supplier<Topology> topology, Set<String> forgotten, PortProbe probe, IncomingCalls calls) {}

    private final Parts parts;
    private final Cluster cluster;
    private final Address self;
    /** The nodes whose probes are in progress. */
    private final Set<NodeId> probing = new HashSet<>();

    public static Behavior<Message> create(Parts parts) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            timers.startTimerWithFixedDelay(Tick.INSTANCE, INTERVAL);
            return new Inviter(context, parts);
        }));
    }

    private Inviter(ActorContext<Message> context, Parts parts) {
        super(context);
        this.parts = parts;
        cluster = Cluster.get(context.getSystem());
        self = cluster.selfMember().address();
    }

    @Override
    public Receive<Message> createReceive() {
        return newReceiveBuilder()
                .onMessage(Invitation.class, invitation -> {
                    parts.calls().invited(invitation.content());
                    return this;
                })
                .onMessage(Tick.class, tick -> onTick())
                .onMessage(Probed.class, this::onProbed)
                .build();
    }

    /**
     * Probes the port of each absent node, and invites the node only if the port is open. Pekko would log each failed
     * connection, and then wait a second before it tries again.
     */
    private Behavior<Message> onTick() {
        for (NodeInfo node : absent(parts.topology().get())) {
            if (!parts.forgotten().contains(addressOf(node)) && probing.add(node.id())) {
                getContext()
                        .pipeToSelf(
                                parts.probe().probe(addressOf(node)),
                                (result, failure) -> new Probed(node, failure == null && result.port() == Port.OPEN));
            }
        }
        return this;
    }

    private Behavior<Message> onProbed(Probed probed) {
        probing.remove(probed.node().id());
        if (probed.isOpen()) {
            var topology = parts.topology().get();
            long all = topology.nodes().stream().filter(NodeInfo::hasAddress).count();
            var invitation = new Invitation(
                    probed.node().id(),
                    parts.self(),
                    ClusterJoiner.textOf(self),
                    topology.clusterId(),
                    2L * absent(topology).size() < all);
            String receiver = self.protocol() + "://" + self.system() + "@" + addressOf(probed.node());
            getContext()
                    .getSystem()
                    .classicSystem()
                    .actorSelection(receiver + "/user/" + NAME)
                    .tell(invitation, ActorRef.noSender());
        }
        return this;
    }

    /** The other nodes at whose address there is no reachable member. */
    private List<NodeInfo> absent(Topology topology) {
        var state = cluster.state();
        var present = new HashSet<>(Set.of(ClusterJoiner.textOf(self)));
        state.getMembers().forEach(member -> {
            if (member.status() != MemberStatus.down()
                    && !state.getUnreachable().contains(member)) {
                present.add(ClusterJoiner.textOf(member.address()));
            }
        });
        return topology.nodes().stream()
                .filter(node -> node.hasAddress() && !node.id().equals(parts.self()))
                .filter(node -> !present.contains(addressOf(node)))
                .toList();
    }

    private static String addressOf(NodeInfo node) {
        return node.message().getClusterEndpoint();
    }
}
