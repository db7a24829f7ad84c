package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_HEALTHY;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.IndexesReport;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.CheckVerdict;
import java.util.Collection;
import java.util.Locale;
import java.util.function.BiConsumer;

/** The rules of {@code aitta check} for the search indexes of one replica. */
final class IndexChecks {

    private IndexChecks() {}

    static boolean hasIndexes(String table, Collection<NodeReport> reports) {
        return reports.stream()
                .flatMap(report -> report.getIndexesMap().entrySet().stream())
                .anyMatch(entry -> entry.getValue().getIndexes() > 0
                        && PartitionId.parse(entry.getKey()).table().equals(table));
    }

    /** Explains a split that was accepted before an index was created, and that the orchestrator holds back. */
    static String heldSplit(String table) {
        return "cannot be split while it has search indexes. The requested split begins when the last index is"
                + " dropped, and no index can be created after that. To keep the indexes, run 'aitta table split "
                + table + " --cancel'";
    }

    /** @param isPrimary all replicas fail to index the same keys, so only the primary's failures are reported */
    static void check(
            String table,
            NodeId node,
            boolean isPrimary,
            IndexesReport report,
            BiConsumer<CheckVerdict, String> findings) {
        String subject = "the search indexes of table '" + table + "' on node " + node;
        if (report.getSuspended()) {
            findings.accept(CHECK_VERDICT_DEGRADED, subject + " are suspended, because " + report.getError());
        } else if (!report.getError().isEmpty()) {
            findings.accept(
                    CHECK_VERDICT_DEGRADED,
                    subject + " have failed, and are retried: " + report.getError()
                            + ". Check the node's disk and log");
        } else if (report.getBuilding() > 0) {
            findings.accept(
                    CHECK_VERDICT_HEALTHY,
                    String.format(
                            Locale.ROOT,
                            "%s are not ready: %d of %d are being built or verified, and '%s' is %d %% done%s",
                            subject,
                            report.getBuilding(),
                            report.getIndexes(),
                            report.getSlowestBuild(),
                            (int) (100 * report.getProgress()),
                            isPrimary ? ". Searches in them wait, or fail with TRYAGAIN" : ""));
        } else if (report.getLagging()) {
            findings.accept(
                    CHECK_VERDICT_HEALTHY,
                    String.format(
                            Locale.ROOT,
                            "%s lag by %,d keys and %,d log entries%s. Index fewer fields, or add CPU",
                            subject,
                            report.getPendingKeys(),
                            report.getLagEntries(),
                            isPrimary ? ", so writes to their keys are slowed down" : ""));
        }
        if (isPrimary && report.getIncomplete() > 0) {
            findings.accept(
                    CHECK_VERDICT_HEALTHY,
                    "in table '" + table + "', " + report.getIncomplete() + " of " + report.getIndexes()
                            + " search indexes lack keys whose values do not fit the schema. 'FT.INFO "
                            + report.getIncompleteIndex() + "' names such keys; correct or delete them");
        }
    }
}
