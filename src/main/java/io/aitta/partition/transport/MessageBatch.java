package io.aitta.partition.transport;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.platform.time.NodeClock;
import io.aitta.raft.Entry;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.ReadProbe;
import io.aitta.storage.rocksdb.DiskSpace;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The Raft messages that one node sends to another at one time, for any partitions. {@link PeerCodec} encodes it.
 *
 * @param clocks the sender's clocks
 * @param sentNanos the sender's monotonic clock, for {@link RoundTrips}
 * @param echoNanos the {@code sentNanos} of the last batch that the sender has received from the receiver, plus the time
 *     since that batch arrived; 0 if there is none
 * @param space the free space on the sender's disks
 * @param probe null unless the batch carries a probe, or the response to one, instead of envelopes
 */
public record MessageBatch(
        NodeId from,
        NodeId to,
        NodeClock.Reading clocks,
        long sentNanos,
        long echoNanos,
        DiskSpace space,
        List<Envelope> envelopes,
        @Nullable ReadProbe probe) {
    /** The maximum size of a message without entries. */
    static final int ENVELOPE_BYTES = 256;

    /** A batch without a probe. */
    public MessageBatch(
            NodeId from,
            NodeId to,
            NodeClock.Reading clocks,
            long sentNanos,
            long echoNanos,
            DiskSpace space,
            List<Envelope> envelopes) {
        this(from, to, clocks, sentNanos, echoNanos, space, envelopes, null);
    }

    /** A message between two replicas of a partition. */
    public record Envelope(PartitionId partition, PeerMessage message) {
        /** The approximate size in bytes. */
        public long size() {
            return ENVELOPE_BYTES + (message instanceof PeerMessage.Append append ? Entry.sizeOf(append.entries()) : 0);
        }
    }

    long size() {
        int probed = switch (probe) {
            case null -> 0;
            case ReadProbe.Request request -> request.partitions().size();
            case ReadProbe.Response response -> response.terms().size();
        };
        long bytes = ENVELOPE_BYTES * (1L + probed);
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
