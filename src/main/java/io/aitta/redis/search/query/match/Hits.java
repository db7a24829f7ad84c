package io.aitta.redis.search.query.match;

import static org.apache.lucene.search.DocIdSetIterator.NO_MORE_DOCS;

import io.aitta.redis.search.fields.QueryBudget;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import org.apache.lucene.index.LeafReaderContext;
import org.apache.lucene.search.DocIdSetIterator;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.Scorer;
import org.apache.lucene.search.TwoPhaseIterator;
import org.apache.lucene.search.Weight;
import org.apache.lucene.util.RoaringDocIdSet;
import org.jspecify.annotations.Nullable;

/** A position among the hits of a query, which come in the order of the index. Not thread-safe. */
public final class Hits {
    /** Selects the documents of a segment, including deleted ones; null if there are none. */
    interface Selector {
        @Nullable
        TwoPhaseIterator in(LeafReaderContext segment) throws IOException;
    }

    /** Is asked about the documents of one segment, in ascending order. */
    interface Reader {
        Hit read(int doc) throws IOException;
    }

    interface Readers {
        Reader in(LeafReaderContext segment) throws IOException;
    }

    private final List<LeafReaderContext> segments;
    private final Selector selector;
    private final Readers readers;
    private final QueryBudget budget;
    private int segment;
    private int examined;

    /** Null until {@link #segment} is entered. */
    private @Nullable TwoPhaseIterator selected;

    /** Null until the segment's first hit. */
    private @Nullable Reader reader;

    private @Nullable Hit current;

    Hits(List<LeafReaderContext> segments, Selector selector, Readers readers, QueryBudget budget) {
        this.segments = segments;
        this.selector = selector;
        this.readers = readers;
        this.budget = budget;
    }

    static Selector matching(Weight query) {
        return segment -> {
            Scorer scorer = query.scorer(segment);
            if (scorer == null) {
                return null;
            }
            var checked = scorer.twoPhaseIterator();
            return checked == null ? unchecked(scorer.iterator()) : checked;
        };
    }

    /** @param docs the numbers of documents in the whole index, in ascending order */
    static Selector listed(int[] docs) {
        return segment -> {
            int size = segment.reader().maxDoc();
            var set = new RoaringDocIdSet.Builder(size);
            for (int doc : docs) {
                if (doc >= segment.docBase && doc < segment.docBase + size) {
                    set.add(doc - segment.docBase);
                }
            }
            var iterator = set.build().iterator();
            return iterator == null ? null : unchecked(iterator);
        };
    }

    private static TwoPhaseIterator unchecked(DocIdSetIterator docs) {
        return new TwoPhaseIterator(docs) {
            @Override
            public boolean matches() {
                return true;
            }

            @Override
            public float matchCost() {
                return 0;
            }
        };
    }

    /** Returns null after the last hit. A hit is {@linkplain Hit#isCurrent current} until the next call. */
    public @Nullable Hit next() {
        if (current != null) {
            current.leave();
        }
        try {
            for (; segment < segments.size(); moveTo(segment + 1)) {
                current = nextIn(segments.get(segment));
                if (current != null) {
                    return current;
                }
            }
        } catch (IndexSearcher.TooManyClauses e) {
            throw Translator.tooManyClauses();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        budget.checkTime();
        return null;
    }

    private @Nullable Hit nextIn(LeafReaderContext leaf) throws IOException {
        if (selected == null) {
            budget.checkTime();
            selected = selector.in(leaf);
        }
        var docs = selected;
        if (docs == null) {
            return null;
        }
        var live = leaf.reader().getLiveDocs();
        for (int doc; (doc = docs.approximation().nextDoc()) != NO_MORE_DOCS; ) {
            if (++examined % Scan.DOCUMENTS_PER_CHECK == 0) {
                budget.checkTime();
            }
            if ((live == null || live.get(doc)) && docs.matches()) {
                if (reader == null) {
                    reader = readers.in(leaf);
                }
                return reader.read(doc);
            }
        }
        return null;
    }

    /** Returns to the position before the first hit. */
    public void rewind() {
        moveTo(0);
    }

    private void moveTo(int next) {
        segment = next;
        selected = null;
        reader = null;
    }
}
