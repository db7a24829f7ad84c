package io.aitta.node;

import io.aitta.common.NodeId;
import io.aitta.health.HealthMonitor;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.partition.transport.PeerNetwork;
import io.aitta.raft.Jitter;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.storage.rocksdb.Store;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * Everything outside the program on which a {@link DataPlane} runs. A {@link Node} passes the machine's clock, threads, sockets
 * and files. The simulator passes virtual ones, and so runs the same wiring from a seed.
 *
 * @param system has the executors and the timers
 * @param replicas still empty; has the clock, the heap budget and the I/O threads, which the disk needs before any replica does
 * @param health gets its heartbeats from the network, and its members from Pekko Cluster or a model of it
 * @param entities Cluster Sharding or a model of it
 */
public record Environment(
        ActorSystem<Void> system,
        LocalReplicas replicas,
        Jitter random,
        PeerNetwork network,
        HealthMonitor health,
        ReplicaHost.Entities entities,
        Disk disk) {
    /** The open store and journal of a node, and the space that is left for them. Thread-safe. */
    public interface Disk {
        Store store();

        Binlogs binlogs();

        /** How long the journal has worked on its current group of writes; 0 if it is idle. Never blocks. */
        long journalBusyNanos();

        /** Decides how much of the disk the binlogs keep. */
        BinlogRetention retention();

        /** Whether incoming snapshots may use this many bytes. May block. */
        boolean hasSpaceForSnapshot(long bytes);

        /** @param listener gets the level of free space at least once a second; must not block */
        void onSpaceChecked(Consumer<DiskSpace> listener);
    }

    NodeId self() {
        return health.self();
    }
}
