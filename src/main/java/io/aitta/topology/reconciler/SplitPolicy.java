package io.aitta.topology.reconciler;

import com.google.common.math.IntMath;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.PlannedSplit;
import io.aitta.topology.reconciler.PartitionLoad.HotBucket;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Decides which partitions should split. Each additional partition spreads the writes over more and smaller log
 * entries, which makes them more expensive, and a merge pauses the table. Therefore a split needs evidence that it
 * helps: the partition is too large to move and rebuild, its thread is the limit while cores are idle, or it is
 * {@link Oversized}. More nodes alone are no reason. Deterministic; not thread-safe.
 */
public final class SplitPolicy {
    /** See {@code aitta.split} in reference.conf. */
    public record Settings(
            boolean automatic,
            long maxBytes,
            double maxBusy,
            long busyForNanos,
            long intervalNanos,
            int maxConcurrent) {}

    /**
     * A partition is split for its size only if more than {@code maxBytes} divided by this number (a quarter of the
     * threshold) lies outside its largest bucket, which no split can divide.
     */
    private static final int MIN_DIVISIBLE_FRACTION = 4;

    /** A merge pauses its table, so it is advised only if it leaves at most a quarter of the partitions. */
    private static final int MIN_MERGE_FACTOR = 4;

    /** The secondaries of a table that costs them less than this many cores have too few writes to gain from a merge. */
    private static final double MIN_MERGE_CORES = 0.1;

    /** After a merge, the load of a partition should be at most this fraction of a node, so that moves can balance it. */
    private static final int PARTS_OF_NODE = 4;

    /** Of a table's size in the store. Measured on two cores with small values, so most merges are faster. */
    private static final long MERGE_BYTES_PER_SECOND = 10_000_000;

    /** A reason for a split that must last for {@code busyForNanos}, so that a burst passes, and the balancer goes first. */
    private enum Strain {
        THREAD,
        NODE_LOAD,
        NODE_BYTES
    }

    private record Strained(PartitionId partition, SlotRange slots, Strain strain) {}

    private final Settings settings;
    private final boolean isBalanced;
    private Map<Strained, Long> strainedSince = Map.of();

    /** @param isBalanced whether the halves of a split are spread over the nodes without a command */
    SplitPolicy(Settings settings, boolean isBalanced) {
        this.settings = settings;
        this.isBalanced = isBalanced;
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
        boolean hasIdleCore = topology.nodes().stream()
                .anyMatch(node -> node.takesReplicas() && usage.withIdleCore().contains(node.id()));
        boolean mayBeOversized = isBalanced && Oversized.isPossible(usage);
        var stillStrained = new HashMap<Strained, Long>();
        var splits = new ArrayList<PlannedSplit>();
        for (TableInfo table : topology.tables()) {
            List<PartitionInfo> partitions = topology.partitionsOf(table.name());
            if (table.awaitsSplits()) {
                splits.addAll(widest(partitions, table.partitionsWanted()));
            } else if (table.isSharded()) {
                Optional<Oversized> oversized =
                        mayBeOversized ? Optional.of(new Oversized(topology, usage, table)) : Optional.empty();
                for (PartitionInfo partition : partitions) {
                    usage.of(partition).ifPresent(one -> {
                        Optional<Strain> lasting = strain(partition, one, usage, hasIdleCore, oversized)
                                .filter(strain -> hasLasted(one, strain, stillStrained, nowNanos));
                        split(one, lasting).ifPresent(splits::add);
                    });
                }
            }
        }
        strainedSince = stillStrained;
        return splits;
    }

    /** What a split of the partition would relieve now. */
    private Optional<Strain> strain(
            PartitionInfo partition,
            PartitionUsage measured,
            ClusterUsage usage,
            boolean hasIdleCore,
            Optional<Oversized> oversized) {
        // A split for load is in vain if one bucket has most of the load, or if the coordinator would get much of it.
        Optional<PartitionLoad> divisible = measured.load()
                .filter(load -> load.hot().isEmpty())
                .filter(load -> usage.crossingIfSplit(measured) <= SplitAdvice.MAX_HARMLESS_SHARE);
        if (divisible.isPresent() && hasIdleCore && measured.busy() >= settings.maxBusy()) {
            return Optional.of(Strain.THREAD);
        }
        if (divisible.isPresent()
                && oversized
                        .filter(nodes -> nodes.byLoad(partition, divisible.get()))
                        .isPresent()) {
            return Optional.of(Strain.NODE_LOAD);
        }
        return oversized
                .filter(nodes -> nodes.byBytes(partition, divisibleBytes(measured)))
                .map(nodes -> Strain.NODE_BYTES);
    }

    /** Records the strain in {@code stillStrained}, and returns whether it has lasted long enough without interruption. */
    private boolean hasLasted(PartitionUsage usage, Strain strain, Map<Strained, Long> stillStrained, long nowNanos) {
        var strained = new Strained(usage.partition(), usage.slots(), strain);
        long since = strainedSince.getOrDefault(strained, nowNanos);
        stillStrained.put(strained, since);
        return nowNanos - since >= settings.busyForNanos();
    }

    private Optional<PlannedSplit> split(PartitionUsage usage, Optional<Strain> lasting) {
        PartitionId id = usage.partition();
        if (divisibleBytes(usage) > settings.maxBytes()) {
            return Optional.of(new PlannedSplit(id, usage.middleBucket(), "at " + (usage.bytes() >> 20) + " MiB"));
        }
        OptionalInt ofLoad = usage.load().map(PartitionLoad::middleBucket).orElse(OptionalInt.empty());
        return lasting.map(strain -> switch (strain) {
            case THREAD -> new PlannedSplit(id, ofLoad, "for its load");
            case NODE_LOAD -> new PlannedSplit(id, ofLoad, "because no move could balance its load");
            case NODE_BYTES -> new PlannedSplit(id, usage.middleBucket(), "because no move could balance its bytes");
        });
    }

    /**
     * The next splits towards {@code goal} partitions. Only partitions of the greatest width are chosen, so that the
     * final slot ranges do not depend on which splits had to wait.
     */
    private static List<PlannedSplit> widest(List<PartitionInfo> partitions, int goal) {
        var next = partitions.stream()
                .sorted(Comparator.comparing(PartitionInfo::slots, SplitPoints.WIDEST_FIRST))
                .limit(goal - partitions.size())
                .toList();
        int width = SplitPoints.buckets(next.get(0).slots());
        return next.stream()
                .filter(partition -> SplitPoints.buckets(partition.slots()) == width)
                .map(partition ->
                        new PlannedSplit(partition.id(), OptionalInt.empty(), "to reach " + goal + " partitions"))
                .toList();
    }

    /**
     * The partition's size, discounted if one bucket has nearly all of the data: splitting around a huge hash tag gains
     * nothing.
     */
    private static long divisibleBytes(PartitionUsage usage) {
        return Math.min(
                usage.bytes(), MIN_DIVISIBLE_FRACTION * Math.max(0, usage.bytes() - usage.largestBucketBytes()));
    }

    /**
     * Advice for operators about a table whose writes would be much cheaper with fewer partitions; empty if a merge would
     * not pay, or if the load of a partition is unknown. The advised number leaves each partition at half of the size and the
     * load at which it would split again, and lets the balancer spread the table's load over the nodes.
     */
    public static Optional<String> mergeAdvice(
            Settings settings, Topology topology, TableInfo table, ClusterUsage usage) {
        long bytes = 0;
        double busy = 0;
        double primaryCores = 0;
        double secondaryCores = 0;
        for (PartitionInfo partition : topology.partitionsOf(table.name())) {
            var measured = usage.of(partition).filter(one -> one.load().isPresent());
            if (measured.isEmpty()) {
                return Optional.empty();
            }
            bytes += measured.get().bytes();
            busy += measured.get().busy();
            primaryCores += measured.get().load().orElseThrow().primaryCores();
            secondaryCores += measured.get().load().orElseThrow().secondaryCores();
        }
        long nodes = topology.nodes().stream()
                .filter(NodeInfo::takesReplicas)
                .filter(node -> table.isVoterZone(node.zone()))
                .count();
        double smallestCores = usage.nodes().values().stream()
                .mapToDouble(NodeUsage::cores)
                .min()
                .orElse(1);
        double toSpread = Math.min((double) nodes, PARTS_OF_NODE * Math.max(1, primaryCores / smallestCores));
        double needed =
                Math.max(toSpread, 2 * Math.max((double) bytes / settings.maxBytes(), busy / settings.maxBusy()));
        int enough = IntMath.ceilingPowerOfTwo((int) Math.max(1, Math.min(KeyHash.BUCKETS, Math.ceil(needed))));
        if (table.awaitsSplits()
                || secondaryCores < MIN_MERGE_CORES
                || table.partitions() < MIN_MERGE_FACTOR * enough) {
            return Optional.empty();
        }
        long minutes = 1 + bytes / MERGE_BYTES_PER_SECOND / 60;
        return Optional.of("has " + table.partitions() + " partitions, and its writes would take less CPU time with "
                + enough + ". A merge would pause its writes for roughly " + minutes + " min: aitta table merge "
                + table.name() + " --partitions " + enough);
    }

    /**
     * Why a merge would pause a table in vain, because its partitions would split again for their size; empty if they would
     * not. A table that is merged into one partition splits only on command.
     */
    public static Optional<String> mergeObjection(Settings settings, TableInfo table, long bytes, int partitions) {
        if (partitions <= 1
                || !settings.automatic()
                || !table.isSharded()
                || bytes / partitions <= settings.maxBytes()) {
            return Optional.empty();
        }
        return Optional.of("table '" + table.name() + "' has " + (bytes >> 20) + " MiB, so " + partitions
                + " partitions would exceed aitta.split.max-size and split again at once. Keep at least "
                + (bytes / settings.maxBytes() + 1) + " partitions, or first run 'aitta table alter " + table.name()
                + " --manual-splits'");
    }

    /**
     * A warning for operators about a bucket that alone keeps half a core busy, or half of the smallest node; empty if the
     * partition has no such bucket.
     */
    public static Optional<String> hotBucket(PartitionUsage partition, ClusterUsage usage) {
        return partition
                .load()
                .flatMap(load -> load.hot()
                        .filter(hot -> load.primaryCores() * hot.percent() / 100
                                >= usage.nodes().values().stream()
                                                .mapToDouble(NodeUsage::cores)
                                                .reduce(1, Math::min)
                                        / 2)
                        .map(HotBucket::warning));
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
            return usage.hot().map(HotBucket::warning);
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
