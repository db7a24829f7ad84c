package io.aitta.orchestrator;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.platform.config.CborMessage;
import io.aitta.platform.health.ClusterMembers;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.membership.IncomingCalls;
import io.aitta.topology.membership.Joiner;
import io.aitta.topology.membership.JoinerAction;
import io.aitta.topology.membership.JoinerGreeting;
import io.aitta.topology.membership.JoinerView;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.membership.Members;
import io.aitta.topology.membership.SeedElection.Announcement;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.AddressFromURIString;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Join;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;

/**
 * Runs a node's {@link Joiner}, which decides how the node gets into its cluster. This actor gives the joiner its
 * events and the node's {@link JoinerView}, and carries out its actions. On every node the actor must run under the user
 * guardian with the name {@link #NAME}.
 */
public final class ClusterJoiner extends AbstractBehavior<ClusterJoiner.Message> {
    public static final String NAME = "joiner";

    private static final Set<MemberStatus> PRESENT =
            Set.of(MemberStatus.joining(), MemberStatus.weaklyUp(), MemberStatus.up());

    public sealed interface Message {}

    /** A {@link JoinerGreeting} between nodes. The names of this record and its components are on the wire. */
    record Greeting(
            Announcement announcement,
            boolean request,
            int replicationPort,
            int clusterVersion,
            int maxVersion,
            boolean hasData,
            List<String> formerClusters,
            boolean abstains)
            implements Message, CborMessage {
        static Greeting of(JoinerGreeting greeting) {
            return new Greeting(
                    greeting.announcement(),
                    greeting.request(),
                    greeting.replicationPort(),
                    greeting.clusterVersion(),
                    greeting.maxVersion(),
                    greeting.hasData(),
                    greeting.formerClusters(),
                    greeting.abstains());
        }

        JoinerGreeting content() {
            return new JoinerGreeting(
                    announcement,
                    request,
                    replicationPort,
                    clusterVersion,
                    maxVersion,
                    hasData,
                    formerClusters,
                    abstains);
        }
    }

    /** @param topology the encoded topology of a cluster that has replaced the receiver's, and lists its node id */
    record Successor(ByteString topology) implements Message, CborMessage {}

    private enum Tick implements Message {
        INSTANCE
    }

    /** @param result null if the probe itself has failed */
    private record Probed(
            String address,
            PortProbe.@Nullable Result result,
            @Nullable Throwable failure) implements Message {}

    /**
     * Where the node looks for its cluster.
     *
     * @param seeds HOST:PORT of cluster ports
     * @param lastSeen further addresses to contact: {@link RememberedAddresses#contacts}
     * @param waitForPeers how long the node waits for nodes that may be running
     * @param isToForce whether the node forces a new cluster if it finds no other node with data
     * @param waitsForOtherRegions the setting {@code aitta.node.wait-for-other-regions}
     * @param reasonNotToBootstrap see {@link JoinerView#reasonNotToBootstrap}
     */
    public record Search(
            Collection<String> seeds,
            Collection<String> lastSeen,
            Duration waitForPeers,
            PortProbe probe,
            IncomingCalls calls,
            boolean isToForce,
            boolean waitsForOtherRegions,
            Supplier<Optional<String>> reasonNotToBootstrap) {}

    /** Receives the progress of joining. Called on the joiner's thread. */
    public interface Listener {
        /** The node has not joined a cluster yet, for the given reason. */
        void waits(String why);

        /** See {@link JoinerAction.SetFence}. */
        void setFence(Optional<String> why);

        /** A member of the node's own cluster has responded, and has its replication port at this address. */
        void found(NodeId member, String host, int replicationPort);

        /** Most of the cluster's nodes have formed it elsewhere. This node must leave and restart. */
        void mustRestart();

        /** This node listens on a loopback address, and the seed is on another machine. It must stop. */
        void unreachableFrom(String seed);

        /** The node must not join its configured seeds. */
        void rejected(String message);

        /** Whether the node has replicas, or the cluster has registered its data directory. */
        boolean hasData();

        /** Whether the heartbeats of a member's process arrive on the replication port. */
        boolean isLinked(NodeId node, long process);

        /** No other node with data has responded. This node must restart, and force a new cluster. */
        void mayForce();

        /**
         * This node has no data, and the cluster that it knows was replaced. The node must forget that cluster and
         * restart.
         */
        void mustForgetCluster();

        /** See {@link FailoverAgent#adopt}. */
        boolean adopt(Topology successor);
    }

    private final Cluster cluster;
    private final Address self;
    private final TimerScheduler<Message> timers;
    private final Search search;
    private final TopologyView view;
    private final BooleanSupplier isRemoved;
    private final Listener listener;
    private final long begunNanos = System.nanoTime();
    private final Joiner joiner;

    /**
     * @param known the cluster that the node remembers
     * @param isRemoved see {@link JoinerView#isRemoved}
     */
    public static Behavior<Message> create(
            NodeId node,
            Search search,
            Optional<KnownCluster> known,
            TopologyView view,
            BooleanSupplier isRemoved,
            Listener listener) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            context.setLoggerName(ClusterJoiner.class);
            timers.startTimerWithFixedDelay(Tick.INSTANCE, Duration.ZERO, Duration.ofNanos(Joiner.TICK));
            return new ClusterJoiner(context, timers, node, search, known, view, isRemoved, listener);
        }));
    }

    private ClusterJoiner(
            ActorContext<Message> context,
            TimerScheduler<Message> timers,
            NodeId node,
            Search search,
            Optional<KnownCluster> known,
            TopologyView view,
            BooleanSupplier isRemoved,
            Listener listener) {
        super(context);
        this.timers = timers;
        this.search = search;
        this.view = view;
        this.isRemoved = isRemoved;
        this.listener = listener;
        cluster = Cluster.get(context.getSystem());
        self = cluster.selfMember().address();
        var settings = new Joiner.Settings(
                node,
                textOf(self),
                ClusterMembers.replicationPortOf(cluster.selfMember()),
                search.seeds(),
                search.lastSeen(),
                search.waitForPeers().toNanos(),
                search.isToForce(),
                search.waitsForOtherRegions());
        joiner = new Joiner(settings, known, view.current(), now());
    }

    /** The address as HOST:PORT, like the seeds. */
    static String textOf(Address address) {
        String text = address.hostPort();
        return text.substring(text.indexOf('@') + 1);
    }

    private Address addressOf(String hostAndPort) {
        return AddressFromURIString.parse(self.protocol() + "://" + self.system() + "@" + hostAndPort);
    }

    private Logger log() {
        return getContext().getLog();
    }

    private long now() {
        return System.nanoTime() - begunNanos + 1;
    }

    // ---- events -------------------------------------------------------------------------------------------------

    @Override
    public Receive<Message> createReceive() {
        return newReceiveBuilder()
                .onMessage(Greeting.class, greeting -> carryOut(joiner.greeted(greeting.content(), situation())))
                .onMessage(Successor.class, this::onSuccessor)
                .onMessage(Probed.class, this::onProbed)
                .onMessage(Tick.class, tick -> carryOut(joiner.tick(situation())))
                .build();
    }

    private Behavior<Message> onSuccessor(Successor successor) {
        if (joiner.mayAdopt()
                && listener.adopt(TopologyCodec.decode(successor.topology().toByteArray()))) {
            joiner.adopted();
        }
        return this;
    }

    private Behavior<Message> onProbed(Probed probed) {
        if (probed.failure() != null) {
            log().warn("The port {} cannot be probed", probed.address(), probed.failure());
            joiner.probeFailed(probed.address());
            return this;
        }
        var result = requireNonNull(probed.result());
        return carryOut(joiner.probed(probed.address(), result.port(), result.cannotReachUs(), situation()));
    }

    private JoinerView situation() {
        return new JoinerView(
                now(),
                view.current(),
                members(),
                search.calls().verdict(),
                listener.hasData(),
                isRemoved.getAsBoolean(),
                search.reasonNotToBootstrap().get());
    }

    private Members members() {
        // Read this node's status first: Pekko updates it after the list, which then has this node.
        boolean hasSelf = PRESENT.contains(cluster.selfMember().status());
        var state = cluster.state();
        var members = new HashMap<String, Member>();
        state.getMembers().forEach(member -> members.put(textOf(member.address()), member));
        return new Members(
                hasSelf,
                members.keySet(),
                state.getUnreachable().stream()
                        .filter(member -> !isLinked(member))
                        .map(member -> textOf(member.address()))
                        .collect(Collectors.toSet()),
                members.values().stream()
                        .filter(ClusterMembers::isNode)
                        .map(ClusterMembers::nodeOf)
                        .collect(Collectors.toSet()),
                members.values().stream()
                        .min(Member.ageOrdering())
                        .map(oldest -> textOf(oldest.address()))
                        .orElse(""));
    }

    private boolean isLinked(Member member) {
        return ClusterMembers.isNode(member)
                && listener.isLinked(
                        ClusterMembers.nodeOf(member), member.uniqueAddress().longUid());
    }

    // ---- actions ------------------------------------------------------------------------------------------------

    private Behavior<Message> carryOut(List<JoinerAction> actions) {
        actions.forEach(this::carryOut);
        return this;
    }

    private void carryOut(JoinerAction action) {
        switch (action) {
            case JoinerAction.Greet greet -> send(greet.address(), Greeting.of(greet.greeting()));
            case JoinerAction.OfferSuccessor offer ->
                send(offer.address(), new Successor(ByteString.copyFrom(TopologyCodec.encode(offer.topology()))));
            case JoinerAction.Probe probe -> probe(probe.address());
            case JoinerAction.ReportWait wait -> listener.waits(wait.why());
            case JoinerAction.SetFence fence -> listener.setFence(fence.why());
            case JoinerAction.ReportConflict conflict -> log().error(conflict.message());
            case JoinerAction.Introduce introduce ->
                listener.found(introduce.member(), introduce.host(), introduce.replicationPort());
            case JoinerAction.Begin _ -> {
                log().info("This node begins the cluster; others join it");
                join(self);
            }
            case JoinerAction.Join join -> join(addressOf(join.address()));
            case JoinerAction.SlowDown _ ->
                timers.startTimerWithFixedDelay(Tick.INSTANCE, Duration.ofNanos(Joiner.TICK_AS_MEMBER));
            case JoinerAction.Exit exit -> exit(exit);
        }
    }

    private void exit(JoinerAction.Exit exit) {
        switch (exit) {
            case JoinerAction.Stop stop -> listener.rejected(stop.message());
            case JoinerAction.StopAsUnreachable unreachable -> listener.unreachableFrom(unreachable.seed());
            case JoinerAction.RestartToForce _ -> listener.mayForce();
            case JoinerAction.RestartToForget _ -> listener.mustForgetCluster();
            case JoinerAction.RestartToMerge merge -> {
                log().warn(
                                "{} other nodes, {} among them, formed the cluster too; this node restarts and joins them",
                                merge.members(),
                                merge.address());
                listener.mustRestart();
            }
        }
    }

    /**
     * Not through Pekko's seed nodes: the member would compare the two configurations for each attempt, which takes its
     * heartbeat thread 0.3 s of CPU time. On a busy machine, the attempts then time out faster than they are handled.
     */
    private void join(Address address) {
        cluster.manager().tell(new Join(address));
    }

    private void probe(String address) {
        getContext()
                .pipeToSelf(search.probe().probe(address), (result, failure) -> new Probed(address, result, failure));
    }

    private void send(String address, Message message) {
        getContext()
                .getSystem()
                .classicSystem()
                .actorSelection(addressOf(address) + "/user/" + NAME)
                .tell(message, ActorRef.noSender());
    }
}
