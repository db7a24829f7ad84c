package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.topology.Rejection;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * Lets nodes that have just started agree on one node that starts the cluster. Each node votes for the lowest address
 * that it has heard of, and tells the others. A node starts the cluster when it has the votes of a majority, including
 * its own vote. For a node that remembers a cluster, this is a majority of that cluster's nodes, and otherwise a
 * majority of the node and its seeds. Any two majorities have a node in common, and each node votes for one node at a
 * time. A node that hears of a running cluster joins it instead, and a node that remembers no cluster waits for any
 * node that does.
 *
 * <p>If two parts of a cluster start separately, they can only merge by a restart of one part ({@link #isBetter}). A
 * node that is silent, or that still votes for itself, may be busy with starting the cluster. So even a majority waits for
 * such a node, unless the node is down or cannot be reached.
 *
 * <p>A minority of a remembered cluster may start it too. The minority can serve EVENTUAL reads and allows forced
 * recovery, and nodes that come later join it. For a minority, the silent nodes must be known to be down
 * ({@link Port#CLOSED}), which two running nodes cannot both find of each other.
 *
 * <p>Both waits end after {@code waitForPeers}, so two nodes may still start a cluster. Even then, nothing is lost: a new
 * cluster is bootstrapped only when all seeds are in it ({@link Bootstrap}), and an old one needs majorities of its
 * replicas. Times are nanoseconds of one clock of this node, above 0. Not thread-safe.
 */
public final class SeedElection {
    private static final long MILLI = 1_000_000;
    /** A vote expires when its candidate has been silent for this long; see {@link #stretched}. */
    static final long VOTE_TIMEOUT = 4_000 * MILLI;
    /**
     * A vote only counts if it responds to a message that the candidate sent within this time. This is well below
     * {@link #VOTE_TIMEOUT}, so that a candidate stops counting a vote before the voter lets it expire.
     */
    static final long VOTE_MAX_AGE = 2_000 * MILLI;
    /** {@link #VOTE_MAX_AGE} is stretched to this many round trips. */
    private static final int ROUND_TRIPS_PER_VOTE = 4;
    /** How long a minority of a remembered cluster waits for nodes that are down. */
    static final long MINORITY_WAIT = 10_000 * MILLI;
    /**
     * The most that one call of {@link #decide} adds to the waiting times. A longer gap between two calls means that
     * this node was paused, which says nothing about the other nodes.
     */
    private static final long MAX_STEP = 1_000 * MILLI;
    /**
     * How long the only node of a remembered cluster waits before it starts, to learn whether its seeds belong to
     * another cluster.
     */
    static final long SINGLE_NODE_WAIT = 1_000 * MILLI;

    /**
     * A message from one node to another.
     *
     * @param address the sender's cluster address, HOST:PORT
     * @param cluster the id of the cluster that the sender remembers; empty if it remembers none
     * @param vote the address of the node that should start the cluster, in the sender's view
     * @param members the number of members of the running cluster that the sender has joined; 0 if it has not joined
     *     one
     * @param oldest the address of the node that started that running cluster; empty if the sender has not joined one
     * @param sentAt the send time, in nanoseconds of the sender's clock
     * @param responses an echo of the {@code sentAt} of the last announcement that the sender got from the receiver; 0
     *     if there was none. It tells the receiver how recent the vote is
     */
    public record Announcement(
            NodeId node,
            String address,
            String cluster,
            String vote,
            int members,
            String oldest,
            long sentAt,
            long responses) {
        /** Returns a copy in which the sender neither remembers a cluster nor has joined one. */
        public Announcement withoutCluster() {
            return new Announcement(node, address, "", vote, 0, "", sentAt, responses);
        }
    }

    /** What a connection attempt has shown about the cluster port of a silent node. */
    public enum Port {
        UNKNOWN("not tried yet"),
        /** The connection was refused, so the node is down. */
        CLOSED("nothing listens there"),
        OPEN("it accepts connections: it may be busy, be unable to reach this node, have another --host, or have other"
                + " TLS settings"),
        /** The machine may be down, but a firewall or a stale DNS record looks the same. */
        UNREACHABLE("its machine cannot be reached"),
        UNRESOLVED("its name does not resolve");

        private final String explanation;

        Port(String explanation) {
            this.explanation = explanation;
        }
    }

    /** The node's next step. */
    public sealed interface Step {
        record Wait(String why) implements Step {}

        /** Start the cluster; others will join. */
        record Begin() implements Step {}

        /** Join the running cluster through the member at this address. */
        record Join(String address) implements Step {}

        /** Stop this node, because its seeds belong to another cluster. */
        record Reject(String message) implements Step {}
    }

    /** @param roundTrip how long the sender's last response took; 0 if there was none */
    private record Received(Announcement announcement, long at, long roundTrip) {}

    private final NodeId self;
    private final String address;
    private final String cluster;
    private final Set<NodeId> nodes;
    private final Set<String> seeds;
    private final Set<String> contacts;
    private final Map<String, Received> received = new TreeMap<>();
    private final Map<String, Port> ports = new HashMap<>();
    private final long waitForPeers;
    private long decidedAt;
    /** How long this node has been voting for itself, in nanoseconds. */
    private long waited;
    /**
     * The most recent part of {@link #waited} during which the port of every silent node was closed or not yet probed,
     * and no other node was a candidate, in nanoseconds.
     */
    private long othersDownFor;

    /**
     * The address of the member through which this node last tried to join a running cluster; empty if it has not
     * tried.
     */
    private String joinedThrough = "";

    private boolean hasBegun;
    private String vote;
    private long votedAt;

    /**
     * @param address this node's HOST:PORT for other nodes, written as in {@code seeds}
     * @param cluster the id of the cluster that the node remembers; empty if it remembers none
     * @param nodes the nodes of that cluster; empty if there is none
     * @param seeds the addresses of the configured seed nodes; may contain {@code address}
     * @param lastSeen the addresses that the cluster's nodes had when this node stopped
     * @param waitForPeers how long this node waits for nodes that may be running, in nanoseconds
     */
    public SeedElection(
            NodeId self,
            String address,
            String cluster,
            Set<NodeId> nodes,
            Collection<String> seeds,
            Collection<String> lastSeen,
            long waitForPeers,
            long now) {
        this.self = self;
        this.address = address;
        this.cluster = cluster;
        this.nodes = Set.copyOf(nodes);
        this.seeds = new TreeSet<>(seeds);
        this.seeds.remove(address);
        contacts = new TreeSet<>(this.seeds);
        contacts.addAll(lastSeen);
        contacts.remove(address);
        this.waitForPeers = waitForPeers;
        decidedAt = now;
        vote = address;
        votedAt = now;
    }

    /** The addresses to send announcements to: the seeds, the remembered nodes, and nodes heard from recently. */
    public Set<String> contacts() {
        var all = new TreeSet<>(contacts);
        all.addAll(received.keySet());
        return all;
    }

    /**
     * The {@link #contacts}, plus {@code caller}: the address of a node of an existing cluster that has contacted this
     * node. The caller is left out if this node has seeds other than itself, because this node may then be meant for
     * another cluster, and merely have a reused address.
     */
    public Set<String> contactsWith(Optional<String> caller) {
        var all = contacts();
        caller.filter(any -> seeds.isEmpty()).ifPresent(all::add);
        return all;
    }

    /** The seeds and remembered nodes that have not been heard from recently. Their ports should be probed. */
    public Set<String> silent(long now) {
        forgetSilent(now);
        var silent = new TreeSet<>(contacts);
        silent.removeAll(received.keySet());
        return silent;
    }

    public void probed(String other, Port port) {
        ports.put(other, port);
    }

    /**
     * Records that the node has carried out {@link Step.Begin}. That step cannot be undone, however long it takes, so the
     * node never votes for another node again.
     */
    public void begun() {
        hasBegun = true;
    }

    /** The address of the node that should start the cluster, in this node's view. */
    public String vote() {
        return vote;
    }

    public void receive(Announcement announcement, long now) {
        forgetSilent(now);
        if (!announcement.address().equals(address)) {
            var last = received.get(announcement.address());
            received.put(announcement.address(), new Received(announcement, now, last == null ? 0 : last.roundTrip()));
            ports.put(announcement.address(), Port.OPEN);
        }
    }

    /** Like {@link #receive}, for an announcement that was sent as soon as a request of this node had arrived. */
    void receiveResponse(Announcement response, long now) {
        receive(response, now);
        if (response.responses() > 0) {
            received.replace(response.address(), new Received(response, now, now - response.responses()));
        }
    }

    /**
     * Stretches a time that suits fast nodes to the slowest round trip. Between starved nodes, every vote would otherwise be
     * too old when it arrives. No vote counts for so long that its voter may have stopped waiting for this node.
     */
    long stretched(long nanos) {
        long slowest =
                received.values().stream().mapToLong(Received::roundTrip).max().orElse(0);
        long maxAge = Math.min(ROUND_TRIPS_PER_VOTE * slowest, waitForPeers / 2);
        return nanos * Math.max(1, maxAge / VOTE_MAX_AGE);
    }

    /** The announcement to send while this node has not joined a running cluster. */
    public Announcement announcementFor(String other, long now) {
        return announcementFor(other, now, cluster, 0, "");
    }

    /** The announcement to send once this node is a member of a running cluster. */
    public Announcement announcementFor(String other, long now, String ofCluster, int members, String oldest) {
        var last = received.get(other);
        long responses = last == null ? 0 : last.announcement().sentAt();
        return new Announcement(self, address, ofCluster, vote, members, oldest, now, responses);
    }

    /** Decides what the node does next. Call this several times a second. */
    public Step decide(long now) {
        Set<String> silent = silent(now);
        long step = Math.min(now - decidedAt, MAX_STEP);
        decidedAt = now;
        waited += step;
        othersDownFor = all(silent, Port.CLOSED, Port.UNKNOWN) && !hasRival() ? othersDownFor + step : 0;
        var running = announcements().stream()
                .filter(other -> other.members() > 0)
                .filter(other -> cluster.isEmpty() || cluster.equals(other.cluster()))
                .min(Comparator.comparing(
                                (Announcement other) -> other.cluster().isEmpty())
                        .thenComparingInt(other -> -other.members())
                        .thenComparing(Announcement::address));
        if (running.isPresent()) {
            restartWait();
            joinedThrough = running.get().address();
            return new Step.Join(joinedThrough);
        }
        if (hasBegun) {
            return new Step.Begin();
        }
        // An overloaded member can be silent for longer than VOTE_TIMEOUT. A new cluster needs all seeds anyway.
        if (cluster.isEmpty()
                && silent.contains(joinedThrough)
                && all(Set.of(joinedThrough), Port.OPEN, Port.UNKNOWN)) {
            return new Step.Wait("node " + joinedThrough + " has begun the cluster, but does not respond now");
        }
        var withData = announcements().stream()
                .filter(other -> cluster.isEmpty() && !other.cluster().isEmpty())
                .findFirst();
        if (withData.isPresent()) {
            return new Step.Wait("node " + withData.get().address() + " is about to resume the cluster "
                    + withData.get().cluster());
        }
        updateVote(now);
        if (!vote.equals(address)) {
            restartWait();
            return new Step.Wait("node " + vote + " is about to begin the cluster");
        }
        if (!hasEnoughVotes(now)) {
            return stepWithoutMajority(silent);
        }
        boolean isOnlyCandidate = all(silent, Port.CLOSED, Port.UNREACHABLE, Port.UNRESOLVED) && !hasRival();
        return isOnlyCandidate || waited >= waitForPeers ? new Step.Begin() : lookFor(silent);
    }

    private void restartWait() {
        waited = 0;
        othersDownFor = 0;
    }

    private Port portOf(String other) {
        return ports.getOrDefault(other, Port.UNKNOWN);
    }

    private boolean all(Set<String> others, Port... states) {
        return others.stream().map(this::portOf).allMatch(Set.of(states)::contains);
    }

    private Step lookFor(Set<String> silent) {
        String why = cluster.isEmpty()
                ? "a new cluster begins when the nodes listed in --seeds are running"
                : "it looks for the other nodes of its cluster";
        return new Step.Wait(why + explained(silent));
    }

    private String explained(Set<String> silent) {
        return silent.isEmpty()
                ? ""
                : silent.stream()
                        .map(other -> other + " (" + portOf(other).explanation + ")")
                        .collect(Collectors.joining(", ", "; no response yet from ", ""));
    }

    private void forgetSilent(long now) {
        long timeout = stretched(VOTE_TIMEOUT);
        received.values().removeIf(last -> now - last.at() > timeout);
    }

    /**
     * Updates this node's vote. A vote for another node stands until that node falls silent or stops being a candidate.
     * A node that is free to choose votes for the candidate with the lowest address, which may be itself.
     */
    private void updateVote(long now) {
        var candidate = received.get(vote);
        if (!vote.equals(address) && (candidate == null || !isCandidate(candidate.announcement()))) {
            vote = address;
            votedAt = now;
        }
        if (vote.equals(address)) {
            announcements().stream()
                    .filter(this::isCandidate)
                    .map(Announcement::address)
                    .filter(other -> other.compareTo(address) < 0)
                    .findFirst()
                    .ifPresent(lowest -> vote = lowest);
        }
    }

    private boolean hasRival() {
        return announcements().stream().anyMatch(this::isCandidate);
    }

    private boolean isCandidate(Announcement announcement) {
        return formsSameCluster(announcement) && announcement.vote().equals(announcement.address());
    }

    /** Whether the other node has not joined a running cluster either, and both remember the same cluster or none. */
    private boolean formsSameCluster(Announcement announcement) {
        return announcement.members() == 0 && announcement.cluster().equals(cluster);
    }

    private boolean hasEnoughVotes(long now) {
        if (contacts.isEmpty()) {
            return true;
        }
        long maxAge = stretched(VOTE_MAX_AGE);
        var voters = announcements().stream()
                .filter(this::formsSameCluster)
                .filter(other -> other.vote().equals(address))
                .filter(other -> other.responses() > votedAt && now - other.responses() <= maxAge)
                .toList();
        if (cluster.isEmpty()) {
            long votes = voters.stream()
                    .filter(other -> seeds.contains(other.address()))
                    .count();
            return 2 * (votes + 1) > seeds.size() + 1;
        }
        var names = voters.stream().map(Announcement::node).collect(Collectors.toCollection(HashSet::new));
        names.add(self);
        names.retainAll(nodes);
        return nodes.size() > 1 && 2 * names.size() > nodes.size();
    }

    /** The next step of a node without enough votes. It can start the cluster alone only if it remembers a cluster. */
    private Step stepWithoutMajority(Set<String> silent) {
        if (cluster.isEmpty()) {
            restartWait();
            return lookFor(silent);
        }
        boolean areOthersDown = all(silent, Port.CLOSED) && othersDownFor >= MINORITY_WAIT;
        boolean hasWaitedEnough =
                nodes.size() > 1 ? areOthersDown || waited >= waitForPeers : waited >= SINGLE_NODE_WAIT;
        if (!hasWaitedEnough) {
            return lookFor(silent);
        }
        return foreignSeed().<Step>map(this::rejection).orElseGet(Step.Begin::new);
    }

    /**
     * A seed that belongs to another cluster, if this node must stop because of it: the seed's cluster is running, or
     * the seed has the lower address.
     */
    private Optional<Announcement> foreignSeed() {
        return announcements().stream()
                .filter(other -> seeds.contains(other.address()))
                .filter(other -> !other.cluster().isEmpty() && !other.cluster().equals(cluster))
                .filter(other -> other.members() > 0 || other.address().compareTo(address) < 0)
                .findFirst();
    }

    private Step rejection(Announcement other) {
        return new Step.Reject(Rejection.otherCluster(self, cluster, other.cluster()));
    }

    private Collection<Announcement> announcements() {
        return received.values().stream().map(Received::announcement).toList();
    }

    /**
     * Whether a member of a cluster that lacks most of its nodes should leave it, to join the running cluster of
     * {@code other}. A bootstrapped cluster is better than one that is not bootstrapped yet. Then the larger cluster is
     * better, and then the one whose oldest member has the lower address.
     *
     * @param cluster the id of the member's cluster; empty if it is not bootstrapped yet
     * @param members the number of members of that cluster
     * @param oldest the address of the node that started that cluster
     */
    public static boolean isBetter(Announcement other, String cluster, int members, String oldest) {
        if (other.members() == 0 || !(cluster.isEmpty() || cluster.equals(other.cluster()))) {
            return false;
        }
        if (cluster.isEmpty() != other.cluster().isEmpty()) {
            return true;
        }
        return other.members() > members
                || other.members() == members && other.oldest().compareTo(oldest) < 0;
    }
}
