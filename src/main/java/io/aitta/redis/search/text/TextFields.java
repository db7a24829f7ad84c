package io.aitta.redis.search.text;

import com.google.common.collect.ImmutableList;
import com.google.common.collect.Iterables;
import com.google.common.hash.Hashing;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.SchemaField.Flag;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.apache.lucene.analysis.TokenStream;
import org.apache.lucene.analysis.tokenattributes.BytesTermAttribute;
import org.apache.lucene.analysis.tokenattributes.PositionIncrementAttribute;
import org.apache.lucene.document.Document;
import org.apache.lucene.document.Field;
import org.apache.lucene.document.FieldType;
import org.apache.lucene.document.NumericDocValuesField;
import org.apache.lucene.index.IndexOptions;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.util.BytesRef;
import org.jspecify.annotations.Nullable;

/**
 * The Lucene fields of a TEXT field: {@link #words}, and {@link #stems} for the words that differ from their stems. Both
 * have frequencies and positions, and no norms.
 *
 * <p>As in Redis, positions are counted through all TEXT fields of a document, and a stop word has no position.
 */
public final class TextFields {

    /** A numeric doc value: the number of words in all TEXT fields, each multiplied by {@link #frequencyFactor}. */
    public static final String LENGTH = "length";

    /** A numeric doc value: how often the most frequent word or stem occurs, weighted like {@link #LENGTH}. */
    public static final String MAX_FREQUENCY = "maxFrequency";

    /** The distance between the values of a JSON array, so that a phrase does not span two of them. */
    private static final int VALUE_GAP = 100;

    /** Redis does not index the stems of shorter words. */
    private static final int MIN_STEMMED_LENGTH = 4;

    /** Bounds the factor of a field's WEIGHT, so that the length of a document cannot overflow. */
    static final int MAX_FACTOR = 1 << 24;

    /** Up to this much text of a document is divided into words only once. The lists of words take under 1 MiB. */
    private static final int MAX_LISTED_CHARACTERS = 32 << 10;

    private static final FieldType TYPE = new FieldType();

    static {
        TYPE.setIndexOptions(IndexOptions.DOCS_AND_FREQS_AND_POSITIONS);
        TYPE.setOmitNorms(true);
        TYPE.freeze();
    }

    private TextFields() {}

    public static String words(SchemaField field) {
        return "w" + field.position();
    }

    public static String stems(SchemaField field) {
        return "m" + field.position();
    }

    /** How often one occurrence of a word counts in scores. Redis rounds the field's weight down, but not to 0. */
    public static int frequencyFactor(SchemaField field) {
        return (int) Math.max(1, Math.min(MAX_FACTOR, field.weight()));
    }

    /** Like {@link #frequencyFactor}, for a stem, which has a fifth of the weight. */
    public static int stemFrequencyFactor(SchemaField field) {
        return Math.max(1, frequencyFactor(field) / 5);
    }

    /** A word or stem as a term. One that exceeds Lucene's limit is shortened, and ends with its hash. */
    public static BytesRef term(String word) {
        var term = new BytesRef(word);
        if (term.length <= IndexWriter.MAX_TERM_LENGTH) {
            return term;
        }
        String hash = Hashing.sha256().hashString(word, StandardCharsets.UTF_8).toString();
        return new BytesRef(word.substring(0, IndexWriter.MAX_TERM_LENGTH / 4) + hash);
    }

    /**
     * Adds a TEXT field to a document. Call it at most once for each field, in the order of the schema.
     *
     * @param values several if a JSON path selects several
     */
    public static void add(Document document, Schema schema, SchemaField field, List<String> values) {
        var length = (Length) document.getField(LENGTH);
        if (length == null) {
            length = new Length();
            document.add(length);
        }
        var texts = new ArrayList<Iterable<String>>(values.size());
        long words = 0;
        for (String value : values) {
            length.characters += value.length();
            var text = Tokenizer.words(value, schema.stopWords());
            text = length.characters <= MAX_LISTED_CHARACTERS ? ImmutableList.copyOf(text) : text;
            words += Iterables.size(text);
            texts.add(value.isEmpty() && field.has(Flag.INDEXEMPTY) ? List.of("") : text);
        }
        var counts = length.maxFrequency;
        var tokens = new Tokens(
                texts, length.positions, word -> word, term -> counts.count(term, false, frequencyFactor(field)));
        document.add(new Field(words(field), tokens, TYPE));
        if (!field.has(Flag.NOSTEM)) {
            var stemmer = new Stemmer(schema.language());
            var stems = new Tokens(
                    texts,
                    length.positions,
                    word -> stemToIndex(stemmer, word),
                    term -> counts.count(term, true, stemFrequencyFactor(field)));
            document.add(new Field(stems(field), stems, TYPE));
        }
        document.removeField(MAX_FREQUENCY);
        document.add(counts);
        length.positions += words + (VALUE_GAP - 1L) * Math.max(0, values.size() - 1);
        length.setLongValue(length.numericValue().longValue() + words * frequencyFactor(field));
    }

    private static @Nullable String stemToIndex(Stemmer stemmer, String word) {
        String stem = word.length() < MIN_STEMMED_LENGTH ? word : stemmer.stem(word);
        return stem.equals(word) ? null : stem;
    }

    /** The field {@link #LENGTH}. It also remembers the positions and characters of the document's earlier fields. */
    private static final class Length extends NumericDocValuesField {
        private final MaxFrequency maxFrequency = new MaxFrequency();
        private long positions;
        private long characters;

        Length() {
            super(LENGTH, 0L);
        }
    }

    /** Streams the terms of a field, so that a large text is never held as a list of words. */
    private static final class Tokens extends TokenStream {
        private final BytesTermAttribute term = addAttribute(BytesTermAttribute.class);
        private final PositionIncrementAttribute increment = addAttribute(PositionIncrementAttribute.class);
        private final List<Iterable<String>> values;
        private final long firstPosition;
        private final Consumer<BytesRef> onTerm;

        /** Maps a word to its term, or to null if it has none. */
        private final UnaryOperator<@Nullable String> termOf;

        /** The remaining words of the value before {@link #nextValue}. */
        private Iterator<String> rest = Collections.emptyIterator();

        private int nextValue;
        private long position;
        private long emittedPosition;

        Tokens(
                List<Iterable<String>> values,
                long firstPosition,
                UnaryOperator<@Nullable String> termOf,
                Consumer<BytesRef> onTerm) {
            this.values = values;
            this.firstPosition = firstPosition;
            this.termOf = termOf;
            this.onTerm = onTerm;
        }

        @Override
        public void reset() {
            rest = Collections.emptyIterator();
            nextValue = 0;
            position = firstPosition;
            emittedPosition = -1;
        }

        @Override
        public boolean incrementToken() {
            for (String word = nextWord(); word != null; word = nextWord()) {
                String text = termOf.apply(word);
                long at = Math.min(word.isEmpty() ? position : position++, IndexWriter.MAX_POSITION);
                if (text != null) {
                    clearAttributes();
                    term.setBytesRef(term(text));
                    onTerm.accept(term.getBytesRef());
                    increment.setPositionIncrement((int) (at - emittedPosition));
                    emittedPosition = at;
                    return true;
                }
            }
            return false;
        }

        /** Returns the empty word for an empty value that is indexed, and null after the last value. */
        private @Nullable String nextWord() {
            while (!rest.hasNext() && nextValue < values.size()) {
                position += nextValue == 0 ? 0 : VALUE_GAP - 1;
                rest = values.get(nextValue++).iterator();
            }
            return rest.hasNext() ? rest.next() : null;
        }
    }
}
