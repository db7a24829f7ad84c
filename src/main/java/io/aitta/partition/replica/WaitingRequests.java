package io.aitta.partition.replica;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Pipelining;
import io.aitta.kv.Operations;
import io.aitta.kv.WriteDelay;
import io.aitta.kv.coordinator.Coordinator;
import io.aitta.partition.replica.Replica.Read;
import io.aitta.partition.replica.Replica.Request;
import io.aitta.partition.replica.Replica.Write;
import io.aitta.partition.replica.ReplicaState.Forwarding;
import io.aitta.partition.replica.ReplicaState.Running;
import io.aitta.partition.replica.flow.QueueMemory;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.flow.WritePacer;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.transport.DiskSpaceTracker;
import io.aitta.partition.transport.RoundTrips;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Effect;
import io.aitta.raft.Input;
import io.aitta.raft.RaftConfig;
import io.aitta.raft.Status;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The requests that wait at a {@link Replica}: for the binlog, a lease, or a primary. It collects the writes that arrive while
 * the binlog is busy into one batch, serves reads that the calling thread could not serve, and forwards both to another primary.
 *
 * <p>All queues are bounded, and every queued request has a deadline. Requests that were not handed to the binlog are
 * rejected, never lost. Used only by the replica's actor.
 */
final class WaitingRequests implements ReplicaLog.Source {
    /** The limits and the conditions of the node that make a request wait, or reject it. */
    record FlowControl(
            ReplicaLimits limits,
            RaftConfig replication,
            QueueMemory queueMemory,
            WritePacer pacer,
            RoundTrips roundTrips,
            DiskSpaceTracker disks,
            StallDetector stalls,
            Participation participation) {}

    private enum Timer {
        /** Runs while requests are waiting. */
        TICK,
        /** Ends the delay of the next batch. */
        NEXT_BATCH,
        /** Ends the wait of a release of locks. */
        RELEASE
    }

    private static final Duration TICK = Duration.ofMillis(20);
    /** After this many hops, requests pause before they are forwarded, because the nodes disagree about the primary. */
    private static final int HOPS_WITHOUT_PAUSE = 3;

    private final PartitionId id;
    private final ReplicaRoutes routes;
    private final ClusterHealth health;
    private final NodeClock clock;
    private final FlowControl flow;
    private final LocalReplica local;
    private final ActorTasks timers;
    private final Supplier<ReplicaState> lifecycle;
    private final WriteQueue writes;
    private final QueueMemory.Account writeMemory;
    private final ReadQueue reads;

    /** Decides whether it is worth proposing a batch that is not full before the earlier ones are committed. */
    private final Pipelining pipelining = new Pipelining(this::roundTripToMajorityNanos);

    /** The batch that the log has neither evaluated nor declined yet; null if there is none. */
    private @Nullable List<Write> proposing;
    /** The size of the last batch, which is charged until its entry is durable. */
    private long proposedBytes;
    /** Whether the log has declined a batch during the current message. The next message tries again. */
    private boolean isDeclined;
    /** Whether nothing waits and no memory is charged, as is usual on a secondary. */
    private boolean isIdle = true;
    /**
     * The time at which {@link WritePacer} lets the waiting batch be proposed; empty if no batch is waiting. Once set,
     * the time is never postponed, or busy partitions could starve this partition.
     */
    private OptionalLong pacedUntilNanos = OptionalLong.empty();

    /** Whether the log has been asked to renew the lease since the last tick. */
    private boolean leaseWanted;

    WaitingRequests(
            LocalReplica local,
            ActorTasks timers,
            Supplier<ReplicaState> lifecycle,
            ReadQueue reads,
            ReplicaRoutes routes,
            ClusterHealth health,
            NodeClock clock,
            FlowControl flow) {
        this.id = local.id();
        this.routes = routes;
        this.health = health;
        this.clock = clock;
        this.flow = flow;
        this.local = local;
        this.timers = timers;
        this.lifecycle = lifecycle;
        this.writes = new WriteQueue(flow.limits());
        // Topology changes are small, and may reduce this node's traffic.
        this.writeMemory = flow.queueMemory().newAccount(id.equals(PartitionId.META));
        this.reads = reads;
    }

    // ---- writes -------------------------------------------------------------------------------------------------

    void onWrite(Write write) {
        if (write.isLate(local.nowNanos())) {
            rejectLate(write);
            return;
        }
        if (!writes.offer(write, writeMemory::admits)) {
            write.reject(
                    ErrorReason.OVERLOADED,
                    writes.isEmpty()
                            ? "too many writes wait on node " + local.node() + "; try again later"
                            : "partition " + id + " has " + writes.count() + " writes of " + writes.bytes()
                                    + " bytes waiting");
        }
        isIdle = false;
    }

    /** Charges the writes that are queued, or on their way into the binlog, to the node's heap budget. */
    void chargeWrites() {
        if (!isLogBusy()) {
            proposedBytes = 0;
        }
        writeMemory.set(writes.bytes() + proposedBytes);
    }

    private boolean isLogBusy() {
        return proposing != null
                || lifecycle.get() instanceof Running running && running.log().isBusy();
    }

    /**
     * Rejects batches that only add data if a disk is nearly full, so that they take no log entry. Writes to {@code _meta} pass, because changes of tables
     * and moves can free space.
     */
    private void rejectGrowthIfDiskIsFull(Status status) {
        if (!id.equals(PartitionId.META)) {
            flow.disks()
                    .growthRejection(status.membership())
                    .ifPresent(why -> writes.removeMatching(
                            operation -> Operations.adds(operation, local.commands()),
                            write -> write.reject(ErrorReason.DISK_FULL, why)));
        }
    }

    /** Proposes the next batch of the waiting writes, or arranges for the end of their delay. Returns whether it has proposed. */
    private boolean proposeUnlessDelayed(Status status) {
        var rejection = flow.participation().writeRejection();
        if (rejection.isPresent() && status.role() == Status.Role.PRIMARY && !id.equals(PartitionId.META)) {
            writes.drain(write -> write.reject(ErrorReason.DISK_STALLED, rejection.get()));
            return false;
        }
        var delay = delayByLog(status);
        if (delay == null) {
            rejectGrowthIfDiskIsFull(status);
            long now = local.nowNanos();
            delay = delayByPacing(now);
            if (delay == null) {
                propose(now);
                return true;
            }
        }
        switch (delay.resumer()) {
            // handleWaiting() runs after each message, and starts the tick.
            case LOG_PROGRESS -> {}
            // The responses to the lease request also carry the clocks of the other nodes.
            case LEASE_RENEWAL -> renewLease();
            case TIMER -> scheduleNextBatch();
            default -> throw Invariant.broken("a replica's queue cannot resume a write after %s", delay);
        }
        return false;
    }

    /** Why the log takes no batch now; null if it does. */
    private @Nullable WriteDelay delayByLog(Status status) {
        if (status.role() != Status.Role.PRIMARY || status.transferring()) {
            return WriteDelay.NO_PRIMARY;
        }
        if (isDeclined || isLogBusy() || !mayProposeNext(status)) {
            return WriteDelay.LOG_BUSY;
        }
        if (local.isPrefetchingSessions) {
            return WriteDelay.COLD_SESSIONS;
        }
        return clock.isSure() ? null : WriteDelay.CLOCK_UNSURE;
    }

    /** Why flow control holds the next batch back; null if it does not. Fixes {@link #pacedUntilNanos}. */
    private @Nullable WriteDelay delayByPacing(long now) {
        // Topology changes are not paced: they are small, and may reduce the traffic to this node's store.
        if (pacedUntilNanos.isEmpty() && !id.equals(PartitionId.META)) {
            pacedUntilNanos = OptionalLong.of(now + flow.pacer().delayNanos(now));
        }
        if (pacedUntilNanos.orElse(now) - now > 0) {
            return WriteDelay.STORE_BACKLOG;
        }
        if (local.writeLimit().delayNanos(now) > 0) {
            return WriteDelay.BINLOG_BUDGET;
        }
        return local.throttle.nextBatchAtNanos(now) - now > 0 ? WriteDelay.LEARNER_BEHIND : null;
    }

    private void scheduleNextBatch() {
        if (!timers.isScheduled(Timer.NEXT_BATCH)) {
            long now = local.nowNanos();
            long pauseNanos = Math.max(pacedUntilNanos.orElse(now) - now, local.throttle.nextBatchAtNanos(now) - now);
            pauseNanos = Math.max(pauseNanos, local.writeLimit().delayNanos(now));
            timers.schedule(Timer.NEXT_BATCH, Duration.ofNanos(Math.max(1, pauseNanos)), () -> {});
        }
    }

    private void propose(long now) {
        var throttle = local.throttle;
        pacedUntilNanos = OptionalLong.empty();
        int mostOperations =
                throttle.mostOperations(writes.count(), flow.limits().batchOperations());
        var batch = writes.takeBatch(mostOperations, now, WaitingRequests::rejectLate);
        if (batch.isEmpty()) {
            return;
        }

        throttle.onBatchProposed(now);
        pipelining.sent(now);
        proposing = batch;
        proposedBytes = 0;
        for (var write : batch) {
            proposedBytes += write.bytes();
        }
        onReady(new ReplicaLog.Batch(batch, mostOperations, this));
    }

    @Override
    public void onReady(ReplicaLog.Batch batch) {
        ((Running) lifecycle.get()).log().propose(batch);
    }

    /**
     * Whether the next batch may be proposed. While a batch is not committed, later writes are collected, unless they
     * fill a batch or the other voters are far away: see {@link io.aitta.common.Pipelining}.
     */
    private boolean mayProposeNext(Status status) {
        long uncommitted = status.lastIndex().value() - status.commitIndex().value();
        if (uncommitted == 0) {
            return true;
        }
        var published = local.progress().open();
        return published != null
                && published.batchesMayOverlap()
                && uncommitted < flow.replication().maxUncommitted()
                && (writes.hasFullBatch() || pipelining.allowsAnother(uncommitted, local.nowNanos()));
    }

    private long roundTripToMajorityNanos() {
        var now = local.progress().raft();
        return now == null
                ? 0
                : flow.roundTrips().nanosToMajority(now.membership().voters());
    }

    @Override
    public void onEvaluated(List<Write> rest) {
        proposing = null;
        writes.putBack(rest);
    }

    @Override
    public void onDeclined(Effect.Declined why) {
        isDeclined = true;
        if (why.reason() == Effect.Reason.NO_QUORUM) {
            requireNonNull(proposing).forEach(write -> write.reject(ErrorReason.NO_QUORUM, why.message()));
            proposing = null;
        }
        takeBackBatch();
    }

    /** Requeues the batch that the log has not evaluated, if there is one. */
    void takeBackBatch() {
        if (proposing != null) {
            writes.putBack(proposing);
        }
        proposing = null;
    }

    // ---- reads --------------------------------------------------------------------------------------------------

    void onRead(Read read) {
        reads.onRead(read);
        isIdle &= reads.isEmpty();
    }

    /** See {@link ReadQueue#letSessionsWaitForPrimary}. */
    void letSessionsWaitForPrimary() {
        reads.letSessionsWaitForPrimary();
    }

    /**
     * Asks the log to renew the lease, at most once per tick, however many reads wait and however many messages the
     * replica handles.
     */
    private void renewLease() {
        if (!leaseWanted) {
            leaseWanted = true;
            local.decide(new Input.ConfirmLease());
        }
    }

    // ---- proposing, serving or rejecting what waits -------------------------------------------------------------

    /** Handles the waiting writes and reads that can be handled now. */
    void handleWaiting() {
        if (!isIdle) {
            handleWaiting(false);
        }
    }

    /**
     * @param ticked whether the periodic timer has caused this call. Only then are requests forwarded that have made
     *     {@link #HOPS_WITHOUT_PAUSE} hops or more
     */
    private void handleWaiting(boolean ticked) {
        var state = lifecycle.get();
        if (state instanceof Forwarding forwarding) {
            forwarding.successor().ifPresent(node -> forward(node, true));
            chargeWrites();
            return;
        }
        isDeclined = false;
        var status = local.progress().raft();
        reads.serveSessions();
        var stall = flow.stalls().stall();
        if (stall.isPresent()) {
            rejectAll(ErrorReason.DISK_STALLED, stall.get().reason());
        } else if (local.isStuck()) {
            rejectAll(ErrorReason.NO_PRIMARY, "the replica of " + id + " on " + local.node() + " is stuck");
        } else if (status == null) {
            // The topology may still name this node as primary. Correcting the topology takes a write to _meta, so if
            // this is the replica of _meta, writes must still be forwarded.
            (local.isStarting() ? primaryByTopology() : successor()).ifPresent(node -> forward(node, ticked));
        } else if (!(writes.isEmpty() && reads.isEmpty())) {
            handleWaiting(status, ticked);
        }
        local.gauges().setQueuedWrites(writes.count());
        chargeWrites();
        boolean isEmpty = reads.isEmpty() && writes.isEmpty();
        isIdle = isEmpty && proposedBytes == 0 && proposing == null;
        if (!isEmpty && !timers.isScheduled(Timer.TICK)) {
            timers.schedule(Timer.TICK, reads.sessionsWait() ? ReadQueue.SESSION_TIMEOUT : TICK, this::onTick);
        }
    }

    private void handleWaiting(Status status, boolean ticked) {
        boolean isPrimary = status.role() == Status.Role.PRIMARY;
        if (!status.quorumReachable() && !status.membership().voters().isEmpty()) {
            rejectForLackOfMajority(status);
        } else if (isPrimary && !status.transferring()) {
            if (!reads.serveAll()) {
                renewLease();
            }
            if (reads.waitsForEntry()) {
                requestEntry(status);
            }
        } else if (!isPrimary) {
            // Do not forward to a primary whose node votes but cannot take requests. It is about to transfer its role.
            primaryElsewhere(status)
                    .filter(routes.reachesReplicaOf(id))
                    .or(() -> primaryByTopology(status))
                    .ifPresent(primary -> forward(primary, ticked));
        } else if (health.hasSlowDisk(local.node())) {
            // After a primary transfer, this replica's status changes only when its vote is fsynced. On a slow disk
            // that takes seconds, so forward to the new primary as soon as the topology names it.
            primaryByTopology().ifPresent(primary -> forward(primary, ticked));
        }
        // A batch that has only polls takes no entry, so the log is free for the next one.
        boolean mayPropose = true;
        while (mayPropose && !writes.isEmpty() && !holdsReleaseBack()) {
            mayPropose = proposeUnlessDelayed(status);
        }
    }

    /** Lets a lone release of locks wait for a write with which it can share an entry, as long as no client is known to wait for it. */
    private boolean holdsReleaseBack() {
        var write = writes.single();
        if (write == null || !Operations.mayWait(write.operations().getFirst()) || isReleaseAwaited()) {
            return false;
        }
        long leftNanos = write.sinceNanos() + Coordinator.STEADY_NANOS - local.nowNanos();
        if (leftNanos > 0 && !timers.isScheduled(Timer.RELEASE)) {
            timers.schedule(Timer.RELEASE, Duration.ofNanos(leftNanos), () -> {});
        }
        return leftNanos > 0;
    }

    private boolean isReleaseAwaited() {
        return !reads.isEmpty()
                || local.writesWaitAtLock
                || !local.progress().listeners().isEmpty();
    }

    /** Queues a write for the reads that wait for a log entry, unless an entry is coming anyway. */
    private void requestEntry(Status status) {
        var rejection = flow.participation().writeRejection();
        if (rejection.isPresent()) {
            reads.rejectAtExpiry(ErrorReason.DISK_STALLED, rejection.get());
        } else if (writes.isEmpty()
                && !isLogBusy()
                && local.appliedIndex() >= status.lastIndex().value()) {
            // If the write finds no memory, the next tick tries again.
            writes.offer(ProposerContext.emptyWrite(local.nowNanos()), writeMemory::admits);
        }
    }

    private void onTick() {
        leaseWanted = false;
        long now = local.nowNanos();
        var message = "partition " + id + " had no primary in time";
        boolean isPrimary = local.isPrimary();
        writes.expire(now, write -> {
            if (isPrimary) {
                rejectLate(write);
            } else {
                write.reject(ErrorReason.NO_PRIMARY, message);
            }
        });
        reads.expire(now, message);
        handleWaiting(true);
    }

    private void rejectForLackOfMajority(Status status) {
        var voters = status.membership().voters();
        var stalled = voters.stream().filter(health::hasHungDisk).toList();
        var missing = voters.stream()
                .filter(node -> !node.equals(local.node()) && !health.isConnected(node, id))
                .toList();
        var rejection = Rejection.unreachable(
                stalled,
                local.node() + " reaches no majority of the voters " + voters + " of partition " + id + ": " + missing
                        + " cannot be reached");
        rejectAll(rejection.reason(), rejection.message());
    }

    private static void rejectLate(Write write) {
        write.reject(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the write was begun");
    }

    void rejectAll(ErrorReason reason, String message) {
        writes.drain(write -> write.reject(reason, message));
        reads.rejectAll(reason, message);
    }

    // ---- forwarding ---------------------------------------------------------------------------------------------

    /** Sends all requests waiting for a primary to that node. */
    private void forward(NodeId primary, boolean ticked) {
        if (!ticked && (writes.hopsOfFirst() >= HOPS_WITHOUT_PAUSE || reads.hopsOfFirst() >= HOPS_WITHOUT_PAUSE)) {
            return;
        }
        var entity = routes.of(id, primary);
        writes.drain(write -> forward(write, entity));
        reads.drainForPrimary(read -> forward(read, entity));
    }

    private void forward(Request request, ReplicaRefs.Ref to) {
        if (request.hops() >= Replica.MAX_HOPS) {
            request.reject(
                    ErrorReason.NO_PRIMARY,
                    "forwarded " + Replica.MAX_HOPS + " times without finding the primary of " + id);
        } else {
            request.forward(to);
        }
    }

    /**
     * The primary according to the topology, if this replica is not in its group yet. Such a replica gets no messages
     * from the primary, so its own status names none.
     */
    private Optional<NodeId> primaryByTopology(Status status) {
        return status.membership().contains(local.node()) ? Optional.empty() : primaryByTopology();
    }

    private Optional<NodeId> primaryByTopology() {
        return routes.otherPrimary(id);
    }

    Optional<NodeId> primaryElsewhere(Status status) {
        return status.primary().filter(node -> !node.equals(local.node()));
    }

    /**
     * The node that takes over the requests of this replica if it fails or stops: the primary, or else another
     * reachable replica, which may know the primary.
     */
    Optional<NodeId> successor() {
        return local.status().flatMap(this::primaryElsewhere).or(() -> routes.otherHolder(id));
    }
}
