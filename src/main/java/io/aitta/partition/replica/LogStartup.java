package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.Store;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Takes a {@link ReplicaLog} from its replayed binlog to a started {@link RaftNode}. If the binlog and the store
 * contradict each other, it reports corruption. Used only by the replica's actor.
 */
final class LogStartup {
    private static final Logger LOG = LoggerFactory.getLogger(LogStartup.class);

    private final ActorSystem<?> system;
    private final LogInbox inbox;
    private final PartitionId id;
    private final Placements placements;
    private final LocalSplits splits;
    private final Store store;
    private final Corruption corruption;
    private final BooleanSupplier isDiskRestored;
    private final Supplier<RunningLog> runningLogs;
    private final LocalReplica local;
    private final BinlogState state;
    private final BinlogHistory history;

    LogStartup(
            LogContext logContext,
            ActorSystem<?> system,
            BinlogHistory history,
            Placements placements,
            LocalSplits splits,
            Store store,
            Corruption corruption,
            BooleanSupplier isDiskRestored,
            Supplier<RunningLog> runningLogs) {
        this.system = system;
        this.inbox = logContext.inbox();
        this.id = logContext.local().id();
        this.placements = placements;
        this.splits = splits;
        this.store = store;
        this.corruption = corruption;
        this.isDiskRestored = isDiskRestored;
        this.runningLogs = runningLogs;
        this.local = logContext.local();
        this.state = logContext.state();
        this.history = history;
    }

    /** Runs a recovery step. An invariant violation here means that the data on disk is inconsistent. */
    static <T> T recovering(PartitionId id, Corruption corruption, Supplier<T> step) {
        try {
            return step.get();
        } catch (IllegalStateException contradiction) {
            corruption.report("the replica of " + id, contradiction.getMessage());
            throw contradiction;
        }
    }

    /**
     * Starts Raft, and then releases the inbox.
     *
     * @param onStarted called before the log runs anything
     */
    void begin(Consumer<RunningLog> onStarted) {
        loadEntries()
                .whenComplete((entries, failure) -> inbox.tasks.execute(() -> {
                    if (failure != null) {
                        throw new IllegalStateException("the binlog of " + id + " cannot continue", failure);
                    }
                    start(entries, onStarted);
                }));
    }

    /**
     * Reads entries that the store has not applied. The replay has put only the entries after the last checkpoint into
     * memory, so earlier entries are read from the journal.
     */
    private CompletionStage<List<Entry>> loadEntries() {
        local.replayed(state.history());
        if (local.appliedIndex() == 0) {
            local.store().bootstrap(placements.initialSlotsOf(id), placements.hasOrderedIndex(id));
        }
        var log = state.durable().log();
        var first = LogIndex.max(new LogIndex(local.appliedIndex()), log.base()).next();
        if (state.sequenceNumber() == 0 && splits.parentOf(id).isPresent()) {
            // The store has no write-ahead log. Flush it first: a child partition must not vote or acknowledge entries
            // while a crash could still undo its split.
            var blocking = system.dispatchers().lookup(DispatcherSelector.blocking());
            return CompletableFuture.runAsync(store::flush, blocking).thenApply(flushed -> List.of());
        }
        return log.isResident(first) || first.isAfter(log.lastIndex())
                ? CompletableFuture.completedFuture(List.of())
                : history.readAll(log, first);
    }

    private void start(List<Entry> entries, Consumer<RunningLog> onStarted) {
        var durable = state.durable();
        var applyState = local.store().applyState();
        var applied = new LogIndex(applyState.getAppliedIndex());
        if (state.sequenceNumber() == 0 && applied.isAfter(LogIndex.ZERO) && !LocalSplits.isNewChild(applyState)) {
            // The binlog is lost, and with it the replica's votes and newest entries. If Raft started, it would treat
            // the store as a newly installed snapshot, and would not notice the loss.
            String evidence = "its binlog is missing, but the store has applied it up to " + applied;
            corruption.report("the replica of " + id, evidence);
            throw new IllegalStateException("the replica of " + id + " cannot start: " + evidence);
        }
        durable.log().fill(entries);
        var running = runningLogs.get();
        onStarted.accept(running);
        var raft = running.raft();
        var driver = running.driver();
        var membership = BinlogCodec.decode(applyState.getMembership());
        var ready = recovering(
                id,
                corruption,
                () -> raft.start(local.nowNanos(), applied, new Term(applyState.getAppliedTerm()), membership));
        if (!ready.events().isEmpty() && state.sequenceNumber() > 0) {
            // The store has a snapshot that the binlog does not know. If flushing it has failed, and only this log was
            // restarted, the snapshot is not on disk yet.
            store.flush();
        }
        // This logger ignores pekko.loglevel, by which a node's warm-up silences its scratch replicas.
        boolean isLogged = system.classicSystem().log().isInfoEnabled();
        LOG.atLevel(isLogged ? Level.INFO : Level.DEBUG)
                .log(
                        "Replica {} begins in term {} with a log {}..{}, applied up to {}",
                        id,
                        durable.term(),
                        durable.log().base(),
                        durable.log().lastIndex(),
                        applied);
        local.changes().suspend();
        var enter = bootstrapOrJoin();
        driver.carryOut(ready, () -> {
            driver.openChanges();
            running.enterGroup(enter);
            inbox.release();
        });
    }

    private Input bootstrapOrJoin() {
        var initialVoters = placements
                .initialVotersOf(id, local.node())
                // On a restored disk, the child of a split joins instead of bootstrapping: it may have voted before,
                // and the restore may have erased that vote.
                .filter(voters ->
                        !isDiskRestored.getAsBoolean() || splits.parentOf(id).isEmpty());
        var term = placements.termOf(id);
        return initialVoters.isPresent()
                ? new Input.Bootstrap(initialVoters.get(), placements.initialTermOf(id))
                : new Input.Join(term);
    }
}
