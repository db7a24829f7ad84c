package io.aitta.redis.search.query.match;

import io.aitta.common.Invariant;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.match.Vocabulary.Alternatives;
import io.aitta.redis.search.query.syntax.Node;
import io.aitta.redis.search.query.syntax.Node.Proximity;
import java.io.IOException;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import org.apache.lucene.index.LeafReaderContext;
import org.apache.lucene.index.PostingsEnum;
import org.apache.lucene.index.Term;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.ScoreMode;
import org.apache.lucene.search.Weight;

/** Builds the {@link Matcher}s of one query, for one segment after the other. */
final class Matchers {

    /** If a pattern or a list of tags has more terms, they all score as one term, so that scoring stays cheap. */
    static final int MAX_SCORED_TERMS = 200;

    private final IndexSearcher searcher;
    private final QueryBudget budget;
    private final Proximity defaultProximity;
    private final Vocabulary vocabulary;
    private final Translator translator;
    private final Scorer function;
    private final TextStatistics statistics;
    private final DistancePenalty spread;
    private final double documentScore;
    private final IdentityHashMap<Node, Weight> weights = new IdentityHashMap<>();

    /** The number of the segment whose matchers hold {@link #heldBytes}. */
    private int heldSegment = -1;

    private long heldBytes;

    Matchers(IndexView view, IndexSearcher searcher, QueryBudget budget, MatchOptions options) {
        this.searcher = searcher;
        this.budget = budget;
        this.defaultProximity = options.proximity();
        this.vocabulary = new Vocabulary(view, budget, options.language());
        this.translator = new Translator(
                vocabulary,
                budget,
                defaultProximity,
                this::proximity,
                view.reader().maxDoc());
        this.function = options.scorer();
        this.statistics = new TextStatistics(view);
        this.spread = new DistancePenalty(budget::hold);
        this.documentScore = function == Scorer.DISMAX ? 1 : view.schema().score();
    }

    Translator translator() {
        return translator;
    }

    /** @param matcher is from {@link #scoring}, and has just matched the document */
    double score(Matcher matcher, SegmentValues values, int doc) throws IOException {
        double score = documentScore * matcher.score(function, function.norm(statistics, values, doc));
        return function.prefersCloseWords() ? score / matcher.spread(spread) : score;
    }

    /** A matcher that may only be asked about documents that match the node. */
    Matcher scoring(Node node, LeafReaderContext segment) throws IOException {
        enter(segment);
        return build(node, segment, true, false);
    }

    /** A matcher that may only be asked about documents that match all children of the node. */
    private Matcher proximity(Node.And node, LeafReaderContext segment) throws IOException {
        enter(segment);
        var matcher = all(node, segment, true, true, proximityOf(node));
        return doc -> {
            budget.checkTime();
            return matcher.matches(doc);
        };
    }

    /** Releases the memory of all matchers so far. A segment may be read several times, so its number does not tell. */
    void leaveSegment() {
        hold(-heldBytes);
    }

    private void enter(LeafReaderContext segment) {
        if (segment.ord != heldSegment) {
            leaveSegment();
            heldSegment = segment.ord;
        }
    }

    private void hold(long bytes) {
        heldBytes += bytes;
        budget.hold(bytes);
    }

    private Proximity proximityOf(Node.And and) {
        return and.proximity() == null ? defaultProximity : and.proximity();
    }

    /** @param isCertain whether the node matches every document that the matcher is asked about */
    private Matcher build(Node node, LeafReaderContext segment, boolean isCertain, boolean needsPositions)
            throws IOException {
        if (node instanceof Node.And and) {
            return all(and, segment, isCertain, needsPositions, isCertain ? Proximity.NONE : proximityOf(and));
        } else if (node instanceof Node.Or or) {
            return any(or, segment, isCertain, needsPositions);
        } else if (node instanceof Node.Weighted weighted) {
            var child = build(weighted.child(), segment, isCertain, needsPositions);
            return new Matcher.Any(List.of(child), false, weighted.weight());
        } else if (node instanceof Node.Preferred preferred) {
            return new Matcher.Any(List.of(build(preferred.child(), segment, false, needsPositions)), true, 1);
        } else if (node instanceof Node.Word || node instanceof Node.Tag) {
            var alternatives = vocabulary.of(node);
            boolean hasPositions = needsPositions && node instanceof Node.Word;
            return hasPositions || alternatives.get(0).terms().size() <= MAX_SCORED_TERMS
                    ? terms(
                            alternatives,
                            segment,
                            hasPositions || (function.prefersCloseWords() && node instanceof Node.Word))
                    : asOneTerm(filter(node, segment, isCertain));
        } else if (node instanceof Node.Not not && !isCertain) {
            var child = build(not.child(), segment, false, false);
            return doc -> !child.matches(doc);
        }
        var filter = filter(node, segment, isCertain);
        Invariant.checkKind(
                node,
                node instanceof Node.Not
                        || node instanceof Node.Nearest
                        || node instanceof Node.VectorRange
                        || node instanceof Node.Circle
                        || node instanceof Node.Constant
                        || node instanceof Node.Range
                        || node instanceof Node.Missing);
        boolean isRange = node instanceof Node.Range || node instanceof Node.Circle;
        return node == Node.Constant.ALL || (isRange && function != Scorer.BM25STD) ? asOneTerm(filter) : filter;
    }

    private Matcher all(
            Node.And and, LeafReaderContext segment, boolean isCertain, boolean needsPositions, Proximity proximity)
            throws IOException {
        boolean checksPositions = !proximity.equals(Proximity.NONE);
        var children = new ArrayList<Matcher>();
        var positions = new ArrayList<Positions>();
        for (var child : and.children()) {
            children.add(build(child, segment, isCertain, needsPositions || checksPositions));
            if (checksPositions) {
                positions.add(new Positions(this::hold));
            }
        }
        return new Matcher.All(children, proximity, positions);
    }

    private Matcher any(Node.Or or, LeafReaderContext segment, boolean isCertain, boolean needsPositions)
            throws IOException {
        if (or.children().size() > MAX_SCORED_TERMS && or.children().stream().allMatch(Node.Tag.class::isInstance)) {
            return asOneTerm(filter(or, segment, isCertain));
        }
        var children = new ArrayList<Matcher>();
        for (var child : or.children()) {
            children.add(build(child, segment, false, needsPositions));
        }
        return new Matcher.Any(children, false, 1);
    }

    private Matcher terms(List<Alternatives> all, LeafReaderContext segment, boolean needsPositions)
            throws IOException {
        var matchers = new ArrayList<Matcher>();
        int flags = needsPositions ? PostingsEnum.POSITIONS : PostingsEnum.FREQS;
        for (var alternatives : all) {
            for (var term : alternatives.terms()) {
                budget.checkTime();
                var postings = new ArrayList<TermMatcher.Postings>(1);
                for (var place : alternatives.places()) {
                    var documents = segment.reader().postings(new Term(place.field(), term), flags);
                    if (documents != null) {
                        hold(Translator.CLAUSE_BYTES);
                        postings.add(new TermMatcher.Postings(documents, place.frequencyFactor()));
                    }
                }
                if (!postings.isEmpty()) {
                    double rarity = function.rarity(
                            statistics.documents(), statistics.documentsWith(term, alternatives.countedIn()));
                    matchers.add(new TermMatcher(postings, rarity, needsPositions ? new Positions(this::hold) : null));
                }
            }
        }
        return matchers.size() == 1 ? matchers.get(0) : new Matcher.Any(matchers, false, 1);
    }

    /** Lets Lucene decide whether a document matches. The matcher has neither scores nor positions. */
    private Matcher filter(Node node, LeafReaderContext segment, boolean isCertain) throws IOException {
        if (isCertain) {
            return doc -> true;
        }
        var weight = weights.get(node);
        if (weight == null) {
            var query = searcher.rewrite(translator.translate(node));
            weight = searcher.createWeight(query, ScoreMode.COMPLETE_NO_SCORES, 1);
            weights.put(node, weight);
        }
        budget.checkTime();
        var scorer = weight.scorer(segment);
        if (scorer == null) {
            return doc -> false;
        }
        var check = scorer.twoPhaseIterator();
        var candidates = check == null ? scorer.iterator() : check.approximation();
        return doc -> (candidates.docID() < doc ? candidates.advance(doc) : candidates.docID()) == doc
                && (check == null || check.matches());
    }

    /** Gives the documents of a filter the score of a term that occurs once, as Redis does for {@code *}. */
    private static Matcher asOneTerm(Matcher filter) {
        return new Matcher() {
            @Override
            public boolean matches(int doc) throws IOException {
                return filter.matches(doc);
            }

            @Override
            public double score(Scorer scorer, double norm) {
                return scorer.score(1, 1, norm);
            }
        };
    }
}
