package io.aitta.search.query.match;

import io.aitta.search.fields.IndexView;
import io.aitta.search.query.syntax.QueryParser;
import io.aitta.search.text.TextFields;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.lucene.index.IndexReader;
import org.apache.lucene.index.Term;
import org.apache.lucene.util.BytesRef;

/**
 * Redis's scorer BM25STD. It differs from Lucene's BM25 in that all TEXT fields of a document count as one text. As in
 * Redis, deleted documents stay in the statistics until their space is reclaimed.
 */
final class Bm25 {

    private static final double K1 = 1.2;
    private static final double B = 0.75;

    private record Occurrence(BytesRef term, List<String> fields) {}

    private final IndexReader reader;
    private final double averageLength;
    private final Map<Occurrence, Double> rarities = new HashMap<>();

    Bm25(IndexView view) throws IOException {
        reader = view.reader();
        double length = 0;
        for (var field : QueryParser.textFields(view.schema().fields())) {
            length += (double) reader.getSumTotalTermFreq(TextFields.words(field)) * TextFields.frequencyFactor(field);
        }
        averageLength = length / Math.max(1, reader.maxDoc());
    }

    /** The part of the formula that depends on the length of a document. */
    double lengthNorm(long length) {
        return K1 * (1 - B + B * (averageLength == 0 ? 1 : length / averageLength));
    }

    static double score(double rarity, double frequency, double lengthNorm) {
        return rarity * frequency * (K1 + 1) / (frequency + lengthNorm);
    }

    /** The inverse document frequency. The fields are assumed to contain a term independently of each other. */
    double rarity(BytesRef term, List<String> fields) throws IOException {
        var occurrence = new Occurrence(term, fields);
        Double rarity = rarities.get(occurrence);
        if (rarity == null) {
            double documents = Math.max(1, reader.maxDoc());
            double without = documents;
            for (String field : fields) {
                without *= 1 - reader.docFreq(new Term(field, term)) / documents;
            }
            rarity = Math.log(1 + (without + 0.5) / (documents - without + 0.5));
            rarities.put(occurrence, rarity);
        }
        return rarity;
    }
}
