package io.aitta.partition.replica;

import java.util.function.LongSupplier;

/**
 * Per-replica limits.
 *
 * @param queuedWrites the maximum number of operations that wait to be written to the log
 * @param queuedReads the maximum number of reads that wait for the lease or a primary
 * @param batchOperations the maximum number of operations in one log entry
 * @param batchBytes the maximum bytes of operations in one log entry; a larger operation gets its own entry
 * @param executionNanos how long one command, transaction or script may run now
 */
public record ReplicaLimits(
        int queuedWrites, int queuedReads, int batchOperations, int batchBytes, LongSupplier executionNanos) {}
