package io.aitta.partition.replica;

import io.aitta.kv.Evaluator;
import io.aitta.kv.EvaluatorSettings;
import io.aitta.kv.Operations;
import io.aitta.kv.space.WorkMemory;
import io.aitta.platform.metrics.TransactionMetrics;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What a {@link Proposer} needs from its replica and its log. Only {@link #execute} is thread-safe. */
final class ProposerContext {
    private static final Logger LOG = LoggerFactory.getLogger(Proposer.class);

    /** The timeout of {@link #proposeEmptyEntry}. If that write is rejected, any later entry does its work. */
    private static final long EMPTY_ENTRY_NANOS = Duration.ofSeconds(1).toNanos();

    final LocalReplica local;
    final ReplicaLimits limits;
    final TransactionMetrics transactions;
    final ColdWrites coldWrites;
    private final Function<Status, EvaluatorSettings> settings;
    private final LogInbox inbox;

    ProposerContext(
            LocalReplica local,
            ReplicaLimits limits,
            TransactionMetrics transactions,
            ColdWrites coldWrites,
            Function<Status, EvaluatorSettings> settings,
            LogInbox inbox) {
        this.local = local;
        this.limits = limits;
        this.transactions = transactions;
        this.coldWrites = coldWrites;
        this.settings = settings;
        this.inbox = inbox;
    }

    EvaluatorSettings settingsFor(Status status) {
        return settings.apply(status);
    }

    boolean hasAppliedWholeLog(Status status) {
        return local.appliedIndex() == status.lastIndex().value();
    }

    /** Pairs writes with their outcomes. A write that could not get its memory is rejected. */
    Proposer.Proposal proposalOf(List<Replica.Write> writes, Evaluator.Result result) {
        result.bugs().forEach(bug -> LOG.error("An operation on {} failed and was rejected", local.id(), bug));
        var evaluated = new ArrayList<Proposer.Evaluated>();
        for (var outcomes : result.responses()) {
            var write = writes.get(evaluated.size());
            evaluated.add(new Proposer.Evaluated(write, write.sinceNanos(), outcomes));
        }
        int next = evaluated.size();
        if (result.isStarved()) {
            writes.get(next++).reject(ErrorReason.OVERLOADED, WorkMemory.Exhausted.MESSAGE);
        }
        return new Proposer.Proposal(
                result.entry(),
                evaluated,
                List.copyOf(writes.subList(next, writes.size())),
                result.expiredKeys(),
                result.timed());
    }

    /** Sends the replica a harmless write, the removal of at most one expired key, so that an entry is evaluated. */
    void proposeEmptyEntry() {
        local.actor().tell(emptyWrite(local.nowNanos()));
    }

    /** A write that causes a log entry, and changes nothing that a client could see. */
    static Replica.Write emptyWrite(long now) {
        var removal = List.of(Operations.removeExpired(1));
        return new Replica.Write(0, null, false, now, now + EMPTY_ENTRY_NANOS, response -> {}, 0, removal);
    }

    /** Sends a batch that the proposer has kept to the log again. */
    void proposeAgain(ReplicaLog.Batch batch) {
        inbox.execute(() -> batch.source().onReady(batch));
    }

    /** Runs an action in the actor, unless the log is closed. */
    void execute(Runnable action) {
        inbox.execute(action);
    }

    /** Runs an action in the actor after a delay, unless an action of the same timer is scheduled already. */
    void schedule(Enum<?> timer, Duration delay, Runnable action) {
        if (!inbox.tasks.isScheduled(timer)) {
            inbox.schedule(timer, delay, action);
        }
    }
}
