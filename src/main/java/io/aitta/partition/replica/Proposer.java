package io.aitta.partition.replica;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Deferral;
import io.aitta.kv.Evaluator;
import io.aitta.kv.EvaluatorSettings;
import io.aitta.kv.LockWaits;
import io.aitta.kv.Operations;
import io.aitta.kv.SessionTable;
import io.aitta.kv.WriteDelay;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.metrics.WriteStages;
import io.aitta.partition.replica.ReplicaContext.ReplicaLimits;
import io.aitta.proto.record.v1.Split;
import io.aitta.proto.v1.ErrorReason;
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
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Evaluates a primary's writes, and ties its {@link Evaluator} to one term. The evaluator reads the primary's own
 * uncommitted entries, so an outcome is valid only if its entry commits; {@link InFlightWrites} holds it until then.
 * This also applies to an entry without changes: its commit proves that this replica was still the primary, as the
 * lease does for a read.
 *
 * <p>Used only by {@link ReplicaLog}. A table's coordinator has a {@link TurnProposer}, and the simulator has
 * subclasses that break the rules, to prove that it would notice.
 */
class Proposer {

    private static final Logger LOG = LoggerFactory.getLogger(Proposer.class);

    static final Duration ASKED_LANES_INTERVAL = Duration.ofMillis(100);

    /**
     * The timeout of the write that {@link #checkAskedLanes} sends to get blocked clients served. If that write is
     * rejected, the next poll of any lane serves them.
     */
    private static final long WAKE_UP_NANOS = Duration.ofSeconds(1).toNanos();

    /**
     * A write in a log entry.
     *
     * @param sinceNanos when the write began to wait for this entry
     * @param outcomes the outcomes of the operations that were evaluated, which are a prefix of the write's operations
     */
    record Evaluated(Replica.Write write, long sinceNanos, List<byte[]> outcomes) {
        void respond(long index, @Nullable WriteStages stages) {
            write.replyTo().tell(new Replica.Written(write.correlation(), index, outcomes, stages));
        }
    }

    /**
     * A log entry and the writes in it.
     *
     * @param entry the serialized effects; null if the batch had only polls, and there is nothing to tell them yet
     * @param rest the writes that were not evaluated, because they did not fit into the entry
     * @param expiredKeys the number of expired keys that the entry removes
     */
    record Proposal(byte @Nullable [] entry, List<Evaluated> writes, List<Replica.Write> rest, int expiredKeys) {}

    private record Poll(NodeId node, Replica.Write write) {}

    private final LocalReplica local;
    private final ColdWrites coldWrites;
    private final long batchBytes;
    private final TimeLimit timeLimit;

    /** Null unless this replica is the primary and has evaluated writes in {@link #term}. */
    private @Nullable Evaluator evaluator;

    private @Nullable Term term;

    private boolean isSplitting;
    private boolean isSplitDue;

    /** Where to send the notices for the writes that wait at a lock, by the id of their lane's write session. */
    private final Map<ByteString, Requester> lanesAtLock = new HashMap<>();

    /**
     * The parked polls, by lane id. A lane polls the primary for the results of its blocked clients, and gets a
     * response when there is a result. The polls are rejected when the evaluator is discarded.
     */
    private final Map<ByteString, Poll> polls = new LinkedHashMap<>();

    Proposer(LocalReplica local, ReplicaLimits limits) {
        this.local = local;
        this.batchBytes = limits.batchBytes();
        this.timeLimit = new TimeLimit(limits.executionTime().toNanos(), local::nowNanos);
        this.coldWrites = new ColdWrites(local, timeLimit);
    }

    /**
     * Whether a primary may evaluate. A new primary must first apply its whole log, or its evaluator would miss the
     * effects of the unapplied entries.
     */
    boolean mayEvaluate(Status status) {
        return evaluator != null || local.appliedIndex() == status.lastIndex().value();
    }

    /**
     * Returns whether {@link #evaluate} can find the write sessions without waiting for a slow disk. If not, the I/O
     * threads load the sessions, and the caller must give the writes back. This happens after an election, and after a
     * partition was idle.
     */
    boolean prepareSessions() {
        var current = evaluator;
        if (current == null) {
            return coldWrites.prepareSessions();
        }
        if (current.hasSessionsToLoad() && coldWrites.isDiskSlow()) {
            if (!coldWrites.prepareSessions()) {
                return false;
            }
            local.resources().stalls().watch(() -> {
                current.loadSessions();
                return null;
            });
        }
        return true;
    }

    /** Whether the entry of a {@link #split} is not applied yet, and this replica is still the primary. */
    final boolean isSplitting() {
        return isSplitting;
    }

    /** Whether keys are locked as of the newest entry. Only if the primary {@link #mayEvaluate}. */
    boolean holdsLocks() {
        return evaluator != null
                ? evaluator.holdsLocks()
                : !local.reads().lockedKeys().isEmpty();
    }

    /** While a split is due, the coordinator's Steps yield, because no lock may span a split. */
    final void setSplitDue(boolean isDue) {
        isSplitDue = isDue;
    }

    /** Whether the next batch may be evaluated before the earlier entries are committed. */
    boolean mayOverlap() {
        return evaluator != null && evaluator.mayOverlap();
    }

    /**
     * Whether {@link #evaluate} can return the entry of this batch now. If not, the proposer keeps the batch, and sends
     * it to the log again later.
     */
    boolean isReady(ReplicaLog.Propose batch, Status status) {
        return true;
    }

    /** Called when the log gives a batch back to the replica without an entry. */
    void onDeclined() {}

    /**
     * Evaluates as many of the writes as fit into one log entry, in order. The caller must append the entry to the log.
     */
    Proposal evaluate(List<Replica.Write> writes, int mostOperations, Status status) {
        long beginNanos = System.nanoTime();
        var current = evaluatorFor(status);
        current.rejectGrowth(
                local.id().equals(PartitionId.META)
                        ? Optional.empty()
                        : local.resources().disks().growthRejection(status.membership()));
        current.yieldLocks(isSplitDue || local.readsWaitAtLock);
        var batches = new ArrayList<Replica.Write>(writes.size());
        writes.stream().filter(write -> !park(write, current)).forEach(batches::add);
        if (batches.isEmpty() && !current.hasNews()) {
            return new Proposal(null, List.of(), List.of(), 0);
        }
        var requests = new ArrayList<Evaluator.Request>(batches.size());
        for (var write : batches) {
            var loading = coldWrites.stillLoading(write);
            requests.add(new Evaluator.Request(write.stamp(), write.operations(), write.tags(), loading));
        }
        var result = current.evaluateAtMicros(requests, local.nowMicros(), batchBytes, mostOperations);
        result.bugs().forEach(bug -> LOG.error("An operation on {} failed and was rejected", local.id(), bug));

        var evaluated = new ArrayList<Evaluated>();
        var operations = new ArrayList<byte[]>();
        for (var outcomes : result.responses()) {
            var write = batches.get(evaluated.size());
            var loading = requests.get(evaluated.size()).loading();
            evaluated.add(new Evaluated(write, write.sinceNanos(), outcomes));
            for (int i = 0; i < outcomes.size(); i++) {
                if (!WriteDelay.isSetAside(outcomes.get(i))) {
                    operations.add(write.operations().get(i));
                } else if (!Deferral.isDeferred(outcomes.get(i))) {
                    noteLockWait(write);
                }
            }
            coldWrites.loadDeferred(write, outcomes, loading);
        }
        recall(result.recalled(), current);
        if (result.isStarved()) {
            batches.remove(evaluated.size()).reject(ErrorReason.OVERLOADED, WorkMemory.Exhausted.MESSAGE);
        }
        var rest = List.copyOf(batches.subList(evaluated.size(), batches.size()));
        result.deliveries()
                .forEach((lane, outcome) ->
                        evaluated.add(new Evaluated(polls.remove(lane).write(), local.nowNanos(), List.of(outcome))));
        polls.keySet().removeIf(lane -> !current.hasLane(lane));
        local.load().evaluated(operations, beginNanos, System.nanoTime());
        return new Proposal(result.entry(), evaluated, rest, result.expiredKeys());
    }

    private void noteLockWait(Replica.Write write) {
        local.transactions.lockWaited(local.id().table());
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
                lane.tell(new Replica.Loaded(local.id(), connection.number()));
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
                : Operations.pollOf(write.operations().get(0)).orElse(null);
        if (poll != null) {
            current.poll(poll, local.nowMillis());
            polls.put(poll.getLane(), new Poll(new NodeId(poll.getNode()), write));
        }
        return poll != null;
    }

    /** Drops the blocked clients of a node that may have died. If the node is alive, it registers them again. */
    void forgetWaitersOf(NodeId node) {
        if (evaluator != null) {
            evaluator.forgetWaitersOf(node.value());
            endPolls(poll -> poll.node().equals(node));
        }
    }

    /**
     * Whether the primary has asked a lane with blocked clients for a sign of life, and has no response yet. If so,
     * {@link #checkAskedLanes} must be called after {@link #ASKED_LANES_INTERVAL}.
     */
    boolean hasAskedLane() {
        return evaluator != null && evaluator.hasAskedLane();
    }

    /**
     * Drops the lanes that have not responded in time to the request for a sign of life. If the blocked clients of
     * other lanes can be served now, it sends the replica a harmless write (the removal of at most one expired key), so
     * that an entry is evaluated for them.
     */
    void checkAskedLanes() {
        if (evaluator == null) {
            return;
        }
        evaluator.countSilence(ASKED_LANES_INTERVAL.toMillis());
        if (evaluator.hasNews()) {
            proposeEmptyEntry();
        }
    }

    /** Sends the replica a harmless write, so that an entry is evaluated. */
    final void proposeEmptyEntry() {
        long now = local.nowNanos();
        var removal = List.of(Operations.removeExpired(1));
        local.actor().tell(new Replica.Write(0, null, false, now, now + WAKE_UP_NANOS, response -> {}, 0, removal));
    }

    /** Releases the evaluator's resources. Called when the {@link ReplicaLog} actor has stopped. */
    void close() {
        if (evaluator != null) {
            evaluator.close();
        }
    }

    /** Called at each checkpoint. Frees the memory of the write sessions if none was used since the last call. */
    void evictIdleSessions() {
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
                poll.write().reject(ErrorReason.NO_PRIMARY, "the primary has forgotten the waiters");
            }
            return ends;
        });
    }

    /**
     * Returns the entry for a split, which the caller must append to the log. It is a barrier: nothing is evaluated
     * until it is applied, so the store alone says which slots the partition owns.
     */
    byte[] split(Split split, Status status) {
        byte[] entry = evaluatorFor(status).split(split);
        discardEvaluator();
        isSplitting = true;
        return entry;
    }

    private Evaluator evaluatorFor(Status status) {
        if (evaluator == null) {
            ReplicaStore store = local.store();
            evaluator = new Evaluator(store.rows(), store.applyState(), settingsFor(status));
        }
        term = status.term();
        return evaluator;
    }

    final EvaluatorSettings settingsFor(Status status) {
        return new EvaluatorSettings(
                status.primary().orElseThrow().value(),
                status.term().recoveryEpoch(),
                local.id().equals(PartitionId.META),
                timeLimit,
                SessionTable.Limits.DEFAULT,
                local.resources().heap(),
                local.resources().writeMemory(),
                local.resources().removals(),
                coldWrites,
                local::subscribersOf,
                local::announcesExpired);
    }

    /** Decodes the data entry that the store applies next: see {@link Evaluator#decode}. */
    final DecodedEntry decode(byte[] entry) {
        return evaluator != null ? evaluator.decode(entry) : DecodedEntry.decode(entry);
    }

    /** Called when the store has applied a data entry. */
    void applied(Term entryTerm) {
        if (evaluator != null && entryTerm.equals(term)) {
            evaluator.applied();
        }
    }

    /** Drops the pending effects of a primary that has stepped down: the next primary may overwrite its entries. */
    void onStatus(Status status) {
        if (status.role() != Status.Role.PRIMARY || !status.term().equals(term)) {
            discardEvaluator();
        }
        if (isSplitting && (status.role() != Status.Role.PRIMARY || mayEvaluate(status))) {
            isSplitting = false;
        }
    }
}
