package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.List;
import java.util.Optional;

/**
 * The receiving side of log replication: checks that the primary's entries continue this replica's log, appends those
 * that are new, and otherwise tells the primary where to resume. {@link PrimaryRole} is the sending side.
 */
final class EntryReceiver {
    private final RaftNode raft;
    private final PersistentState state;
    private final SafetyRules rules;
    private final SnapshotReceiver snapshots;

    EntryReceiver(RaftNode raft, SnapshotReceiver snapshots) {
        this.raft = raft;
        this.state = raft.state;
        this.rules = raft.rules;
        this.snapshots = snapshots;
    }

    void onAppend(NodeId from, PeerMessage.Append append, Ready ready, long now) {
        boolean lacksAcknowledged = rules.isDiskRestored(state.term(), state.log(), append);
        if (!raft.followSender(from, append.term(), append.leaseNanos(), ready, now)) {
            return;
        }
        if (lacksAcknowledged && !snapshots.needsSnapshot()) {
            var lost = new BinlogEvent.VoteLost(from, append.term(), append.acknowledged(), false);
            ready.events().add(lost);
            snapshots.request(lost, ready);
            reject(from, append, LogIndex.ZERO, ready);
            return;
        }
        if (snapshots.needsSnapshot()) {
            reject(from, append, LogIndex.ZERO, ready);
            return;
        }
        var tryFrom = disagreement(append);
        if (tryFrom.isPresent()) {
            reject(from, append, tryFrom.get(), ready);
            return;
        }
        var log = state.log();
        var previous = append.previousIndex();
        var entries = append.entries();
        int fresh = 0;
        while (fresh < entries.size() && isKnown(entries.get(fresh))) {
            fresh++;
        }
        if (fresh < entries.size()) {
            if (!entries.get(fresh).index().isAfter(raft.commit())) {
                snapshots.markDiverged(append.term(), raft.commit());
                reject(from, append, LogIndex.ZERO, ready);
                return;
            }
            ready.events().add(new BinlogEvent.Appended(List.copyOf(entries.subList(fresh, entries.size()))));
        }
        var matched = LogIndex.max(log.base(), previous.plus(entries.size()));
        ready.sendLate(from, new PeerMessage.AppendReply(append.term(), append.sentNanos(), true, matched));
        raft.announceCommit(LogIndex.min(append.commitIndex(), matched), ready);
    }

    /**
     * The index from which the primary should send entries again, because the logs may differ before the entries that
     * it sent; empty if the logs agree.
     */
    private Optional<LogIndex> disagreement(PeerMessage.Append append) {
        var log = state.log();
        var previous = append.previousIndex();
        if (previous.isAfter(log.lastIndex())) {
            return Optional.of(log.lastIndex().next());
        }
        if (log.base().isAfter(previous)) {
            // Entries up to the log's base are committed and therefore the same as the primary's, unless the group was
            // recovered by force with a shorter log.
            long toBase = log.base().value() - previous.value();
            boolean reachesBase = append.entries().size() >= toBase;
            return isOfThisRecoveryEpoch(log.base(), append.term()) || reachesBase
                    ? Optional.empty()
                    : Optional.of(log.base().next());
        }
        if (rules.agrees(log, previous, append.previousTerm())) {
            return Optional.empty();
        }
        if (previous.isAfter(raft.commit())) {
            return Optional.of(startOfTerm(previous));
        }
        snapshots.markDiverged(append.term(), raft.commit());
        return Optional.of(LogIndex.ZERO);
    }

    private boolean isOfThisRecoveryEpoch(LogIndex index, Term term) {
        return !state.log().termAt(index).isOfEarlierRecoveryEpochThan(term);
    }

    private void reject(NodeId from, PeerMessage.Append append, LogIndex tryFrom, Ready ready) {
        var reply =
                new PeerMessage.AppendReply(append.term(), append.sentNanos(), false, tryFrom, snapshots.requestId());
        ready.sendLate(from, reply);
    }

    /**
     * Returns the first uncommitted index of the term at {@code index}, so that the whole conflicting term is replaced
     * in one step. Committed entries cannot conflict.
     */
    private LogIndex startOfTerm(LogIndex index) {
        var log = state.log();
        var term = log.termAt(index);
        var start = index;
        while (start.plus(-1).isAfter(raft.commit())
                && log.termAt(start.plus(-1)).equals(term)) {
            start = start.plus(-1);
        }
        return LogIndex.max(start, raft.commit().next());
    }

    /** Whether the entry is in the log already, or precedes the log's base and so is committed. */
    private boolean isKnown(Entry entry) {
        var log = state.log();
        return log.base().isAfter(entry.index())
                || log.covers(entry.index()) && log.termAt(entry.index()).equals(entry.term());
    }
}
