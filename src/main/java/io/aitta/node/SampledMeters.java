package io.aitta.node;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.proto.record.v1.LoadReport;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreException;
import io.aitta.storage.rocksdb.StoreStatistics;
import io.aitta.topology.reconciler.PartitionReport;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.MultiGauge;
import io.micrometer.core.instrument.Tags;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Metrics that are expensive to read. {@link #sample} reads them from time to time, and Prometheus gets the last
 * values. Only some partitions have labels of their own. The other partitions share the label "(other)", which has the
 * worst value among them.
 */
final class SampledMeters {
    private static final Logger LOG = LoggerFactory.getLogger(SampledMeters.class);
    private static final String OTHER = "(other)";
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** @param journalBytes gives the size of the journal on disk */
    record Sources(
            NodeId self,
            LocalReplicas replicas,
            ColdReads coldReads,
            NodeAgentClient agents,
            Store store,
            Supplier<CompletionStage<Long>> journalBytes,
            Supplier<LoadReport> holdings,
            ReplicaMetrics replicaMetrics) {}

    private final MeterRegistry registry;
    private final Sources sources;
    private final int mostPartitions;
    private final MultiGauge hasPrimary;
    private final MultiGauge lag;
    private final MultiGauge learnerLag;
    private final MultiGauge expiryLag;
    private final MultiGauge tableBytes;
    private volatile StoreStatistics store = StoreStatistics.NONE;
    private volatile NodeStatus holdings = NodeStatus.getDefaultInstance();
    private volatile long journalBytes;
    /**
     * The value of {@link LocalReplicas#changes} at the last sample, or -1 if a replica lagged then. While the value
     * stays the same, the replicas need not be sampled again.
     */
    private volatile long settledChanges = -1;

    /** @param mostPartitions the maximum number of partitions with labels of their own */
    SampledMeters(MeterRegistry registry, int mostPartitions, Sources sources) {
        this.registry = registry;
        this.sources = sources;
        this.mostPartitions = mostPartitions;
        hasPrimary = MultiGauge.builder("aitta.partition.has.primary")
                .description("1 if the replica on this node knows its partition's primary, else 0")
                .register(registry);
        lag = MultiGauge.builder("aitta.replication.lag.entries")
                .description("Log entries that a replica lacks, as counted by its primary on this node")
                .register(registry);
        learnerLag = MultiGauge.builder("aitta.learner.lag.seconds")
                .description("Age of the oldest committed entry that a learner has not acknowledged to its primary on"
                        + " this node")
                .register(registry);
        expiryLag = MultiGauge.builder("aitta.expiry.lag.seconds")
                .description("How long the oldest expired key has waited for its removal by a primary on this node")
                .register(registry);
        tableBytes = MultiGauge.builder("aitta.table.size.bytes")
                .description("Approximate size of a table's replicas in this node's store")
                .register(registry);
        ofStore();
        ofColdReads();
        gauge(
                "aitta.lock.age.seconds",
                "The longest time for which a primary on this node has held the locks of one turn",
                sample -> sample.sources.replicas.all().stream()
                                .mapToLong(replica -> replica.gauges().lockedMillis())
                                .max()
                                .orElse(0)
                        / 1e3);
        gauge("aitta.journal.size.bytes", "Size of the journal on disk", sample -> sample.journalBytes);
        gauge(
                "aitta.disk.size.bytes",
                "Size of the file system that holds the node's data",
                sample -> sample.holdings.getDiskBytes());
        gauge(
                "aitta.disk.free.bytes",
                "Free space in the file system that holds the node's data",
                sample -> sample.holdings.getDiskFreeBytes());
    }

    private void ofStore() {
        gauge("aitta.store.size.bytes", "Size of the store's files", sample -> sample.store.diskBytes());
        gauge(
                "aitta.store.memory.bytes",
                "Data in memory that the store has not flushed yet",
                sample -> sample.store.memoryBytes());
        gauge("aitta.store.keys", "Approximate number of rows of all replicas", sample -> sample.store.keys());
        gauge("aitta.store.compactions.running", "Compactions that are running", sample -> sample.store.compactions());
        gauge("aitta.store.flushes.running", "Flushes that are running", sample -> sample.store.flushes());
        gauge(
                "aitta.store.compaction.pending.bytes",
                "Data that compactions must still rewrite",
                sample -> sample.store.pendingCompactionBytes());
        gauge(
                "aitta.store.throttled",
                "1 while the store delays writes because flushes or compactions are late, else 0",
                sample -> sample.store.throttled());
        gauge(
                "aitta.store.background.errors",
                "Flushes and compactions that failed",
                sample -> sample.store.backgroundErrors());
        gauge("aitta.store.cache.size.bytes", "Memory in use by the block cache", sample -> sample.store.cacheBytes());
        gauge(
                "aitta.store.cache.capacity.bytes",
                "Capacity of the block cache",
                sample -> sample.store.cacheCapacityBytes());
        gauge(
                "aitta.store.row.cache.clean.bytes",
                "Heap in use by cached rows that RocksDB has too",
                sample -> sample.store.rowCache().cleanBytes());
        gauge(
                "aitta.store.row.cache.dirty.bytes",
                "Heap in use by applied rows that RocksDB does not have yet",
                sample -> sample.store.rowCache().dirtyBytes());
        counter(
                "aitta.store.row.cache.hits",
                "Rows found in the row cache",
                sample -> sample.store.rowCache().hits());
        counter(
                "aitta.store.row.cache.misses",
                "Rows looked up in RocksDB",
                sample -> sample.store.rowCache().misses());
        counter("aitta.store.cache.hits", "Blocks found in the cache", sample -> sample.store.cacheHits());
        counter("aitta.store.cache.misses", "Blocks read from disk", sample -> sample.store.cacheMisses());
        counter(
                "aitta.store.compaction.read.bytes",
                "Data read by compactions",
                sample -> sample.store.compactionReadBytes());
        counter(
                "aitta.store.compaction.written.bytes",
                "Data written by compactions",
                sample -> sample.store.compactionWriteBytes());
    }

    /** Registers the metrics of reads from disk. They are cheap, so they are read at each scrape instead of sampled. */
    private void ofColdReads() {
        var cold = sources.coldReads;
        gauge(
                "aitta.store.disk.slow",
                "1 while requests that miss the caches are set aside, because reads wait for the disk",
                sample -> cold.isDiskSlow() ? 1 : 0);
        counter("aitta.store.cold.loads", "Times that requests were set aside", sample -> cold.prefetches());
        var threads = cold.threads();
        gauge("aitta.store.io.running", "I/O threads that are working", sample -> threads.running());
        gauge("aitta.store.io.limit", "The most disk reads in flight", sample -> threads.limit());
        gauge("aitta.store.io.waiting", "Reads that wait for an I/O thread", sample -> threads.waiting());
    }

    private void gauge(String name, String description, ToDoubleFunction<SampledMeters> value) {
        Gauge.builder(name, this, value)
                .description(description)
                .strongReference(true)
                .register(registry);
    }

    private void counter(String name, String description, ToDoubleFunction<SampledMeters> value) {
        FunctionCounter.builder(name, this, value).description(description).register(registry);
    }

    /** Reads all values. May briefly block on the disk. Values that take longer are stored when they arrive. */
    void sample() {
        try {
            store = sources.store.statistics();
            holdings = sources.holdings.get().getStatus();
        } catch (StoreException failure) {
            LOG.warn("Cannot read the metrics of the store", failure);
        }
        sources.journalBytes.get().whenComplete((bytes, failure) -> {
            if (failure == null) {
                journalBytes = bytes;
            }
        });
        var sizes = new HashMap<Tags, Long>();
        holdings.getTablesList().stream()
                .limit(mostPartitions)
                .forEach(table -> sizes.put(Tags.of("table", table.getTable()), table.getStoreBytes()));
        put(tableBytes, sizes);
        sampleReplicas();
    }

    /**
     * Samples the metrics of partitions. That costs a message to every local primary, so it is skipped while the
     * replicas are idle.
     */
    private void sampleReplicas() {
        long changes = sources.replicas.changes();
        boolean isExpiryLate = sources.replicas.all().stream()
                .anyMatch(replica -> replica.gauges().expiryLagMillis() > 0);
        if (changes == settledChanges && !isExpiryLate) {
            return;
        }
        var labelled = labelled();
        putHasPrimary(labelled);
        putExpiryLag(labelled);
        boolean isLearnerLate = putLearnerLag(labelled) > 0;
        var led = sources.replicas.all().stream()
                .filter(LocalReplica::isPrimary)
                .map(LocalReplica::id)
                .toList();
        sources.agents.reports(sources.self, led, TIMEOUT).thenAccept(reports -> {
            boolean isSettled =
                    putLag(labelled, reports) == 0 && reports.size() == led.size() && !isExpiryLate && !isLearnerLate;
            settledChanges = isSettled ? changes : -1;
        });
    }

    /**
     * Returns the partitions that get labels of their own. They are the first by name, so the choice stays the same
     * while the node holds the same partitions.
     */
    private Set<PartitionId> labelled() {
        return new HashSet<>(sources.replicas.all().stream()
                .map(LocalReplica::id)
                .sorted()
                .limit(mostPartitions)
                .toList());
    }

    private void putHasPrimary(Set<PartitionId> labelled) {
        var worst = new HashMap<Tags, Integer>();
        for (LocalReplica replica : sources.replicas.all()) {
            int has = replica.primary().isPresent() ? 1 : 0;
            worst.merge(labels(replica.id(), labelled), has, Math::min);
        }
        put(hasPrimary, worst);
    }

    private void putExpiryLag(Set<PartitionId> labelled) {
        var worst = new HashMap<Tags, Double>();
        for (LocalReplica replica : sources.replicas.all()) {
            worst.merge(labels(replica.id(), labelled), replica.gauges().expiryLagMillis() / 1e3, Math::max);
        }
        put(expiryLag, worst);
    }

    /** Updates the gauge of the learners' lag, and returns the largest lag, in seconds. */
    private double putLearnerLag(Set<PartitionId> labelled) {
        var worst = new HashMap<Tags, Double>();
        for (LocalReplica replica : sources.replicas.all()) {
            replica.learnerLagMillis()
                    .forEach((node, millis) -> worst.merge(
                            labels(replica.id(), labelled).and("replica", node.value()), millis / 1e3, Math::max));
        }
        put(learnerLag, worst);
        return worst.values().stream().reduce(0.0, Math::max);
    }

    /** Updates the gauge of the replication lag, and returns the largest lag, in log entries. */
    private long putLag(Set<PartitionId> labelled, List<PartitionReport> reports) {
        var worst = new HashMap<Tags, Long>();
        for (PartitionReport report : reports) {
            for (NodeId node : report.peers().keySet()) {
                Tags tags = labels(report.partition(), labelled).and("replica", node.value());
                report.lagOf(node).ifPresent(lacks -> worst.merge(tags, lacks, Math::max));
            }
        }
        put(lag, worst);
        long largest = worst.values().stream().reduce(0L, Math::max);
        sources.replicaMetrics.measuredMaxLag(largest);
        return largest;
    }

    private static Tags labels(PartitionId partition, Set<PartitionId> labelled) {
        return labelled.contains(partition)
                ? Tags.of("table", partition.table(), "partition", PartitionId.label(partition.partition()))
                : Tags.of("table", OTHER, "partition", OTHER);
    }

    private void put(MultiGauge gauge, Map<Tags, ? extends Number> values) {
        var rows = new ArrayList<MultiGauge.Row<?>>();
        values.forEach((labels, value) -> rows.add(MultiGauge.Row.of(labels, value)));
        // See Metrics.scrape.
        synchronized (registry) {
            gauge.register(rows, true);
        }
    }
}
