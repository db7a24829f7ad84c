package io.aitta.redis.search.query.match;

import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.syntax.Node;
import java.io.IOException;
import java.util.Arrays;
import java.util.Comparator;
import java.util.PriorityQueue;
import org.apache.lucene.index.LeafReaderContext;
import org.apache.lucene.search.BooleanClause.Occur;
import org.apache.lucene.search.BooleanQuery;
import org.apache.lucene.search.FieldExistsQuery;
import org.apache.lucene.search.KnnFloatVectorQuery;
import org.apache.lucene.search.MatchAllDocsQuery;
import org.apache.lucene.search.Query;

/**
 * Finds the documents of a KNN clause. The filter applies before the nearest are chosen, so the result has as many
 * documents as were asked for, if that many match. Only a search in an HNSW graph is approximate.
 */
final class Neighbors {

    /** The heap size of a candidate in the queues of Lucene, and of this class. */
    private static final int CANDIDATE_BYTES = 96;

    private record Neighbor(int doc, double distance, long version) {}

    private static final Comparator<Neighbor> NEAREST_FIRST =
            Comparator.comparingDouble(Neighbor::distance).thenComparingLong(Neighbor::version);

    private final IndexView view;
    private final Scan scan;
    private final QueryBudget budget;
    private final Node.Nearest clause;
    private final TargetVector target;
    private final PriorityQueue<Neighbor> nearest = new PriorityQueue<>(NEAREST_FIRST.reversed());

    Neighbors(IndexView view, Scan scan, QueryBudget budget, Node.Nearest clause, TargetVector target) {
        this.view = view;
        this.scan = scan;
        this.budget = budget;
        this.clause = clause;
        this.target = target;
    }

    /** Returns the numbers of the documents in ascending order. */
    int[] find(Query filter) throws IOException {
        int candidates = Math.max(clause.count(), clause.candidates());
        if (clause.count() > 0
                && !clause.isExact()
                && candidates < view.reader().numDocs()) {
            scan.forEach(searchGraph(filter, candidates), this::offerIn);
            scanCopies(filter);
        }
        // A graph may have unreachable nodes, for example among equal vectors.
        if (nearest.size() < clause.count()) {
            nearest.clear();
            scan.forEach(filter, this::offerIn);
        }
        return nearest.stream().mapToInt(Neighbor::doc).sorted().toArray();
    }

    private void scanCopies(Query filter) throws IOException {
        String name = Fields.copies(clause.field());
        if (view.reader().leaves().stream()
                .anyMatch(segment -> segment.reader().getFieldInfos().fieldInfo(name) != null)) {
            var copies = new BooleanQuery.Builder()
                    .add(new FieldExistsQuery(name), Occur.FILTER)
                    .add(filter, Occur.FILTER);
            scan.forEach(copies.build(), this::offerIn);
        }
    }

    private int[] searchGraph(Query filter, int candidates) throws IOException {
        var reader = view.reader();
        for (var segment : reader.leaves()) {
            budget.hold((long) CANDIDATE_BYTES
                    * Math.min(candidates, segment.reader().maxDoc()));
        }
        // The bit sets of the visited nodes and of the filter.
        budget.hold(2L * reader.maxDoc() / Byte.SIZE);
        var query = new KnnFloatVectorQuery(
                Fields.value(clause.field()),
                target.elements(),
                candidates,
                filter instanceof MatchAllDocsQuery ? null : filter);
        // The graph has rounded vectors, so the exact distances of FLOAT64 may rank its candidates differently.
        int count = clause.field().vector().hasDoubles() ? candidates : clause.count();
        var found = scan.searcher().search(query, count).scoreDocs;
        budget.checkTime();
        return Arrays.stream(found).mapToInt(hit -> hit.doc).sorted().toArray();
    }

    private Scan.Visitor offerIn(LeafReaderContext segment) throws IOException {
        var distances = target.in(segment);
        var values = new SegmentValues(segment.reader(), 0);
        return doc -> {
            double distance = distances.to(doc);
            boolean isFull = nearest.size() == clause.count();
            if (Double.isNaN(distance)
                    || (isFull && distance > nearest.element().distance())) {
                return;
            }
            nearest.add(new Neighbor(segment.docBase + doc, distance, values.version(doc)));
            if (isFull) {
                nearest.remove();
            } else {
                budget.hold(CANDIDATE_BYTES);
            }
        };
    }
}
