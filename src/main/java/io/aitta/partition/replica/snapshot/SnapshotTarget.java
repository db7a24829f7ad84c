package io.aitta.partition.replica.snapshot;

import io.aitta.common.PartitionId;
import io.aitta.raft.BinlogEvent;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorRef;
import org.jspecify.annotations.Nullable;

/** The replica for which a {@link SnapshotFetcher} works. Called on the fetcher's thread; no method may block. */
public interface SnapshotTarget {
    PartitionId id();

    ReplicaStore store();

    /** @param progress null when the fetcher has stopped */
    void report(@Nullable SnapshotProgress progress);

    /**
     * Persists some of the entries that are sent along with the snapshot. Sends {@link SnapshotFetcher.Next} to the
     * fetcher when they are durable.
     */
    void keepHistory(ActorRef<SnapshotFetcher.Command> fetcher, BinlogEvent.HistoryFetched part);

    /** @param snapshot must be installed or discarded; empty if the fetch has failed */
    void fetched(ActorRef<SnapshotFetcher.Command> fetcher, Optional<SnapshotFetcher.Snapshot> snapshot);
}
