package io.aitta.redis.search.query.match;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.syntax.Node;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.apache.lucene.index.LeafReaderContext;
import org.apache.lucene.search.BooleanClause.Occur;
import org.apache.lucene.search.BooleanQuery;
import org.apache.lucene.search.ConstantScoreQuery;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.Query;
import org.apache.lucene.search.ScoreMode;
import org.apache.lucene.search.TermInSetQuery;

/**
 * The documents of an index that match a query. Expired keys never do. A method either sees all matches or throws: at
 * the deadline, Lucene just stops, so the deadline is checked again after each search.
 */
public final class Matches {

    private static final double[] NO_DISTANCES = {};

    /** A distance that hits get under a name. For a KNN clause, the radius is infinite. */
    private record Yield(String name, TargetVector target, double radius) {}

    private final IndexView view;
    private final QueryBudget budget;
    private final MatchOptions options;
    private final Node root;

    /** The query without its KNN clause. */
    private final Node filter;

    private final List<Yield> yields = new ArrayList<>();
    private final Scan scan;

    public Matches(IndexView view, QueryBudget budget, Node root, MatchOptions options) {
        this.view = view;
        this.budget = budget;
        this.options = options;
        this.root = root;
        this.filter = root instanceof Node.Nearest nearest ? nearest.filter() : root;
        this.scan = new Scan(view.reader(), budget);
        if (root instanceof Node.Nearest nearest) {
            var target = new TargetVector(nearest.field(), nearest.vector(), budget);
            addYield(new Yield(nearest.distanceName(), target, Double.POSITIVE_INFINITY));
        }
        visit(filter, node -> {
            if (node instanceof Node.VectorRange range && range.distanceName() != null) {
                var target = new TargetVector(range.field(), range.vector(), budget);
                addYield(new Yield(range.distanceName(), target, target.rounded(range.radius())));
            }
        });
    }

    private void addYield(Yield next) {
        if (view.schema().field(next.name()).isPresent()) {
            throw new RedisException("Property `" + next.name() + "` already exists in schema");
        }
        if (distanceNames().contains(next.name())) {
            throw new RedisException("Property `" + next.name() + "` specified more than once");
        }
        yields.add(next);
    }

    private static void visit(Node node, Consumer<Node> visitor) {
        visitor.accept(node);
        switch (node) {
            case Node.And and -> and.children().forEach(child -> visit(child, visitor));
            case Node.Or or -> or.children().forEach(child -> visit(child, visitor));
            case Node.Not not -> visit(not.child(), visitor);
            case Node.Preferred preferred -> visit(preferred.child(), visitor);
            case Node.Weighted weighted -> visit(weighted.child(), visitor);
            case Node.Nearest _,
                    Node.VectorRange _,
                    Node.Tag _,
                    Node.Word _,
                    Node.Circle _,
                    Node.Constant _,
                    Node.Range _,
                    Node.Missing _ -> {}
        }
    }

    /** The names of the vector distances that hits have. That of a KNN clause comes first. */
    public List<String> distanceNames() {
        return yields.stream().map(Yield::name).toList();
    }

    public boolean isNearest() {
        return root instanceof Node.Nearest;
    }

    public boolean hasWords() {
        boolean[] found = {false};
        visit(filter, node -> found[0] |= node instanceof Node.Word);
        return found[0];
    }

    public long count() {
        return search(matchers -> root instanceof Node.Nearest nearest
                ? (long) neighbors(nearest, matchers).length
                : scan.count(query(matchers)));
    }

    public Hits hits(boolean needsScores) {
        return search(matchers -> {
            var selector = root instanceof Node.Nearest nearest
                    ? Hits.listed(neighbors(nearest, matchers))
                    : Hits.matching(scan.searcher()
                            .createWeight(
                                    scan.searcher().rewrite(new ConstantScoreQuery(query(matchers))),
                                    ScoreMode.COMPLETE_NO_SCORES,
                                    1));
            return new Hits(
                    view.reader().leaves(),
                    segment -> {
                        matchers.leaveSegment();
                        return selector.in(segment);
                    },
                    segment -> hitsIn(segment, matchers, needsScores),
                    budget);
        });
    }

    private int[] neighbors(Node.Nearest nearest, Matchers matchers) throws IOException {
        int[] docs = new Neighbors(view, scan, budget, nearest, yields.get(0).target()).find(query(matchers));
        budget.checkTime();
        return docs;
    }

    private interface Search<T> {
        T run(Matchers matchers) throws IOException;
    }

    private <T> T search(Search<T> search) {
        try {
            return search.run(new Matchers(view, scan.searcher(), budget, options));
        } catch (IndexSearcher.TooManyClauses e) {
            throw Translator.tooManyClauses();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Query query(Matchers matchers) throws IOException {
        var all = new BooleanQuery.Builder().add(matchers.translator().translate(filter), Occur.MUST);
        view.liveFilter().ifPresent(live -> all.add(live, Occur.FILTER));
        List<ByteString> keys = options.keys();
        if (keys != null) {
            var terms = keys.stream().map(key -> Fields.keyTerm(key).bytes()).toList();
            all.add(new TermInSetQuery(Fields.KEY, terms), Occur.FILTER);
        }
        return scan.searcher().rewrite(all.build());
    }

    private Hits.Reader hitsIn(LeafReaderContext segment, Matchers matchers, boolean needsScores) throws IOException {
        var values = new SegmentValues(segment.reader(), view.schema().fields().size());
        var scoring = needsScores && options.scorer() != Scorer.DOCSCORE ? matchers.scoring(filter, segment) : null;
        var distances = new ArrayList<TargetVector.Distances>();
        for (var each : yields) {
            distances.add(each.target().in(segment));
        }
        return doc -> {
            double score = needsScores ? view.schema().score() : 0;
            if (scoring != null) {
                boolean matches = scoring.matches(doc);
                Invariant.check(matches, "a document that Lucene selects matches the query");
                score = matchers.score(scoring, values, doc);
            }
            double[] found = yields.isEmpty() ? NO_DISTANCES : new double[yields.size()];
            for (int i = 0; i < found.length; i++) {
                double distance = distances.get(i).to(doc);
                found[i] = distance <= yields.get(i).radius() ? distance : Double.NaN;
            }
            return new Hit(values, doc, score, found);
        };
    }
}
