package io.aitta.partition.agent;

import com.sun.management.OperatingSystemMXBean;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.SlotRanges;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.storage.rocksdb.StoreException;
import io.aitta.topology.reconciler.PartitionUsage;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Measures what the balancer and the split policy need to know of a node. Not thread-safe. */
final class UsageMeter {
    private static final Logger LOG = LoggerFactory.getLogger(UsageMeter.class);

    // This many fit into a message. The largest ones are reported.
    private static final int MAX_REPLICAS = 10_000;
    private static final int MAX_PRIMARIES = 2_000;

    private static final long NEGLIGIBLE_BYTES = 64 << 10;

    /** The share of a replica thread that must be free to make use of an idle core. */
    private static final double FREE_THREAD = 0.75;

    private final NodeAgent.Parts node;
    private final int replicaThreads;

    /** Of the whole machine or container, since other processes take cores too. Averaged over a few seconds. */
    private double idleCores;

    UsageMeter(NodeAgent.Parts node, int replicaThreads) {
        this.node = node;
        this.replicaThreads = replicaThreads;
    }

    /** Call it about once a second. */
    void sample(long nowNanos) {
        node.replicas().all().forEach(replica -> replica.load().tick(nowNanos));
        if (ManagementFactory.getOperatingSystemMXBean() instanceof OperatingSystemMXBean system) {
            double load = system.getCpuLoad();
            // An unknown load is negative or NaN.
            idleCores += ((load >= 0 ? (1 - load) * system.getAvailableProcessors() : 0) - idleCores) / 4;
        }
    }

    NodeAgents.Usage usage() {
        Map<PartitionId, Long> sizes = Map.of();
        List<PartitionUsage> primaries = List.of();
        try {
            // Read before the sizes, so that a size from before a split is never reported for a half.
            var owned = new HashMap<LocalReplica, SlotRange>();
            node.replicas().all().stream()
                    .filter(LocalReplica::isPrimary)
                    .forEach(replica ->
                            owned.put(replica, SlotRanges.of(replica.store().applyState())));
            sizes = node.store().replicaBytes();
            primaries = primaries(owned, sizes);
        } catch (StoreException failure) {
            LOG.warn("The sizes of the replicas are not known: {}", failure.getMessage());
        }
        var largest = sizes.entrySet().stream()
                // _meta is small, and its repair must not wait for a node to drop below the watermark.
                .filter(size ->
                        size.getValue() > NEGLIGIBLE_BYTES && !size.getKey().equals(PartitionId.META))
                .map(size -> new NodeAgents.ReplicaSize(size.getKey(), size.getValue()))
                .sorted(Comparator.comparingLong(NodeAgents.ReplicaSize::bytes).reversed())
                .limit(MAX_REPLICAS)
                .toList();
        long stored = sizes.values().stream().mapToLong(Long::longValue).sum();
        double busyThreads = node.replicas().all().stream()
                .mapToDouble(replica -> replica.load().busy())
                .sum();
        boolean idleCore = idleCores >= 1 && replicaThreads - busyThreads >= FREE_THREAD;
        return new NodeAgents.Usage(node.bytesAboveReserve().getAsLong(), stored, largest, primaries, idleCore);
    }

    private List<PartitionUsage> primaries(Map<LocalReplica, SlotRange> owned, Map<PartitionId, Long> sizes) {
        var all = new ArrayList<PartitionUsage>();
        owned.forEach((replica, slots) -> {
            long bytes = sizes.getOrDefault(replica.id(), 0L);
            long inBucket = bytes > NEGLIGIBLE_BYTES ? node.store().largestBucketBytes(replica.id()) : 0;
            all.add(new PartitionUsage(
                    replica.id(),
                    slots,
                    bytes,
                    inBucket,
                    replica.load().busy(),
                    replica.load().hotSlot()));
        });
        return all.stream()
                .sorted(Comparator.comparingLong(PartitionUsage::bytes).reversed())
                .limit(MAX_PRIMARIES)
                .toList();
    }
}
