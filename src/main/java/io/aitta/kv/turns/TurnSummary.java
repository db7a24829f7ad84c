package io.aitta.kv.turns;

/**
 * The statistics of a committed turn.
 *
 * @param operations the operations that have an outcome in the turn, including those that were rejected or set aside
 * @param roundTrips how often the turn has waited for the partitions: 1 unless keys were undeclared, or rows were fetched
 * @param nanos the time from the first request for locks to the commit
 */
public record TurnSummary(int operations, int roundTrips, long nanos) {}
