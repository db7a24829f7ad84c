package io.aitta.redis.search.query.match;

import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.query.syntax.QueryParser;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.text.TextFields;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.lucene.index.LeafReader;
import org.apache.lucene.index.PostingsEnum;
import org.apache.lucene.index.Term;
import org.apache.lucene.index.Terms;
import org.apache.lucene.search.DocIdSetIterator;
import org.apache.lucene.util.BytesRef;

/**
 * The statistics of an index for the scores of one query. Lucene's own include deleted documents until a merge, so they
 * differ between indexes with equal contents.
 */
final class TextStatistics {

    /** Counting so many documents of a segment takes some microseconds. Among more, deletions are assumed to be uniform. */
    private static final int MAX_COUNTED = 4096;

    private record Occurrence(BytesRef term, List<String> fields) {}

    private final IndexView view;
    private final Map<Occurrence, Double> counts = new HashMap<>();

    /** NaN until it is first needed. */
    private double averageLength = Double.NaN;

    TextStatistics(IndexView view) {
        this.view = view;
    }

    /** At least 1. */
    double documents() {
        return Math.max(1, view.reader().numDocs());
    }

    /** The fields are assumed to contain a term independently of each other. */
    double documentsWith(BytesRef term, List<String> fields) throws IOException {
        var occurrence = new Occurrence(term, fields);
        Double known = counts.get(occurrence);
        if (known != null) {
            return known;
        }
        double count = 0;
        for (String field : fields) {
            double inField = 0;
            for (var segment : view.reader().leaves()) {
                inField += countIn(segment.reader(), field, term);
            }
            count += inField * (1 - count / documents());
        }
        counts.put(occurrence, count);
        return count;
    }

    private static double countIn(LeafReader segment, String field, BytesRef term) throws IOException {
        var terms = Terms.getTerms(segment, field).iterator();
        var live = segment.getLiveDocs();
        if (!terms.seekExact(term)) {
            return 0;
        } else if (live == null || terms.docFreq() > MAX_COUNTED) {
            return terms.docFreq() * liveShare(segment);
        }
        int count = 0;
        var postings = terms.postings(null, PostingsEnum.NONE);
        while (postings.nextDoc() != DocIdSetIterator.NO_MORE_DOCS) {
            count += live.get(postings.docID()) ? 1 : 0;
        }
        return count;
    }

    /** The average of {@link TextFields#LENGTH}. */
    double averageLength() throws IOException {
        if (Double.isNaN(averageLength)) {
            double sum = 0;
            var fields = QueryParser.textFields(view.schema().fields());
            for (var segment : view.reader().leaves()) {
                sum += totalLength(segment.reader(), fields);
            }
            averageLength = sum / documents();
        }
        return averageLength;
    }

    private static double totalLength(LeafReader segment, List<SchemaField> fields) throws IOException {
        double sum = 0;
        for (var field : fields) {
            String name = TextFields.words(field);
            long empty = field.has(SchemaField.Flag.INDEXEMPTY) ? segment.totalTermFreq(new Term(name, "")) : 0;
            sum += (double) (segment.getSumTotalTermFreq(name) - empty) * TextFields.frequencyFactor(field);
        }
        var live = segment.getLiveDocs();
        if (sum == 0 || live == null || segment.maxDoc() > MAX_COUNTED) {
            return sum * liveShare(segment);
        }
        var values = new SegmentValues(segment, 0);
        for (int doc = 0; doc < segment.maxDoc(); doc++) {
            sum -= live.get(doc) ? 0 : (double) values.length(doc);
        }
        return sum;
    }

    private static double liveShare(LeafReader segment) {
        return (double) segment.numDocs() / segment.maxDoc();
    }
}
