package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.List;
import java.util.Optional;

/** An event in a replica's binlog. Replaying these events in order fully determines the replica's durable state. */
public sealed interface BinlogEvent {
    /** The group was bootstrapped with this membership. This happens at most once, before the first log entry. */
    record Bootstrapped(Membership membership) implements BinlogEvent {}

    /**
     * The replica entered a term, and may have voted in it. Following a primary counts as a vote for it.
     *
     * @param leaseNanos the lease duration of the last primary that the replica followed, in this or an earlier term; 0
     *     if it has never followed a primary
     */
    record BallotCast(Term term, Optional<NodeId> votedFor, long leaseNanos) implements BinlogEvent {}

    /**
     * The disk was restored to an earlier state, so the replica lacks entries that it has acknowledged to
     * {@code primary}. It has no vote until it has installed a snapshot and its log reaches {@code acknowledged} or a
     * later term. It may still vote for that primary, because the primary has these entries.
     *
     * @param term the term of that primary
     * @param acknowledged the highest index that may have been committed with this replica's acknowledgement
     * @param hasSnapshot whether the replica has installed a snapshot since it lost its vote
     */
    record VoteLost(NodeId primary, Term term, LogIndex acknowledged, boolean hasSnapshot) implements BinlogEvent {}

    /** An event with at least one entry. */
    sealed interface WithEntries extends BinlogEvent {
        List<Entry> entries();
    }

    /** Consecutive entries. They replace everything in the log from the index of the first one on. */
    record Appended(List<Entry> entries) implements WithEntries {}

    /**
     * The store is durable up to the entry with this {@code index} and {@code term}. Entries before {@code keepFrom}
     * are dropped from the Raft log.
     */
    record CheckpointTaken(LogIndex index, Term term, LogIndex keepFrom) implements BinlogEvent {}

    /** The store was replaced by another replica's state as of {@code index}. */
    record SnapshotInstalled(LogIndex index, Term term, Membership membership) implements BinlogEvent {}

    /**
     * Consecutive committed entries up to a snapshot that is being fetched. They are retained for watches and
     * incremental backups. The protocol ignores this event.
     */
    record HistoryFetched(List<Entry> entries) implements WithEntries {}

    /** The entries up to and including {@code to} are removed from the binlog. The protocol ignores this event. */
    record HistoryTrimmed(LogIndex to, long nowMillis) implements BinlogEvent {}
}
