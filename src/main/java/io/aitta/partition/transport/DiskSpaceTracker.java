package io.aitta.partition.transport;

import io.aitta.common.NodeId;
import io.aitta.raft.Membership;
import io.aitta.storage.rocksdb.DiskSpace;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/**
 * Tracks which nodes, including this one, are low on disk space, and decides whether a partition may grow. Thread-safe.
 *
 * <p>If a node has little space, partitions with a voter on it do not grow, so that the node can still process deletes.
 * A node whose disk is full counts as lost: the other replicas continue without it if they are a majority. Learners do
 * not count, because no write waits for them.
 *
 * <p>Each node reports its space once a second. A report expires after 5 s.
 */
public final class DiskSpaceTracker {
    /** How long a node's report is valid. */
    private static final long REPORT_TTL_NANOS = TimeUnit.SECONDS.toNanos(5);

    private record Report(DiskSpace space, long atNanos) {}

    private final LongSupplier nanos;
    /** The nodes that are low on disk space. Copy-on-write, so that the write path only reads one field. */
    private volatile Map<NodeId, Report> lowOnSpace = Map.of();

    /** @param nanos the monotonic time, like {@link System#nanoTime()} */
    public DiskSpaceTracker(LongSupplier nanos) {
        this.nanos = nanos;
    }

    /** Stores a node's report on its disk space. */
    public void heard(NodeId node, DiskSpace space) {
        if (space != DiskSpace.ENOUGH || !lowOnSpace.isEmpty()) {
            note(node, space);
        }
    }

    private synchronized void note(NodeId node, DiskSpace space) {
        long now = nanos.getAsLong();
        var next = new HashMap<>(lowOnSpace);
        next.values().removeIf(report -> now - report.atNanos() > REPORT_TTL_NANOS);
        if (space == DiskSpace.ENOUGH) {
            next.remove(node);
        } else {
            next.put(node, new Report(space, now));
        }
        lowOnSpace = Map.copyOf(next);
    }

    /** The disk space that the node has reported; {@link DiskSpace#ENOUGH} if it has not reported for 5 s. */
    public DiskSpace of(NodeId node) {
        var report = lowOnSpace.get(node);
        return report == null || nanos.getAsLong() - report.atNanos() > REPORT_TTL_NANOS
                ? DiskSpace.ENOUGH
                : report.space();
    }

    /** Why writes must not add data to a partition with these replicas; empty if they may. */
    public Optional<String> growthRejection(Membership group) {
        if (lowOnSpace.isEmpty()) {
            return Optional.empty();
        }
        var low = with(DiskSpace.LOW, group.voters());
        var full = with(DiskSpace.NONE, group.voters());
        boolean areOthersEnough = group.voters().size() - full.size() >= group.majority();
        if (low.isEmpty() && (full.isEmpty() || areOthersEnough)) {
            return Optional.empty();
        }
        var nodes = Stream.concat(low.stream(), full.stream()).toList();
        return Optional.of("the disk of " + (nodes.size() == 1 ? "node " + nodes.get(0) : "nodes " + nodes)
                + " is nearly full, so nothing can be added. Delete data, drop tables or add disk space: deleting works, and"
                + " other writes are accepted again as soon as there is free space");
    }

    private List<NodeId> with(DiskSpace space, List<NodeId> nodes) {
        return nodes.stream().filter(node -> of(node) == space).toList();
    }
}
