package io.aitta.sim;

import static io.aitta.sim.SimulationFailure.unless;

import io.aitta.common.NodeId;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.PersistentState;
import io.aitta.raft.RaftLog;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;

/** Observes all replicas of a group, and fails at once when a promise of the protocol is broken. */
final class Safety {
    /** @param committedIn the term in which it was first seen to be committed, or a later one */
    private record Committed(Entry entry, Term committedIn) {}

    private record Position(long index, long term) {}

    private record Ballot(NodeId voter, long term) {}

    /** The command of an entry in any log, and the term of the entry before it. */
    private record Written(Command command, Term previousTerm) {}

    private record Office(NodeId node, int incarnation) {}

    private final BiConsumer<Membership, Term> onMembership;
    /** committed.get(i) is the entry at i + 1. */
    private final List<Committed> committed = new ArrayList<>();
    /** fingerprints.get(i) is that of a store that has applied i + 1 entries. */
    private final List<Long> fingerprints = new ArrayList<>();

    private final Map<Position, Written> written = new HashMap<>();
    private final Map<Long, Office> primaries = new HashMap<>();
    private final Set<String> serving = new HashSet<>();
    private final Map<Ballot, NodeId> votes = new HashMap<>();
    private final Map<NodeId, Term> spoken = new HashMap<>();
    private LogIndex acknowledged = LogIndex.ZERO;

    /** @param onMembership called with each membership when it is first committed, and with the term */
    Safety(BiConsumer<Membership, Term> onMembership) {
        this.onMembership = onMembership;
    }

    /**
     * Log matching: entries with the same index and term are the same in all logs, and follow an entry of the same
     * term.
     */
    void evolved(BinlogEvent event, RaftLog log) {
        if (event instanceof BinlogEvent.Appended appended) {
            for (var entry : appended.entries()) {
                if (!log.covers(entry.index().plus(-1))) {
                    continue;
                }
                var here = new Written(entry.command(), log.termAt(entry.index().plus(-1)));
                var there = written.putIfAbsent(
                        new Position(entry.index().value(), entry.term().value()), here);
                unless(
                        there == null
                                || Operations.same(there.command, here.command)
                                        && there.previousTerm.equals(here.previousTerm),
                        "log matching: at %s of term %s stands %s and elsewhere %s",
                        entry.index(),
                        entry.term(),
                        here,
                        there);
            }
        }
    }

    /** A restart from the whole binlog and one from the last checkpoint lead to the same state. */
    void restarted(NodeId node, PersistentState replayed, PersistentState restored) {
        unless(
                describe(replayed).equals(describe(restored)),
                "%s: the whole binlog gives %s, from the checkpoint on it gives %s",
                node,
                describe(replayed),
                describe(restored));
    }

    private static String describe(PersistentState durable) {
        var log = durable.log();
        var terms = new StringBuilder();
        for (var run : log.runs()) {
            terms.append(run.first())
                    .append('-')
                    .append(run.last())
                    .append(':')
                    .append(run.term())
                    .append(' ');
        }
        return "term " + durable.term() + " vote " + durable.votedFor() + " checkpoint " + durable.checkpoint()
                + " base " + log.base() + ":" + log.baseTerm() + log.baseMembership() + " " + terms + log.memberships();
    }

    /** Whether an entry of a newer term is committed. No entry that is appended in {@code term} from now on can be committed. */
    boolean hasCommittedAfter(Term term) {
        return !committed.isEmpty()
                && committed.get(committed.size() - 1).entry().term().isNewerThan(term);
    }

    /** A node never returns to an earlier term, and votes for at most one candidate in a term. */
    void sent(NodeId from, NodeId to, PeerMessage message) {
        if (message instanceof PeerMessage.VoteReply reply && reply.granted()) {
            voted(from, reply.term(), to);
        } else if (message instanceof PeerMessage.RequestVote request) {
            voted(from, request.term(), from);
        }
        boolean ofAnOlderTerm = message instanceof PeerMessage.AppendReply;
        var last = spoken.getOrDefault(from, Term.ZERO);
        unless(ofAnOlderTerm || !last.isNewerThan(message.term()), "%s spoke of term %s, then %s", from, last, message);
        if (message.term().isNewerThan(last)) {
            spoken.put(from, message.term());
        }
    }

    /** The node has deleted its replica, and may start again with an empty one. Its earlier votes still count. */
    void thrownAway(NodeId node) {
        spoken.remove(node);
    }

    private void voted(NodeId voter, Term term, NodeId candidate) {
        var before = votes.putIfAbsent(new Ballot(voter, term.value()), candidate);
        unless(
                before == null || before.equals(candidate),
                "%s voted for %s and %s in term %s",
                voter,
                before,
                candidate,
                term);
    }

    /**
     * A node has lost its data after it had left the group. The group had committed its removal by {@code term}. Its
     * votes up to that term still count. Later votes are forgotten, because they cannot have elected anybody.
     */
    void forgot(NodeId node, Term term) {
        spoken.remove(node);
        votes.keySet().removeIf(ballot -> ballot.voter.equals(node) && ballot.term > term.value());
    }

    /** A term has at most one primary, and its log has every entry that was committed in earlier terms. */
    void becamePrimary(NodeId node, int incarnation, Term term, RaftLog log) {
        var office = new Office(node, incarnation);
        var other = primaries.putIfAbsent(term.value(), office);
        unless(other == null || other.equals(office), "%s and %s are both primary in term %s", other, office, term);
        if (other != null) {
            return;
        }
        for (var known : committed) {
            var entry = known.entry;
            if (term.isNewerThan(known.committedIn) && entry.index().isAfter(log.base())) {
                unless(
                        log.covers(entry.index()) && log.termAt(entry.index()).equals(entry.term()),
                        "%s is primary in term %s without %s, which was committed in term %s",
                        node,
                        term,
                        entry,
                        known.committedIn);
            }
        }
    }

    /** When a primary begins to serve reads, no other replica may serve them any more. */
    void serves(SimReplica newest, Iterable<SimReplica> others) {
        var office = new Office(newest.id, newest.incarnation());
        if (serving.add(office + " in " + newest.durable().term())) {
            for (var other : others) {
                unless(
                        other == newest || !other.isPrimary() || !other.status().mayRead(other.now()),
                        "%s and %s may both serve reads",
                        other.id,
                        newest.id);
            }
        }
    }

    /** A committed entry is the same on all replicas, and never changes. */
    void committed(NodeId node, Entry entry, Term term) {
        int i = (int) entry.index().value() - 1;
        unless(i <= committed.size(), "%s commits %s, but only %s entries before it", node, entry, committed.size());
        if (i == committed.size()) {
            committed.add(new Committed(entry, term));
            if (entry.command() instanceof Command.ChangeMembership change) {
                onMembership.accept(change.membership(), term);
            }
        } else {
            var known = committed.get(i).entry;
            unless(
                    known.term().equals(entry.term()) && Operations.same(known.command(), entry.command()),
                    "%s commits %s, but %s was committed",
                    node,
                    entry,
                    known);
        }
    }

    /**
     * Stores that have applied equally many entries are equal, and no store has applied an entry that is not committed.
     */
    void applied(NodeId node, SimStore store) {
        int i = (int) store.applied().value() - 1;
        unless(i < committed.size(), "%s applied %s, but committed are %s", node, store.applied(), committed.size());
        if (i == fingerprints.size()) {
            fingerprints.add(store.fingerprint());
        }
        unless(
                i < 0 || i < fingerprints.size() && fingerprints.get(i) == store.fingerprint(),
                "%s has another state than others after applying %s",
                node,
                store.applied());
    }

    /** Whether a log holds everything that is committed. */
    boolean isAllIn(RaftLog log) {
        return holds(log, committed());
    }

    /** Whether a log holds what is committed up to an index. */
    boolean holds(RaftLog log, LogIndex index) {
        return index.equals(LogIndex.ZERO)
                || log.covers(index)
                        && log.termAt(index)
                                .equals(committed
                                        .get((int) index.value() - 1)
                                        .entry
                                        .term())
                || log.base().isAfter(index);
    }

    /** The last committed index. */
    LogIndex committed() {
        return new LogIndex(committed.size());
    }

    boolean isAll(LogIndex applied) {
        return applied.equals(committed());
    }

    /**
     * The node's disk was restored to an earlier state, so it may vote again in earlier terms. This does no harm,
     * because all terms so far are decided.
     */
    void putBack(NodeId node) {
        spoken.remove(node);
        votes.keySet().removeIf(ballot -> ballot.voter.equals(node));
    }

    /** A client learnt that the write at {@code index} was done. */
    void acknowledged(LogIndex index) {
        acknowledged = LogIndex.max(acknowledged, index);
    }

    /** The highest index of a write that was acknowledged to a client. */
    LogIndex acknowledged() {
        return acknowledged;
    }

    /** A strong read sees every write that was acknowledged before it began. */
    void read(NodeId node, LogIndex appliedThere, LogIndex acknowledgedBefore) {
        unless(
                !acknowledgedBefore.isAfter(appliedThere),
                "a stale read: %s responded as of %s, but %s had been acknowledged",
                node,
                appliedThere,
                acknowledgedBefore);
    }
}
