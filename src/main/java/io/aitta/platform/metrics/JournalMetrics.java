package io.aitta.platform.metrics;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.DistributionSummary;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import java.util.concurrent.TimeUnit;

/** Metrics of the journal's writer. Thread-safe. */
public final class JournalMetrics {
    private final Timer write;
    private final Timer fsync;
    private final DistributionSummary groups;
    private final Counter failures;

    JournalMetrics(MeterRegistry registry) {
        write = Timer.builder("aitta.journal.write.duration")
                .description("Time to write and commit a transaction of the journal, without the fsync")
                .serviceLevelObjectives(Latency.bounds())
                .register(registry);
        fsync = Timer.builder("aitta.journal.fsync.duration")
                .description("Time to fsync a transaction of the journal")
                .serviceLevelObjectives(Latency.bounds())
                .register(registry);
        groups = DistributionSummary.builder("aitta.journal.group.writes")
                .description("Writes of replicas per transaction of the journal")
                .serviceLevelObjectives(1, 2, 4, 8, 16, 32, 64, 128)
                .register(registry);
        failures = Counter.builder("aitta.journal.failures")
                .description("Failures of the journal, after which it was opened again")
                .register(registry);
    }

    /** An instance whose metrics are not exported. */
    public static JournalMetrics none() {
        return new JournalMetrics(new CompositeMeterRegistry());
    }

    /** Counts a transaction that was written and fsynced. */
    public void wrote(int writes, long writeNanos, long syncNanos) {
        groups.record(writes);
        write.record(writeNanos, TimeUnit.NANOSECONDS);
        fsync.record(syncNanos, TimeUnit.NANOSECONDS);
    }

    public void failed() {
        failures.increment();
    }
}
