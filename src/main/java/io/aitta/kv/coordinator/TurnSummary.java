package io.aitta.kv.coordinator;

/**
 * The statistics of a committed turn.
 *
 * @param operations the operations that have an outcome in the turn, including those that were rejected or set aside
 * @param reruns how often an operation has missed a lock or a row, and was attempted again
 * @param roundTrips how often the turn has waited for the partitions: 1 unless keys were undeclared, or rows were fetched
 * @param hasLockedTable whether the turn has locked all partitions, because it could not guess the keys of an operation
 * @param nanos the time from the first request for locks to the commit
 */
public record TurnSummary(int operations, int reruns, int roundTrips, boolean hasLockedTable, long nanos) {}
