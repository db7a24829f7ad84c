package io.aitta.partition.replica.requests;

import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.GetOutcome;
import java.util.List;

/** The response to {@link Query.Keys} at a snapshot. */
public sealed interface PinnedReply extends BulkReply permits PinnedReply.Values, Rejection {
    /**
     * @param outcomes of the first gets
     * @param index the log index of the pinned state
     * @param timestampMillis the time in the log at that index, in Unix milliseconds
     * @param slots the slots that the partition owned then
     */
    record Values(List<GetOutcome> outcomes, long index, long timestampMillis, SlotRange slots)
            implements PinnedReply {}
}
