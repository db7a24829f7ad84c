package io.aitta.partition.replica;

import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.EvaluatorSettings;
import io.aitta.kv.SessionTable;
import io.aitta.kv.coordinator.Reconnaissance;
import io.aitta.kv.space.TimeLimit;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.snapshot.SnapshotFetcher;
import io.aitta.partition.replica.snapshot.SnapshotTarget;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.raft.RaftNode;
import io.aitta.raft.SafetyRules;
import io.aitta.raft.Status;
import io.aitta.storage.journal.BinlogState;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * Builds the {@link ReplicaLog} actors of a node, and gives each of their parts the services that it needs.
 *
 * @param router how a table's coordinator reaches the table's partitions
 */
public record LogWiring(ReplicaWiring node, PartitionAccess router, PublicationHandler publications)
        implements Replica.LogFactory {
    @Override
    public Behavior<ReplicaLog.Command> create(LocalReplica local, InFlightWrites inFlight) {
        return create(local, inFlight, this::proposer);
    }

    /** @param proposers the simulator passes proposers with planted bugs or virtual threads */
    Behavior<ReplicaLog.Command> create(
            LocalReplica local, InFlightWrites inFlight, Function<ProposerContext, Proposer> proposers) {
        var resources = node.resources();
        return Behaviors.setup(actor -> Behaviors.withTimers(timers -> {
            var proposer = proposers.apply(proposerContext(local, actor.getSelf(), timers));
            var log = new LogContext(actor, timers, local, inFlight, proposer);
            return new ReplicaLog(
                    log,
                    resources.corruption(),
                    node.storage().binlogs(),
                    () -> resources.sharedFlush().request(node.storage().store(), actor.getSystem()),
                    (state, history) -> startup(log, state, history));
        }));
    }

    private Proposer proposer(ProposerContext context) {
        return context.local.id().isCoordinator()
                ? turnProposer(context, AttemptThreads.SHARED, Reconnaissance.TRIES)
                : new PartitionProposer(context, node.splits(), node.resources().disks());
    }

    TurnProposer turnProposer(ProposerContext context, AttemptThreads threads, int tries) {
        var resources = node.resources();
        var transport = new TurnTransport(context.local, router, resources.replicas(), resources.coldReads(), threads);
        return new TurnProposer(
                context, transport, node.placements(), resources.stalls().stuck(), tries);
    }

    private ProposerContext proposerContext(
            LocalReplica local, ActorRef<ReplicaLog.Command> log, TimerScheduler<ReplicaLog.Command> timers) {
        var resources = node.resources();
        var limits = node.tuning().limits();
        var watch = resources.stalls().stuck().requestsOf(local.id());
        var timeLimit = new TimeLimit(limits.executionNanos(), local::nowNanos, watch);
        var coldWrites = new ColdWrites(local, resources.coldReads(), timeLimit);
        Function<Status, EvaluatorSettings> settings = status -> new EvaluatorSettings(
                resources.commands(),
                status.primary().orElseThrow().value(),
                status.term().recoveryEpoch(),
                local.id().equals(PartitionId.META),
                timeLimit,
                SessionTable.Limits.DEFAULT,
                resources.heap(),
                resources.writeMemory(),
                resources.removals(),
                coldWrites,
                message -> publications.subscribersOf(local.id().table(), message),
                local::announcesExpired);
        return new ProposerContext(local, limits, metrics().transactions(), coldWrites, settings, log, timers);
    }

    private LogStartup startup(LogContext log, BinlogState state, BinlogHistory history) {
        var resources = node.resources();
        return new LogStartup(
                log,
                state,
                history,
                node.placements(),
                node.splits(),
                node.storage().store(),
                resources.corruption(),
                resources.participation()::isDiskRestored,
                () -> runningLog(log, state, history));
    }

    private RunningLog runningLog(LogContext log, BinlogState state, BinlogHistory history) {
        var resources = node.resources();
        var tuning = node.tuning();
        var health = node.peers().health();
        var splits = node.splits();
        var raft = new RaftNode(tuning.replication(), node.self(), state.durable(), tuning.jitter(), SafetyRules.RAFT);
        var snapshot = new IncomingSnapshot(log.actor(), log.local(), tuning.snapshots(), this::fetcher);
        var effects = new RaftEffects(
                log,
                state,
                snapshot,
                new CatchUpReader(log.actor(), log.local(), state, history, resources.catchUp())::read,
                publications,
                resources.counters(),
                metrics(),
                resources.replicas()::tellSlotsChanged,
                resources.participation()::reportRestoredDisk);
        var driver = new RaftDriver(
                log,
                history,
                raft,
                snapshot,
                effects,
                new StatusPublisher(log, raft, health, tuning.replication().leaseNanos()),
                new LockWatch(node.routes(), log.local()),
                node.peers().raft(),
                splits,
                resources.participation()::isFenced,
                resources.roleLog());
        return new RunningLog(
                log, state, raft, driver, resources.replicas(), splits, health, resources.pacer(), metrics());
    }

    private Behavior<SnapshotFetcher.Command> fetcher(NodeId source, SnapshotTarget target) {
        var resources = node.resources();
        return SnapshotFetcher.create(
                source,
                target,
                resources.clock(),
                resources.pacer(),
                resources.heap().pool(HeapShare.SNAPSHOTS),
                node.peers().snapshots(),
                node.tuning().snapshots(),
                metrics());
    }

    private ReplicaMetrics metrics() {
        return node.observers().metrics();
    }
}
