package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.partition.replica.ReplicaStatus.Open;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Status;
import java.util.List;
import java.util.OptionalLong;

/**
 * Keeps the {@link ReplicaStatus}, by which other threads serve reads and route requests, consistent with
 * {@link RaftNode}. Used only by the replica's actor.
 */
final class StatusPublisher {
    private final RaftNode raft;
    private final ClusterHealth health;
    private final long leaseNanos;
    private final LocalReplica local;
    private final ReplicaProgress progress;
    private final Proposer proposer;

    /** See {@link Open#transferBegunNanos}. */
    private long transferBegunNanos;

    StatusPublisher(LogContext log, RaftNode raft, ClusterHealth health, long leaseNanos) {
        this.raft = raft;
        this.health = health;
        this.leaseNanos = leaseNanos;
        this.local = log.local();
        this.progress = local.progress();
        this.proposer = log.proposer();
    }

    /**
     * Must be called before a message is sent, which may make another replica primary. From then on, this replica neither
     * serves nor confirms the reads of an earlier term.
     */
    void beforeSending() {
        progress.enterTerm(raft.term());
        var published = progress.open();
        if (published != null && published.raft().serving() && !raft.isServing()) {
            progress.publish(published.withoutLease());
        }
    }

    /** Suspends the lease for local readers. Must be called before the entry of a split is proposed. */
    void publishSplit() {
        var published = progress.open();
        if (published != null) {
            progress.publish(published.splitting());
        }
    }

    /**
     * Publishes a new primary immediately, so that waiting requests are forwarded before its first entry is on disk
     * here. If this replica is the new primary, {@link Replica} must know that before the peers do, because
     * it has to tell them if the binlog fails now. A candidate publishes that it has no primary before it requests
     * votes: a peer that is about to discard its record of past votes relies on the published status.
     */
    void publishNewPrimary() {
        var published = progress.raft();
        var primary = raft.knownPrimary();
        if (published != null
                && !primary.equals(published.primary())
                && (primary.isPresent() || published.role() != Status.Role.PRIMARY)) {
            progress.publish(statusOf(raft.status(local.nowNanos())));
        }
    }

    Status publish() {
        var before = progress.raft();
        var now = raft.status(local.nowNanos());
        proposer.onStatus(now);
        if (now.transferring() && (before == null || !before.transferring())) {
            transferBegunNanos = local.nowNanos();
        }
        progress.publish(statusOf(now));
        local.slowedFor().ifPresent(learner -> local.throttle.onLag(raft.lagOf(learner), local.nowNanos()));
        measureLearners(now);
        if (!local.snapshotReceivers().isEmpty()) {
            local.snapshotReceivers().update(peer -> matchOf(peer, now));
        }
        if (before == null || !before.membership().equals(now.membership())) {
            reportUnreachable(now.membership().all());
        }
        return now;
    }

    private Open statusOf(Status now) {
        // Otherwise a strong read could miss a write that was acknowledged.
        long applied = progress.appliedIndex();
        long committed = now.commitIndex().value();
        Invariant.check(
                !now.serving() || applied >= committed,
                "a primary would serve reads at index %d, although %d is committed",
                applied,
                committed);
        long leasedSinceNanos = now.leasedSinceNanos(leaseNanos);
        return new Open(now, leasedSinceNanos, proposer.isSplitting(), proposer.mayOverlap(), transferBegunNanos);
    }

    private void measureLearners(Status now) {
        local.learnerLags.update(
                now.commitIndex().value(),
                now.role() == Status.Role.PRIMARY ? now.membership().learners() : List.of(),
                learner -> matchOf(learner, now),
                local.nowNanos());
    }

    /** The last index that a peer has acknowledged; empty if that is not known, or the peer needs a snapshot. */
    private OptionalLong matchOf(NodeId peer, Status now) {
        OptionalLong lag = raft.lagOf(peer);
        return lag.isPresent() ? OptionalLong.of(now.lastIndex().value() - lag.getAsLong()) : lag;
    }

    private void reportUnreachable(List<NodeId> peers) {
        for (var peer : peers) {
            if (!peer.equals(local.node()) && !health.isConnected(peer, local.id())) {
                local.actor().tell(new ReplicaLog.Reachability(peer));
            }
        }
    }
}
