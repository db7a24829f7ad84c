package io.aitta.partition.replica;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.snapshot.SnapshotFetcher;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.partition.replica.snapshot.SnapshotProgress;
import io.aitta.partition.replica.snapshot.SnapshotTarget;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.Optional;
import java.util.function.BiFunction;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the snapshot that this replica fetches when it lags too far behind. It has three states: idle, fetching from
 * one node, or complete and waiting for {@code RaftNode} to install or discard it. Used only by the {@link ReplicaLog}
 * actor.
 */
final class IncomingSnapshot {
    /** @param log the actor that has started the fetch. A log that is restarted must not get the fetcher's messages */
    record Target(LocalReplica local, ActorRef<ReplicaLog.Command> log) implements SnapshotTarget {
        @Override
        public PartitionId id() {
            return local.id();
        }

        @Override
        public ReplicaStore store() {
            return local.store();
        }

        @Override
        public void report(@Nullable SnapshotProgress progress) {
            local.gauges().setSnapshotProgress(progress);
        }

        @Override
        public void keepHistory(ActorRef<SnapshotFetcher.Command> fetcher, BinlogEvent.HistoryFetched part) {
            log.tell(new ReplicaLog.KeepHistory(fetcher, part));
        }

        @Override
        public void fetched(ActorRef<SnapshotFetcher.Command> fetcher, Optional<SnapshotFetcher.Snapshot> snapshot) {
            log.tell(new ReplicaLog.Fetched(fetcher, snapshot));
        }
    }

    private final ActorContext<ReplicaLog.Command> context;
    private final BiFunction<NodeId, SnapshotTarget, Behavior<SnapshotFetcher.Command>> fetchers;
    private final SnapshotLimits limits;
    private final LocalReplica local;
    private SnapshotFetcher.@Nullable Snapshot snapshot;
    private @Nullable ActorRef<SnapshotFetcher.Command> fetch;
    private Optional<NodeId> fetchingFrom = Optional.empty();

    IncomingSnapshot(
            ActorContext<ReplicaLog.Command> context,
            LocalReplica local,
            SnapshotLimits limits,
            BiFunction<NodeId, SnapshotTarget, Behavior<SnapshotFetcher.Command>> fetchers) {
        this.context = context;
        this.fetchers = fetchers;
        this.limits = limits;
        this.local = local;
    }

    /**
     * Starts fetching a snapshot from node {@code from}, and cancels a fetch from any other node. No fetch starts if a
     * snapshot is already being fetched from that node, if a complete snapshot waits to be installed, or if this node
     * has too many fetches or no free space. The primary repeats its offer, so a fetch can start later.
     */
    void fetch(NodeId from) {
        if (fetchingFrom.isPresent() && fetchingFrom.get().equals(from) || snapshot != null) {
            return;
        }
        cancel();
        if (!limits.isPaused(local.nowNanos()) && limits.beginFetch()) {
            fetchingFrom = Optional.of(from);
            fetch = context.spawnAnonymous(
                    fetchers.apply(from, new Target(local, context.getSelf())),
                    DispatcherSelector.fromConfig(Replica.BULK_DISPATCHER));
            // RaftNode is notified when the fetch stops, even if it fails.
            context.watchWith(fetch, new ReplicaLog.Fetched(fetch, Optional.empty()));
        }
    }

    /** Cancels the fetch, if there is one. */
    void cancel() {
        if (fetch != null) {
            context.stop(fetch);
            fetch = null;
            fetchingFrom = Optional.empty();
        }
    }

    /** Whether {@code fetcher} runs the current fetch; false if its fetch was canceled. */
    boolean isFetchedBy(ActorRef<SnapshotFetcher.Command> fetcher) {
        return fetcher.equals(fetch);
    }

    /** @return the input for {@code RaftNode}; empty if this fetch was canceled */
    Optional<Input> fetched(ReplicaLog.Fetched fetched) {
        if (!isFetchedBy(fetched.by())) {
            // If a newer fetch has taken over the staging area, this does nothing.
            fetched.snapshot().ifPresent(unwanted -> unwanted.staging().discard());
            return Optional.empty();
        }
        fetch = null;
        fetchingFrom = Optional.empty();
        if (fetched.snapshot().isEmpty()) {
            return Optional.of(new Input.SnapshotFailed());
        }
        snapshot = fetched.snapshot().get();
        var applyState = snapshot.applyState();
        return Optional.of(new Input.SnapshotReady(
                new LogIndex(applyState.getAppliedIndex()),
                new Term(applyState.getAppliedTerm()),
                BinlogCodec.decode(applyState.getMembership())));
    }

    /**
     * Replaces the replica's data with the snapshot. The new data is durable after the next flush of the store.
     *
     * @return the snapshot's index
     */
    LogIndex install() {
        var applyState = completeSnapshot().applyState();
        local.progress().beginApplying(applyState.getAppliedIndex());
        completeSnapshot().staging().install(applyState);
        snapshot = null;
        return new LogIndex(applyState.getAppliedIndex());
    }

    void discard() {
        completeSnapshot().staging().discard();
        snapshot = null;
    }

    private SnapshotFetcher.Snapshot completeSnapshot() {
        return requireNonNull(snapshot, "no snapshot waits to be installed");
    }
}
