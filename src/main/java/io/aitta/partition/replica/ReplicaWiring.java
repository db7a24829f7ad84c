package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.partition.replica.snapshot.SnapshotTransport;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.raft.Jitter;
import io.aitta.raft.RaftConfig;
import io.aitta.raft.Term;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.Store;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * Builds the {@link Replica} actors of a node, and gives each of their parts the services that it needs. {@link LogWiring}
 * does the same for their logs. The parts know neither record, which {@code LayersTest} enforces.
 */
public record ReplicaWiring(
        NodeId self,
        NodeResources resources,
        Placements placements,
        Supplier<ClusterFacts> cluster,
        Tuning tuning,
        Storage storage,
        Peers peers,
        Observers observers) {
    /** @param jitter random numbers for election delays */
    public record Tuning(RaftConfig replication, Jitter jitter, ReplicaLimits limits, SnapshotLimits snapshots) {}

    public record Storage(Store store, Binlogs binlogs, BulkReader bulkReads) {}

    /** The health of other nodes, and the transports to their replicas. */
    public record Peers(ClusterHealth health, ReplicaRefs refs, RaftTransport raft, SnapshotTransport snapshots) {}

    /** @param onPrimary called for every term in which a replica of this node became primary with a majority */
    public record Observers(BiConsumer<PartitionId, Term> onPrimary, ReplicaMetrics metrics) {}

    public LocalSplits splits() {
        return new LocalSplits(self, placements, storage.store(), resources.replicas(), peers.health());
    }

    public ReplicaRoutes routes() {
        return new ReplicaRoutes(self, placements, peers.health(), peers.refs());
    }

    /** Nothing is created before the returned behavior starts. */
    public Behavior<Replica.Command> replica(
            PartitionId id, Consumer<ActorRef<Replica.Command>> passivate, Replica.LogFactory logs) {
        Behavior<Replica.Command> replica = Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            var store = storage.store().replica(id);
            var local = local(resources, self, id, context.getSelf(), store, Generation.of(id, placements), cluster);
            return new Replica(
                    context,
                    timers,
                    local,
                    state -> requests(local, timers, state),
                    passivate,
                    (same, inFlight) -> watched(id, logs.create(local, inFlight)),
                    resources.replicas(),
                    peers.raft(),
                    observers.metrics(),
                    resources.counters(),
                    observers.onPrimary());
        }));
        return watched(id, replica);
    }

    static LocalReplica local(
            NodeResources resources,
            NodeId self,
            PartitionId id,
            ActorRef<Replica.Command> actor,
            ReplicaStore store,
            Generation generation,
            Supplier<ClusterFacts> cluster) {
        var stalls = resources.stalls();
        var progress = new ReplicaProgress(id, store, stalls, resources.replicas().changes);
        var reads = new ReadGate(
                self,
                id,
                store,
                resources.commands(),
                progress,
                generation,
                resources.clock(),
                resources.coldReads(),
                stalls.stuck().requestsOf(id),
                resources.removals(),
                resources.counters().readsServed(),
                resources.corruptSinceNanos());
        return new LocalReplica(
                self,
                id,
                actor,
                store,
                resources.commands(),
                generation,
                progress,
                reads,
                resources.logCache().newTail(),
                resources.elections().newTicket(id),
                resources.clock(),
                stalls,
                cluster,
                resources.replicas()::noteSnapshotActivity);
    }

    private WaitingRequests requests(
            LocalReplica local, TimerScheduler<Replica.Command> timers, Supplier<ReplicaState> state) {
        var transactions = observers.metrics().transactions();
        var reads = new ReadQueue(
                local, tuning.limits(), peers.refs(), storage.bulkReads(), resources.coldReads(), transactions);
        var flow = new WaitingRequests.FlowControl(
                tuning.limits(),
                tuning.replication(),
                resources.queueMemory(),
                resources.pacer(),
                resources.roundTrips(),
                resources.disks(),
                resources.stalls(),
                resources.participation());
        return new WaitingRequests(local, timers, state, reads, routes(), peers.health(), resources.clock(), flow);
    }

    private <T> Behavior<T> watched(PartitionId id, Behavior<T> actor) {
        return WatchedActor.of(id, resources.stalls().stuck(), tuning.limits().executionNanos(), actor);
    }
}
