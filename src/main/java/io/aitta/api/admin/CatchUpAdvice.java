package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.CatchUpReport;
import java.util.Locale;

/** Explains why the receiver of a snapshot slows down writes or cannot catch up, and computes what would help. */
public final class CatchUpAdvice {
    /** The advised figures are this many times better than the bare minimum, because rates vary. */
    private static final int MARGIN = 2;

    /** A primary retains entries for a replica that takes them 4/3 as fast as they are written. The rest is for variation. */
    private static final double MIN_LEAD = 1.5;

    private CatchUpAdvice() {}

    /** The rate of writes, in bytes per second, at which the next snapshot succeeds. */
    public static long safeWriteRate(CatchUpReport report, long budgetBytes) {
        return (long) (Math.min((double) report.getReceiveRate(), budgetBytes / transferSeconds(report)) / MARGIN);
    }

    /** Whether more binlog helps. A replica that is barely faster than the writes would take too long to reduce its lag. */
    public static boolean outrunsWrites(CatchUpReport report) {
        return report.getReceiveRate() > MIN_LEAD * report.getDemand();
    }

    /** The binlog budget with which the next snapshot succeeds, if the replica {@link #outrunsWrites}. */
    public static long safeBudgetBytes(CatchUpReport report) {
        return (long) (MARGIN * report.getDemand() * transferSeconds(report));
    }

    private static double transferSeconds(CatchUpReport report) {
        return (double) Math.max(1, report.getTransferBytes()) / Math.max(1, report.getReceiveRate());
    }

    static String describe(CatchUpReport report, NodeId primary, long budgetBytes) {
        var id = PartitionId.parse(report.getPartition());
        String replica = "the replica of " + id.label() + " on node " + report.getNode();
        String facts = String.format(
                Locale.ROOT,
                "It receives %,d KiB/s, its snapshot has about %,d MiB, clients write %,d KiB/s, and node %s may retain"
                        + " %,d MiB of binlog. ",
                report.getReceiveRate() >> 10,
                report.getTransferBytes() >> 20,
                report.getDemand() >> 10,
                primary,
                budgetBytes >> 20);
        if (report.getWriteLimit() > 0) {
            return String.format(
                            Locale.ROOT,
                            "%s slows writes down to %,d KiB/s until it has caught up. ",
                            replica,
                            report.getWriteLimit() >> 10)
                    + facts + "More binlog (aitta.replication.retention-size) avoids this next time";
        }
        long safeKib = safeWriteRate(report, budgetBytes) >> 10;
        String advice = safeKib > 0
                ? String.format(
                        Locale.ROOT,
                        "Keep the partition's writes below %,d KiB/s until the replica has caught up",
                        safeKib)
                : "Pause the partition's writes until the replica has caught up";
        long neededBytes = safeBudgetBytes(report);
        if (!outrunsWrites(report)) {
            advice += ". To keep up with the present writes, the replica needs a faster link or disk, or a higher"
                    + " aitta.replica.snapshot-bandwidth on both nodes";
        } else if (neededBytes > budgetBytes) {
            advice += String.format(
                    Locale.ROOT,
                    ", or let the partition's nodes retain %,d MiB: raise aitta.replication.retention-size, and keep"
                            + " twice as much disk space free",
                    (neededBytes >> 20) + 1);
        }
        return replica + " cannot catch up, and will need another snapshot. " + facts + advice;
    }
}
