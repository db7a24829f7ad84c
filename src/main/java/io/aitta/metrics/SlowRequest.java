package io.aitta.metrics;

/**
 * A slow request, recorded on completion. It contains no value, and only a prefix of the key.
 *
 * @param wallMillis when it completed, in Unix milliseconds
 * @param operation such as {@code set}
 * @param table empty if the request named none
 * @param partition negative unless the request targets one partition
 * @param key readable and short; empty unless the request targets one key
 * @param outcome ok, or the reason of the error
 * @param stages null unless known, for a write to one partition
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
        WriteStages stages,
        String requestId,
        String traceId) {}
