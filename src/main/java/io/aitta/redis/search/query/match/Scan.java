package io.aitta.redis.search.query.match;

import io.aitta.redis.search.fields.QueryBudget;
import java.io.IOException;
import org.apache.lucene.index.IndexReader;
import org.apache.lucene.index.LeafReaderContext;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.Query;
import org.apache.lucene.search.ScoreMode;
import org.apache.lucene.search.SimpleCollector;
import org.jspecify.annotations.Nullable;

/** Visits documents segment by segment in ascending order, on the caller's thread, until the deadline. */
final class Scan {

    /** Reading the clock costs as much as visiting a document. */
    static final int DOCUMENTS_PER_CHECK = 32;

    interface Visitor {
        void visit(int doc) throws IOException;
    }

    interface Segments {
        /** Is called only for a segment that has a document to visit. */
        Visitor enter(LeafReaderContext segment) throws IOException;
    }

    private final IndexSearcher searcher;
    private final QueryBudget budget;

    Scan(IndexReader reader, QueryBudget budget) {
        this.budget = budget;
        this.searcher = new IndexSearcher(reader);
        // Lucene's cache of filters would take heap that no budget knows.
        searcher.setQueryCache(null);
        searcher.setTimeout(budget::isLate);
    }

    IndexSearcher searcher() {
        return searcher;
    }

    long count(Query query) throws IOException {
        long count = searcher.count(query);
        budget.checkTime();
        return count;
    }

    /** Returns the number of visited documents. */
    @SuppressWarnings("deprecation") // CollectorManager, the replacement, is for parallel searches.
    long forEach(Query query, Segments segments) throws IOException {
        var collector = new Collector(segments);
        searcher.search(query, collector);
        budget.checkTime();
        return collector.count;
    }

    /** @param docs the numbers of documents in the whole index, in ascending order */
    long forEach(int[] docs, Segments segments) throws IOException {
        var collector = new Collector(segments);
        int next = 0;
        for (var segment : searcher.getIndexReader().leaves()) {
            collector.doSetNextReader(segment);
            while (next < docs.length
                    && docs[next] < segment.docBase + segment.reader().maxDoc()) {
                collector.collect(docs[next++] - segment.docBase);
            }
        }
        budget.checkTime();
        return collector.count;
    }

    private final class Collector extends SimpleCollector {
        private final Segments segments;
        private int segment;

        /** Null until the segment's first document. */
        private @Nullable Visitor visitor;

        private long count;

        Collector(Segments segments) {
            this.segments = segments;
        }

        @Override
        protected void doSetNextReader(LeafReaderContext next) {
            budget.checkTime();
            segment = next.ord;
            visitor = null;
        }

        @Override
        public void collect(int doc) throws IOException {
            if (++count % DOCUMENTS_PER_CHECK == 0) {
                budget.checkTime();
            }
            if (visitor == null) {
                visitor = segments.enter(searcher.getIndexReader().leaves().get(segment));
            }
            visitor.visit(doc);
        }

        @Override
        public ScoreMode scoreMode() {
            return ScoreMode.COMPLETE_NO_SCORES;
        }
    }
}
