package io.aitta.partition.agent;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Maps;
import com.sun.management.OperatingSystemMXBean;
import com.typesafe.config.Config;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.platform.config.ConfigSection;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.ProcessResources;
import io.aitta.platform.metrics.SlidingWindow;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.record.v1.PrimaryUsage;
import io.aitta.proto.record.v1.UsageReport;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreException;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.IndexReadiness;
import io.aitta.topology.reconciler.NodeUsage;
import io.aitta.topology.reconciler.PartitionLoad;
import io.aitta.topology.reconciler.PartitionUsage;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Measures what the balancer and the split policy need to know of a node. Not thread-safe. */
public final class UsageMeter {
    private static final Logger LOG = LoggerFactory.getLogger(UsageMeter.class);

    // A report must fit into one message, so it lists only this many of the largest replicas and primaries.
    // With the longest names of tables, these take 0.9 and 0.6 MB.
    private static final int MAX_REPLICAS = 10_000;
    private static final int MAX_PRIMARIES = 4_000;

    private static final long NEGLIGIBLE_BYTES = 64 << 10;

    /**
     * An idle core is reported only if the replica dispatcher could use it: the spare capacity of its threads must add
     * up to this fraction of one thread.
     */
    private static final double FREE_THREAD = 0.75;

    /** The load window advances in this many steps. */
    private static final int STEPS_PER_WINDOW = 6;

    /**
     * The replicas are charged with the CPU time of the process, but with at most this multiple of their estimates.
     * Otherwise a replica with hardly any requests would be charged with all background work.
     */
    private static final double MAX_SCALE = 2;

    private final LocalReplicas replicas;
    private final Store store;
    private final Supplier<Topology> topology;
    private final Metrics metrics;
    private final LongSupplier bytesAboveReserve;
    private final int replicaThreads;
    private final long windowNanos;
    private final SlidingWindow<Long> cpuNanos;
    private long nextStepNanos;

    /** See {@link NodeUsage#cores}. Read in each step, because a quota can change. */
    private double cores;

    /**
     * The number of idle cores, averaged over a few seconds. It is measured for the whole machine or container, because
     * other processes use cores too.
     */
    private double idleCores;

    UsageMeter(
            LocalReplicas replicas,
            Store store,
            Supplier<Topology> topology,
            Metrics metrics,
            LongSupplier bytesAboveReserve,
            int replicaThreads,
            Duration loadWindow) {
        this.replicas = replicas;
        this.store = store;
        this.topology = topology;
        this.metrics = metrics;
        this.bytesAboveReserve = bytesAboveReserve;
        this.replicaThreads = replicaThreads;
        this.windowNanos = loadWindow.toNanos();
        this.cpuNanos = new SlidingWindow<>(windowNanos);
        this.nextStepNanos = System.nanoTime();
    }

    /** @throws io.aitta.platform.config.ConfigException if the setting is out of range */
    public static Duration loadWindow(Config config) {
        return ConfigSection.of(config, "aitta.orchestrator")
                .duration("load-window", Duration.ofSeconds(5), Duration.ofHours(1));
    }

    /** Samples the traffic of the replicas and the usage of the CPUs. Call it about once a second. */
    void sample(long nowNanos) {
        replicas.all().forEach(replica -> replica.cost().tick(nowNanos));
        if (ManagementFactory.getOperatingSystemMXBean() instanceof OperatingSystemMXBean system) {
            double load = system.getCpuLoad();
            // An unknown CPU usage is negative or NaN.
            idleCores += ((load >= 0 ? (1 - load) * system.getAvailableProcessors() : 0) - idleCores) / 4;
        }
        if (nowNanos - nextStepNanos >= 0) {
            nextStepNanos = nowNanos + windowNanos / STEPS_PER_WINDOW;
            advanceLoadWindow(nowNanos);
        }
    }

    private void advanceLoadWindow(long nowNanos) {
        cores = ProcessResources.cores();
        cpuNanos.sample(nowNanos, ProcessResources.cpuNanos());
        // A sample of a key loses nine tenths of its weight within one window.
        double kept = Math.pow(0.1, 1.0 / STEPS_PER_WINDOW);
        for (var replica : replicas.all()) {
            replica.cost().sample(nowNanos, windowNanos, replica.isPrimary() ? replica.slots() : null, kept);
        }
        if (cpuNanos.isFull()) {
            nodeOf(usage()).ifPresent(node -> metrics.shares().set(node.loadShare(), node.bytesShare()));
        }
    }

    private double usedCores() {
        return cpuNanos.perSecond(Long::longValue) / 1e9;
    }

    UsageReport usage() {
        var report = UsageReport.newBuilder();
        Map<PartitionId, Long> sizes = Map.of();
        try {
            // Read the slots before the sizes. Otherwise a split in between would report the size of the whole
            // partition for half of its slots.
            var owned = new HashMap<LocalReplica, SlotRange>();
            replicas.all().stream()
                    .filter(LocalReplica::isPrimary)
                    .forEach(replica ->
                            owned.put(replica, SlotRanges.of(replica.store().applyState())));
            sizes = store.replicaBytes();
            report.putAllPrimaries(primaries(owned, sizes));
            sizes = withIndexes(sizes, report);
        } catch (StoreException failure) {
            LOG.warn("The sizes of the replicas are not known: {}", failure.getMessage());
        }
        sizes.entrySet().stream()
                // _meta is small, and its repair must not wait for a node to drop below the watermark.
                .filter(size ->
                        size.getValue() > NEGLIGIBLE_BYTES && !size.getKey().equals(PartitionId.META))
                .sorted(Map.Entry.comparingByValue(Comparator.reverseOrder()))
                .limit(MAX_REPLICAS)
                .forEach(size -> report.putReplicaBytes(size.getKey().encoded(), size.getValue()));
        Optional.ofNullable(topology.get())
                .ifPresent(topology -> new CrossPartitionReports(metrics.crossPartition(), topology).addTo(report));
        long stored = sizes.values().stream().mapToLong(Long::longValue).sum();
        double busyThreads = replicas.all().stream()
                .mapToDouble(replica -> replica.cost().busy())
                .sum();
        if (cpuNanos.isFull()) {
            report.getCpuBuilder().setCores(cores).setUsedCores(usedCores());
        }
        return report.setBytesAboveReserve(bytesAboveReserve.getAsLong())
                .setStoredBytes(stored)
                .setIdleCore(idleCores >= 1 && replicaThreads - busyThreads >= FREE_THREAD)
                .build();
    }

    /** Reports the readiness of search indexes, and adds their files to the sizes: a moved replica builds them again. */
    private Map<PartitionId, Long> withIndexes(Map<PartitionId, Long> rowBytes, UsageReport.Builder report) {
        var sizes = new HashMap<>(rowBytes);
        for (var replica : replicas.all()) {
            replica.indexes().ifPresent(indexes -> {
                sizes.merge(replica.id(), indexes.getDiskBytes(), Long::sum);
                report.putIndexesUnreadyMillis(replica.id().encoded(), indexes.getUnreadyMillis());
            });
        }
        return sizes;
    }

    private Map<String, PrimaryUsage> primaries(Map<LocalReplica, SlotRange> owned, Map<PartitionId, Long> sizes) {
        ToLongFunction<LocalReplica> size = replica -> sizes.getOrDefault(replica.id(), 0L);
        double nominal = replicas.all().stream()
                .mapToDouble(replica -> replica.cost().nominalCores())
                .sum();
        double scale = nominal > 0 ? Math.min(MAX_SCALE, usedCores() / nominal) : 1;
        return owned.keySet().stream()
                .sorted(Comparator.comparingLong(size).reversed())
                .limit(MAX_PRIMARIES)
                .collect(Collectors.toMap(
                        replica -> replica.id().encoded(),
                        replica -> primary(
                                replica, requireNonNull(owned.get(replica)), size.applyAsLong(replica), scale)));
    }

    private PrimaryUsage primary(LocalReplica replica, SlotRange slots, long bytes, double scale) {
        // Finding the sizes of the buckets takes a lookup in the indexes of all RocksDB levels for each bucket, and
        // only matters for splits.
        boolean needsBuckets = bytes > NEGLIGIBLE_BYTES && isSharded(replica.id());
        long[] buckets = needsBuckets ? store.bucketBytes(replica.id()) : new long[0];
        var usage = PrimaryUsage.newBuilder()
                .setFirstSlot(slots.first())
                .setLastSlot(slots.last())
                .setBytes(bytes)
                .setLargestBucketBytes(Arrays.stream(buckets).max().orElse(0))
                .setBusy(replica.cost().busy());
        // The numbers differ if the partition has split since its slots were read.
        if (buckets.length == SplitPoints.buckets(slots)) {
            SplitPoints.halving(slots, Arrays.stream(buckets).asDoubleStream().toArray())
                    .ifPresent(usage::setMiddleBucket);
        }
        replica.cost().load(slots, scale).ifPresent(load -> {
            var reported = usage.getLoadBuilder()
                    .setPrimaryCores((float) load.primaryCores())
                    .setSecondaryCores((float) load.secondaryCores())
                    .setMiddleBucket(load.middleBucket().orElse(0));
            load.hot().ifPresent(hot -> reported.setHotBucket(hot.bucket()).setHotPercent(hot.percent()));
        });
        return usage.build();
    }

    private boolean isSharded(PartitionId id) {
        return Optional.ofNullable(topology.get())
                .flatMap(topology -> topology.table(id.table()))
                .map(TableInfo::isSharded)
                .orElse(true);
    }

    /** Combines the measurements of several nodes. Reports without a usage section are ignored. */
    public static ClusterUsage combined(Map<NodeId, NodeReport> reports) {
        var available = new HashMap<NodeId, Long>();
        var sizes = new HashMap<PartitionId, Long>();
        var partitions = new HashMap<PartitionId, PartitionUsage>();
        var withIdleCore = new HashSet<NodeId>();
        var requests = new HashMap<String, Long>();
        var straddling = new HashMap<PartitionId, Long>();
        var unready = new HashMap<PartitionId, Map<NodeId, Long>>();
        var nodes = new HashMap<NodeId, NodeUsage>();
        Maps.filterValues(reports, NodeReport::hasUsage).forEach((node, report) -> {
            UsageReport usage = report.getUsage();
            available.put(node, DiskCapacity.available(usage.getBytesAboveReserve(), usage.getStoredBytes()));
            usage.getReplicaBytesMap().forEach((id, bytes) -> sizes.merge(PartitionId.parse(id), bytes, Math::max));
            usage.getPrimariesMap().forEach((name, primary) -> {
                var id = PartitionId.parse(name);
                partitions.put(id, of(id, primary));
            });
            usage.getTableRequestsMap().forEach((table, count) -> requests.merge(table, count, Long::sum));
            usage.getStraddlingRequestsMap()
                    .forEach((id, count) -> straddling.merge(PartitionId.parse(id), count, Long::sum));
            usage.getIndexesUnreadyMillisMap()
                    .forEach((id, millis) -> unready.computeIfAbsent(PartitionId.parse(id), first -> new HashMap<>())
                            .put(node, millis));
            nodeOf(usage).ifPresent(measured -> nodes.put(node, measured));
            if (usage.getIdleCore()) {
                withIdleCore.add(node);
            }
        });
        var shares = new HashMap<PartitionId, Double>();
        straddling.forEach((id, count) ->
                shares.put(id, (double) count / Math.max(1, requests.getOrDefault(id.table(), 0L))));
        return new ClusterUsage(
                new DiskCapacity(available, sizes),
                partitions,
                withIdleCore,
                shares,
                new IndexReadiness(unready),
                nodes);
    }

    private static Optional<NodeUsage> nodeOf(UsageReport usage) {
        long stored = usage.getStoredBytes();
        return Optional.of(usage.getCpu())
                .filter(cpu -> cpu.getCores() > 0)
                .map(cpu -> new NodeUsage(
                        stored + Math.max(0, usage.getBytesAboveReserve()),
                        stored,
                        cpu.getCores(),
                        cpu.getUsedCores()));
    }

    private static PartitionUsage of(PartitionId id, PrimaryUsage usage) {
        return new PartitionUsage(
                id,
                new SlotRange(usage.getFirstSlot(), usage.getLastSlot()),
                usage.getBytes(),
                usage.getLargestBucketBytes(),
                usage.getBusy(),
                bucket(usage.getMiddleBucket()),
                usage.hasLoad() ? Optional.of(of(usage.getLoad())) : Optional.empty());
    }

    private static PartitionLoad of(PrimaryUsage.Load load) {
        return new PartitionLoad(
                load.getPrimaryCores(),
                load.getSecondaryCores(),
                bucket(load.getMiddleBucket()),
                load.getHotPercent() > 0
                        ? Optional.of(new PartitionLoad.HotBucket(load.getHotBucket(), load.getHotPercent()))
                        : Optional.empty());
    }

    /** No upper half begins with bucket 0, so a report has 0 for an unknown middle. */
    private static OptionalInt bucket(int middle) {
        return middle == 0 ? OptionalInt.empty() : OptionalInt.of(middle);
    }
}
