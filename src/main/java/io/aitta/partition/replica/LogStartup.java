package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.ReplicaLog.Begin;
import io.aitta.partition.replica.ReplicaLog.Command;
import io.aitta.partition.replica.ReplicaLog.EnterGroup;
import io.aitta.partition.replica.ReplicaLog.ReadFailed;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.RaftNode;
import io.aitta.raft.SafetyRules;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.BinlogState;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/**
 * Takes a {@link ReplicaLog} from its replayed binlog to a started {@link RaftNode}. If the binlog and the store
 * contradict each other, it reports corruption. Used only by that actor.
 */
final class LogStartup {
    /** @param firstAction brings the binlog into line with the store */
    record Started(RunningLog log, LogAction firstAction) {}

    private final LogContext logContext;
    private final ActorContext<Command> context;
    private final PartitionId id;
    private final ReplicaContext replicaContext;
    private final LocalReplica local;
    private final BinlogState state;
    private final BinlogHistory history;

    LogStartup(LogContext logContext, BinlogState state, BinlogHistory history) {
        this.logContext = logContext;
        this.context = logContext.actor();
        this.id = logContext.local().id();
        this.replicaContext = logContext.node();
        this.local = logContext.local();
        this.state = state;
        this.history = history;
    }

    /** Runs a recovery step. An invariant violation here means that the data on disk is inconsistent. */
    static <T> T recovering(LocalReplica local, Supplier<T> step) {
        try {
            return step.get();
        } catch (IllegalStateException contradiction) {
            local.resources().corruption().report("the replica of " + local.id(), contradiction.getMessage());
            throw contradiction;
        }
    }

    /**
     * Reads entries that the store has not applied. The replay has put only the entries after the last checkpoint into
     * memory, so earlier entries are read from the journal. The actor then gets {@link Begin} or {@link ReadFailed}.
     */
    void loadEntries() {
        local.replayed(state.history());
        if (local.appliedIndex() == 0) {
            var placements = replicaContext.placements();
            local.store().bootstrap(placements.initialSlotsOf(id), placements.hasOrderedIndex(id));
        }
        var log = state.durable().log();
        var first = LogIndex.max(new LogIndex(local.appliedIndex()), log.base()).next();
        if (state.sequenceNumber() == 0 && replicaContext.splits().parentOf(id).isPresent()) {
            // The store has no write-ahead log. Flush it first: a child partition must not vote or acknowledge entries
            // while a crash could still undo its split.
            var blocking = context.getSystem().dispatchers().lookup(DispatcherSelector.blocking());
            context.pipeToSelf(
                    CompletableFuture.runAsync(replicaContext.store()::flush, blocking),
                    (done, failure) -> failure == null
                            ? new Begin(List.of())
                            : new ReadFailed(replicaContext.self(), first, failure));
        } else if (log.isResident(first) || first.isAfter(log.lastIndex())) {
            context.getSelf().tell(new Begin(List.of()));
        } else {
            context.pipeToSelf(
                    history.readAll(log, first),
                    (entries, failure) -> failure == null
                            ? new Begin(entries)
                            : new ReadFailed(replicaContext.self(), first, failure));
        }
    }

    /** Starts Raft. The actor then gets {@link EnterGroup}. */
    Started start(Begin begin) {
        var durable = state.durable();
        var applyState = local.store().applyState();
        var applied = new LogIndex(applyState.getAppliedIndex());
        if (state.sequenceNumber() == 0 && applied.isAfter(LogIndex.ZERO) && !LocalSplits.isNewChild(applyState)) {
            // Without its votes and its newest writes, the replica would mistake the store for a snapshot.
            String evidence = "its binlog is missing, but the store has applied it up to " + applied;
            local.resources().corruption().report("the replica of " + id, evidence);
            throw new IllegalStateException("the replica of " + id + " cannot start: " + evidence);
        }
        durable.log().fill(begin.entries());
        var raft = new RaftNode(
                replicaContext.tuning().replication(),
                replicaContext.self(),
                durable,
                replicaContext.tuning().jitter(),
                SafetyRules.RAFT);
        var driver = new RaftDriver(logContext, state, history, raft);
        var membership = BinlogCodec.decode(applyState.getMembership());
        var ready = recovering(
                local, () -> raft.start(local.nowNanos(), applied, new Term(applyState.getAppliedTerm()), membership));
        if (!ready.events().isEmpty() && state.sequenceNumber() > 0) {
            // The store has a snapshot that the binlog does not know. If flushing it has failed, and only this log was
            // restarted, the snapshot is not on disk yet.
            replicaContext.store().flush();
        }
        context.getSelf().tell(new EnterGroup(bootstrapOrJoin()));
        context.getLog()
                .info(
                        "Replica {} begins in term {} with a log {}..{}, applied up to {}",
                        id,
                        durable.term(),
                        durable.log().base(),
                        durable.log().lastIndex(),
                        applied);
        local.changes().suspend();
        return new Started(
                new RunningLog(logContext, state, raft, driver), driver.carryOut(ready, driver::openChanges));
    }

    private Input bootstrapOrJoin() {
        var initialVoters = replicaContext
                .placements()
                .initialVotersOf(id, replicaContext.self())
                // A restored disk may have forgotten a child together with its votes.
                .filter(voters -> !replicaContext.replicas().isDiskRestored()
                        || replicaContext.splits().parentOf(id).isEmpty());
        var term = replicaContext.placements().termOf(id);
        return initialVoters.isPresent()
                ? new Input.Bootstrap(
                        initialVoters.get(), replicaContext.placements().initialTermOf(id))
                : new Input.Join(term);
    }
}
