package io.aitta.platform.metrics;

import io.aitta.common.PartitionId;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.DistributionSummary;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import java.util.concurrent.TimeUnit;

/** Metrics of all replicas of a node together. They count log entries, not single operations. Thread-safe. */
public final class ReplicaMetrics {
    private final DistributionSummary operations;
    private final DistributionSummary bytes;
    private final Timer queue;
    private final Timer execution;
    private final Timer journal;
    private final Timer replication;
    private final Timer apply;
    private final Counter elections;
    private final Timer primaryTransfers;
    private final Counter snapshotsInstalled;
    private final Counter snapshotsResumed;
    private final Counter snapshotBytes;
    private final Counter failures;
    private final Counter expiredKeys;
    private final TransactionMetrics transactions;
    private final EventLog events;
    private volatile long maxLag;

    ReplicaMetrics(MeterRegistry registry, EventLog events) {
        this.events = events;
        transactions = new TransactionMetrics(registry);
        operations = DistributionSummary.builder("aitta.batch.operations")
                .description("Operations per log entry of this node's primaries")
                .serviceLevelObjectives(1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096)
                .register(registry);
        bytes = DistributionSummary.builder("aitta.batch.size")
                .baseUnit("bytes")
                .description("Size of log entries of this node's primaries")
                .serviceLevelObjectives(256, 1024, 4096, 16_384, 65_536, 262_144, 524_288)
                .register(registry);
        queue = stage(registry, "queue");
        execution = stage(registry, "execution");
        journal = stage(registry, "journal");
        replication = stage(registry, "replication");
        apply = stage(registry, "apply");
        elections = Counter.builder("aitta.elections.won")
                .description("Elections won by replicas of this node, primary transfers included")
                .register(registry);
        primaryTransfers = Timer.builder("aitta.primary.transfer.duration")
                .description("Time that requests waited for the new primary during a primary transfer from this node")
                .serviceLevelObjectives(Latency.bounds())
                .register(registry);
        snapshotsInstalled = Counter.builder("aitta.snapshots.installed")
                .description("Snapshots that replicas of this node have installed")
                .register(registry);
        snapshotsResumed = Counter.builder("aitta.snapshots.resumed")
                .description("Interruptions after which a snapshot transfer to this node has resumed")
                .register(registry);
        snapshotBytes = Counter.builder("aitta.snapshots.received")
                .baseUnit("bytes")
                .description("Bytes of snapshots that replicas of this node have received")
                .register(registry);
        expiredKeys = Counter.builder("aitta.expired.keys")
                .description("Expired keys that this node's primaries have removed")
                .register(registry);
        failures = Counter.builder("aitta.binlog.failures")
                .description("Failures of a replica's binlog, after which it was opened again")
                .register(registry);
    }

    private static Timer stage(MeterRegistry registry, String stage) {
        return Timer.builder("aitta.write.stage.duration")
                .description("Time that log entries spend in each stage at their primary")
                .tag("stage", stage)
                .serviceLevelObjectives(Latency.bounds())
                .register(registry);
    }

    /** An instance whose metrics are not exported. */
    public static ReplicaMetrics none() {
        return new ReplicaMetrics(new CompositeMeterRegistry(), new EventLog("", () -> 0));
    }

    public TransactionMetrics transactions() {
        return transactions;
    }

    /** Counts a batch that a primary has put into its log. */
    public void ordered(int operationsInIt, int bytesOfIt) {
        operations.record(operationsInIt);
        bytes.record(bytesOfIt);
    }

    /** Counts a log entry that a primary has committed and acknowledged. */
    public void committed(WriteStages stages) {
        queue.record(stages.queueNanos(), TimeUnit.NANOSECONDS);
        execution.record(stages.executionNanos(), TimeUnit.NANOSECONDS);
        journal.record(stages.journalNanos(), TimeUnit.NANOSECONDS);
        replication.record(stages.replicationNanos(), TimeUnit.NANOSECONDS);
        apply.record(stages.applyNanos(), TimeUnit.NANOSECONDS);
    }

    /** Counts the expired keys that a primary removes with a new log entry. */
    public void expired(int keys) {
        expiredKeys.increment(keys);
    }

    /** The total of {@link #expired}. */
    public long expiredKeys() {
        return (long) expiredKeys.count();
    }

    /** Records the largest lag, in log entries, among the replicas whose primary is on this node. */
    public void measuredMaxLag(long entries) {
        maxLag = entries;
    }

    /** The last value of {@link #measuredMaxLag}. */
    public long maxLag() {
        return maxLag;
    }

    /** Counts an election that a replica of this node has won. */
    public void elected(PartitionId partition) {
        events.elected(partition);
        elections.increment();
    }

    /** Records how long requests waited for the new primary. */
    public void primaryTransferred(long nanos) {
        primaryTransfers.record(nanos, TimeUnit.NANOSECONDS);
    }

    /** Counts a snapshot that a replica of this node has installed. */
    public void snapshotInstalled() {
        snapshotsInstalled.increment();
    }

    /** Counts an interruption after which a snapshot transfer to this node has resumed. */
    public void snapshotResumed() {
        snapshotsResumed.increment();
    }

    /** Counts a chunk of a snapshot that a replica of this node has received. */
    public void snapshotBytesReceived(int chunkBytes) {
        snapshotBytes.increment(chunkBytes);
    }

    /** Counts a failure of a binlog, after which it is opened again. */
    public void binlogFailed() {
        failures.increment();
    }
}
