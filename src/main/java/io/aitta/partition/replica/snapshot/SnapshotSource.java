package io.aitta.partition.replica.snapshot;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.raft.Entry;
import io.aitta.storage.journal.History;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.List;
import java.util.concurrent.CompletionStage;

/** A replica of this node, as far as {@link SnapshotServer} needs it. Thread-safe. */
public interface SnapshotSource {
    PartitionId id();

    ReplicaStore store();

    boolean isPrimary();

    /**
     * Reads the next entries to send along with a snapshot, so that watches and incremental backups can continue on the
     * new replica. Does not block.
     *
     * @param after the index of the last entry that the receiver has received; 0 for the first call of a transfer
     * @param snapshotBytes the approximate size of the snapshot's rows
     * @return about {@link History#CHUNK_BYTES} of consecutive entries; empty if no more follow
     */
    CompletionStage<List<Entry>> historyOfSnapshot(long after, ApplyStateRecord snapshot, long snapshotBytes);

    /** The approximate size of all entries that {@link #historyOfSnapshot} returns for a transfer. */
    long historyBytesOfSnapshot(long index, long snapshotBytes);

    /** Called for each chunk that is sent. */
    void onSnapshotSent(NodeId receiver, OutgoingSnapshot snapshot);
}
