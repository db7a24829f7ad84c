package io.aitta.topology.membership;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.topology.Epoch;
import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.JoinerAction.Exit;
import io.aitta.topology.membership.SeedElection.Announcement;
import io.aitta.topology.membership.SeedElection.Port;
import io.aitta.topology.membership.SeedElection.Step;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Decides how one process of a node gets into its cluster, and when it must leave that cluster again.
 *
 * <ul>
 *   <li><b>Joining</b> follows {@link SeedElection}. A node without data does not begin a cluster while an existing
 *       cluster calls it, and joins that cluster instead ({@link IncomingCalls}). It may also need an operator's
 *       permission to begin one ({@link JoinerView#reasonNotToBootstrap}).
 *   <li><b>Merging.</b> While a member's cluster lacks most of the known nodes, the member continues to look for them,
 *       because they may have formed the cluster elsewhere ({@link MergeRule}).
 *   <li><b>Forcing.</b> A node that is to force a new cluster first looks for its old one, and joins nothing.
 *   <li><b>Fencing and adopting.</b> The members of a new cluster contact the nodes of the former one, which then stop
 *       or move to the new cluster ({@link Succession}). A node that the new cluster cannot reach fences itself
 *       ({@link RegionFence}).
 * </ul>
 *
 * <p>Each event comes with the node's current {@link JoinerView}, and returns actions, which the node must carry out in
 * order. The same events give the same actions, so a simulator can run this class in virtual time. Times are
 * nanoseconds. Not thread-safe.
 */
public final class Joiner {
    private static final long MILLI = 1_000_000;

    /** The interval of {@link #tick} until the node is a member. */
    public static final long TICK = 100 * MILLI;
    /** The interval of {@link #tick} for a member, whose checks are due only every few seconds. */
    public static final long TICK_AS_MEMBER = 500 * MILLI;

    static final long ASK_AGAIN = 500 * MILLI;
    static final long ASK_AS_MEMBER = 2_000 * MILLI;
    static final long PROBE_AGAIN = 2_000 * MILLI;
    static final long PROBE_FORMER = 5_000 * MILLI;
    /** How long an attempt to begin or join a cluster may take before the node decides again. */
    static final long JOIN_TIMEOUT = 5_000 * MILLI;

    /**
     * What does not change while the process runs. Addresses are HOST:PORT of cluster ports.
     *
     * @param address this node's address for other nodes
     * @param lastSeen the addresses to contact besides the seeds, from the data directory
     * @param waitForPeers how long the node waits for nodes that may be running, in nanoseconds
     * @param isToForce whether the node forces a new cluster if it finds no other node with data
     * @param waitsForOtherRegions the setting {@code aitta.node.wait-for-other-regions}
     */
    public record Settings(
            NodeId node,
            String address,
            int replicationPort,
            Collection<String> seeds,
            Collection<String> lastSeen,
            long waitForPeers,
            boolean isToForce,
            boolean waitsForOtherRegions) {}

    /** In the two final states, the joiner still responds to other nodes until its process exits. */
    public enum State {
        /** The node takes part in the election. */
        SEARCHING,
        /** The node has tried to begin or join a cluster, and waits to become a member. */
        JOINING,
        MEMBER,
        /** Final: the node must stop or restart, and has not been a member. */
        ABORTED,
        /** Final: the node was a member, and has left the cluster, or must stop or restart. */
        LEAVING;

        public boolean isFinal() {
            return this == ABORTED || this == LEAVING;
        }

        private boolean mayBecome(State next) {
            return switch (this) {
                // An attempt that has timed out may still succeed, so a searching node can become a member.
                case SEARCHING -> next == JOINING || next == MEMBER || next == ABORTED;
                case JOINING -> next == SEARCHING || next == MEMBER || next == ABORTED;
                case MEMBER -> next == LEAVING;
                case ABORTED, LEAVING -> false;
            };
        }
    }

    private final Settings settings;
    /** The id of the cluster in the data directory; empty if there is none. */
    private final String remembered;

    private final SeedElection election;
    private final RegionFence fence;
    /** The addresses whose probes are in progress. Invariant: each probe has one result. */
    private final Set<String> probing = new HashSet<>();
    /** The actions of the event that is being handled. Empty between events. */
    private final List<JoinerAction> actions = new ArrayList<>();

    /**
     * Invariant: changes only as {@link State#mayBecome} allows. So a process exits at most once, and neither begins
     * nor joins a cluster after it has been a member or has exited. Invariant: a node that is to force a new cluster
     * is never {@link State#JOINING}.
     */
    private State state = State.SEARCHING;
    /** When the node last entered {@link State#JOINING}. */
    private long joiningSince;

    private long askedAt;
    /** The vote that was sent at {@link #askedAt}; empty before the first requests. */
    private String askedWithVote = "";

    private long probedSilentAt;
    private long probedFormerAt;
    /** Whether the conflict with a cluster that is calling this node has been reported. */
    private boolean hasReportedConflict;
    /** The message of the last {@link JoinerAction.SetFence}; empty if the node is not fenced. */
    private Optional<String> whyFenced = Optional.empty();

    /**
     * @param known the cluster that the node remembers
     * @param topology the topology in the data directory; {@link Topology#EMPTY} if there is none
     * @param now see {@link JoinerView#now}; earlier than the time of the first event
     */
    public Joiner(Settings settings, Optional<KnownCluster> known, Topology topology, long now) {
        this.settings = settings;
        remembered = known.map(KnownCluster::clusterId).orElse("");
        // Without a stored topology, only the members of _meta are known.
        Set<NodeId> nodes = topology.epoch().equals(Epoch.ZERO)
                ? known.map(cluster -> Set.copyOf(cluster.metaMembers())).orElse(Set.of())
                : JoinerView.nodesOf(topology);
        election = new SeedElection(
                settings.node(),
                settings.address(),
                remembered,
                nodes,
                settings.seeds(),
                settings.lastSeen(),
                settings.waitForPeers(),
                now);
        fence = new RegionFence(settings.node(), !settings.waitsForOtherRegions() || settings.isToForce());
        askedAt = now;
        probedSilentAt = now - PROBE_AGAIN;
        probedFormerAt = now - PROBE_FORMER;
    }

    public State state() {
        return state;
    }

    // ---- events -------------------------------------------------------------------------------------------------

    /** Call this at once, and then every {@link #TICK}. */
    public List<JoinerAction> tick(JoinerView view) {
        advance(view);
        return takeActions();
    }

    /** Handles a greeting from another node. */
    public List<JoinerAction> greeted(JoinerGreeting greeting, JoinerView view) {
        boolean isOutside = (state == State.SEARCHING || state == State.JOINING)
                && !view.members().hasSelf();
        if (isOutside
                && view.reasonNotToBootstrap().isPresent()
                && greeting.announcement().cluster().isEmpty()) {
            // Another empty node may have this one as its only seed, and would bootstrap a cluster with it.
            return List.of();
        }
        var problem = isOutside ? greeting.versionProblem(remembered, view.topology()) : Optional.<String>empty();
        if (problem.isPresent()) {
            exit(new JoinerAction.Stop(problem.get()));
        } else {
            respond(greeting, view);
            actOn(greeting, view);
        }
        return takeActions();
    }

    /**
     * Handles the result of a {@link JoinerAction.Probe}.
     *
     * @param cannotReachUs whether this node listens on a loopback address, and the probed node does not
     */
    public List<JoinerAction> probed(String address, Port port, boolean cannotReachUs, JoinerView view) {
        endProbe(address);
        if (!state.isFinal() && cannotReachUs && settings.seeds().contains(address)) {
            // The same check at startup missed this seed, because its name did not resolve yet.
            exit(new JoinerAction.StopAsUnreachable(address));
        } else {
            election.probed(address, port);
            if (port == Port.OPEN && formerAddresses(view).contains(address)) {
                // A survivor must respond, so that it gets the new topology.
                greet(address, mayBeSurvivor(address, view), view.now(), view);
            }
        }
        return takeActions();
    }

    /** A {@link JoinerAction.Probe} has ended without a result. */
    public void probeFailed(String address) {
        endProbe(address);
    }

    /** Whether the node may still adopt the topology of a {@link JoinerAction.OfferSuccessor}. */
    public boolean mayAdopt() {
        return !state.isFinal();
    }

    /**
     * The node has durably adopted an offered topology, and will restart. Call this before the next event: the
     * greeting that follows the offer would stop the node.
     */
    public void adopted() {
        finish();
    }

    // ---- greetings ----------------------------------------------------------------------------------------------

    private void respond(JoinerGreeting greeting, JoinerView view) {
        Announcement other = greeting.announcement();
        var succession = new Succession(view.topology());
        boolean isOfFormerCluster = succession.hasReplaced(other.cluster());
        var counted = isOfFormerCluster || settings.isToForce() ? other.withoutCluster() : other;
        if (greeting.request()) {
            election.receive(counted, view.now());
        } else {
            election.receiveResponse(counted, view.now());
        }
        fence.receive(greeting, clusterId(view), view.now());
        if (succession.mayAdmit(other.node(), other.cluster())) {
            // The other node decides whether the new topology lists its data directory. If not, the greeting that
            // follows tells it that its cluster was replaced, and it stops.
            actions.add(new JoinerAction.OfferSuccessor(other.address(), view.topology()));
        }
        if (greeting.request() || isOfFormerCluster) {
            send(other.address(), false, view.topology().formerClusterIds(), view.now(), view);
        }
    }

    private void actOn(JoinerGreeting greeting, JoinerView view) {
        Announcement other = greeting.announcement();
        String cluster = clusterId(view);
        if (!state.isFinal() && greeting.formerClusters().contains(cluster)) {
            exit(
                    view.hasData()
                            ? new JoinerAction.Stop(Rejection.replacedCluster(cluster, other.cluster(), other.node()))
                            : new JoinerAction.RestartToForget());
            return;
        }
        if (!state.isFinal() && settings.isToForce() && greeting.hasData()) {
            exit(new JoinerAction.Stop(Rejection.notTheOnlySurvivor(other.node(), other.address())));
        }
        if (!state.isFinal() && view.members().hasSelf()) {
            if (MergeRule.mustJoin(other, cluster, view)) {
                exit(new JoinerAction.RestartToMerge(other.address(), other.members()));
            } else {
                reviewFence(view);
            }
            return;
        }
        if (other.members() > 0 && !remembered.isEmpty() && remembered.equals(other.cluster())) {
            String host = other.address().substring(0, other.address().lastIndexOf(':'));
            actions.add(new JoinerAction.Introduce(other.node(), host, greeting.replicationPort()));
        }
        advance(view);
    }

    // ---- the states ---------------------------------------------------------------------------------------------

    private void advance(JoinerView view) {
        if (state.isFinal()) {
            return;
        }
        reviewFence(view);
        var calls = view.calls();
        if (!hasReportedConflict) {
            calls.conflict().map(JoinerAction.ReportConflict::new).ifPresent(actions::add);
        }
        hasReportedConflict = calls.conflict().isPresent();
        if (calls.reasonToStop().isPresent()) {
            exit(new JoinerAction.Stop(calls.reasonToStop().get()));
        } else if (view.members().hasSelf()) {
            lookForOtherClusters(view);
        } else if (state == State.MEMBER) {
            // The node has left the cluster, so there is nothing more to do.
            finish();
        } else {
            search(view);
        }
    }

    private void reviewFence(JoinerView view) {
        var why = fence.review(view.topology(), view.now());
        if (!why.equals(whyFenced)) {
            whyFenced = why;
            actions.add(new JoinerAction.SetFence(why));
        }
    }

    private void search(JoinerView view) {
        long now = view.now();
        if (state == State.JOINING && now - joiningSince > JOIN_TIMEOUT) {
            enter(State.SEARCHING);
        }
        if (state == State.SEARCHING) {
            carryOut(election.decide(now), view);
        }
        // Keep asking while joining: if the join fails, the earlier responses will be stale. Slow nodes are asked less
        // often, or their backlog would grow.
        if (!election.vote().equals(askedWithVote) || now - askedAt > election.stretched(ASK_AGAIN)) {
            askAll(view);
        }
    }

    private void carryOut(Step step, JoinerView view) {
        switch (step) {
            case Step.Wait wait -> actions.add(new JoinerAction.ReportWait(wait.why()));
            case Step.Begin _ -> begin(view);
            case Step.Join running -> {
                String why = "it is joining through " + running.address() + ". The members must be able to reach it at "
                        + settings.address() + ", and a majority of them must be running to remove unreachable ones";
                attempt(new JoinerAction.Join(running.address()), why, view.now());
            }
            case Step.Reject reject -> exit(new JoinerAction.Stop(reject.message()));
        }
    }

    private void begin(JoinerView view) {
        var reasonNotTo = view.calls().reasonNotToBegin().or(view::reasonNotToBootstrap);
        if (reasonNotTo.isPresent()) {
            actions.add(new JoinerAction.ReportWait(reasonNotTo.get()));
        } else if (settings.isToForce()) {
            exit(new JoinerAction.RestartToForce());
        } else {
            election.begun();
            attempt(new JoinerAction.Begin(), "it is beginning the cluster", view.now());
        }
    }

    private void attempt(JoinerAction beginOrJoin, String why, long now) {
        Invariant.check(!settings.isToForce(), "a node that is to force a new cluster joins one: %s", beginOrJoin);
        enter(State.JOINING);
        joiningSince = now;
        actions.add(new JoinerAction.ReportWait(why));
        actions.add(beginOrJoin);
    }

    /** A member looks for other parts of its own cluster, and for nodes of the clusters that its own has replaced. */
    private void lookForOtherClusters(JoinerView view) {
        if (state != State.MEMBER) {
            enter(State.MEMBER);
            actions.add(new JoinerAction.SlowDown());
            if (view.members().count() == 1) {
                // The nodes that have voted for this node can join now, and need not wait for their next request.
                askAll(view);
            }
        }
        long now = view.now();
        if (fence.isLifted() ? now - askedAt > ASK_AS_MEMBER && !view.hasMajority() : now - askedAt > ASK_AGAIN) {
            askAll(view);
        }
        if (now - probedFormerAt >= PROBE_FORMER) {
            probedFormerAt = now;
            formerAddresses(view).forEach(this::probe);
        }
    }

    private void exit(Exit exit) {
        finish();
        actions.add(exit);
    }

    private void finish() {
        enter(state == State.MEMBER ? State.LEAVING : State.ABORTED);
    }

    private void enter(State next) {
        Invariant.check(state.mayBecome(next), "the joiner goes from %s to %s", state, next);
        state = next;
    }

    // ---- between nodes ------------------------------------------------------------------------------------------

    private void askAll(JoinerView view) {
        long now = view.now();
        askedAt = now;
        askedWithVote = election.vote();
        var members = view.members().addresses();
        // The election counts only the responses to requests that were sent after this node's vote, and the node may
        // have voted in this very event.
        long sentAt = now + 1;
        var asked = election.contactsWith(view.calls().addressToJoin());
        if (fence.isLifted()) {
            asked.removeAll(MergeRule.addressesHere(clusterId(view), view.members()));
        } else {
            asked.addAll(members);
            asked.remove(settings.address());
        }
        asked.forEach(address -> greet(address, true, sentAt, view));
        if (now - probedSilentAt >= PROBE_AGAIN) {
            probedSilentAt = now;
            election.silent(now).stream()
                    .filter(address -> !members.contains(address))
                    .forEach(this::probe);
        }
    }

    private void probe(String address) {
        if (probing.add(address)) {
            actions.add(new JoinerAction.Probe(address));
        }
    }

    private void endProbe(String address) {
        boolean wasProbing = probing.remove(address);
        Invariant.check(wasProbing, "a result for %s, which is not being probed", address);
    }

    /** Sends a greeting that is not a response. */
    private void greet(String address, boolean request, long sentAt, JoinerView view) {
        // Do not tell a survivor of a failover yet that its cluster was replaced, because it would stop. When it
        // responds, respond() sends it the new topology first.
        List<String> formerClusters =
                mayBeSurvivor(address, view) ? List.of() : view.topology().formerClusterIds();
        send(address, request, formerClusters, sentAt, view);
    }

    private void send(String address, boolean request, List<String> formerClusters, long sentAt, JoinerView view) {
        announcementFor(address, sentAt, view)
                .map(announcement -> new JoinerGreeting(
                        announcement,
                        request,
                        settings.replicationPort(),
                        view.topology().knownClusterVersion(),
                        Release.CURRENT.maxVersion(),
                        view.hasData(),
                        formerClusters,
                        !fence.vouches(view.topology())))
                .ifPresent(greeting -> actions.add(new JoinerAction.Greet(address, greeting)));
    }

    /** Empty if this node must stay silent. */
    private Optional<Announcement> announcementFor(String address, long sentAt, JoinerView view) {
        var members = view.members();
        if (view.isRemoved()) {
            // A removed node stays silent. Its stale member list is larger than the real one, so starting nodes would
            // prefer to join it. And if it has adopted another cluster, its greeting would lift the fence of the old
            // cluster's nodes.
            return Optional.empty();
        }
        if (members.hasSelf()) {
            return Optional.of(
                    election.announcementFor(address, sentAt, clusterId(view), members.count(), members.oldest()));
        }
        // Others cannot join a node that is leaving, and that node will not begin a cluster.
        boolean isLeaving = state == State.MEMBER || state == State.LEAVING;
        return isLeaving ? Optional.empty() : Optional.of(election.announcementFor(address, sentAt));
    }

    private String clusterId(JoinerView view) {
        String known = view.topology().clusterId();
        return known.isEmpty() ? remembered : known;
    }

    private boolean mayBeSurvivor(String address, JoinerView view) {
        return new Succession(view.topology())
                .survivorAddresses(settings.lastSeen())
                .contains(address);
    }

    private Set<String> formerAddresses(JoinerView view) {
        return new Succession(view.topology()).formerAddresses(settings.lastSeen(), view.members());
    }

    private List<JoinerAction> takeActions() {
        var taken = List.copyOf(actions);
        actions.clear();
        return taken;
    }
}
