package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_DISK;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_LIMIT;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_NODE;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_RETENTION;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_CRITICAL;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_HEALTHY;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.DiskSpace;
import io.aitta.proto.v1.NodeVitals;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.TreeMap;
import java.util.function.BiConsumer;

/** The rules of {@code aitta check} for a node's disks, its heap, its budget for binlogs, and the limits that clients share. */
record ResourceChecks(ClusterState cluster, Findings findings) {
    private static final long MIB = 1 << 20;

    private static final double LOW_DISK = 0.05;

    /**
     * The fraction of the heap that may stay in use after garbage collection. It is higher than the sum of all budgeted
     * heap shares. The alert in deploy/prometheus has the same limit.
     */
    private static final double FULL_HEAP = 0.9;

    /**
     * The fraction of a node's binlog retention budget that known readers, such as lagging replicas and backups, may
     * need before that is a finding. The alert in deploy/prometheus has the same limit.
     */
    private static final double FULL_RETENTION = 0.8;

    void eachDisk(BiConsumer<String, DiskSpace> rule) {
        cluster.vitals().forEach(vitals -> vitals.getDisksList().forEach(disk -> rule.accept(vitals.getNode(), disk)));
    }

    void fullDisk(String node, DiskSpace disk) {
        if (disk.getFull()) {
            String advice = String.format(
                    Locale.ROOT,
                    ", and rejects writes that add data until it has a quarter more than its reserve of %,d MiB."
                            + " Delete data or add disk space; 'aitta du' shows what takes the space",
                    disk.getReserveBytes() / MIB);
            findings.about(CHECK_VERDICT_CRITICAL, CHECK_KIND_DISK, node, left(disk) + advice);
        }
    }

    void lowDisk(String node, DiskSpace disk) {
        // Warn when less than twice the reserve is free. On a small disk, twice the reserve could be the whole disk, so
        // the margin is capped at a quarter of the usable space.
        long margin = Math.min(disk.getReserveBytes(), (disk.getTotalBytes() - disk.getReserveBytes()) / 4);
        if (!disk.getFull()
                && disk.getFreeBytes()
                        < Math.max((double) (disk.getReserveBytes() + margin), LOW_DISK * disk.getTotalBytes())) {
            findings.about(CHECK_VERDICT_DEGRADED, CHECK_KIND_DISK, node, left(disk));
        }
    }

    void fullHeap(NodeVitals vitals) {
        if (vitals.getHeapLiveBytes() > FULL_HEAP * vitals.getHeapMaxBytes()) {
            String message = String.format(
                    Locale.ROOT,
                    "still uses %,d MiB of its heap of %,d MiB after garbage collection, and exits if the heap runs"
                            + " out. Give it more memory, or add nodes; aitta info shows what takes the heap",
                    vitals.getHeapLiveBytes() / MIB,
                    vitals.getHeapMaxBytes() / MIB);
            findings.about(CHECK_VERDICT_DEGRADED, CHECK_KIND_NODE, vitals.getNode(), message);
        }
    }

    void longGcPause(NodeVitals vitals) {
        if (vitals.getLongGcPauseMillis() > 0) {
            String message = String.format(
                    Locale.ROOT,
                    "has recently paused for %,d ms to collect garbage, and its requests waited meanwhile. If that repeats,"
                            + " check that the node is not swapped out or short of CPU time, and give it more memory",
                    vitals.getLongGcPauseMillis());
            findings.about(CHECK_VERDICT_HEALTHY, CHECK_KIND_NODE, vitals.getNode(), message);
        }
    }

    /** Reports the limits that are nearly used up. Several nodes report that of a table, which is one finding. */
    void sharedLimits() {
        var reported = new HashSet<List<String>>();
        new TreeMap<>(cluster.reports().nodes()).forEach((node, report) -> {
            for (var usage : report.getLimitsList()) {
                String message = String.format(
                        Locale.ROOT,
                        "has %,d of at most %,d %s. %s",
                        usage.getUsed(),
                        usage.getLimit(),
                        usage.getWhat(),
                        usage.getAdvice());
                String table = usage.getTable();
                if (table.isEmpty()) {
                    findings.about(CHECK_VERDICT_DEGRADED, CHECK_KIND_LIMIT, node.value(), message);
                } else if (reported.add(List.of(table, usage.getWhat()))) {
                    findings.add(CHECK_VERDICT_DEGRADED, CHECK_KIND_LIMIT, "table " + table + " " + message)
                            .setTable(table);
                }
            }
        });
    }

    private static String left(DiskSpace disk) {
        return String.format(
                Locale.ROOT,
                "has %,d MiB of %,d MiB left on the disk of %s",
                disk.getFreeBytes() / MIB,
                disk.getTotalBytes() / MIB,
                disk.getPath());
    }

    /**
     * Reports a node whose binlog readers need most of its retention budget. The verdict stays healthy, because no data
     * is at risk. Also reports the receivers of the node's snapshots that slow down writes or cannot catch up.
     */
    void retention(NodeId node, NodeReport report) {
        var retention = report.getRetention();
        for (var catchUp : retention.getCatchUpsList()) {
            var id = PartitionId.parse(catchUp.getPartition());
            var severity = catchUp.getWriteLimit() > 0 ? CHECK_VERDICT_HEALTHY : CHECK_VERDICT_DEGRADED;
            findings.add(
                            severity,
                            CHECK_KIND_RETENTION,
                            CatchUpAdvice.describe(catchUp, node, retention.getBudgetBytes()))
                    .setNode(catchUp.getNode())
                    .setTable(id.table())
                    .setPartition(id.partition());
        }
        if (retention.getNeededBytes() > FULL_RETENTION * retention.getBudgetBytes()) {
            String message = String.format(
                    Locale.ROOT,
                    "may retain %,d MiB of binlog, and readers still need %,d MiB, most of all %s. A replica that loses its"
                            + " place needs a snapshot, and a backup that does is a full one. Start absent nodes, back up"
                            + " now, or raise aitta.replication.retention-size if the disk has space",
                    retention.getBudgetBytes() / MIB,
                    retention.getNeededBytes() / MIB,
                    retention.getSlowestReader());
            findings.about(CHECK_VERDICT_HEALTHY, CHECK_KIND_RETENTION, node.value(), message);
        }
    }
}
