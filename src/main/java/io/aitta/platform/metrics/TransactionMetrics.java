package io.aitta.platform.metrics;

import io.aitta.common.PartitionId;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.DistributionSummary;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.util.concurrent.TimeUnit;

/** Metrics of transactions across partitions, for all coordinators and partitions of a node together. Thread-safe. */
public final class TransactionMetrics {
    private final CrossPartitionMeter byTable = new CrossPartitionMeter();
    private final Timer turns;
    private final DistributionSummary operations;
    private final Counter roundTrips;
    private final Counter tableLocks;
    private final Counter lockWaits;

    TransactionMetrics(MeterRegistry registry) {
        turns = Timer.builder("aitta.turn.duration")
                .description("Time from the request for locks to the commit, for the turns of this node's coordinators")
                .serviceLevelObjectives(Latency.bounds())
                .register(registry);
        operations = DistributionSummary.builder("aitta.turn.operations")
                .description("Operations per turn of this node's coordinators")
                .serviceLevelObjectives(1, 4, 16, 64, 256, 1024)
                .register(registry);
        roundTrips = Counter.builder("aitta.turn.round.trips")
                .description(
                        "Times that a turn has waited for partitions: once, and again for undeclared keys and rows")
                .register(registry);
        tableLocks = Counter.builder("aitta.turn.table.locks")
                .description("Turns that have locked a whole table, because a request's keys could not be guessed")
                .register(registry);
        lockWaits = Counter.builder("aitta.lock.waits")
                .description("Times that a replica of this node has set a request aside because its key was locked")
                .register(registry);
    }

    public CrossPartitionMeter byTable() {
        return byTable;
    }

    public void turnCommitted(PartitionId coordinator, int operationsInIt, int roundTripsOfIt, long nanos) {
        turns.record(nanos, TimeUnit.NANOSECONDS);
        operations.record(operationsInIt);
        roundTrips.increment(roundTripsOfIt);
        byTable.turnCommitted(coordinator, nanos);
    }

    public void tableLocked() {
        tableLocks.increment();
    }

    public void lockWaited(PartitionId partition) {
        lockWaits.increment();
        byTable.lockWaited(partition);
    }
}
