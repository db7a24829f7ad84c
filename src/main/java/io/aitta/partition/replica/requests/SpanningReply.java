package io.aitta.partition.replica.requests;

import io.aitta.proto.record.v1.Outcome;
import java.util.List;
import java.util.Map;

/** The response to {@link PartitionAccess#readAcross}. */
public sealed interface SpanningReply permits SpanningReply.Served, Rejection {
    /**
     * None of the reads was served. The caller must send the first read to its partition, or to the table's
     * coordinator.
     */
    SpanningReply DECLINED = new Served(List.of(), Map.of());

    /**
     * @param outcomes the outcomes of a prefix of the reads
     * @param indexes for each partition, a log index such that nothing that was read there is newer
     */
    record Served(List<Outcome> outcomes, Map<Integer, Long> indexes) implements SpanningReply {}
}
