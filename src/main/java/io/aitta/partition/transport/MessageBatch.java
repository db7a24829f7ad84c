package io.aitta.partition.transport;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.raft.Entry;
import io.aitta.raft.PeerMessage;
import io.aitta.storage.rocksdb.DiskSpace;
import java.util.List;

/**
 * The Raft messages that one node sends to another at one time, for any partitions. {@link PeerCodec} encodes it.
 *
 * @param clocks the sender's clocks
 * @param sentNanos the sender's monotonic clock, for {@link RoundTrips}
 * @param echoNanos the {@code sentNanos} of the last batch that the sender has received from the receiver, plus the time
 *     since that batch arrived; 0 if there is none
 * @param space the free space on the sender's disks
 */
public record MessageBatch(
        NodeId from,
        NodeId to,
        NodeClock.Reading clocks,
        long sentNanos,
        long echoNanos,
        DiskSpace space,
        List<Envelope> envelopes) {
    /** The maximum size of a message without entries. */
    static final int ENVELOPE_BYTES = 256;

    /** A message between two replicas of a partition. */
    public record Envelope(PartitionId partition, PeerMessage message) {
        /** The approximate size in bytes. */
        public long size() {
            return ENVELOPE_BYTES + (message instanceof PeerMessage.Append append ? Entry.sizeOf(append.entries()) : 0);
        }
    }

    long size() {
        long bytes = ENVELOPE_BYTES;
        for (var envelope : envelopes) {
            bytes += envelope.size();
        }
        return bytes;
    }

    /**
     * Whether the batch is too large for the replication connection, and takes the bulk connection. That happens only
     * if it has a single large log entry.
     */
    public boolean isBulk() {
        return size() > SizeLimits.MESSAGE + ENVELOPE_BYTES;
    }
}
