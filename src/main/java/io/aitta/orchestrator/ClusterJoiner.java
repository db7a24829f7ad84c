package io.aitta.orchestrator;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.config.CborMessage;
import io.aitta.health.ClusterMembers;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.membership.DowningRule;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.membership.SeedElection;
import io.aitta.topology.membership.SeedElection.Announcement;
import io.aitta.topology.membership.SeedElection.Step;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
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
import org.apache.pekko.cluster.typed.JoinSeedNodes;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;

/**
 * Brings a node into its cluster when it starts, by the rules of {@link SeedElection}, and then responds to other nodes
 * that look for the cluster. While the cluster lacks most of the known nodes, it continues to look for them, because
 * they may have formed it elsewhere. On every node it must run under the user guardian with the name {@link #NAME}.
 *
 * <p>A node without data does not bootstrap a cluster while an existing cluster is trying to reach it, and joins that
 * cluster instead ({@link IncomingCalls}).
 *
 * <p>A node that is to force a new cluster first looks for its old one in the same way, and joins nothing. The members
 * of a forced cluster tell nodes of the former one that it was replaced. A node that a failover has included in the new
 * cluster, but that has missed the failover's message, is sent the new topology before that news, and moves to the new
 * cluster.
 *
 * <p>A node of the cluster's voter zones does not begin the cluster while another region may have replaced it
 * ({@link Regions#silentRegions}).
 */
public final class ClusterJoiner extends AbstractBehavior<ClusterJoiner.Message> {
    public static final String NAME = "joiner";

    private static final Duration TICK = Duration.ofMillis(100);
    /**
     * The tick once this node is a member. It is longer, because the remaining checks are due only every few seconds.
     */
    private static final Duration TICK_AS_MEMBER = Duration.ofMillis(500);

    private static final long ASK_AGAIN_NANOS = Duration.ofMillis(500).toNanos();
    private static final long ASK_AS_MEMBER_NANOS = Duration.ofSeconds(2).toNanos();
    private static final long PROBE_AGAIN_NANOS = Duration.ofSeconds(2).toNanos();
    private static final long PROBE_FORMER_NANOS = Duration.ofSeconds(5).toNanos();
    private static final long JOIN_LIMIT_NANOS = Duration.ofSeconds(5).toNanos();
    private static final Set<MemberStatus> PRESENT =
            Set.of(MemberStatus.joining(), MemberStatus.weaklyUp(), MemberStatus.up());

    public sealed interface Message {}

    /**
     * A message between the joiners of two nodes. The response to a request is a greeting with {@code request} unset.
     *
     * @param clusterVersion the cluster version that the sender knows; 0 if it knows none
     * @param maxVersion the highest cluster version that the sender's release supports
     * @param hasData see {@link Listener#hasData}
     * @param formerClusters see {@link Topology#formerClusterIds}
     */
    record Greeting(
            Announcement announcement,
            boolean request,
            int replicationPort,
            int clusterVersion,
            int maxVersion,
            boolean hasData,
            List<String> formerClusters)
            implements Message, CborMessage {}

    /** @param topology the encoded topology of a cluster that has replaced the receiver's, and lists its node id */
    record Successor(ByteString topology) implements Message, CborMessage {}

    private enum Tick implements Message {
        INSTANCE
    }

    /** @param result null if the probe itself has failed */
    private record Probed(String address, PortProbe.@Nullable Result result, @Nullable Throwable failure)
            implements Message {}

    /**
     * Where the node looks for its cluster.
     *
     * @param seeds HOST:PORT of cluster ports
     * @param lastSeen further addresses to contact: {@link RememberedAddresses#contacts}
     * @param waitForPeers how long a minority waits for nodes that may be running
     * @param isToForce whether the node forces a new cluster if it finds no other node with data
     * @param waitsForOtherRegions the setting {@code aitta.node.wait-for-other-regions}
     */
    public record Search(
            Collection<String> seeds,
            Collection<String> lastSeen,
            Duration waitForPeers,
            PortProbe probe,
            IncomingCalls calls,
            boolean isToForce,
            boolean waitsForOtherRegions) {}

    /** Receives the progress of joining. Called on the joiner's thread. */
    public interface Listener {
        /** The node has not joined a cluster yet, for the given reason. */
        void waits(String why);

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

    private final NodeId node;
    private final Cluster cluster;
    private final Address self;

    /** The id of the cluster in the data directory; empty if there is none. */
    private final String remembered;

    private final SeedElection election;
    private final TimerScheduler<Message> timers;
    private final Search search;
    /** The addresses whose probes are in progress. */
    private final Set<String> probing = new HashSet<>();

    private final TopologyView view;
    private final BooleanSupplier isRemoved;
    private final Listener listener;
    private final long begunNanos = System.nanoTime();
    private String lastVote = "";
    private long lastProbed = -PROBE_AGAIN_NANOS;
    private long lastProbedFormer = -PROBE_FORMER_NANOS;
    private long lastAsked;
    private long lastJoined;
    private boolean hasJoined;

    /** Whether the joiner makes no more decisions, because the node has left the cluster, or must stop or restart. */
    private boolean isOver;

    private boolean hasConflict;

    /**
     * @param known the cluster that the node remembers
     * @param isRemoved whether the other nodes have removed this one, which Pekko does not tell it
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
            timers.startTimerWithFixedDelay(Tick.INSTANCE, Duration.ZERO, TICK);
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
        this.node = node;
        this.timers = timers;
        this.search = search;
        this.view = view;
        this.isRemoved = isRemoved;
        this.listener = listener;
        cluster = Cluster.get(context.getSystem());
        self = cluster.selfMember().address();
        remembered = known.map(KnownCluster::clusterId).orElse("");
        var topology = view.current();
        election = new SeedElection(
                node,
                textOf(self),
                remembered,
                // Without a stored topology, only the members of _meta are known.
                topology.epoch().equals(Epoch.ZERO)
                        ? known.map(cluster -> Set.copyOf(cluster.metaMembers()))
                                .orElse(Set.of())
                        : idsOf(topology),
                search.seeds(),
                search.lastSeen(),
                search.waitForPeers().toNanos(),
                now());
    }

    private static Set<NodeId> idsOf(Topology topology) {
        return topology.nodes().stream()
                .filter(NodeInfo::hasAddress)
                .map(NodeInfo::id)
                .collect(Collectors.toCollection(HashSet::new));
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

    @Override
    public Receive<Message> createReceive() {
        return newReceiveBuilder()
                .onMessage(Greeting.class, this::onGreeting)
                .onMessage(Successor.class, this::onSuccessor)
                .onMessage(Probed.class, this::onProbed)
                .onMessage(Tick.class, tick -> onTick())
                .build();
    }

    private Behavior<Message> onGreeting(Greeting greeting) {
        Announcement announcement = greeting.announcement();
        var problem = isOver || hasJoined || isMember() ? Optional.<String>empty() : versionProblem(greeting);
        if (problem.isPresent()) {
            isOver = true;
            listener.rejected(problem.get());
            return this;
        }
        boolean isOfFormerCluster = view.current().formerClusterIds().contains(announcement.cluster());
        election.receive(isOfFormerCluster || search.isToForce() ? announcement.withoutCluster() : announcement, now());
        if (isOfFormerCluster && view.current().node(announcement.node()).isPresent() && mayHaveSurvivors()) {
            // The other node decides whether the new topology lists its data directory. If not, the greeting that
            // follows tells it that its cluster was replaced, and it stops.
            send(announcement.address(), new Successor(ByteString.copyFrom(TopologyCodec.encode(view.current()))));
        }
        if (greeting.request() || isOfFormerCluster) {
            tell(announcement.address(), false, true);
        }
        if (!isOver && greeting.formerClusters().contains(clusterId())) {
            return onReplaced(announcement);
        }
        if (!isOver && search.isToForce() && greeting.hasData()) {
            isOver = true;
            listener.rejected(Rejection.notTheOnlySurvivor(announcement.node(), announcement.address()));
        }
        if (!isOver && isMember()) {
            joinIfBetter(announcement);
            return this;
        }
        if (announcement.members() > 0 && !remembered.isEmpty() && remembered.equals(announcement.cluster())) {
            String address = announcement.address();
            listener.found(
                    announcement.node(), address.substring(0, address.lastIndexOf(':')), greeting.replicationPort());
        }
        return onTick();
    }

    private Behavior<Message> onSuccessor(Successor successor) {
        if (!isOver) {
            isOver = listener.adopt(TopologyCodec.decode(successor.topology().toByteArray()));
        }
        return this;
    }

    /**
     * Whether this cluster may have been made by a failover, so that a node of its topology may have missed the
     * failover and still run in the former cluster.
     */
    private boolean mayHaveSurvivors() {
        return !view.current().formerClusterIds().isEmpty();
    }

    /** The addresses of this cluster's nodes at which a survivor may run that has missed the failover. */
    private Set<String> survivorAddresses() {
        return !mayHaveSurvivors()
                ? Set.of()
                : view.current().nodes().stream()
                        .map(listed -> listed.message().getClusterEndpoint())
                        .filter(search.lastSeen()::contains)
                        .collect(Collectors.toSet());
    }

    /**
     * Why this node's release cannot run with the greeting's sender; empty if it can. Checked before joining, because
     * as a member this node would serve requests, and could become the orchestrator.
     */
    private Optional<String> versionProblem(Greeting greeting) {
        Announcement other = greeting.announcement();
        if (!remembered.isEmpty() && !remembered.equals(other.cluster())) {
            return Optional.empty();
        }
        if (other.cluster().isEmpty()) {
            // A new cluster gets the highest version that all of its first nodes support.
            int version = Math.min(greeting.maxVersion(), Release.CURRENT.maxVersion());
            return Release.CURRENT.problemWith("a new cluster with node " + other.node(), version);
        }
        // Use the higher version, because the sender's topology may be older than this node's.
        int version = Math.max(greeting.clusterVersion(), view.current().knownClusterVersion());
        return greeting.clusterVersion() == 0 ? Optional.empty() : Release.CURRENT.problemWith("the cluster", version);
    }

    private Behavior<Message> onReplaced(Announcement successor) {
        isOver = true;
        if (listener.hasData()) {
            listener.rejected(Rejection.replacedCluster(clusterId(), successor.cluster(), successor.node()));
        } else {
            listener.mustForgetCluster();
        }
        return this;
    }

    private Behavior<Message> onProbed(Probed probed) {
        probing.remove(probed.address());
        if (probed.failure() != null) {
            log().warn("The port {} cannot be probed", probed.address(), probed.failure());
            return this;
        }
        var result = requireNonNull(probed.result());
        if (!isOver && result.cannotReachUs() && search.seeds().contains(probed.address())) {
            // The same check at startup missed this seed, because its name did not resolve yet.
            isOver = true;
            listener.unreachableFrom(probed.address());
        } else {
            election.probed(probed.address(), result.port());
            if (result.port() == SeedElection.Port.OPEN && formerAddresses().contains(probed.address())) {
                tell(probed.address(), survivorAddresses().contains(probed.address()));
            }
        }
        return this;
    }

    private Behavior<Message> onTick() {
        if (isOver) {
            return this;
        }
        checkForSecondCluster();
        if (isOver) {
            return this;
        }
        if (isMember()) {
            if (!hasJoined) {
                timers.startTimerWithFixedDelay(Tick.INSTANCE, TICK_AS_MEMBER);
            }
            hasJoined = true;
            if (now() - lastAsked > ASK_AS_MEMBER_NANOS && !hasMajority()) {
                askAll();
            }
            if (now() - lastProbedFormer >= PROBE_FORMER_NANOS) {
                lastProbedFormer = now();
                formerAddresses().forEach(this::probe);
            }
            return this;
        }
        if (hasJoined) {
            // This node has left the cluster, so there is nothing more to do.
            isOver = true;
            return this;
        }
        if (lastJoined == 0 || now() - lastJoined > JOIN_LIMIT_NANOS) {
            carryOut(election.decide(now()));
        }
        // Keep polling while joining: if the join fails, the earlier responses will be stale.
        if (!election.vote().equals(lastVote) || now() - lastAsked > ASK_AGAIN_NANOS) {
            askAll();
        }
        return this;
    }

    private void checkForSecondCluster() {
        var conflict = search.calls().conflict();
        if (!hasConflict) {
            conflict.ifPresent(log()::error);
        }
        hasConflict = conflict.isPresent();
        search.calls().reasonToStop().ifPresent(reason -> {
            isOver = true;
            listener.rejected(reason);
        });
    }

    private void carryOut(Step step) {
        var reasonNotToBegin = search.calls().reasonNotToBegin().or(this::silentRegions);
        if (step instanceof Step.Wait wait) {
            listener.waits(wait.why());
        } else if (step instanceof Step.Begin && reasonNotToBegin.isPresent()) {
            listener.waits(reasonNotToBegin.get());
        } else if (step instanceof Step.Begin && search.isToForce()) {
            isOver = true;
            listener.mayForce();
        } else if (step instanceof Step.Begin) {
            log().info("This node begins the cluster; others join it");
            listener.waits("it is beginning the cluster");
            join(self);
        } else if (step instanceof Step.Join running) {
            listener.waits("it is joining through " + running.address() + ". The members must be able to reach it at "
                    + textOf(self) + ", and a majority of them must be running to remove unreachable ones");
            join(addressOf(running.address()));
        } else if (step instanceof Step.Reject reject) {
            isOver = true;
            listener.rejected(reject.message());
        }
    }

    private Optional<String> silentRegions() {
        var silent = search.waitsForOtherRegions() && !search.isToForce()
                ? new Regions(view.current()).silentRegions(node, election.nodesOfSameCluster())
                : Set.<String>of();
        return silent.isEmpty()
                ? Optional.empty()
                : Optional.of("no node of region " + String.join(" or ", silent) + " responds, and that region may have"
                        + " replaced this cluster by a failover. Restore the connection to it. If you are sure that it has"
                        + " not, restart this region's nodes with -D aitta.node.wait-for-other-regions=off");
    }

    private void join(Address address) {
        lastJoined = now();
        cluster.manager().tell(new JoinSeedNodes(List.of(address)));
    }

    // ---- as a member --------------------------------------------------------------------------------------------

    private boolean isMember() {
        return PRESENT.contains(cluster.selfMember().status());
    }

    /**
     * Whether most nodes of the topology are members of this Pekko cluster. If so, no larger one can exist elsewhere.
     */
    private boolean hasMajority() {
        var topology = view.current();
        if (topology.epoch().equals(Epoch.ZERO)) {
            return false;
        }
        var missing = idsOf(topology);
        int all = missing.size();
        members().values().stream()
                .filter(ClusterMembers::isNode)
                .map(ClusterMembers::nodeOf)
                .forEach(missing::remove);
        return 2 * missing.size() < all;
    }

    /**
     * The addresses at which nodes of a replaced cluster may still run. This node must contact them, because nodes that
     * have the majority of their own cluster do not look for another one.
     */
    private Set<String> formerAddresses() {
        var addresses = view.current().removed().stream()
                .map(RemovedNodeRecord::getClusterEndpoint)
                .filter(address -> !address.isEmpty())
                .collect(Collectors.toCollection(HashSet::new));
        addresses.addAll(survivorAddresses());
        addresses.removeAll(members().keySet());
        return addresses;
    }

    private Map<String, Member> members() {
        var members = new HashMap<String, Member>();
        cluster.state().getMembers().forEach(member -> members.put(textOf(member.address()), member));
        return members;
    }

    private static String oldestOf(Map<String, Member> members) {
        return textOf(members.values().stream()
                .min(Member.ageOrdering())
                .orElseThrow()
                .address());
    }

    private String clusterId() {
        String known = view.current().clusterId();
        return known.isEmpty() ? remembered : known;
    }

    private void joinIfBetter(Announcement other) {
        var members = members();
        var here = new HashSet<>(members.keySet());
        if (clusterId().isEmpty()) {
            // Do not count unreachable members as being here. Such a member may have restarted elsewhere. It would not
            // join this node, which knows no cluster id, so its former process would stay in the member list for ever.
            cluster.state().getUnreachable().forEach(member -> here.remove(textOf(member.address())));
        }
        boolean isElsewhere = other.members() > 0 && !here.contains(other.address()) && !here.contains(other.oldest());
        if (isElsewhere
                && !hasMajority()
                && !isRemovedByThisSide(other, members)
                && SeedElection.isBetter(other, clusterId(), members.size(), oldestOf(members))) {
            isOver = true;
            log().warn(
                            "{} other nodes, {} among them, formed the cluster too; this node restarts and joins them",
                            other.members(),
                            other.address());
            listener.mustRestart();
        }
    }

    /**
     * Whether this side of a network partition has removed the other side, which must then be the one to rejoin even if
     * it has more members. That is so if this side has the quorum, the other side still lists members of this side, and
     * the cluster has distant nodes ({@link Regions#distantNodes}), which do not count for a quorum.
     */
    private boolean isRemovedByThisSide(Announcement other, Map<String, Member> members) {
        var topology = view.current();
        Set<NodeId> here = members.values().stream()
                .filter(ClusterMembers::isNode)
                .map(ClusterMembers::nodeOf)
                .collect(Collectors.toSet());
        return !new Regions(topology).distantNodes().isEmpty()
                && other.members() + here.size() > topology.nodes().size()
                && DowningRule.hasQuorum(here, idsOf(topology), topology);
    }

    // ---- between nodes ------------------------------------------------------------------------------------------

    private void askAll() {
        lastAsked = now();
        lastVote = election.vote();
        var members = members();
        election.contactsWith(search.calls().addressToJoin()).stream()
                .filter(address -> !members.containsKey(address))
                .forEach(address -> tell(address, true));
        if (now() - lastProbed >= PROBE_AGAIN_NANOS) {
            lastProbed = now();
            election.silent(now()).stream()
                    .filter(address -> !members.containsKey(address))
                    .forEach(this::probe);
        }
    }

    private void probe(String address) {
        if (probing.add(address)) {
            getContext()
                    .pipeToSelf(
                            search.probe().probe(address), (result, failure) -> new Probed(address, result, failure));
        }
    }

    private void tell(String address, boolean request) {
        // Do not tell a survivor of a failover yet that its cluster was replaced, because it would stop. When it
        // responds, onGreeting() sends it the new topology first.
        tell(address, request, !survivorAddresses().contains(address));
    }

    private void tell(String address, boolean request, boolean withFormerClusters) {
        Announcement announcement;
        if (isRemoved.getAsBoolean()) {
            // A removed node stays silent. Its stale member list is larger than the real one, so starting nodes would
            // prefer it.
            return;
        } else if (isMember()) {
            var members = members();
            announcement = election.announcementFor(address, now(), clusterId(), members.size(), oldestOf(members));
        } else if (hasJoined) {
            // This node is leaving. Others cannot join it, and it will not bootstrap a cluster.
            return;
        } else {
            announcement = election.announcementFor(address, now());
        }
        send(
                address,
                new Greeting(
                        announcement,
                        request,
                        ClusterMembers.replicationPortOf(cluster.selfMember()),
                        view.current().knownClusterVersion(),
                        Release.CURRENT.maxVersion(),
                        listener.hasData(),
                        withFormerClusters ? view.current().formerClusterIds() : List.of()));
    }

    private void send(String address, Message message) {
        getContext()
                .getSystem()
                .classicSystem()
                .actorSelection(addressOf(address) + "/user/" + NAME)
                .tell(message, ActorRef.noSender());
    }
}
