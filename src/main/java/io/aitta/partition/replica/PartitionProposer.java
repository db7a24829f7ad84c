package io.aitta.partition.replica;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Deferral;
import io.aitta.kv.Evaluator;
import io.aitta.kv.LockWaits;
import io.aitta.kv.Operations;
import io.aitta.kv.WriteDelay;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.transport.DiskSpaceTracker;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.record.v1.Split;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The {@link Proposer} of a partition with keys. It ties an {@link Evaluator}, which reads the primary's own
 * uncommitted entries, to one term. Not final, because the simulator plants bugs in a subclass, to prove that its
 * checks find them.
 */
class PartitionProposer implements Proposer {
    private static final Duration ASKED_LANES_INTERVAL = Duration.ofMillis(100);

    private enum Timer {
        ASKED_LANES
    }

    private record Poll(NodeId node, Replica.Write write) {}

    private final LocalReplica local;
    private final ColdWrites coldWrites;
    private final ProposerContext context;
    private final LocalSplits splits;
    private final DiskSpaceTracker disks;

    /** Null unless this replica is the primary and has evaluated writes in {@link #term}. */
    private @Nullable Evaluator evaluator;

    private @Nullable Term term;

    private boolean isSplitting;

    /** Where to send the notices for the writes that wait at a lock, by the id of their lane's write session. */
    private final Map<ByteString, Requester> lanesAtLock = new HashMap<>();

    /**
     * The parked polls, by lane id. A lane polls the primary for the results of its blocked clients, and gets a
     * response when there is a result. The polls are rejected when the evaluator is discarded.
     */
    private final Map<ByteString, Poll> polls = new LinkedHashMap<>();

    PartitionProposer(ProposerContext context, LocalSplits splits, DiskSpaceTracker disks) {
        this.context = context;
        this.splits = splits;
        this.disks = disks;
        this.local = context.local;
        this.coldWrites = context.coldWrites;
    }

    @Override
    public boolean mayEvaluate(Status status) {
        return evaluator != null || context.hasAppliedWholeLog(status);
    }

    @Override
    public boolean prepareSessions() {
        var current = evaluator;
        if (current == null) {
            return coldWrites.prepareSessions();
        }
        if (current.hasSessionsToLoad() && coldWrites.isDiskSlow()) {
            if (!coldWrites.prepareSessions()) {
                return false;
            }
            local.callStore(() -> {
                current.loadSessions();
                return null;
            });
        }
        return true;
    }

    @Override
    public boolean isSplitting() {
        return isSplitting;
    }

    /** A partition must not split while any of its keys is locked. */
    @Override
    public boolean maySplit(Status status) {
        return mayEvaluate(status)
                && (evaluator != null
                        ? !evaluator.holdsLocks()
                        : local.reads().lockedKeys().isEmpty());
    }

    @Override
    public boolean mayOverlap() {
        return evaluator != null && evaluator.mayOverlap();
    }

    @Override
    public void onDeclined() {
        // Nothing to undo: a batch is evaluated only after the log has agreed to take its entry.
    }

    @Override
    public Optional<Proposal> propose(ReplicaLog.Batch batch, Status status) {
        var proposal = local.callStore(() -> evaluate(batch.writes(), batch.mostOperations(), status));
        watchAskedLanes();
        local.writesWaitAtLock = !lanesAtLock.isEmpty() || !polls.isEmpty();
        return Optional.of(proposal);
    }

    Proposal evaluate(List<Replica.Write> writes, int mostOperations, Status status) {
        var current = evaluatorFor(status);
        current.rejectGrowth(
                local.id().equals(PartitionId.META) ? Optional.empty() : disks.growthRejection(status.membership()));
        boolean isSplitDue = splits.due(local.id(), local.slots()).isPresent();
        current.yieldLocks(isSplitDue || local.readsWaitAtLock);
        var batches = new ArrayList<Replica.Write>(writes.size());
        for (var write : writes) {
            if (!park(write, current)) {
                batches.add(write);
            }
        }
        if (batches.isEmpty() && !current.hasNews()) {
            return new Proposal(null, List.of(), List.of(), 0);
        }
        var requests = new ArrayList<Evaluator.Request>(batches.size());
        for (var write : batches) {
            var prefetching = coldWrites.stillPrefetching(write);
            requests.add(new Evaluator.Request(write.stamp(), write.operations(), write.tags(), prefetching));
        }
        current.doubtTime(local.doubtMillis());
        long beginNanos = local.nowNanos();
        var result = current.evaluateAtMicros(
                requests, nowMicros(), beginNanos / 1_000_000, context.limits.batchBytes(), mostOperations);
        int executed = 0;
        for (int position = 0; position < result.responses().size(); position++) {
            var write = batches.get(position);
            var outcomes = result.responses().get(position);
            for (int i = 0; i < outcomes.size(); i++) {
                if (!WriteDelay.isSetAside(outcomes.get(i))) {
                    executed++;
                } else if (!Deferral.isDeferred(outcomes.get(i))) {
                    noteLockWait(write);
                }
            }
            coldWrites.prefetchDeferred(write, outcomes, requests.get(position).prefetching());
        }
        recall(result.recalled(), current);
        var proposal = context.proposalOf(batches, result);
        result.deliveries()
                .forEach((lane, outcome) -> proposal.writes()
                        .add(new Evaluated(
                                requireNonNull(polls.remove(lane)).write(), local.nowNanos(), List.of(outcome))));
        polls.keySet().removeIf(lane -> !current.hasLane(lane));
        local.cost()
                .evaluated(
                        executed,
                        local.nowNanos() - beginNanos,
                        () -> batches.stream()
                                .limit(result.responses().size())
                                .flatMap(write -> write.operations().stream())
                                .toList());
        return proposal;
    }

    long nowMicros() {
        return local.nowMicros();
    }

    private long monotonicMillis() {
        return local.nowNanos() / 1_000_000;
    }

    private void noteLockWait(Replica.Write write) {
        context.transactions.lockWaited(local.id());
        var stamp = write.stamp();
        if (stamp != null) {
            lanesAtLock.put(stamp.getClientId(), write.replyTo());
        }
    }

    /** Tells lanes that their writes may be sent again, because the locks are released. */
    private void recall(List<LockWaits.Connection> connections, Evaluator current) {
        for (var connection : connections) {
            var lane = lanesAtLock.get(connection.lane());
            if (lane != null) {
                lane.tell(new Replica.Notice(local.id(), connection.number()));
            }
        }
        if (!current.holdsLocks()) {
            lanesAtLock.clear();
        }
    }

    /**
     * Parks a write in {@link #polls} if it is a poll, and returns whether it was. The poll replaces the earlier poll
     * of its lane, which has timed out.
     */
    private boolean park(Replica.Write write, Evaluator current) {
        var poll = write.stamp() != null
                ? null
                : Operations.pollOf(write.operations().get(0), local.commands()).orElse(null);
        if (poll != null) {
            current.poll(poll, monotonicMillis());
            polls.put(poll.getLane(), new Poll(new NodeId(poll.getNode()), write));
        }
        return poll != null;
    }

    @Override
    public void forgetWaitersOf(NodeId node) {
        if (evaluator != null) {
            evaluator.forgetWaitersOf(node.value());
            endPolls(poll -> poll.node().equals(node));
        }
    }

    /** Keeps a timer running while the primary waits for a lane with blocked clients to respond to a liveness check. */
    private void watchAskedLanes() {
        if (evaluator != null && evaluator.hasAskedLane()) {
            context.schedule(Timer.ASKED_LANES, ASKED_LANES_INTERVAL, this::checkAskedLanes);
        }
    }

    /**
     * Drops the lanes that have not responded in time to a liveness check. If the blocked clients of other lanes can be
     * served now, an entry is evaluated for them.
     */
    private void checkAskedLanes() {
        if (evaluator == null) {
            return;
        }
        evaluator.countSilence(ASKED_LANES_INTERVAL.toMillis());
        if (evaluator.hasNews()) {
            context.proposeEmptyEntry();
        }
        watchAskedLanes();
    }

    @Override
    public void close() {
        if (evaluator != null) {
            local.reads().leases = null;
            evaluator.close();
        }
    }

    @Override
    public void evictIdleSessions() {
        if (evaluator != null) {
            evaluator.evictIdleSessions();
        }
    }

    private void discardEvaluator() {
        close();
        evaluator = null;
        lanesAtLock.clear();
        endPolls(poll -> true);
    }

    private void endPolls(Predicate<Poll> which) {
        polls.values().removeIf(poll -> {
            boolean ends = which.test(poll);
            if (ends) {
                poll.write()
                        .reject(new Rejection(
                                RejectionCause.WAITERS_FORGOTTEN, "the primary has forgotten the waiters"));
            }
            return ends;
        });
    }

    @Override
    public byte[] split(Split split, Status status) {
        byte[] entry = evaluatorFor(status).split(split);
        discardEvaluator();
        isSplitting = true;
        return entry;
    }

    private Evaluator evaluatorFor(Status status) {
        if (evaluator == null) {
            ReplicaStore store = local.store();
            evaluator = new Evaluator(store.rows(), store.applyState(), context.settingsFor(status));
            evaluator.withdrawSeals(local.generation.isSealWithdrawn());
            evaluator.withdrawFirstSplits(local.generation.isFirstSplitWithdrawn());
            evaluator.leases().obey(local.generation.leases());
            local.reads().leases = evaluator.leases();
        }
        term = status.term();
        return evaluator;
    }

    @Override
    public DecodedEntry decode(byte[] entry) {
        return evaluator != null ? evaluator.decode(entry) : DecodedEntry.decode(entry);
    }

    @Override
    public void applied(Term entryTerm) {
        if (evaluator != null && entryTerm.equals(term)) {
            evaluator.applied();
        }
    }

    @Override
    public void onStatus(Status status) {
        if (evaluator != null
                && (status.role() != Status.Role.PRIMARY || !status.term().equals(term))) {
            discardEvaluator();
        }
        if (isSplitting && (status.role() != Status.Role.PRIMARY || mayEvaluate(status))) {
            isSplitting = false;
        }
    }
}
