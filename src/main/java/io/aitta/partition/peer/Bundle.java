package io.aitta.partition.peer;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.core.replication.Entry;
import io.aitta.core.replication.PeerMessage;
import io.aitta.store.DiskRoom;
import java.util.List;

/**
 * A message between nodes; see {@link PeerCodec}.
 *
 * @param sentMillis the sender's own wall clock, in milliseconds since 1970
 * @param room the free space on the sender's disks
 */
public record Bundle(NodeId from, NodeId to, long sentMillis, DiskRoom room, List<Letter> letters) {
    /** The maximum size of a message without entries. */
    private static final int LETTER_BYTES = 256;

    /** A message between two replicas of a partition. */
    public record Letter(PartitionId partition, PeerMessage message) {
        /** The approximate size in bytes. */
        public long size() {
            long bytes = LETTER_BYTES;
            if (message instanceof PeerMessage.Append append) {
                for (Entry entry : append.entries()) {
                    bytes += entry.size();
                }
            }
            return bytes;
        }
    }

    long size() {
        return LETTER_BYTES + letters.stream().mapToLong(Letter::size).sum();
    }
}
