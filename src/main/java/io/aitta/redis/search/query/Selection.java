package io.aitta.redis.search.query;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.match.MatchOptions;
import io.aitta.redis.search.query.match.Matches;
import io.aitta.redis.search.query.match.Scorer;
import io.aitta.redis.search.query.syntax.Bound;
import io.aitta.redis.search.query.syntax.Circles;
import io.aitta.redis.search.query.syntax.Node;
import io.aitta.redis.search.query.syntax.Node.Proximity;
import io.aitta.redis.search.query.syntax.QueryContext;
import io.aitta.redis.search.query.syntax.QueryParser;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaField;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The options that decide which documents a command selects. FT.SEARCH and FT.AGGREGATE share them. */
final class Selection {

    /** The heap size of a parameter or a key in the query's maps and sets, without its bytes. */
    private static final int ENTRY_BYTES = 128;

    private final IndexView view;
    private final Schema schema;
    private final QueryBudget budget;
    private final Map<String, ByteString> parameters = new HashMap<>();
    private final List<Node> filters = new ArrayList<>();
    private int dialect = 1;
    private boolean stems = true;
    private Set<String> stopWords;
    private String language;
    private List<SchemaField> textFields;
    private Proximity proximity = Proximity.NONE;
    private Scorer scorer = Scorer.BM25STD;

    /** INKEYS; null if it is not given. */
    private @Nullable List<ByteString> keys;

    Selection(IndexView view, QueryBudget budget) {
        this.view = view;
        this.schema = view.schema();
        this.budget = budget;
        this.stopWords = schema.stopWords();
        this.language = schema.language();
        this.textFields = QueryParser.textFields(schema.fields());
    }

    /** Reads the values of an option whose name has been consumed. */
    void read(String option, Options options) {
        switch (option) {
            case "DIALECT" -> readDialect(options);
            case "PARAMS" -> readParameters(options.counted(option));
            case "TIMEOUT" -> budget.limitTo(options.integer(option, 0, Long.MAX_VALUE));
            case "VERBATIM" -> stems = false;
            case "NOSTOPWORDS" -> stopWords = Set.of();
            case "LANGUAGE" -> readLanguage(options.text(option));
            case "SCORER" -> readScorer(options.text(option));
            case "INORDER" -> proximity = new Proximity(proximity.slop(), true);
            case "SLOP" -> {
                int slop = (int) options.integer(option, -1, Integer.MAX_VALUE);
                proximity = new Proximity(slop < 0 ? Proximity.ANY_SLOP : slop, proximity.inOrder());
            }
            case "INKEYS" -> {
                keys = options.counted(option);
                keys.forEach(key -> budget.hold(ENTRY_BYTES + 2L * key.size()));
            }
            case "INFIELDS" -> {
                var names = options.countedNames(option);
                textFields = textFields.stream()
                        .filter(field -> names.isEmpty() || names.contains(field.name()))
                        .toList();
            }
            // The count is always exact, which both options allow.
            case "WITHCOUNT", "WITHOUTCOUNT" -> {}
            case "HIGHLIGHT", "SUMMARIZE" -> throw Options.unsupported(option, "mark the words in the application");
            case "EXPANDER" -> throw Options.unsupported(option, "words are expanded only to their stems");
            case "PAYLOAD", "WITHPAYLOADS" -> throw Options.unsupported(option, "keep the payload in a field");
            case "EXPLAINSCORE", "FORMAT" -> throw Options.unsupported(option, "leave it out");
            default -> throw options.unknown();
        }
    }

    private void readDialect(Options options) {
        long number = options.integer("DIALECT", Long.MIN_VALUE, Long.MAX_VALUE);
        if (number == 4) {
            throw Options.unsupported("DIALECT 4", "use dialect 2 or 3");
        } else if (number < 1 || number > 4) {
            throw new RedisException("DIALECT requires a non negative integer >=1 and <= 4");
        }
        dialect = (int) number;
    }

    private void readParameters(List<ByteString> pairs) {
        if (!parameters.isEmpty()) {
            throw new RedisException("Multiple PARAMS are not allowed. Parameters can be defined only once");
        }
        if (pairs.size() % 2 != 0) {
            throw new RedisException("Parameters must be specified in PARAM VALUE pairs");
        }
        for (int i = 0; i < pairs.size(); i += 2) {
            budget.hold(ENTRY_BYTES + pairs.get(i).size());
            String name = pairs.get(i).toStringUtf8();
            if (parameters.put(name, pairs.get(i + 1)) != null) {
                throw new RedisException("Duplicate parameter `" + name + "`");
            }
        }
    }

    private void readLanguage(String name) {
        language = Ascii.toLowerCase(name);
        if (!Schema.LANGUAGES.contains(language)) {
            throw new RedisException("No such language");
        }
    }

    private void readScorer(String name) {
        scorer = Scorer.named(name)
                .orElseThrow(() -> Options.unsupported(
                        "SCORER " + name, "use BM25STD, BM25, TFIDF, TFIDF.DOCNORM, DISMAX or DOCSCORE"));
    }

    /** Reads FT.SEARCH's {@code FILTER field min max}. */
    void readNumericFilter(Options options) {
        var field = field(options.text("FILTER"), SchemaField.Type.NUMERIC);
        filters.add(Bound.range(field, Bound.parse(options.text("FILTER")), Bound.parse(options.text("FILTER"))));
    }

    /** Reads FT.SEARCH's {@code GEOFILTER field longitude latitude radius unit}. */
    void readGeoFilter(Options options) {
        String option = "GEOFILTER";
        var field = field(options.text(option), SchemaField.Type.GEO);
        filters.add(Circles.of(
                field, options.number(option), options.number(option), options.number(option), options.text(option)));
    }

    private SchemaField field(String name, SchemaField.Type type) {
        return schema.field(name)
                .filter(field -> field.type() == type && !field.has(SchemaField.Flag.NOINDEX))
                .orElseThrow(() -> new RedisException("Unknown " + type + " field '" + name + "'"));
    }

    int dialect() {
        return dialect;
    }

    /** Parses the query. Must be called after all options have been read. */
    Matches select(ByteString query) {
        budget.hold(4L * query.size());
        var context = new QueryContext(schema, dialect, parameters, textFields, stopWords, stems, budget::hold);
        var root = QueryParser.parse(query, context);
        if (root instanceof Node.Nearest nearest) {
            root = nearest.withFilter(filtered(nearest.filter()));
        } else {
            root = filtered(root);
        }
        return new Matches(view, budget, root, new MatchOptions(language, proximity, scorer, keys));
    }

    private Node filtered(Node node) {
        var all = new ArrayList<>(filters);
        all.add(node);
        return filters.isEmpty() ? node : new Node.And(all, Proximity.NONE);
    }
}
