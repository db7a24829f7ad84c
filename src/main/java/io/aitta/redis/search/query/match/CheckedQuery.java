package io.aitta.redis.search.query.match;

import java.io.IOException;
import org.apache.lucene.index.LeafReaderContext;
import org.apache.lucene.search.BooleanClause;
import org.apache.lucene.search.ConstantScoreScorer;
import org.apache.lucene.search.ConstantScoreWeight;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.Query;
import org.apache.lucene.search.QueryVisitor;
import org.apache.lucene.search.ScoreMode;
import org.apache.lucene.search.Scorer;
import org.apache.lucene.search.ScorerSupplier;
import org.apache.lucene.search.TwoPhaseIterator;
import org.apache.lucene.search.Weight;
import org.jspecify.annotations.Nullable;

/**
 * Matches the documents of another query that also pass a costly check. Lucene runs the check last, only for documents
 * that match the rest of the whole query.
 */
final class CheckedQuery extends Query {

    /** Is asked about the documents of one segment, in ascending order. */
    interface Check {
        boolean passes(int doc) throws IOException;
    }

    interface Checks {
        Check in(LeafReaderContext segment) throws IOException;
    }

    /** The operations of a check, as Lucene estimates them: more than any of its own checks. */
    private static final float COST = 1000;

    private final Query candidates;
    private final Checks checks;

    CheckedQuery(Query candidates, Checks checks) {
        this.candidates = candidates;
        this.checks = checks;
    }

    @Override
    public Weight createWeight(IndexSearcher searcher, ScoreMode mode, float boost) throws IOException {
        var inner = searcher.createWeight(searcher.rewrite(candidates), ScoreMode.COMPLETE_NO_SCORES, 1);
        return new ConstantScoreWeight(this, boost) {
            @Override
            public @Nullable ScorerSupplier scorerSupplier(LeafReaderContext segment) throws IOException {
                var scorer = inner.scorer(segment);
                return scorer == null
                        ? null
                        : new DefaultScorerSupplier(
                                new ConstantScoreScorer(score(), mode, checked(scorer, checks.in(segment))));
            }

            @Override
            public boolean isCacheable(LeafReaderContext segment) {
                return false;
            }
        };
    }

    private static TwoPhaseIterator checked(Scorer scorer, Check check) {
        var first = scorer.twoPhaseIterator();
        return new TwoPhaseIterator(first == null ? scorer.iterator() : first.approximation()) {
            @Override
            public boolean matches() throws IOException {
                return (first == null || first.matches()) && check.passes(approximation.docID());
            }

            @Override
            public float matchCost() {
                return COST;
            }
        };
    }

    @Override
    public void visit(QueryVisitor visitor) {
        candidates.visit(visitor.getSubVisitor(BooleanClause.Occur.FILTER, this));
    }

    @Override
    public String toString(String field) {
        return "checked(" + candidates.toString(field) + ")";
    }

    @Override
    public boolean equals(Object other) {
        return this == other;
    }

    @Override
    public int hashCode() {
        return System.identityHashCode(this);
    }
}
