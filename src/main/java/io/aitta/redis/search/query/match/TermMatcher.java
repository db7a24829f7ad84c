package io.aitta.redis.search.query.match;

import java.io.IOException;
import java.util.List;
import org.apache.lucene.index.PostingsEnum;
import org.jspecify.annotations.Nullable;

/** Matches one term in any of several fields. */
final class TermMatcher implements Matcher {

    /** @param frequencyFactor how often an occurrence in these postings counts in scores */
    record Postings(PostingsEnum documents, int frequencyFactor) {}

    private final List<Postings> postings;
    private final double rarity;

    /** Lucene gives out each position once, so they are kept here. Null if no phrase, SLOP or scorer needs them. */
    private final @Nullable Positions positions;

    private int doc = -1;
    private int positionsDoc = -1;
    private double frequency;

    TermMatcher(List<Postings> postings, double rarity, @Nullable Positions positions) {
        this.postings = postings;
        this.rarity = rarity;
        this.positions = positions;
    }

    @Override
    public boolean matches(int next) throws IOException {
        doc = next;
        frequency = 0;
        for (var field : postings) {
            var documents = field.documents();
            if ((documents.docID() < doc ? documents.advance(doc) : documents.docID()) == doc) {
                frequency += (double) documents.freq() * field.frequencyFactor();
            }
        }
        return frequency > 0;
    }

    @Override
    public double score(Scorer scorer, double norm) {
        return scorer.score(rarity, frequency, norm);
    }

    @Override
    public void addPositions(Positions all) throws IOException {
        if (positions == null) {
            return;
        }
        if (positionsDoc != doc) {
            positionsDoc = doc;
            positions.clear();
            for (var field : postings) {
                var documents = field.documents();
                for (int i = documents.docID() == doc ? documents.freq() : 0; i > 0; i--) {
                    positions.add(documents.nextPosition());
                }
            }
        }
        all.addAll(positions);
    }
}
