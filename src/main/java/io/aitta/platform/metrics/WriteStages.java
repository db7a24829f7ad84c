package io.aitta.platform.metrics;

import com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * The time that a write spent in each stage at its primary. The stages follow one another.
 *
 * @param queueNanos waiting for a log entry, which includes the execution of the other writes in that entry
 * @param executionNanos running its command, transaction or script; 0 if that was too short to report, or not measured
 * @param journalNanos being synced to the primary's disk
 * @param replicationNanos waiting until a majority had the write
 * @param applyNanos being applied to the primary's store
 * @param slowNeighbor another write that has recently held up the partition; null if there is none
 */
public record WriteStages(
        long queueNanos,
        long executionNanos,
        long journalNanos,
        long replicationNanos,
        long applyNanos,
        @Nullable SlowWrite slowNeighbor) {
    /**
     * A write whose execution took long.
     *
     * @param operation such as {@code redis_sunionstore}, or {@code script} and the first digits of the SHA-1
     * @param key a prefix of its first key; empty if it has none
     * @param ageNanos the time from the end of its execution to the response that reports it
     */
    public record SlowWrite(String operation, ByteString key, long executionNanos, long ageNanos) {}

    public WriteStages(long queueNanos, long journalNanos, long replicationNanos, long applyNanos) {
        this(queueNanos, 0, journalNanos, replicationNanos, applyNanos, null);
    }

    /** From the stages of a log entry, returns those of one write in it, which has run for this long. */
    public WriteStages withExecution(long nanos) {
        // Both durations come from one measurement, so equal nanoseconds identify the write.
        boolean isItself = slowNeighbor != null && slowNeighbor.executionNanos == nanos;
        return new WriteStages(
                Math.max(0, queueNanos - nanos),
                nanos,
                journalNanos,
                replicationNanos,
                applyNanos,
                isItself ? null : slowNeighbor);
    }

    public long totalNanos() {
        return queueNanos + executionNanos + journalNanos + replicationNanos + applyNanos;
    }
}
