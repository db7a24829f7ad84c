package io.aitta.partition.replica.reads;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;

/** Names the snapshot of an open scan, and the node that holds it. Clients get its text in their cursors. */
public record SnapshotId(NodeId node, long number) {
    /** Node ids cannot contain this character. */
    private static final char SEPARATOR = '/';

    public static Optional<SnapshotId> parse(String text) {
        int separator = text.indexOf(SEPARATOR);
        try {
            return Optional.of(new SnapshotId(
                    new NodeId(text.substring(0, separator)), Long.parseLong(text.substring(separator + 1))));
        } catch (RuntimeException noId) {
            return Optional.empty();
        }
    }

    /** The response to a query whose snapshot is closed or cannot be reached. */
    public static Rejection expired(PartitionId partition, String snapshot) {
        return new Rejection(
                ErrorReason.SCAN_EXPIRED,
                "the snapshot for this scan of " + partition + " (" + snapshot
                        + ") is gone: it was not used for a while, or its node was lost; begin the scan again,"
                        + " or allow it to continue with newer data (relaxed)");
    }

    @Override
    public String toString() {
        return node.value() + SEPARATOR + number;
    }
}
