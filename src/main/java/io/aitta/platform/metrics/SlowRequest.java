package io.aitta.platform.metrics;

import io.aitta.common.NodeId;
import org.jspecify.annotations.Nullable;

/**
 * A slow request, recorded on completion. It contains no value, and only a prefix of the key.
 *
 * @param wallMillis when the request completed, in Unix milliseconds
 * @param operation such as {@code set}
 * @param table empty if the request named none
 * @param partition negative unless the request targets one partition
 * @param key the start of the key, as printable text; that of the first key if there are several
 * @param outcome ok, or the reason of the error
 * @param stages the time spent in each stage of a write to one partition; null for other requests, or if unknown
 * @param executionNanos of a read or a write, as far as replicas have reported it
 * @param traceId empty if there is none
 * @param waitedFor describes the slow write that has held up this write; empty if there is none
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
        long executionNanos,
        String requestId,
        String traceId,
        Sender sender,
        String script,
        String waitedFor) {
    /**
     * Who has sent a request. Each part is empty if it is unknown.
     *
     * @param client its address and name
     * @param user the name of its token
     */
    public record Sender(String client, String user) {
        public static final Sender UNKNOWN = new Sender("", "");
    }

    /**
     * Whether both requests were in progress at one time, and have waited for the same write. False if this request has
     * run for long itself, because it is then a cause of its own.
     */
    boolean hasSameCauseAs(SlowRequest earlier) {
        return !waitedFor.isEmpty()
                && executionNanos < nanos / 10
                && waitedFor.equals(earlier.waitedFor)
                && table.equals(earlier.table)
                && partition == earlier.partition
                && wallMillis - nanos / 1_000_000 <= earlier.wallMillis;
    }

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
                .setTraceId(traceId)
                .setClient(sender.client)
                .setUser(sender.user)
                .setScript(script)
                .setWaitedFor(waitedFor);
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
        if (executionNanos > 0) {
            message.getStagesBuilder().setExecutionMillis(millis(executionNanos));
        }
        return message.build();
    }

    /** Converts nanoseconds to milliseconds, rounded to three decimals. */
    public static double millis(long nanos) {
        return Math.round(nanos / 1e3) / 1e3;
    }
}
