package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.partition.replica.ReplicaLog.AwaitWrites;
import io.aitta.partition.replica.ReplicaLog.Batch;
import io.aitta.partition.replica.ReplicaLog.Command;
import io.aitta.partition.replica.ReplicaLog.ConnectionLost;
import io.aitta.partition.replica.ReplicaLog.Decide;
import io.aitta.partition.replica.ReplicaLog.Inspect;
import io.aitta.partition.replica.ReplicaLog.Perform;
import io.aitta.partition.replica.ReplicaLog.Reachability;
import io.aitta.partition.replica.ReplicaLog.ReportEnd;
import io.aitta.partition.replica.ReplicaLog.SplitIfDue;
import io.aitta.partition.replica.flow.WritePacer;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.raft.Effect;
import io.aitta.raft.Effect.Reason;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.journal.History;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Turns the commands of a {@link ReplicaLog} that has started into inputs of {@link RaftNode}: batches of writes, admin
 * commands and checkpoints. Used only by the replica's actor.
 */
final class RunningLog {
    /**
     * The maximum number of runs, each of which is one log entry, by which a replica may lag behind the primary during
     * a load.
     */
    private static final int MAX_LOAD_LAG = 8;

    /**
     * The longest time for which a load waits for a lagging replica before its next run. So a replica that is connected
     * but makes no progress slows the load down, but does not stop it.
     */
    private static final long MAX_LOAD_WAIT_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final BinlogWriter writer;
    private final PartitionId id;
    private final LocalReplicas replicas;
    private final LocalSplits splits;
    private final ClusterHealth health;
    private final WritePacer pacer;
    private final ReplicaMetrics metrics;
    private final LocalReplica local;
    private final InFlightWrites inFlight;
    private final Proposer proposer;
    private final BinlogState state;
    private final RaftNode raft;
    private final RaftDriver driver;

    /** When this replica has last proposed a batch. */
    private long proposedNanos;

    RunningLog(
            LogContext log,
            RaftNode raft,
            RaftDriver driver,
            LocalReplicas replicas,
            LocalSplits splits,
            ClusterHealth health,
            WritePacer pacer,
            ReplicaMetrics metrics) {
        this.writer = log.writer();
        this.id = log.local().id();
        this.replicas = replicas;
        this.splits = splits;
        this.health = health;
        this.pacer = pacer;
        this.metrics = metrics;
        this.local = log.local();
        this.inFlight = log.inFlight();
        this.proposer = log.proposer();
        this.state = log.state();
        this.raft = raft;
        this.driver = driver;
    }

    RaftDriver driver() {
        return driver;
    }

    RaftNode raft() {
        return raft;
    }

    /** @param input tells {@link RaftNode} whether to bootstrap or join its group */
    void enterGroup(Input input) {
        splits.parentOf(id).ifPresent(from -> prepareElection(from.id()));
        driver.decide(input);
    }

    /**
     * Prepares the first election of a partition that was split off from {@code from}. A child replica that has missed
     * the split starts with an empty log. It may vote, but must never be elected without data, so Raft is told that the
     * group has committed an entry.
     */
    private void prepareElection(PartitionId from) {
        driver.inform(new Input.Committed(LogIndex.ZERO.next(), Term.ZERO));
        if (LocalSplits.isNewChild(local.store().applyState())) {
            var beside = replicas.get(from);
            driver.inform(new Input.Forked(beside != null && beside.isPrimary()));
        }
    }

    boolean isWriting() {
        return !writer.isAllDurable();
    }

    void run(Command command) {
        switch (command) {
            case Decide decide -> {
                if (decide.input() instanceof Input.StoreFlushed flushed) {
                    proposer.evictIdleSessions();
                    checkpoint(flushed);
                } else {
                    driver.decide(decide.input());
                }
            }
            case ConnectionLost lost -> proposer.forgetWaitersOf(lost.node());
            case SplitIfDue _ -> driver.splitIfDue();
            case Inspect inspect -> inspect.response().complete(report());
            case ReportEnd report -> {
                var ends = RunningReplicas.endsOf(
                        id, local.store().applyState(), state.durable().log());
                writer.afterWrites(() -> report.response().complete(ends));
            }
            case AwaitWrites await -> writer.afterWrites(() -> await.response().complete(null));
            case Perform perform -> perform(perform);
            case Reachability change -> onReachability(change.node());
        }
    }

    private void onReachability(NodeId node) {
        proposer.forgetWaitersOf(node);
        // Read the current health, because it may have changed again since the message was sent.
        Input input = health.isConnected(node, id) ? new Input.PeerReachable(node) : new Input.PeerUnreachable(node);
        driver.carryOut(raft.decide(input, local.nowNanos()), this::publishLaggingPeers);
    }

    /** Evaluates writes and appends their effects to the log, or gives them back unevaluated. */
    void propose(Batch batch) {
        var status = raft.status(local.nowNanos());
        var declined = raft.checkProposal()
                .or(() -> proposer.mayEvaluate(status)
                        ? Optional.empty()
                        : Optional.of(new Effect.Declined(Reason.WINDOW_FULL, "the log is not applied yet")))
                .or(() -> proposer.prepareSessions()
                        ? Optional.empty()
                        : Optional.of(new Effect.Declined(Reason.WINDOW_FULL, "the sessions are loading")))
                .or(() -> isLoadAhead(status)
                        ? Optional.of(new Effect.Declined(Reason.WINDOW_FULL, "a replica lags behind the load"))
                        : Optional.empty());
        if (declined.isPresent()) {
            proposer.onDeclined();
            batch.source().onDeclined(declined.get());
            return;
        }
        // Send this round's messages first, so that the responses to the previous entry do not wait for this
        // evaluation.
        Round.beforeSlowStep();
        var proposal = proposer.propose(batch, status).orElse(null);
        if (proposal == null) {
            return;
        }
        batch.source().onEvaluated(proposal.rest());
        inFlight.propose(proposal);
        if (proposal.entry() == null) {
            return;
        }
        metrics.expired(proposal.expiredKeys());
        pacer.proposed(proposal.entry().length, local.nowNanos());
        local.writeLimit().proposed(proposal.entry().length + History.ROW_OVERHEAD_BYTES, local.nowNanos());
        proposedNanos = local.nowNanos();
        driver.appendBatch(proposal.entry());
    }

    /** Whether a load must wait for its slowest working replica, which would otherwise end up needing a snapshot. */
    private boolean isLoadAhead(Status status) {
        return ApplyStates.isLoading(local.store().applyState())
                && local.generation.isHidden().getAsBoolean()
                && local.nowNanos() - proposedNanos < MAX_LOAD_WAIT_NANOS
                && status.membership().all().stream()
                        .anyMatch(peer -> raft.lagOf(peer).orElse(0) > MAX_LOAD_LAG && health.isConnected(peer, id));
    }

    private Optional<PartitionReport> report() {
        var status = raft.status(local.nowNanos());
        return raft.group()
                .map(group -> PartitionReport.of(
                        id, local.node(), status, group, local.slowedFor().orElse(null)));
    }

    private void perform(Perform perform) {
        var adminCommand = perform.adminCommand();
        var status = raft.status(local.nowNanos());
        boolean isForSurvivor = adminCommand instanceof ReplicaCommand.Recover;
        if (!isForSurvivor
                && (status.role() != Status.Role.PRIMARY || !status.term().equals(adminCommand.term()))) {
            perform.response()
                    .complete(Optional.of(new Declined(
                            adminCommand,
                            local.node() + " is not primary in term " + adminCommand.term() + " but " + status.role()
                                    + " in term " + status.term())));
            return;
        }
        if (adminCommand instanceof ReplicaCommand.Transfer transfer && health.isStopping(transfer.target())) {
            // The orchestrator may have chosen the target before it learned that the target's node is stopping.
            perform.response().complete(Optional.of(new Declined(adminCommand, transfer.target() + " is stopping")));
            return;
        }
        if (adminCommand instanceof ReplicaCommand.SlowDown slowDown) {
            local.throttle.startOrExtend(slowDown.learner(), status, local.nowNanos());
            perform.response().complete(Optional.empty());
            return;
        }
        var ready = raft.decide(inputOf(adminCommand), local.nowNanos());
        // Here a Declined effect refers to the admin command, not to a write batch, so handle it separately.
        var declined = ready.effects().stream()
                .filter(Effect.Declined.class::isInstance)
                .map(Effect.Declined.class::cast)
                .findFirst();
        declined.ifPresent(ready.effects()::remove);
        driver.carryOut(
                ready,
                () -> perform.response().complete(declined.map(why -> new Declined(adminCommand, why.message()))));
    }

    private static Input inputOf(ReplicaCommand adminCommand) {
        if (adminCommand instanceof ReplicaCommand.AddLearner add) {
            return new Input.ChangeMembership(new Input.Change.AddLearner(add.learner()));
        }
        if (adminCommand instanceof ReplicaCommand.Promote promote) {
            return new Input.ChangeMembership(new Input.Change.Promote(promote.learner()));
        }
        if (adminCommand instanceof ReplicaCommand.Remove remove) {
            return new Input.ChangeMembership(new Input.Change.Remove(remove.member()));
        }
        if (adminCommand instanceof ReplicaCommand.Transfer transfer) {
            return new Input.TransferPrimary(Optional.of(transfer.target()));
        }
        if (adminCommand instanceof ReplicaCommand.Recover recover) {
            return new Input.Recover(recover.term());
        }
        throw Invariant.unknownKind(adminCommand);
    }

    /** Takes a checkpoint, and trims the Raft log and the history as {@code BinlogRetention} has planned. */
    private void checkpoint(Input.StoreFlushed flushed) {
        var durable = state.durable();
        publishLaggingPeers();
        var ready = raft.decide(flushed, local.nowNanos());
        // The history must keep all entries of the Raft log. If Raft has taken no checkpoint, for example because the
        // flush predates a snapshot, its log was not trimmed, so trim only up to the log's base.
        var limit = ready.events().isEmpty()
                ? LogIndex.min(flushed.trimTo(), durable.log().base())
                : LogIndex.min(flushed.trimTo(), flushed.index());
        var trimmed = state.history().trim(limit, local.nowMillis());
        if (trimmed.isPresent() && ready.events().isEmpty()) {
            writer.append(List.of(trimmed.get()), () -> {});
        } else {
            trimmed.ifPresent(ready.events()::add);
            driver.carryOut(ready, () -> {});
        }
    }

    private void publishLaggingPeers() {
        var checkpoint = state.durable().checkpoint();
        var needed = raft.neededAfter();
        needed.entrySet()
                .removeIf(peer -> !checkpoint.isAfter(peer.getValue()) && health.isConnected(peer.getKey(), id));
        local.publishLaggingPeers(needed);
    }
}
