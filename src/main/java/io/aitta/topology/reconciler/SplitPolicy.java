package io.aitta.topology.reconciler;

import com.google.common.math.IntMath;
import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.PlannedSplit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Decides which partitions should split. Each additional partition spreads the writes over more and smaller log
 * entries, which makes them more expensive, and a merge pauses the table. Therefore a split needs evidence that it
 * helps. Deterministic; not thread-safe.
 */
public final class SplitPolicy {
    /** See {@code aitta.split} in reference.conf. */
    public record Settings(
            boolean automatic,
            long maxBytes,
            long spreadBytes,
            double maxBusy,
            long busyForNanos,
            long intervalNanos,
            int maxConcurrent) {}

    /**
     * The number of partitions per node at which a table is spread well enough. The balancer counts whole replicas, so
     * with fewer partitions its rounding would leave some nodes with much more data and traffic than others.
     */
    private static final int PARTITIONS_PER_NODE = 2;

    /**
     * A partition is split for its size only if more than {@code maxBytes} divided by this number (a quarter of the
     * threshold) lies outside its largest bucket, which no split can divide.
     */
    private static final int MIN_DIVISIBLE_FRACTION = 4;

    private record Owner(PartitionId partition, SlotRange slots) {}

    private final Settings settings;
    private Map<Owner, Long> busySince = Map.of();

    SplitPolicy(Settings settings) {
        this.settings = settings;
    }

    /** Whether sizes and traffic matter now, so that {@link #wanted} must be called periodically. */
    boolean isWatching(Topology topology) {
        return settings.automatic()
                && !topology.moves().balancingPaused()
                && topology.tables().stream().anyMatch(TableInfo::isSharded);
    }

    /** The splits that are due, including those that have to wait. */
    List<PlannedSplit> wanted(Topology topology, ClusterUsage measured, long nowNanos) {
        ClusterUsage usage = isWatching(topology) ? measured : ClusterUsage.UNKNOWN;
        List<NodeId> nodes = topology.nodes().stream()
                .filter(NodeInfo::takesReplicas)
                .map(NodeInfo::id)
                .toList();
        trackLoad(usage, nodes, nowNanos);
        var splits = new ArrayList<PlannedSplit>();
        for (TableInfo table : topology.tables()) {
            List<PartitionInfo> partitions = topology.partitionsOf(table.name());
            // A table that splits only on command is treated as if nothing were known of its size and traffic.
            var usages = partitions.stream()
                    .filter(partition -> table.isSharded())
                    .flatMap(partition -> usage.of(partition).stream())
                    .toList();
            int toSpread = nodes.size() > table.replicas() ? partitionsToSpread(usages, nodes.size()) : 1;
            if (toSpread > table.partitionsWanted()) {
                splits.addAll(widest(partitions, toSpread, "to spread over " + nodes.size() + " nodes"));
            } else if (table.awaitsSplits()) {
                splits.addAll(widest(
                        partitions, table.partitionsWanted(), "to reach " + table.partitionsWanted() + " partitions"));
            } else {
                usages.forEach(one -> reason(one, nowNanos)
                        .ifPresent(reason -> splits.add(new PlannedSplit(one.partition(), 0, reason))));
            }
        }
        return splits;
    }

    /**
     * The next splits towards {@code goal} partitions. Only partitions of the greatest width are chosen, so that the
     * final slot ranges do not depend on which splits had to wait.
     */
    private static List<PlannedSplit> widest(List<PartitionInfo> partitions, int goal, String reason) {
        var next = partitions.stream()
                .sorted(Comparator.comparing(PartitionInfo::slots, SplitPoints.WIDEST_FIRST))
                .limit(goal - partitions.size())
                .toList();
        int width = SplitPoints.buckets(next.get(0).slots());
        return next.stream()
                .filter(partition -> SplitPoints.buckets(partition.slots()) == width)
                .map(partition -> new PlannedSplit(partition.id(), goal, reason))
                .toList();
    }

    /**
     * The number of partitions that a table should have to spread over this many nodes, as far as its size justifies.
     * It is a power of two, so that the partitions are equally large, or 0 for a very small table.
     */
    private int partitionsToSpread(List<PartitionUsage> table, int nodes) {
        long bytes = table.stream().mapToLong(SplitPolicy::divisibleBytes).sum();
        int enough = Math.min(KeyHash.BUCKETS, IntMath.ceilingPowerOfTwo(PARTITIONS_PER_NODE * nodes));
        return (int) Math.min(enough, Long.highestOneBit(bytes / settings.spreadBytes()));
    }

    /**
     * The partition's size, discounted if one bucket has nearly all of the data: splitting around a huge hash tag gains
     * nothing.
     */
    private static long divisibleBytes(PartitionUsage usage) {
        return Math.min(
                usage.bytes(), MIN_DIVISIBLE_FRACTION * Math.max(0, usage.bytes() - usage.largestBucketBytes()));
    }

    private Optional<String> reason(PartitionUsage usage, long nowNanos) {
        if (divisibleBytes(usage) > settings.maxBytes()) {
            return Optional.of("at " + (usage.bytes() >> 20) + " MiB");
        }
        return Optional.ofNullable(busySince.get(new Owner(usage.partition(), usage.slots())))
                .filter(since -> nowNanos - since >= settings.busyForNanos())
                .map(since -> "for its load");
    }

    /**
     * Records since when each partition has been overloaded, without interruption, in a way that a split would relieve:
     * it is too busy, has no hot slot, few of its requests would cross partitions, and some node has an idle core.
     */
    private void trackLoad(ClusterUsage usage, List<NodeId> nodes, long nowNanos) {
        boolean hasIdleCore = nodes.stream().anyMatch(usage.withIdleCore()::contains);
        busySince = usage.partitions().values().stream()
                .filter(one -> hasIdleCore
                        && one.busy() >= settings.maxBusy()
                        && one.hot().isEmpty()
                        && usage.crossingIfSplit(one) <= SplitAdvice.MAX_HARMLESS_SHARE)
                .map(one -> new Owner(one.partition(), one.slots()))
                .collect(Collectors.toMap(owner -> owner, owner -> busySince.getOrDefault(owner, nowNanos)));
    }

    /**
     * A warning for operators about a partition that is too busy or too large, and that no automatic split will help;
     * empty if all is well.
     *
     * @param crossingIfSplit see {@link ClusterUsage#crossingIfSplit}
     */
    public static Optional<String> advice(
            Settings settings, TableInfo table, PartitionUsage usage, double crossingIfSplit) {
        if (usage.partition().isCoordinator()) {
            return usage.busy() < settings.maxBusy()
                    ? Optional.empty()
                    : Optional.of("is " + Math.round(100 * usage.busy()) + " % busy with requests that cross"
                            + " partitions, which no split can relieve. 'aitta slow-log' lists their commands and"
                            + " scripts: give their keys a common {tag}");
        }
        if (usage.hot().isPresent()) {
            return usage.hot()
                    .map(hot -> "gets " + hot.percent() + " % of its writes in slot " + hot.slot()
                            + ", which no split can divide; 'aitta top' shows the hot key");
        }
        if (!table.isSharded()) {
            // Size alone is no reason to split the table, and so slow down its requests for several keys: one partition
            // may fill a whole disk.
            return table.isMeta() || usage.busy() < settings.maxBusy()
                    ? Optional.empty()
                    : Optional.of("is " + Math.round(100 * usage.busy()) + " % busy, and the table splits only on"
                            + " command. To see whether a split would help: aitta table split " + table.name()
                            + " --partitions " + Math.min(KeyHash.BUCKETS, 2 * table.partitions()) + " --dry-run");
        }
        if (usage.busy() >= settings.maxBusy() && crossingIfSplit > SplitAdvice.MAX_HARMLESS_SHARE) {
            return Optional.of(
                    "is " + Math.round(100 * usage.busy()) + " % busy, but is not split for its load, because "
                            + Math.round(100 * crossingIfSplit)
                            + " % of its requests would then cross partitions. To see which:"
                            + " aitta table split " + table.name() + " --partitions "
                            + Math.min(KeyHash.BUCKETS, 2 * table.partitions()) + " --dry-run");
        }
        return usage.largestBucketBytes() > settings.maxBytes()
                ? Optional.of("has " + (usage.bytes() >> 20) + " MiB, of which no split can divide "
                        + (usage.largestBucketBytes() >> 20) + " MiB; look for a huge hash tag or collection")
                : Optional.empty();
    }
}
