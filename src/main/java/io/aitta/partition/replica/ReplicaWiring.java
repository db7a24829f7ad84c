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
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.Adapter;

/**
 * Builds the replicas of a node, and gives each of their parts the services that it needs. {@link LogWiring}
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

    /** Starts a replica in an actor. */
    public Replica replica(PartitionId id, ReplicaActor actor, Replica.LogFactory logs) {
        var store = storage.store().replica(id);
        var ref = Adapter.<Replica.Command>toTyped(actor.context().self());
        var local = local(resources, self, id, ref, store, Generation.of(id, placements), cluster);
        var tasks = new ActorTasks(actor.context());
        return new Replica(
                actor,
                tasks,
                local,
                state -> requests(local, tasks, state),
                logs,
                resources.replicas(),
                peers.raft(),
                observers.metrics(),
                resources.counters(),
                observers.onPrimary());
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
                resources.corruptSinceNanos(),
                resources.confirmer(),
                cluster);
        return new LocalReplica(
                self,
                id,
                actor,
                store,
                resources.commands(),
                generation,
                progress,
                reads,
                resources.confirmer(),
                resources.logCache().newTail(),
                resources.elections().newTicket(id),
                resources.clock(),
                stalls,
                cluster,
                resources.replicas()::noteSnapshotActivity);
    }

    private WaitingRequests requests(LocalReplica local, ActorTasks timers, Supplier<ReplicaState> state) {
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
}
