package io.aitta.platform.health;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import io.aitta.platform.health.Evidence.Peer;
import io.aitta.topology.membership.Starvation;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Computes the {@link ClusterHealth} of a node from three sources of raw observations: heartbeats on the replication
 * connections, the membership of Pekko Cluster ({@link ClusterEventListener}), and the local disks. {@link Evidence} has the
 * rules.
 *
 * <p>Each node diagnoses its own faults and announces them in its heartbeats, so all nodes that hear it agree.
 *
 * <p>Finding broken links compares what every node says about every other, so its cost grows with the square of the
 * cluster's size, and when a node fails, all other nodes report that at once. Therefore a heartbeat or a lost
 * connection changes the state of that one peer immediately, but the links are reviewed only at the next {@link #tick}.
 *
 * <p>Thread-safe. Readers never block. Listeners run on the thread that reported the change.
 */
public final class HealthMonitor implements ClusterHealth {
    private static final Logger log = LoggerFactory.getLogger(HealthMonitor.class);

    /**
     * Nodes learn of failures and membership changes at different times, so a network fault is reported only after it
     * has lasted this long.
     */
    private static final long SETTLE_NANOS = Duration.ofMillis(1_500).toNanos();

    /**
     * A killed process closes its connections at once, but Pekko's failure detector takes about 3 s to notice. In
     * between, the node looks like a running node with broken links. So for this long after a node's last heartbeat,
     * Pekko's view does not count as evidence that the node is running. With {@link #SETTLE_NANOS}, that gives the
     * detector 5 s before a dead node would be reported as a network fault.
     */
    private static final long DETECTION_NANOS = Duration.ofMillis(3_500).toNanos();

    /** The interval at which Pekko's connections are reopened to a node that responds only on its replication port. */
    private static final long RECONNECT_NANOS = Duration.ofSeconds(5).toNanos();

    /** How long a report of starvation explains the silence that follows it. No report of recovery crosses a broken link. */
    private static final long STARVED_SILENCE_NANOS = Duration.ofSeconds(30).toNanos();

    /** See {@link #gracePeriodOf}. It ends, because a starved node may also have a closed cluster port. */
    private static final Duration GRACE_WHILE_HEARD = Duration.ofSeconds(60);

    /** See {@link #gracePeriodOf}. New members need this time to open their replication connections. */
    private static final Duration GRACE_WHILE_SILENT = Duration.ofSeconds(10);

    /**
     * The state of the local disks. The functions must not block.
     *
     * @param fault supplies the fault of a disk or a replica that does not respond; empty while all respond
     * @param fsyncMillis see {@link FsyncProbe#millis()}
     * @param slowFsync the threshold for a slow disk: a disk whose fsync is faster is never considered slow
     */
    public record Disks(Supplier<Optional<Fault>> fault, IntSupplier fsyncMillis, Supplier<Duration> slowFsync) {}

    private record Verdict(
            NodeState state,
            boolean isConnected,
            boolean isReachable,
            boolean isHeard,
            Optional<Fault> fault,
            Optional<String> address) {
        static final Verdict UNKNOWN =
                new Verdict(NodeState.DOWN, false, false, false, Optional.empty(), Optional.empty());
    }

    private record View(List<Member> members, Evidence evidence, Map<NodeId, Verdict> verdicts) {}

    /** The logger for changes of the nodes' health. */
    private final Logger changes;

    private final NodeId self;
    private final long process;
    private final Disks disks;
    private final Consumer<String> reconnect;
    private final LongSupplier nanos;
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private final List<Consumer<NodeId>> nodeListeners = new CopyOnWriteArrayList<>();

    /** See {@link #isConnectionClosed}. */
    private final Set<NodeId> closed = ConcurrentHashMap.newKeySet();

    /** The nodes whose machines refused the last attempt to connect; see {@link #dialed}. */
    private final Set<NodeId> refusing = ConcurrentHashMap.newKeySet();

    /** The process that has sent each node's last heartbeat. */
    private final Map<NodeId, Long> lastSenders = new ConcurrentHashMap<>();

    /** See {@link #isStarved}. A node stays in the set while it is silent, until it is no longer a member. */
    private final Set<NodeId> starved = ConcurrentHashMap.newKeySet();

    /** When each starved node was last heard, if it has been lost since, and its silence is still explained. */
    @GuardedBy("this")
    private final Map<NodeId, Long> silentlyStarved = new HashMap<>();

    @GuardedBy("this")
    private final Starvation starvation = new Starvation();

    @GuardedBy("this")
    private final Map<NodeId, Peer> peers = new HashMap<>();

    @GuardedBy("this")
    private final Map<NodeId, Long> heardAt = new HashMap<>();
    /**
     * The nodes whose connections were lost recently, each with the monotonic time of its last heartbeat. An entry is
     * removed {@link #DETECTION_NANOS} after that time.
     */
    @GuardedBy("this")
    private final Map<NodeId, Long> justLost = new HashMap<>();

    @GuardedBy("this")
    private final Map<NodeId, Long> suspectedSince = new HashMap<>();

    @GuardedBy("this")
    private final Map<NodeId, Long> reconnectAt = new HashMap<>();

    /** This node's fault as set by {@link #report}, such as corrupt data. */
    @GuardedBy("this")
    private Optional<Fault> reported = Optional.empty();

    /** Present after {@link #announceStop}. */
    @GuardedBy("this")
    private Optional<Fault> stopping = Optional.empty();

    /** The network faults that the last {@link #review} found, and that had lasted for {@link #SETTLE_NANOS}. */
    @GuardedBy("this")
    private Map<NodeId, Fault> networkFaults = Map.of();
    /** Whether the next {@link #tick} must review the links: a heartbeat has changed, or a timeout is running. */
    @GuardedBy("this")
    private boolean isReviewDue = true;

    @GuardedBy("this")
    private final SlowDiskDetector slowDisk;

    private volatile View view;

    private volatile Set<NodeId> distant = Set.of();

    /** Set by {@link #announceLeave}. */
    private volatile boolean isLeaving;

    /**
     * @param process see {@link Member#process}
     * @param reconnect reopens Pekko's connections to an actor system's address; must not block
     * @param nanos a monotonic clock
     */
    public HealthMonitor(NodeId self, long process, Disks disks, Consumer<String> reconnect, LongSupplier nanos) {
        this(self, process, disks, reconnect, nanos, log);
    }

    /** @param changes the logger for changes of the nodes' health, in place of this class's own logger */
    public HealthMonitor(
            NodeId self, long process, Disks disks, Consumer<String> reconnect, LongSupplier nanos, Logger changes) {
        this.changes = changes;
        this.self = self;
        this.process = process;
        this.disks = disks;
        this.reconnect = reconnect;
        this.nanos = nanos;
        slowDisk = new SlowDiskDetector(disks.slowFsync(), nanos.getAsLong());
        view = new View(List.of(), new Evidence(self, process, List.of(), Map.of()), Map.of());
    }

    // ---- the view -----------------------------------------------------------------------------------------------

    @Override
    public Collection<Member> members() {
        return view.members();
    }

    @Override
    public NodeState of(NodeId node) {
        return verdict(node).state();
    }

    @Override
    public Optional<Fault> faultOf(NodeId node) {
        return verdict(node).fault();
    }

    @Override
    public boolean isConnected(NodeId node) {
        return verdict(node).isConnected();
    }

    @Override
    public boolean isReachable(NodeId node) {
        return verdict(node).isReachable();
    }

    @Override
    public boolean isConnectionClosed(NodeId node) {
        return closed.contains(node);
    }

    @Override
    public boolean isStarved(NodeId node) {
        return starved.contains(node);
    }

    /** A starved node that has fallen silent does not count: it reports nothing. */
    @Override
    public boolean isAnyStarved() {
        return starved.stream()
                .anyMatch(node -> node.equals(self) || verdict(node).isHeard());
    }

    /** Whether this node or the other one is starved, so that messages between them may take seconds. */
    public boolean isLinkSlow(NodeId node) {
        return isStarved(self) || isStarved(node);
    }

    /**
     * For how long Pekko's failure detector must tolerate the silence of a member. Zero unless the link to the member is
     * slow, and zero once the member has closed its connection, as a killed process does.
     *
     * @param address the address of the member's actor system
     */
    public Duration gracePeriodOf(String address) {
        return members().stream()
                .filter(member -> member.address().equals(address))
                .filter(member -> isLinkSlow(member.node()) && !isConnectionClosed(member.node()))
                .filter(member -> !hasExited(member.node(), member.process()))
                .map(member -> verdict(member.node()).isHeard() ? GRACE_WHILE_HEARD : GRACE_WHILE_SILENT)
                .findAny()
                .orElse(Duration.ZERO);
    }

    @Override
    public Optional<String> addressOf(NodeId node) {
        return verdict(node).address();
    }

    private Verdict verdict(NodeId node) {
        return view.verdicts().getOrDefault(node, Verdict.UNKNOWN);
    }

    @Override
    public AutoCloseable subscribe(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    /** @param listener called with each node whose health has changed; must not block */
    public void onNodeChanged(Consumer<NodeId> listener) {
        nodeListeners.add(listener);
    }

    public NodeId self() {
        return self;
    }

    /** See {@link Member#process}. */
    public long process() {
        return process;
    }

    /** This node, the members, and the nodes that send heartbeats. */
    public Set<NodeId> nodes() {
        return view.verdicts().keySet();
    }

    /**
     * The cluster member with this node id. If several have it, for example after a quick restart, the process whose
     * heartbeats arrive is preferred.
     */
    public Optional<Member> memberOf(NodeId node) {
        return view.evidence().member(node);
    }

    /** The id of the peer process that has working replication connections, whether or not it is a member. */
    public OptionalLong linkedProcess(NodeId node) {
        var evidence = view.evidence();
        return evidence.isLinked(node)
                ? OptionalLong.of(evidence.peer(node).orElseThrow().process())
                : OptionalLong.empty();
    }

    /**
     * Whether a process has evidently exited: its machine refuses connections to it, or another process has taken its
     * place.
     */
    public boolean hasExited(NodeId node, long peerProcess) {
        return view.evidence()
                .peer(node)
                .map(peer -> peer.process() != peerProcess)
                .orElseGet(() -> refusing.contains(node));
    }

    /** Whether a heartbeat has arrived from the process that is the node's member now. */
    public boolean hasEverHeard(NodeId node) {
        return memberOf(node)
                .filter(member -> Objects.equals(lastSenders.get(node), member.process()))
                .isPresent();
    }

    /** The stuck replicas of all nodes. */
    public Set<Fault.StuckReplica> stuckReplicas() {
        var all = new HashSet<Fault.StuckReplica>();
        view.verdicts().values().forEach(verdict -> verdict.fault().ifPresent(fault -> all.addAll(fault.stuck())));
        return all;
    }

    /** The next heartbeat for a node. */
    public Heartbeat heartbeatFor(NodeId node) {
        var now = view;
        return new Heartbeat(
                now.evidence().peer(node).isPresent(),
                now.evidence().isFullMember() && !isLeaving,
                now.evidence().excludes(node),
                now.evidence().reachable(),
                faultOf(self),
                disks.fsyncMillis().getAsInt(),
                isStarved(self));
    }

    // ---- the sources --------------------------------------------------------------------------------------------

    public synchronized void membersChanged(List<Member> members) {
        review(List.copyOf(members));
    }

    public synchronized void heard(NodeId node, long peerProcess, Heartbeat heartbeat) {
        var peer = new Peer(peerProcess, heartbeat);
        heardAt.put(node, nanos.getAsLong());
        justLost.remove(node);
        silentlyStarved.remove(node);
        closed.remove(node);
        lastSenders.put(node, peerProcess);
        setStarved(node, heartbeat.isStarved());
        var before = peers.put(node, peer);
        if (before == null || before.process() != peerProcess || !heartbeat.hasSameStateAs(before.heartbeat())) {
            evaluate();
        } else if (!heartbeat.reachable().equals(before.heartbeat().reachable())) {
            isReviewDue = true;
        }
    }

    /**
     * The connection from a node has just closed. Takes no lock, so that {@link #isConnectionClosed} shows this at
     * once: the node's clients ask where to go within milliseconds.
     */
    public void connectionClosed(NodeId node) {
        closed.add(node);
    }

    /** The connection from a node has timed out, or has stayed closed for the grace period. */
    public synchronized void lost(NodeId node) {
        if (peers.remove(node) != null) {
            if (isStarved(node)) {
                silentlyStarved.put(node, heardAt.get(node));
            }
            justLost.put(node, heardAt.remove(node));
            evaluate();
        }
    }

    /**
     * @param isRefused whether the last attempt to connect to the node was refused: its machine responded, but no
     *     process listens on the port
     */
    public void dialed(NodeId node, boolean isRefused) {
        if (isRefused) {
            refusing.add(node);
        } else {
            refusing.remove(node);
        }
    }

    /** Sets the nodes that do not count for a majority, because they are in another region than the voters. */
    public void setDistant(Set<NodeId> nodes) {
        distant = Set.copyOf(nodes);
    }

    @Override
    public boolean isDistant(NodeId node) {
        return distant.contains(node);
    }

    /** Reports a fault of this node that lasts until it restarts, or is withdrawn. A later report replaces it. */
    public synchronized void report(Fault fault) {

        reported = Optional.of(fault);
        evaluate();
    }

    /** Withdraws the reported fault, if it is of this kind. */
    public synchronized void withdraw(Fault.Kind kind) {
        reported = reported.filter(fault -> fault.kind() != kind);
        evaluate();
    }

    /** Tells all nodes that this node is stopping, so that it is given no more primaries. */
    public synchronized void announceStop() {
        stopping = Optional.of(new Fault(Fault.Kind.STOPPING, "node " + self + " is stopping"));
        evaluate();
    }

    /**
     * Tells all nodes that this node's replicas are about to stop. The nodes then send their pending requests elsewhere.
     * Otherwise those requests would wait until Pekko Cluster has spread the news, which takes seconds.
     */
    public synchronized void announceLeave() {
        isLeaving = true;
        listeners.forEach(HealthMonitor::call);
    }

    /** Reports how long a task of this node waits before it runs. Call it four times a second. */
    public synchronized void delayed(long delayNanos) {
        starvation.observe(delayNanos);
        if (!setStarved(self, starvation.isStarved())) {
            return;
        }
        isReviewDue = true;
        if (starvation.isStarved()) {
            changes.warn(
                    "This node is starved of CPU time: its threads wait for more than 100 ms before they run. It is"
                            + " slow, and takes longer to notice a silent node. Look for other processes on its machine, a CPU"
                            + " limit, swapping, or long garbage collections");
        } else {
            changes.info("This node gets enough CPU time again");
        }
    }

    /** Returns whether that is a change. */
    private boolean setStarved(NodeId node, boolean isStarved) {
        return isStarved ? starved.add(node) : starved.remove(node);
    }

    /** Re-evaluates timeouts and disk state. Call it several times a second, and when a disk hangs or recovers. */
    public synchronized void tick() {
        // The fsyncs of a starved node include its waits for a CPU.
        slowDisk.observe(nanos.getAsLong(), isStarved(self) ? 0 : fsyncMillis(), peerFsyncMillis());
        if (expireJustLost(nanos.getAsLong())
                || isReviewDue
                || !judge(self, view.evidence(), Optional.empty()).equals(verdict(self))) {
            review(view.members());
        }
    }

    /** See {@link FsyncProbe#millis()}. */
    public int fsyncMillis() {
        return disks.fsyncMillis().getAsInt();
    }

    /** The median fsync latency of the other nodes in milliseconds; 0 if none is known. */
    private synchronized int peerFsyncMillis() {
        int[] known = peers.values().stream()
                .mapToInt(peer -> peer.heartbeat().fsyncMillis())
                .filter(millis -> millis > 0)
                .sorted()
                .toArray();
        return known.length == 0 ? 0 : known[known.length / 2];
    }

    // ---- the evaluation -----------------------------------------------------------------------------------------

    /** Updates the view without the costly search for network faults, which is left to the next {@link #tick}. */
    @GuardedBy("this")
    private void evaluate() {
        isReviewDue = true;
        update(view.members(), new Evidence(self, process, view.members(), peers), nanos.getAsLong());
    }

    /** Looks for network faults, and updates the view. */
    @GuardedBy("this")
    private void review(List<Member> members) {
        long now = nanos.getAsLong();
        var evidence = new Evidence(self, process, members, peers);
        expireJustLost(now);
        var known = evidence.nodes();
        starved.retainAll(known);
        lastSenders.keySet().retainAll(known);
        silentlyStarved.values().removeIf(heard -> now - heard > STARVED_SILENCE_NANOS);
        var excused = new HashSet<>(starved);
        excused.retainAll(peers.keySet());
        excused.addAll(silentlyStarved.keySet());
        if (isStarved(self)) {
            excused.add(self);
        }
        var suspected = new HashMap<>(evidence.isolated(justLost.keySet(), excused));
        evidence.removal(distant).ifPresent(removal -> suspected.put(self, removal));
        isReviewDue = !suspected.isEmpty() || !silentlyStarved.isEmpty();
        networkFaults = lasting(suspected, now);
        update(members, evidence, now);
    }

    @GuardedBy("this")
    private void update(List<Member> members, Evidence evidence, long now) {
        var before = view;
        var verdicts = new HashMap<NodeId, Verdict>();
        for (var node : evidence.nodes()) {
            verdicts.put(node, judge(node, evidence, Optional.ofNullable(networkFaults.get(node))));
        }
        reconnectWhereStuck(before.evidence(), evidence, now);
        view = new View(members, evidence, Map.copyOf(verdicts));

        var changed = new HashSet<>(verdicts.keySet());
        changed.addAll(before.verdicts().keySet());
        changed.removeIf(node -> Objects.equals(before.verdicts().get(node), verdicts.get(node)));
        for (var node : changed) {
            logChange(node, before.verdicts().getOrDefault(node, Verdict.UNKNOWN), verdict(node));
            nodeListeners.forEach(listener -> call(() -> listener.accept(node)));
        }
        if (!changed.isEmpty() || !members.equals(before.members())) {
            listeners.forEach(HealthMonitor::call);
        }
    }

    /** Removes the expired entries of {@link #justLost}, and returns whether there were any. */
    @GuardedBy("this")
    private boolean expireJustLost(long now) {
        return justLost.values().removeIf(at -> now - at >= DETECTION_NANOS);
    }

    @GuardedBy("this")
    private Map<NodeId, Fault> lasting(Map<NodeId, Fault> suspected, long now) {
        suspectedSince.keySet().retainAll(suspected.keySet());
        var lasting = new HashMap<>(suspected);
        for (var node : suspected.keySet()) {
            if (now - suspectedSince.computeIfAbsent(node, first -> now) < SETTLE_NANOS) {
                lasting.remove(node);
            }
        }
        return lasting;
    }

    private synchronized Verdict judge(NodeId node, Evidence evidence, Optional<Fault> networkFault) {
        Optional<Fault> fault;
        if (node.equals(self)) {
            fault = disks.fault()
                    .get()
                    .or(() -> networkFault.filter(current -> current.kind() == Fault.Kind.REMOVED))
                    .or(() -> reported)
                    // Stopping takes precedence over a network fault, because a node that is leaving also looks
                    // unreachable.
                    .or(() -> stopping)
                    .or(() -> networkFault)
                    .or(() -> slowDisk.fault(self));
        } else {
            fault = evidence.peer(node).map(peer -> peer.heartbeat().fault()).orElse(networkFault);
        }
        boolean hangs =
                fault.filter(current -> current.kind() == Fault.Kind.DISK_HUNG).isPresent();
        boolean isConnected = (node.equals(self) || evidence.isRunning(node)) && !hangs;
        return new Verdict(
                evidence.stateOf(node),
                isConnected,
                isConnected && evidence.member(self).isPresent(),
                evidence.peer(node).isPresent(),
                fault,
                evidence.member(node).map(Member::address));
    }

    /**
     * After a network partition, TCP waits up to two minutes before it retransmits, and Pekko has no timeout for that.
     * So Pekko's connections to a node are reopened when the replication connections to it work again, and then
     * repeatedly for as long as Pekko still finds the node unreachable.
     */
    @GuardedBy("this")
    private void reconnectWhereStuck(Evidence before, Evidence after, long now) {
        reconnectAt.keySet().retainAll(after.nodes());
        for (var node : after.nodes()) {
            var member = after.member(node).filter(peer -> peer.joined() && peer.state() != NodeState.DOWN);
            if (member.isEmpty()) {
                reconnectAt.remove(node);
            } else if (after.isRunning(node)) {
                // The first link to a member needs no reconnect.
                Long due = reconnectAt.get(node);
                boolean isStuck = member.get().state() == NodeState.UNREACHABLE;
                boolean staysStuck = isStuck
                        && before.member(node)
                                .filter(earlier -> earlier.state() == NodeState.UNREACHABLE)
                                .isPresent();
                boolean isDue = due != null && (!before.isLinked(node) || staysStuck && now - due >= 0);
                isReviewDue |= isStuck;
                if (isDue) {
                    call(() -> reconnect.accept(member.get().address()));
                }
                if (isDue || !staysStuck || due == null) {
                    // Reopening drops the messages in flight, and a starved node may need longer to send them.
                    reconnectAt.put(node, now + RECONNECT_NANOS * (isLinkSlow(node) ? Starvation.SLOWDOWN : 1));
                }
            }
        }
    }

    private void logChange(NodeId node, Verdict before, Verdict after) {
        if (node.equals(self)) {
            if (!before.fault().equals(after.fault()) && !isStopping(self)) {
                after.fault()
                        .ifPresentOrElse(
                                fault -> changes.warn(
                                        "This node is unhealthy and transfers its primaries: {}", fault.message()),
                                () -> changes.info("This node is healthy again"));
            }
        } else if (before.isConnected() != after.isConnected()) {
            changes.info(after.isConnected() ? "Node {} is connected" : "Node {} is disconnected", node);
        }
    }

    /** A failing listener must not kill the connection thread or affect other listeners. */
    private static void call(Runnable listener) {
        try {
            listener.run();
        } catch (RuntimeException e) {
            log.error("A change of the nodes' health could not be handled", e);
        }
    }
}
