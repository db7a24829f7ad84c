package io.aitta.redis.search.service;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.proto.record.v1.IndexesReport;
import io.aitta.redis.search.indexer.Index;
import io.aitta.redis.search.indexer.Indexer;
import io.aitta.redis.search.lucene.LuceneDocuments;
import java.util.concurrent.TimeUnit;

/** Summarizes the indexes of a replica, for the metrics and for {@code aitta check}. */
final class Reports {

    /** With a larger backlog, a search would wait for a good part of its deadline. */
    private static final long READY_BACKLOG_MILLIS = 2000;

    private static final int MAX_SHOWN_BYTES = 100;

    private Reports() {}

    static IndexesReport of(Indexer<LuceneDocuments> indexer) {
        var report = IndexesReport.newBuilder()
                .setIndexes(indexer.indexes().size())
                .setOpen(indexer.openIndexes())
                .setProgress(1);
        indexer.indexes().forEach(index -> add(index, report));
        return report.setReady(indexer.hasStarted()
                        && !indexer.isLogAhead()
                        && report.getBuilding() == 0
                        && report.getBacklogMillis() < READY_BACKLOG_MILLIS)
                .build();
    }

    private static void add(Index<LuceneDocuments> index, IndexesReport.Builder report) {
        var state = index.documents().state();
        report.setPendingKeys(report.getPendingKeys() + index.pendingKeys())
                .setBacklogMillis(
                        Math.max(report.getBacklogMillis(), TimeUnit.NANOSECONDS.toMillis(index.backlogNanos())))
                .setFailures(report.getFailures() + state.getFailures())
                .setDiskBytes(report.getDiskBytes() + index.documents().diskBytes());
        if (index.phase() != Index.Phase.BUILT) {
            if (report.getBuilding() == 0 || index.progress() < report.getProgress()) {
                report.setSlowestBuild(shown(index.definition().name())).setProgress(index.progress());
            }
            report.setBuilding(report.getBuilding() + 1);
        }
        if (state.getInvalidKeysCount() > 0) {
            if (report.getIncomplete() == 0) {
                report.setIncompleteIndex(shown(index.definition().name()));
            }
            report.setIncomplete(report.getIncomplete() + 1);
        }
    }

    private static String shown(ByteString name) {
        return TextFormat.escapeBytes(name.substring(0, Math.min(name.size(), MAX_SHOWN_BYTES)));
    }
}
