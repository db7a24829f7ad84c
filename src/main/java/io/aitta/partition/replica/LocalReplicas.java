package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.raft.Status;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The registry of this node's replicas: which run, which are starting or leaving, and whether any has changed. Thread-safe. */
public final class LocalReplicas {
    /**
     * The replicas that should run on this node and do not run yet.
     *
     * @param any whether a replica that may start does not run yet. Cluster Sharding starts none before the node has
     *     joined
     * @param queuedReplays the number of replicas that are not started yet, because others are replaying their binlogs
     */
    public record PendingStarts(boolean any, int queuedReplays) {}

    private final Map<PartitionId, LocalReplica> replicas = new ConcurrentHashMap<>();
    private final Set<PartitionId> leaving = ConcurrentHashMap.newKeySet();
    private final Set<PartitionId> unsure = ConcurrentHashMap.newKeySet();
    private final List<Consumer<NodeId>> lostListeners = new CopyOnWriteArrayList<>();
    private final List<Consumer<PartitionId>> removedListeners = new CopyOnWriteArrayList<>();
    private final List<Runnable> slotsListeners = new CopyOnWriteArrayList<>();

    private final PinnedStates pinned = new PinnedStates(PinnedStates.PER_PARTITION, PinnedStates.PER_NODE);

    private final AtomicBoolean hasSentSnapshot = new AtomicBoolean();

    /** See {@link #changes()}. */
    final LongAdder changes = new LongAdder();

    private volatile PendingStarts pendingStarts = new PendingStarts(false, 0);

    /** Null if the partition has no replica here. */
    public @Nullable LocalReplica get(PartitionId id) {
        return replicas.get(id);
    }

    public Collection<LocalReplica> all() {
        return replicas.values();
    }

    /**
     * Partitions whose replica here is being stopped and removed. A new replica cannot start until that is done.
     * Maintained by {@code ReplicaHost}.
     */
    public Set<PartitionId> leaving() {
        return leaving;
    }

    /**
     * Partitions whose data was found on disk at startup while the node had no topology, for example because its
     * topology file was lost. The node cannot tell whether such a replica was moving to it or away from it, so the data
     * is not removed as belonging elsewhere. A partition leaves this set when the topology assigns it to this node
     * again, or when its data is removed. Maintained by {@code ReplicaHost}.
     */
    public Set<PartitionId> unsure() {
        return unsure;
    }

    public PinnedStates pinned() {
        return pinned;
    }

    void add(LocalReplica replica) {
        replicas.put(replica.id(), replica);
        changes.increment();
    }

    void remove(LocalReplica replica) {
        if (replicas.remove(replica.id(), replica)) {
            pinned.releaseAllOf(replica.id());
            removedListeners.forEach(listener -> listener.accept(replica.id()));
            replica.progress().notifyListeners();
        }
    }

    /**
     * A number that grows after any replica has been added or removed, has applied entries, or has changed its status.
     * Periodic tasks use it to avoid visiting thousands of idle replicas.
     */
    public long changes() {
        return changes.sum();
    }

    /** Whether some partition that normally tolerates the loss of this node currently needs its vote for a majority. */
    public boolean isIndispensable(NodeId self, ClusterHealth health) {
        return replicas.values().stream().anyMatch(replica -> needsVote(replica, self, health));
    }

    private static boolean needsVote(LocalReplica replica, NodeId self, ClusterHealth health) {
        return replica.status().stream()
                .map(Status::membership)
                .filter(group ->
                        group.isVoter(self) && group.majority() < group.voters().size())
                .anyMatch(group -> group.voters().stream()
                                .filter(node -> !node.equals(self)
                                        && health.isConnected(node, replica.id())
                                        && !health.isStopping(node))
                                .count()
                        == group.majority() - 1);
    }

    public PendingStarts pendingStarts() {
        return pendingStarts;
    }

    /** Called by {@code ReplicaHost}. */
    public void publish(PendingStarts starts) {
        pendingStarts = starts;
    }

    void noteSnapshotActivity() {
        hasSentSnapshot.set(true);
    }

    /**
     * Returns whether a replica has sent a chunk of a snapshot since the last call, and resets that flag. If not, the
     * caller need not visit thousands of idle replicas.
     */
    public boolean takeSnapshotActivity() {
        return hasSentSnapshot.getAndSet(false);
    }

    // ---- events -------------------------------------------------------------------------------------------------

    /**
     * Registers a listener that is called when a split or a snapshot has changed the slots of a replica. A child
     * partition that waits for those slots may then be able to start.
     */
    public void onSlotsChanged(Runnable listener) {
        slotsListeners.add(listener);
    }

    void tellSlotsChanged() {
        slotsListeners.forEach(Runnable::run);
    }

    /** Registers a listener that is called with the partition id whenever a replica on this node stops. */
    public void onRemoved(Consumer<PartitionId> listener) {
        removedListeners.add(listener);
    }

    /** Registers a listener that is called whenever another node becomes unreachable. */
    public void onLost(Consumer<NodeId> listener) {
        lostListeners.add(listener);
    }

    /**
     * Makes the primaries on this node forget the blocked clients of a node that may have died. Otherwise they could
     * pop elements that no client will receive.
     */
    public void tellConnectionLost(NodeId node) {
        for (var replica : replicas.values()) {
            if (replica.isPrimary()) {
                replica.actor().tell(new ReplicaLog.ConnectionLost(node));
            }
        }
    }

    void tellReachability(NodeId node, boolean reachable) {
        for (var replica : replicas.values()) {
            replica.actor().tell(new ReplicaLog.Reachability(node));
        }
        if (!reachable) {
            lostListeners.forEach(listener -> listener.accept(node));
        }
    }
}
