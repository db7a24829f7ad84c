package io.aitta.partition.replica.host;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.LocalReplicas.PendingStarts;
import io.aitta.partition.replica.LocalSplits;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaLog;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.rocksdb.Store;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.jspecify.annotations.Nullable;

/**
 * Starts and stops the replicas of this node as the topology demands. If a table was dropped or a replica was moved
 * away, the replica is stopped and its data is removed from the store and the binlog.
 *
 * <p>Only {@value #MAX_STARTING} replicas start at a time, so that {@code _meta} and the replicas that are already
 * running do not wait behind thousands of replays. {@code _meta} starts first. All nodes start the other replicas in
 * the same order, so after a restart of the cluster, the first partitions have primaries while the last are being
 * replayed. A request starts its replica immediately.
 *
 * <p>A removal that has started is always completed. The store records it before the first row is removed, so that it
 * continues after a crash. If the replica is assigned to this node again during the removal, it starts without data
 * afterwards. If it is assigned again before the removal has started, it continues with its data. This is safe, because
 * it has kept its votes and its log.
 *
 * <p>The topology on this node's disk ({@link Placements}) determines what to remove, because it knows every replica
 * that this node has ever started. If that file was lost, data of earlier processes is kept until the topology has
 * assigned the partition to this node again.
 */
public final class ReplicaHost extends AbstractBehavior<ReplicaHost.Command> {
    private static final Duration RETRY = Duration.ofSeconds(1);

    /**
     * The maximum number of replicas that start at a time: slightly more than the 50 recoveries that Pekko Persistence
     * runs concurrently.
     */
    private static final int MAX_STARTING = 64;

    private static final Duration START_INTERVAL = Duration.ofMillis(20);

    /** Runs the actors of this node's replicas, one for each partition. Thread-safe. */
    public interface Entities {
        /** Must be called once. Earlier messages wait for this call. */
        void start(ReplicaActors actors);

        /** Sends a message to the partition's actor, which is started if necessary. */
        void tell(PartitionId partition, Replica.Command message);
    }

    public sealed interface Command {}

    /** The list of replicas that this node should hold may have changed. */
    public enum Review implements Command {
        INSTANCE
    }

    /** Sent periodically while replicas wait to be started. */
    private enum StartMore implements Command {
        INSTANCE
    }

    private record Stopped(PartitionId id) implements Command {}

    private record Removed(PartitionId id, @Nullable Throwable failure) implements Command {}

    private record RemoveAgain(PartitionId id) implements Command {}

    private final NodeId node;
    private final LocalReplicas replicas;
    private final Placements placements;
    private final Store store;
    private final Binlogs binlogs;
    private final LocalSplits splits;
    private final StartPolicy policy;
    private final Entities entities;
    private final TimerScheduler<Command> timers;
    private final Executor blocking;
    /**
     * The partitions that may have data on this node: left by an earlier process, or from a replica that this process
     * has started. A partition stays in the set if its replica fails, because that data must be removed too when the
     * partition moves away.
     */
    private final Set<PartitionId> leftBehind = new HashSet<>();

    private final Set<PartitionId> unsure;

    /** The replicas that wait to be started. */
    private final TreeSet<PartitionId> queued = new TreeSet<>();

    /** The replicas that were told to start, and may not have replayed their binlogs yet. */
    private final Set<PartitionId> starting = new HashSet<>();

    /** Whether the last review has found a replica that may start and does not run yet. */
    private boolean awaitsStarts;

    /**
     * Whether the store has data, but the journal has no binlog of this node. The data of replicas that are being
     * removed does not count, because they need no binlog.
     */
    public static boolean lacksAllBinlogs(NodeId self, Store store, Binlogs binlogs) {
        return binlogs.persistenceIds().stream().noneMatch(id -> id.startsWith(ReplicaLog.persistenceIdPrefix(self)))
                && store.partitions().stream()
                        .map(id -> store.replica(id).applyState())
                        .anyMatch(applyState -> applyState.getAppliedIndex() > 0 && !applyState.getLeaving());
    }

    /** Removes all binlogs of a node whose replicas are not running. Blocks. */
    public static void dropAllBinlogs(NodeId self, Binlogs binlogs) {
        for (var id : binlogs.persistenceIds()) {
            if (id.startsWith(ReplicaLog.persistenceIdPrefix(self))) {
                binlogs.drop(id).toCompletableFuture().join();
            }
        }
    }

    ReplicaHost(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            NodeId node,
            LocalReplicas replicas,
            Placements placements,
            Store store,
            Binlogs binlogs,
            LocalSplits splits,
            StartPolicy policy,
            Entities entities,
            ReplicaActors actors) {
        super(context);
        this.node = node;
        this.replicas = replicas;
        this.placements = placements;
        this.store = store;
        this.binlogs = binlogs;
        this.splits = splits;
        this.policy = policy;
        this.entities = entities;
        this.timers = timers;
        this.unsure = replicas.unsure();
        this.blocking =
                context.getSystem().dispatchers().lookup(DispatcherSelector.fromConfig(Replica.BULK_DISPATCHER));
        findLeftBehind();
        var self = context.getSelf();
        // A replica that has failed is started again.
        replicas.onRemoved(id -> self.tell(Review.INSTANCE));
        replicas.onSlotsChanged(() -> self.tell(Review.INSTANCE));
        entities.start(actors);
        context.getSelf().tell(Review.INSTANCE);
    }

    private void findLeftBehind() {
        var prefix = ReplicaLog.persistenceIdPrefix(node);
        for (var persistenceId : binlogs.persistenceIds()) {
            if (persistenceId.startsWith(prefix)) {
                leftBehind.add(PartitionId.parse(persistenceId.substring(prefix.length())));
            }
        }
        var stored = new TreeSet<>(store.partitions());
        leftBehind.addAll(stored);
        if (!placements.isKnown(node)) {
            unsure.addAll(leftBehind);
        }
        for (var id : stored) {
            if (store.replica(id).applyState().getLeaving()
                    && replicas.leaving().add(id)) {
                remove(id);
            }
        }
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Review.class, review -> onReview())
                .onMessage(StartMore.class, more -> isShuttingDown() ? this : startQueued())
                .onMessage(Removed.class, this::onRemoved)
                .onMessage(RemoveAgain.class, again -> remove(again.id()))
                .onMessage(Stopped.class, this::onStopped)
                .build();
    }

    /**
     * Whether the node is shutting down. Its replicas are then being stopped, and waking them would delay the shutdown
     * of Cluster Sharding.
     */
    private boolean isShuttingDown() {
        return CoordinatedShutdown.get(getContext().getSystem())
                .getShutdownReason()
                .isPresent();
    }

    private Behavior<Command> onReview() {
        if (isShuttingDown()) {
            return this;
        }
        replicas.all().stream()
                .filter(LocalReplica::isPrimary)
                .filter(primary -> splits.due(primary.id(), primary.slots()).isPresent())
                .forEach(primary -> primary.actor().tell(ReplicaLog.SplitIfDue.INSTANCE));
        boolean missing = false;
        awaitsStarts = false;
        queued.clear();
        for (var id : placements.heldBy(node)) {
            unsure.remove(id);
            if (replicas.get(id) == null && !replicas.leaving().contains(id)) {
                missing = true;
                awaitsStarts |= policy.mayBegin(id);
                // The first WAKE may have been lost, or have come before the replica was allowed to start.
                if (starting.contains(id)) {
                    wake(id);
                } else {
                    queued.add(id);
                }
            }
        }
        startQueued();
        for (var id : present()) {
            if (mustBeRemoved(id) && replicas.leaving().add(id)) {
                retire(id);
            }
        }
        if (missing) {
            timers.startSingleTimer(Review.INSTANCE, RETRY);
        }
        return this;
    }

    private Behavior<Command> startQueued() {
        if (queued.remove(PartitionId.META)) {
            wake(PartitionId.META);
        }
        starting.removeIf(id -> !isStarting(id));
        while (starting.size() < MAX_STARTING && !queued.isEmpty()) {
            var id = queued.pollFirst();
            wake(id);
            if (isStarting(id)) {
                starting.add(id);
            }
        }
        replicas.publish(new PendingStarts(awaitsStarts, queued.size()));
        if (!queued.isEmpty()) {
            timers.startSingleTimer(StartMore.INSTANCE, START_INTERVAL);
        }
        return this;
    }

    private void wake(PartitionId id) {
        entities.tell(id, Replica.Signal.WAKE);
    }

    /** Whether a replica that was woken is replaying its binlog, or is about to. */
    private boolean isStarting(PartitionId id) {
        var replica = replicas.get(id);
        return replica == null ? policy.mayBegin(id) : replica.isStarting();
    }

    private Set<PartitionId> present() {
        replicas.all().forEach(replica -> leftBehind.add(replica.id()));
        // The store may also have children of splits whose replicas never start on this node.
        leftBehind.addAll(store.partitions());
        // Sorted, so that a simulation repeats in another JVM: Set.copyOf has a different order in each.
        return new TreeSet<>(leftBehind);
    }

    private boolean mustBeRemoved(PartitionId id) {
        return placements.isGone(id)
                || splits.isDuplicate(id)
                || placements.isElsewhere(node, id) && !unsure.contains(id);
    }

    private void retire(PartitionId id) {
        var replica = replicas.get(id);
        if (replica == null) {
            remove(id);
        } else {
            getContext().watchWith(replica.actor(), new Stopped(id));
            replica.actor().tell(Replica.Signal.RETIRE);
        }
    }

    private Behavior<Command> onStopped(Stopped stopped) {
        if (mustBeRemoved(stopped.id())) {
            return remove(stopped.id());
        }
        // The partition was assigned to this node again meanwhile, so the replica continues with its data.
        replicas.leaving().remove(stopped.id());
        return onReview();
    }

    private Behavior<Command> remove(PartitionId id) {
        getContext().pipeToSelf(removal(id), (done, failure) -> new Removed(id, failure));
        return this;
    }

    private CompletionStage<Void> removal(PartitionId id) {
        return CompletableFuture.runAsync(() -> markAsLeaving(id), blocking)
                .thenCompose(marked -> binlogs.drop(ReplicaLog.persistenceId(node, id)))
                .thenRunAsync(() -> store.drop(id), blocking);
    }

    /**
     * Marks the replica as leaving, even if the store has no data of it: a binlog that is half removed must not be
     * used.
     */
    private void markAsLeaving(PartitionId id) {
        store.replica(id).leave();
        store.flush();
    }

    private Behavior<Command> onRemoved(Removed removed) {
        var id = removed.id();
        if (removed.failure() != null) {
            getContext().getLog().warn("Removing the data of {} failed; trying again", id, removed.failure());
            timers.startSingleTimer(id, new RemoveAgain(id), RETRY);
            return this;
        }
        leftBehind.remove(id);
        unsure.remove(id);
        replicas.leaving().remove(id);
        getContext().getLog().info("Removed the data of {}, which this node no longer holds", id);
        return placements.isHeldBy(node, id) ? onReview() : this;
    }
}
