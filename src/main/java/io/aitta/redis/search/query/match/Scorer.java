package io.aitta.redis.search.query.match;

import java.io.IOException;
import java.util.Arrays;
import java.util.Optional;

/** The scoring functions of Redis. Unlike in Lucene, all TEXT fields of a document count as one text. */
public enum Scorer {
    BM25STD,
    /** Redis's earlier variant, which ignores the length of the document. */
    BM25,
    /** Frequencies are relative to that of the document's most frequent term. */
    TFIDF,
    /** Frequencies are relative to the length of the document. */
    TFIDF_DOCNORM,
    /** The sum of the frequencies, where a union counts only its best alternative. */
    DISMAX,
    DOCSCORE;

    private static final double K1 = 1.2;
    private static final double B = 0.75;

    public static Optional<Scorer> named(String name) {
        return Arrays.stream(values())
                .filter(scorer -> scorer.name().replace('_', '.').equalsIgnoreCase(name))
                .findFirst();
    }

    /** Whether the score is divided by {@link Matcher#spread}. */
    boolean prefersCloseWords() {
        return this == BM25 || this == TFIDF || this == TFIDF_DOCNORM;
    }

    /** The inverse document frequency. The older scorers round its binary logarithm down. */
    double rarity(double documents, double withTerm) {
        return this == BM25STD
                ? Math.log(1 + (documents - withTerm + 0.5) / (withTerm + 0.5))
                : Math.getExponent(1 + (documents + 1) / Math.max(1, withTerm));
    }

    /** The part of the formula that is the same for all terms of a document. */
    double norm(TextStatistics statistics, SegmentValues values, int doc) throws IOException {
        return switch (this) {
            case BM25STD -> {
                double average = statistics.averageLength();
                yield K1 * (1 - B + B * (average == 0 ? 1 : values.length(doc) / average));
            }
            // Redis has this constant with 32 bits, and clients' tests compare all digits.
            case BM25 -> (float) K1 * (1 + statistics.averageLength()) / 2;
            case TFIDF -> (double) values.maxFrequency(doc);
            case TFIDF_DOCNORM -> (double) values.length(doc);
            case DISMAX, DOCSCORE -> 1;
        };
    }

    /** The score of one term. */
    double score(double rarity, double frequency, double norm) {
        return switch (this) {
            case BM25STD -> rarity * frequency * (K1 + 1) / (frequency + norm);
            case BM25 -> rarity * frequency / (frequency + norm);
            case TFIDF, TFIDF_DOCNORM -> norm == 0 ? 0 : rarity * frequency / norm;
            case DISMAX, DOCSCORE -> frequency;
        };
    }
}
