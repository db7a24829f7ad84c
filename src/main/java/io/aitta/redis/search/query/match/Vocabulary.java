package io.aitta.redis.search.query.match;

import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.syntax.Node;
import io.aitta.redis.search.query.syntax.Node.Form;
import io.aitta.redis.search.query.syntax.QueryParser;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.SchemaField.Flag;
import io.aitta.redis.search.text.Stemmer;
import io.aitta.redis.search.text.TextFields;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.lucene.util.BytesRef;

/** Resolves the words and tags of one query to the terms of an index. */
final class Vocabulary {

    /** The heap size of a clause for one field, before its postings are opened. */
    private static final int CLAUSE_BYTES = 256;

    /**
     * A Lucene field in which terms are searched.
     *
     * @param frequencyFactor how often an occurrence in this field counts in scores
     */
    record SearchedField(String field, int frequencyFactor) {}

    /**
     * Terms of which any may occur in any of some places.
     *
     * @param countedIn the fields whose documents tell how rare a term is, whether they are searched or not
     */
    record Alternatives(Collection<BytesRef> terms, List<SearchedField> places, List<String> countedIn) {}

    private final IndexView view;
    private final QueryBudget budget;
    private final Stemmer stemmer;
    private final List<String> wordFields;
    private final List<String> stemFields;
    private final Map<Node, List<Alternatives>> resolved = new HashMap<>();

    Vocabulary(IndexView view, QueryBudget budget, String language) {
        this.view = view;
        this.budget = budget;
        this.stemmer = new Stemmer(language);
        var textFields = QueryParser.textFields(view.schema().fields());
        this.wordFields = textFields.stream().map(TextFields::words).toList();
        this.stemFields = textFields.stream().map(TextFields::stems).toList();
    }

    /** @param leaf a {@link Node.Word} or a {@link Node.Tag} */
    List<Alternatives> of(Node leaf) throws IOException {
        var alternatives = resolved.get(leaf);
        if (alternatives == null) {
            budget.checkTime();
            alternatives = leaf instanceof Node.Word word ? ofWord(word) : List.of(ofTag((Node.Tag) leaf));
            resolved.put(leaf, alternatives);
        }
        return alternatives;
    }

    private Alternatives ofTag(Node.Tag tag) throws IOException {
        budget.hold(CLAUSE_BYTES + tag.text().size());
        String field = Fields.value(tag.field());
        var places = List.of(new SearchedField(field, 1));
        return new Alternatives(terms(Fields.tag(tag.field(), tag.text()), tag.form(), places), places, List.of(field));
    }

    /** A stemmed word also matches the words that have its stem, and the stem itself, except in fields with NOSTEM. */
    private List<Alternatives> ofWord(Node.Word word) throws IOException {
        budget.hold(
                (long) CLAUSE_BYTES * word.fields().size() + 2L * word.text().length());
        var alternatives = new ArrayList<Alternatives>();
        var places = wordPlaces(word.fields());
        alternatives.add(
                new Alternatives(terms(TextFields.term(word.text()), word.form(), places), places, wordFields));
        var stemmed =
                word.fields().stream().filter(field -> !field.has(Flag.NOSTEM)).toList();
        if (word.form() == Form.STEMMED && !stemmed.isEmpty()) {
            String stem = stemmer.stem(word.text());
            var term = List.of(TextFields.term(stem));
            var stemPlaces = stemmed.stream()
                    .map(field -> new SearchedField(TextFields.stems(field), TextFields.stemFrequencyFactor(field)))
                    .toList();
            alternatives.add(new Alternatives(term, stemPlaces, stemFields));
            if (!stem.equals(word.text())) {
                alternatives.add(new Alternatives(term, wordPlaces(stemmed), wordFields));
            }
        }
        return alternatives;
    }

    private static List<SearchedField> wordPlaces(List<SchemaField> fields) {
        return fields.stream()
                .map(field -> new SearchedField(TextFields.words(field), TextFields.frequencyFactor(field)))
                .toList();
    }

    private Collection<BytesRef> terms(BytesRef text, Form form, List<SearchedField> places) throws IOException {
        return form == Form.EXACT || form == Form.STEMMED
                ? List.of(text)
                : new Expansions(text, form)
                        .in(
                                view.reader(),
                                places.stream().map(SearchedField::field).toList(),
                                budget);
    }
}
