package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Status;
import java.util.List;
import java.util.OptionalLong;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Keeps the status in {@link LocalReplica}, by which other threads serve reads and route requests, in step with
 * {@link RaftNode}. The log's parent, {@link Replica}, is told of changes that concern it. Used only by the
 * {@link ReplicaLog} actor.
 */
final class StatusPublisher {
    private final RaftNode raft;
    private final ReplicaContext replicaContext;
    private final LocalReplica local;
    private final Proposer proposer;
    private final ActorRef<ReplicaLog.Command> log;

    StatusPublisher(
            RaftNode raft,
            ReplicaContext replicaContext,
            LocalReplica local,
            Proposer proposer,
            ActorRef<ReplicaLog.Command> log) {
        this.raft = raft;
        this.replicaContext = replicaContext;
        this.local = local;
        this.proposer = proposer;
        this.log = log;
    }

    /** Revokes the lease for local readers before a message is sent that may make another replica primary. */
    void revokeLease() {
        var published = local.status().orElse(null);
        if (published != null && published.serving() && !raft.isServing()) {
            local.publish(published.withoutLease());
        }
    }

    /**
     * Publishes a new primary immediately, so that waiting requests are forwarded before its first entry is on disk
     * here. If this replica is the new primary, the {@link Replica} actor must know that before the peers do, because
     * it has to tell them if the binlog fails now. A candidate publishes that it has no primary before it requests
     * votes: a peer that is about to discard its record of past votes relies on the published status.
     */
    void publishNewPrimary() {
        var published = local.status().orElse(null);
        var primary = raft.knownPrimary();
        if (published != null
                && !primary.equals(published.primary())
                && (primary.isPresent() || published.role() != Status.Role.PRIMARY)) {
            local.publish(raft.status(local.nowNanos()));
            local.actor().tell(Replica.Signal.LOG_PROGRESSED);
        }
    }

    /**
     * Publishes the status. Wakes the {@link Replica} actor if requests wait there, or if something changed that
     * affects routing.
     */
    Status publish() {
        var before = local.status().orElse(null);
        var now = raft.status(local.nowNanos());
        proposer.onStatus(now);
        local.batchesMayOverlap = proposer.mayOverlap();
        if (now.transferring() && (before == null || !before.transferring())) {
            local.transferSinceNanos = local.nowNanos();
        }
        local.leasedSinceNanos =
                now.leasedSinceNanos(replicaContext.replication().leaseNanos());
        local.publish(now);
        local.slowedFor().ifPresent(learner -> local.throttle.onLag(raft.lagOf(learner), local.nowNanos()));
        measureLearners(now);
        if (local.requestsWait || before == null || changes(before, now)) {
            local.actor().tell(Replica.Signal.LOG_PROGRESSED);
        }
        if (before == null || !before.membership().equals(now.membership())) {
            reportUnreachable(now.membership().all());
        }
        return now;
    }

    private void measureLearners(Status now) {
        local.learnerLags.update(
                now.commitIndex().value(),
                now.role() == Status.Role.PRIMARY ? now.membership().learners() : List.of(),
                learner -> {
                    OptionalLong lag = raft.lagOf(learner);
                    return lag.isPresent() ? OptionalLong.of(now.lastIndex().value() - lag.getAsLong()) : lag;
                },
                local.nowNanos());
    }

    private void reportUnreachable(List<NodeId> peers) {
        for (var peer : peers) {
            if (!peer.equals(replicaContext.self()) && !replicaContext.health().isConnected(peer)) {
                log.tell(new ReplicaLog.Reachability(peer));
            }
        }
    }

    private static boolean changes(Status before, Status now) {
        return before.role() != now.role()
                || !before.term().equals(now.term())
                || !before.primary().equals(now.primary())
                || before.serving() != now.serving()
                || before.quorumReachable() != now.quorumReachable()
                || before.transferring() != now.transferring();
    }
}
