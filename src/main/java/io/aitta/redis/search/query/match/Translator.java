package io.aitta.redis.search.query.match;

import io.aitta.common.Invariant;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.syntax.Circles;
import io.aitta.redis.search.query.syntax.Node;
import io.aitta.redis.search.query.syntax.Node.Proximity;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.lucene.document.DoubleField;
import org.apache.lucene.document.LatLonPoint;
import org.apache.lucene.geo.GeoUtils;
import org.apache.lucene.index.LeafReaderContext;
import org.apache.lucene.index.Term;
import org.apache.lucene.search.BooleanClause.Occur;
import org.apache.lucene.search.BooleanQuery;
import org.apache.lucene.search.FieldExistsQuery;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.MatchAllDocsQuery;
import org.apache.lucene.search.MatchNoDocsQuery;
import org.apache.lucene.search.Query;
import org.apache.lucene.search.TermInSetQuery;
import org.apache.lucene.search.TermQuery;
import org.apache.lucene.util.BytesRef;

/** Translates a parsed query into a Lucene query that matches the same documents, and has no scores. */
final class Translator {

    /** A word has up to three clauses for each TEXT field. Alternative words or tags of a field share a clause. */
    static final int MAX_CLAUSES = 16_384;

    /** The heap size of a clause while it runs, which is mostly the buffers of its postings. */
    static final int CLAUSE_BYTES = 4 << 10;

    static {
        IndexSearcher.setMaxClauseCount(MAX_CLAUSES);
    }

    /** Builds the check of the distances between an intersection's words. */
    interface Proximities {
        Matcher of(Node.And node, LeafReaderContext segment) throws IOException;
    }

    private final Vocabulary vocabulary;
    private final QueryBudget budget;
    private final Proximity defaultProximity;
    private final Proximities proximities;
    private final int maxDoc;

    Translator(Vocabulary vocabulary, QueryBudget budget, Proximity proximity, Proximities proximities, int maxDoc) {
        this.vocabulary = vocabulary;
        this.budget = budget;
        this.defaultProximity = proximity;
        this.proximities = proximities;
        this.maxDoc = maxDoc;
    }

    static RedisException tooManyClauses() {
        return RedisException.limit(
                "the query has more than " + MAX_CLAUSES + " clauses; use fewer words, or name their fields");
    }

    Query translate(Node node) throws IOException {
        if (node instanceof Node.Word || node instanceof Node.Tag) {
            return union(List.of(node));
        } else if (node instanceof Node.Or or) {
            return union(or.children());
        } else if (node instanceof Node.And and) {
            return intersection(and);
        } else if (node instanceof Node.Not not) {
            return intersection(new Node.And(List.of(not), Proximity.NONE));
        } else if (node instanceof Node.Weighted weighted) {
            return translate(weighted.child());
        } else if (node instanceof Node.Range range) {
            holdClause(true);
            return DoubleField.newRangeQuery(Fields.value(range.field()), range.min() + 0.0, range.max() + 0.0);
        } else if (node instanceof Node.Circle circle) {
            holdClause(true);
            double meters = circle.meters() * GeoUtils.EARTH_MEAN_RADIUS_METERS / Circles.EARTH_RADIUS_METERS;
            return LatLonPoint.newDistanceQuery(
                    Fields.value(circle.field()), circle.latitude(), circle.longitude(), meters);
        } else if (node instanceof Node.Missing missing) {
            holdClause(false);
            return new TermQuery(Fields.missing(missing.field()));
        } else if (node instanceof Node.VectorRange range) {
            return vectorRange(range);
        }
        Invariant.checkKind(
                node, node instanceof Node.Constant || node instanceof Node.Preferred || node instanceof Node.Nearest);
        return node == Node.Constant.NONE ? new MatchNoDocsQuery() : new MatchAllDocsQuery();
    }

    /** @param hasBitSet whether Lucene may collect the clause's documents in a bit set */
    private void holdClause(boolean hasBitSet) {
        budget.hold(CLAUSE_BYTES + (hasBitSet ? maxDoc / Byte.SIZE : 0));
    }

    private Query union(List<Node> children) throws IOException {
        var clauses = new ArrayList<Query>();
        Map<String, List<BytesRef>> termsByField = new LinkedHashMap<>();
        for (var child : children) {
            if (!(child instanceof Node.Word || child instanceof Node.Tag)) {
                clauses.add(translate(child));
                continue;
            }
            for (var alternatives : vocabulary.of(child)) {
                for (var place : alternatives.places()) {
                    budget.hold((long) Long.BYTES * alternatives.terms().size());
                    termsByField
                            .computeIfAbsent(place.field(), field -> new ArrayList<>())
                            .addAll(alternatives.terms());
                }
            }
        }
        termsByField.forEach((field, terms) -> {
            holdClause(terms.size() > 2);
            if (terms.size() > 2) {
                clauses.add(new TermInSetQuery(field, terms));
            } else {
                terms.forEach(term -> clauses.add(new TermQuery(new Term(field, term))));
            }
        });
        var union = new BooleanQuery.Builder();
        clauses.forEach(clause -> union.add(clause, Occur.SHOULD));
        return clauses.size() == 1 ? clauses.get(0) : union.build();
    }

    private Query intersection(Node.And and) throws IOException {
        var all = new BooleanQuery.Builder();
        boolean isPositive = false;
        for (var child : and.children()) {
            if (child instanceof Node.Not not) {
                all.add(translate(not.child()), Occur.MUST_NOT);
            } else {
                all.add(translate(child), Occur.FILTER);
                isPositive = true;
            }
        }
        if (!isPositive) {
            all.add(new MatchAllDocsQuery(), Occur.FILTER);
        }
        if ((and.proximity() == null ? defaultProximity : and.proximity()).equals(Proximity.NONE)) {
            return all.build();
        }
        return new CheckedQuery(all.build(), segment -> proximities.of(and, segment)::matches);
    }

    private Query vectorRange(Node.VectorRange range) {
        holdClause(false);
        var target = new TargetVector(range.field(), range.vector(), budget);
        var withVector = new BooleanQuery.Builder()
                .add(new FieldExistsQuery(Fields.value(range.field())), Occur.SHOULD)
                .add(new FieldExistsQuery(Fields.copies(range.field())), Occur.SHOULD);
        return new CheckedQuery(withVector.build(), segment -> {
            var distances = target.in(segment);
            return doc -> distances.to(doc) <= target.rounded(range.radius());
        });
    }
}
