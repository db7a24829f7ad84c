package io.aitta.partition.replica;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.snapshot.SnapshotFetcher;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.partition.replica.snapshot.SnapshotProgress;
import io.aitta.partition.replica.snapshot.SnapshotTarget;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.LogIndex;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.apache.pekko.actor.ActorContext;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the snapshot that this replica fetches when it lags too far behind. It has three states: idle, fetching from
 * one node, or complete and waiting for {@code RaftNode} to install or discard it. Used only by the replica's
 * actor.
 */
final class IncomingSnapshot {
    /** Passes the messages of one fetcher to the log. */
    private final class Target implements SnapshotTarget {
        private final Consumer<Optional<SnapshotFetcher.Snapshot>> whenEnded;

        Target(Consumer<Optional<SnapshotFetcher.Snapshot>> whenEnded) {
            this.whenEnded = whenEnded;
        }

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
            inbox.execute(() -> {
                if (fetcher.equals(fetch)) {
                    writer.append(List.of(part), () -> fetcher.tell(SnapshotFetcher.Next.INSTANCE));
                }
            });
        }

        @Override
        public void fetched(ActorRef<SnapshotFetcher.Command> fetcher, Optional<SnapshotFetcher.Snapshot> snapshot) {
            inbox.execute(() -> onEnded(fetcher, snapshot));
        }

        void onEnded(ActorRef<SnapshotFetcher.Command> fetcher, Optional<SnapshotFetcher.Snapshot> result) {
            if (fetcher.equals(fetch)) {
                fetch = null;
                fetchingFrom = Optional.empty();
                snapshot = result.orElse(null);
                whenEnded.accept(result);
            } else {
                // If a newer fetch has taken over the staging area, this does nothing.
                result.ifPresent(unwanted -> unwanted.staging().discard());
            }
        }
    }

    private final ActorContext context;
    private final LogInbox inbox;
    private final BinlogWriter writer;
    private final BiFunction<NodeId, SnapshotTarget, Behavior<SnapshotFetcher.Command>> fetchers;
    private final SnapshotLimits limits;
    private final LocalReplica local;
    private SnapshotFetcher.@Nullable Snapshot snapshot;
    private @Nullable ActorRef<SnapshotFetcher.Command> fetch;
    private Optional<NodeId> fetchingFrom = Optional.empty();

    IncomingSnapshot(
            ActorContext context,
            LogContext log,
            SnapshotLimits limits,
            BiFunction<NodeId, SnapshotTarget, Behavior<SnapshotFetcher.Command>> fetchers) {
        this.context = context;
        this.fetchers = fetchers;
        this.limits = limits;
        this.local = log.local();
        this.inbox = log.inbox();
        this.writer = log.writer();
    }

    /**
     * Starts fetching a snapshot from node {@code from}, and cancels a fetch from any other node. No fetch starts if a
     * snapshot is already being fetched from that node, if a complete snapshot waits to be installed, or if this node
     * has too many fetches or no free space. The primary repeats its offer, so a fetch can start later.
     *
     * @param whenEnded gets the snapshot, or nothing if the fetch has failed. Not called if the fetch is canceled
     */
    void fetch(NodeId from, Consumer<Optional<SnapshotFetcher.Snapshot>> whenEnded) {
        if (fetchingFrom.isPresent() && fetchingFrom.get().equals(from) || snapshot != null) {
            return;
        }
        cancel();
        if (!limits.isPaused(local.nowNanos()) && limits.beginFetch()) {
            fetchingFrom = Optional.of(from);
            var target = new Target(whenEnded);
            var fetcher = Adapter.spawnAnonymous(
                    context, fetchers.apply(from, target), DispatcherSelector.fromConfig(Replica.BULK_DISPATCHER));
            fetch = fetcher;
            // RaftNode is notified when the fetch stops, even if it fails.
            context.watchWith(
                    Adapter.toClassic(fetcher),
                    inbox.tasks.messageFor(() -> inbox.submit(() -> target.onEnded(fetcher, Optional.empty()))));
        }
    }

    /** Cancels the fetch, if there is one. */
    void cancel() {
        if (fetch != null) {
            Adapter.stop(context, fetch);
            fetch = null;
            fetchingFrom = Optional.empty();
        }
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
