package io.aitta.metrics;

/**
 * The time that a write spent in each stage at its primary. The stages follow one another.
 *
 * @param queueNanos waiting for a log entry
 * @param journalNanos being synced to the primary's disk
 * @param replicationNanos waiting until a majority had the write
 * @param applyNanos being applied to the primary's store
 */
public record WriteStages(long queueNanos, long journalNanos, long replicationNanos, long applyNanos) {
    public long totalNanos() {
        return queueNanos + journalNanos + replicationNanos + applyNanos;
    }
}
