package io.aitta.topology.reconciler;

import io.aitta.common.PartitionId;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.DiskCapacity;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The inputs of the reconciler, at one point in time.
 *
 * @param reports the newest report of each partition; some partitions have none
 * @param commands receives the commands for primaries
 */
record ReconcileContext(
        Topology topology,
        NodeUptimes times,
        DiskCapacity capacity,
        IndexReadiness indexes,
        Map<PartitionId, PartitionReport> reports,
        PendingCommands commands,
        long nowNanos) {
    /** The last report on a partition; null if there is none, or if the topology knows a primary of a later term. */
    @Nullable
    PartitionReport report(PartitionId partition) {
        var report = reports.get(partition);
        boolean isOutdated = report != null
                && topology.partition(partition)
                        .filter(known -> known.term().isNewerThan(report.term()))
                        .isPresent();
        return isOutdated ? null : report;
    }

    void submit(ReplicaCommand command) {
        var report = reports.get(command.partition());
        commands.submit(command, report == null ? Epoch.ZERO : report.epoch(), nowNanos);
    }
}
