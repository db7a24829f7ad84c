package io.aitta.raft;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The strong reads of one node that wait until a majority has confirmed their primary: the ReadIndex rule of Ongaro's
 * dissertation, section 6.4. A read is confirmed if a majority of the voters was still in the primary's term after the read
 * had arrived. No newer primary can have acknowledged a write before then, whatever the clocks do. Time only decides whom
 * to ask, and when to ask again.
 *
 * <p>One probe to a node is in flight, and the reads of all partitions that arrive meanwhile share the next one. A read asks
 * only as many voters as it needs, the fastest first. If they are late or cannot confirm it, it asks all.
 *
 * <p>A deterministic state machine. After each input, the caller sends {@link #takeProbes}. Not thread-safe.
 *
 * @param <R> the caller's handle of a read
 */
public final class ReadConfirmations<R> {
    /** While reads wait, {@link #review} is due this often. A read that has waited this long asks all voters. */
    public static final long REVIEW_NANOS = 10_000_000;

    /** A probe without a response is repeated after this time. A late response to the earlier probe still counts. */
    private static final long RESEND_NANOS = 100_000_000;

    /** Voters whose latencies differ by less are asked in the order of their ids, so that partitions share probes. */
    private static final long LATENCY_STEP_NANOS = 2_000_000;

    /**
     * The term that a node's replica had after a read had begun. A node that forwards a read adds this to the request, so
     * with three voters the primary needs no probe.
     */
    public record Witness(NodeId node, Term term) {}

    public record Outgoing(NodeId to, ReadProbe.Request probe) {}

    private final class Waiter {
        final R read;
        final Term term;
        /** Invariant: every probe with a higher id is sent after the read has arrived. */
        final long afterProbe = lastProbe;

        final long sinceNanos;
        /** The other voters that have not confirmed the read. */
        final List<NodeId> unconfirmed;

        int missing;
        boolean asksAll;

        Waiter(R read, Status primary, long now) {
            this.read = read;
            this.term = primary.term();
            this.sinceNanos = now;
            this.unconfirmed = new ArrayList<>(primary.membership().voters());
            this.unconfirmed.remove(self);
            this.missing = rules.quorum(primary.membership()) - 1;
        }

        void count(NodeId voter, Term ofVoter) {
            if (rules.confirms(ofVoter, term) && unconfirmed.remove(voter)) {
                missing--;
            }
        }
    }

    private static final class Peer {
        /** The partitions of the next probe. */
        final Set<PartitionId> wanted = new LinkedHashSet<>();

        boolean isInFlight;
        long sentProbe;
        long sentNanos;
        /** When the first of the probes without a response was sent. */
        long silentSinceNanos;

        long latencyNanos;

        long expectedLatencyNanos(long now) {
            return isInFlight ? Math.max(latencyNanos, now - silentSinceNanos) : latencyNanos;
        }
    }

    private final NodeId self;
    private final SafetyRules rules;
    private final Map<PartitionId, List<Waiter>> waiters = new LinkedHashMap<>();
    private final Map<NodeId, Peer> peers = new HashMap<>();
    /** The peers whose {@link Peer#wanted} is not empty. */
    private final Map<NodeId, Peer> toAsk = new LinkedHashMap<>();

    private long lastProbe;

    /**
     * @param firstProbe random, and at most 2^62. Otherwise a late response to an earlier process of this node could
     *     confirm a read
     */
    public ReadConfirmations(NodeId self, long firstProbe, SafetyRules rules) {
        this.self = self;
        this.lastProbe = firstProbe - 1;
        this.rules = rules;
    }

    /**
     * Whether a read that was added under one status may still be confirmed under another. If not, the caller abandons it
     * and runs it again: the voters that the read waits for may have left the group.
     */
    public static boolean isSameOffice(Status ofRead, Status now) {
        return now.term().equals(ofRead.term())
                && now.membership().voters().equals(ofRead.membership().voters());
    }

    public boolean isEmpty() {
        return waiters.isEmpty();
    }

    /**
     * Adds a read.
     *
     * @param primary the status of this node's replica at some time after the read has arrived, when it was serving
     * @return false if the read is confirmed already, and was not added
     */
    public boolean add(PartitionId partition, Status primary, @Nullable Witness witness, R read, long now) {
        var waiter = new Waiter(read, primary, now);
        if (witness != null) {
            waiter.count(witness.node(), witness.term());
        }
        if (waiter.missing <= 0) {
            return false;
        }
        waiters.computeIfAbsent(partition, _ -> new ArrayList<>()).add(waiter);
        waiter.unconfirmed.sort(
                Comparator.comparingLong((NodeId voter) -> peer(voter).expectedLatencyNanos(now) / LATENCY_STEP_NANOS)
                        .thenComparing(NodeId::value));
        ask(waiter.unconfirmed.subList(0, waiter.missing), partition);
        return true;
    }

    /** Returns the reads that the response confirms, and forgets them. */
    public List<R> onResponse(NodeId from, ReadProbe.Response response, long now) {
        var peer = peers.get(from);
        var confirmed = new ArrayList<R>();
        if (peer == null || response.id() > peer.sentProbe) {
            return confirmed;
        }
        if (peer.isInFlight && response.id() == peer.sentProbe) {
            peer.isInFlight = false;
            peer.latencyNanos = now - peer.sentNanos;
        }
        response.terms()
                .forEach((partition, term) -> remove(partition, confirmed, waiter -> {
                    if (!rules.probeCounts(response.id(), waiter.afterProbe)) {
                        return false;
                    }
                    waiter.count(from, term);
                    if (!waiter.asksAll && waiter.unconfirmed.contains(from)) {
                        waiter.asksAll = true;
                        ask(
                                waiter.unconfirmed.stream()
                                        .filter(other -> !other.equals(from))
                                        .toList(),
                                partition);
                    }
                    return waiter.missing <= 0;
                }));
        return confirmed;
    }

    /**
     * Asks all voters for the reads that have waited for {@link #REVIEW_NANOS}.
     *
     * @param isAbandoned whether a read waits no longer
     * @return the abandoned reads, which are forgotten
     */
    public List<R> review(Predicate<R> isAbandoned, long now) {
        var abandoned = new ArrayList<R>();
        for (var partition : List.copyOf(waiters.keySet())) {
            remove(partition, abandoned, waiter -> {
                if (isAbandoned.test(waiter.read)) {
                    return true;
                }
                if (now - waiter.sinceNanos >= REVIEW_NANOS) {
                    waiter.asksAll = true;
                    ask(waiter.unconfirmed, partition);
                }
                return false;
            });
        }
        return abandoned;
    }

    /** The partitions with a read that has waited for so long that another replica may be their primary. */
    public List<PartitionId> inDoubt(long now) {
        return waiters.entrySet().stream()
                .filter(waiting -> now - waiting.getValue().getFirst().sinceNanos >= RESEND_NANOS)
                .map(Map.Entry::getKey)
                .toList();
    }

    /** The probes to send now. */
    public List<Outgoing> takeProbes(long now) {
        var probes = new ArrayList<Outgoing>(1);
        for (var each = toAsk.entrySet().iterator(); each.hasNext(); ) {
            var next = each.next();
            var peer = next.getValue();
            if (!peer.isInFlight || now - peer.sentNanos >= RESEND_NANOS) {
                var partitions = takeWanted(peer);
                if (!partitions.isEmpty()) {
                    peer.silentSinceNanos = peer.isInFlight ? peer.silentSinceNanos : now;
                    peer.isInFlight = true;
                    peer.sentNanos = now;
                    peer.sentProbe = ++lastProbe;
                    probes.add(new Outgoing(next.getKey(), new ReadProbe.Request(lastProbe, partitions)));
                }
            }
            if (peer.wanted.isEmpty()) {
                each.remove();
            }
        }
        return probes;
    }

    /** Forgets what is known of the nodes that have left the cluster. */
    public void retain(Set<NodeId> nodes) {
        peers.keySet().retainAll(nodes);
        toAsk.keySet().retainAll(nodes);
    }

    private List<PartitionId> takeWanted(Peer peer) {
        var partitions = new ArrayList<PartitionId>();
        for (var each = peer.wanted.iterator(); each.hasNext() && partitions.size() < ReadProbe.MAX_PARTITIONS; ) {
            var partition = each.next();
            each.remove();
            if (waiters.containsKey(partition)) {
                partitions.add(partition);
            }
        }
        return partitions;
    }

    private void ask(List<NodeId> voters, PartitionId partition) {
        for (var voter : voters) {
            var peer = peer(voter);
            peer.wanted.add(partition);
            toAsk.put(voter, peer);
        }
    }

    private Peer peer(NodeId node) {
        return peers.computeIfAbsent(node, _ -> new Peer());
    }

    /** Visits each waiter of a partition once, and moves the reads of those that are done to a list. */
    private void remove(PartitionId partition, List<R> to, Predicate<Waiter> isDone) {
        var waiting = waiters.get(partition);
        if (waiting != null) {
            waiting.removeIf(waiter -> isDone.test(waiter) && to.add(waiter.read));
            if (waiting.isEmpty()) {
                waiters.remove(partition);
            }
        }
    }
}
