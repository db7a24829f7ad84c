package io.aitta.metrics;

import io.aitta.common.NodeId;
import org.jspecify.annotations.Nullable;

/**
 * A slow request, recorded on completion. It contains no value, and only a prefix of the key.
 *
 * @param wallMillis when the request completed, in Unix milliseconds
 * @param operation such as {@code set}
 * @param table empty if the request named none
 * @param partition negative unless the request targets one partition
 * @param key the start of the key, as printable text; empty unless the request targets one key
 * @param outcome ok, or the reason of the error
 * @param stages the time spent in each stage of a write to one partition; null for other requests, or if unknown
 * @param traceId empty if there is none
 */
public record SlowRequest(
        long wallMillis,
        String operation,
        String table,
        int partition,
        String key,
        long nanos,
        String outcome,
        @Nullable WriteStages stages,
        String requestId,
        String traceId) {
    /**
     * Converts this record to the API's message.
     *
     * @param node the node that received the request
     */
    public io.aitta.proto.v1.SlowRequest message(NodeId node) {
        var message = io.aitta.proto.v1.SlowRequest.newBuilder()
                .setWallTimeMillis(wallMillis)
                .setNode(node.value())
                .setOperation(operation)
                .setTable(table)
                .setKey(key)
                .setMillis(millis(nanos))
                .setOutcome(outcome)
                .setRequestId(requestId)
                .setTraceId(traceId);
        if (partition >= 0) {
            message.setPartition(partition);
        }
        if (stages != null) {
            message.getStagesBuilder()
                    .setQueueMillis(millis(stages.queueNanos()))
                    .setJournalMillis(millis(stages.journalNanos()))
                    .setReplicationMillis(millis(stages.replicationNanos()))
                    .setApplyMillis(millis(stages.applyNanos()));
        }
        return message.build();
    }

    /** Converts nanoseconds to milliseconds, rounded to three decimals. */
    public static double millis(long nanos) {
        return Math.round(nanos / 1e3) / 1e3;
    }
}
