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
import java.util.function.Function;
import org.apache.pekko.actor.ActorContext;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Adapter;

/**
 * Builds the logs of a node's replicas, and gives each of their parts the services that it needs.
 *
 * @param router how a table's coordinator reaches the table's partitions
 */
public record LogWiring(ReplicaWiring node, PartitionAccess router, PublicationHandler publications)
        implements Replica.LogFactory {
    @Override
    public ReplicaLog open(ReplicaActor actor, LocalReplica local, InFlightWrites inFlight) {
        return open(actor, local, inFlight, this::proposer);
    }

    /** @param proposers the simulator passes proposers with planted bugs or virtual threads */
    ReplicaLog open(
            ReplicaActor actor,
            LocalReplica local,
            InFlightWrites inFlight,
            Function<ProposerContext, Proposer> proposers) {
        var inbox = new LogInbox(new ActorTasks(actor.context()));
        var proposer = proposers.apply(proposerContext(local, inbox));
        var log = new EventSourcedLog(
                local.id(), inbox, proposer, node.resources().corruption(), state -> {
                    var writer = new BinlogWriter(
                            actor, inbox.tasks, local, state, node.storage().binlogs());
                    return startup(actor.context(), new LogContext(local, inFlight, proposer, inbox, state, writer));
                });
        actor.replay(log);
        return log;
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

    private ProposerContext proposerContext(LocalReplica local, LogInbox inbox) {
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
                local::eventOptions,
                more -> resources.replicas().pinned().rejection(local.id(), more));
        return new ProposerContext(local, limits, metrics().transactions(), coldWrites, settings, inbox);
    }

    private LogStartup startup(ActorContext actor, LogContext log) {
        var resources = node.resources();
        String persistenceId = ReplicaLog.persistenceId(node.self(), log.local().id());
        var history = BinlogHistory.of(
                log.state().history(), node.storage().binlogs(), persistenceId, resources.corruption());
        return new LogStartup(
                log,
                Adapter.toTyped(actor.system()),
                history,
                node.placements(),
                node.splits(),
                node.storage().store(),
                resources.corruption(),
                resources.participation()::isDiskRestored,
                () -> runningLog(actor, log, history));
    }

    private RunningLog runningLog(ActorContext actor, LogContext log, BinlogHistory history) {
        var resources = node.resources();
        var tuning = node.tuning();
        var health = node.peers().health();
        var splits = node.splits();
        var raft = new RaftNode(
                tuning.replication(), node.self(), log.state().durable(), tuning.jitter(), SafetyRules.RAFT);
        var snapshot = new IncomingSnapshot(actor, log, tuning.snapshots(), this::fetcher);
        var effects = new RaftEffects(
                log,
                snapshot,
                new CatchUpReader(log, history, resources.catchUp()),
                publications,
                resources.replicas().pinned(),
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
                resources.roleLog(),
                () -> resources.sharedFlush().request(node.storage().store(), Adapter.toTyped(actor.system())));
        return new RunningLog(log, raft, driver, resources.replicas(), splits, health, resources.pacer(), metrics());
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
