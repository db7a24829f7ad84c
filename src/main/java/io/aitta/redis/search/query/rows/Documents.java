package io.aitta.redis.search.query.rows;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.HashValue;
import io.aitta.redis.json.JsonBudget;
import io.aitta.redis.json.JsonDocument;
import io.aitta.redis.json.JsonPath;
import io.aitta.redis.json.JsonValue;
import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.syntax.Decimals;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.SchemaField.Flag;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/** Reads the contents of hits from the query's snapshot of the store. Only the latest document is kept in memory. */
public final class Documents {

    private static final ByteString ROOT = ByteString.copyFromUtf8("$");

    private final IndexView view;
    private final QueryBudget budget;
    private final boolean listsAllValues;
    private final Scratch scratch;
    private final JsonBudget jsonBudget;

    /** The key of {@link #hash} or {@link #json}; null before the first read. */
    private @Nullable ByteString key;

    private @Nullable HashValue hash;
    private @Nullable JsonValue json;

    public Documents(IndexView view, QueryBudget budget, int dialect) {
        this.view = view;
        this.budget = budget;
        this.listsAllValues = dialect >= 3 && view.schema().isJson();
        this.scratch = new Scratch(budget);
        this.jsonBudget = new JsonBudget(budget::checkTime, scratch::hold);
    }

    /**
     * The column for the name of a schema's field, for a JSON path, or for the name of any field of a hash.
     *
     * @param isVerbatim whether the reply shows numbers as the document has them, instead of with 12 digits
     */
    public Column column(String name, boolean isVerbatim) {
        var field = view.schema().field(name).orElse(null);
        String identifier = field == null ? name : field.identifier();
        if (view.schema().isJson()) {
            // A parsed path has objects for each selector, and a command may have a thousand paths.
            budget.checkTime();
            budget.hold((long) JsonPath.BYTES_PER_CHARACTER * identifier.length());
            return identifier.startsWith("$") || field != null
                    ? jsonColumn(JsonPath.parseForSearch(identifier), isVerbatim)
                    : row -> null;
        }
        var hashField = ByteString.copyFromUtf8(identifier);
        boolean isNumeric = !isVerbatim && field != null && field.type() == SchemaField.Type.NUMERIC;
        return row -> hash(row)
                .get(hashField)
                .map(this::held)
                .map(value -> isNumeric ? Value.of(value.toNumber()) : value)
                .orElse(null);
    }

    /**
     * Like {@link #column}, but reads the index instead of the document where it can. So the value of a SORTABLE TAG or
     * TEXT field is in lower case, unless the field is UNF.
     */
    public Column indexed(SchemaField field) {
        var stored = column(field.name(), false);
        if (field.type() == SchemaField.Type.NUMERIC) {
            return withShown(stored, row -> number(field, row, stored));
        }
        boolean hasSortKey = field.has(Flag.SORTABLE)
                && (field.type() == SchemaField.Type.TAG || field.type() == SchemaField.Type.TEXT);
        return hasSortKey ? withShown(stored, row -> sortKey(field, row, stored)) : stored;
    }

    private Column withShown(Column stored, Column fast) {
        return listsAllValues ? new Column.Shown(fast, stored::shown) : fast;
    }

    /** The index has the values of a JSON array in ascending order, so it cannot tell the first. */
    private static @Nullable Value number(SchemaField field, Row row, Column stored) {
        double[] numbers = row.hit().isCurrent() ? row.hit().numbers(field) : null;
        if (numbers == null || numbers.length > 1) {
            return firstElement(stored.get(row));
        }
        return numbers.length == 0 ? null : Value.of(numbers[0]);
    }

    /** A NUMERIC field may select an array, whose text is then its stored value. */
    private static @Nullable Value firstElement(@Nullable Value value) {
        if (!(value instanceof Value.Text array)) {
            return value;
        }
        return JsonValue.ofCanonical(array.bytes(), JsonBudget.unlimited()).elements().stream()
                .filter(JsonValue::isNumeric)
                .findFirst()
                .map(Documents::valueOf)
                .orElse(null);
    }

    private static @Nullable Value sortKey(SchemaField field, Row row, Column stored) {
        if (row.hit().isCurrent()) {
            var key = row.hit().sortKey(field);
            if (key == null || !Fields.isShortened(key)) {
                return key == null ? null : Value.of(key);
            }
        }
        var value = stored.get(row);
        if (!(value instanceof Value.Text text)) {
            return value;
        }
        return Value.of(ByteString.copyFrom(Fields.sortValue(field, text.bytes())));
    }

    private Column jsonColumn(JsonPath path, boolean isVerbatim) {
        Column first = row -> path.first(json(row)).map(Documents::valueOf).orElse(null);
        if (listsAllValues) {
            return new Column.Shown(first, row -> {
                var values = path.select(json(row));
                return values.isEmpty()
                        ? null
                        : Value.of(JsonValue.arrayOf(values, jsonBudget).text());
            });
        }
        return !isVerbatim
                ? first
                : new Column.Shown(
                        first,
                        row -> path.first(json(row)).map(Documents::verbatim).orElse(null));
    }

    private static Value valueOf(JsonValue value) {
        return switch (value.type()) {
            case NULL -> Value.Null.INSTANCE;
            case BOOLEAN -> Value.of(value.isTrue());
            case INTEGER, NUMBER -> Value.of(value.asDouble());
            case STRING -> Value.of(value.asString());
            case ARRAY, OBJECT -> Value.of(value.text());
        };
    }

    /** Redis shows 5.0 as 5. */
    private static Value verbatim(JsonValue value) {
        if (value.type() == JsonValue.Type.NUMBER && value.asDouble() == Math.rint(value.asDouble())) {
            return Value.of(Decimals.format(value.asDouble(), 17));
        }
        return value.isNumeric() ? Value.of(value.text()) : valueOf(value);
    }

    /** Visits all fields of a hash, or the one field {@code $} of a JSON document. */
    public void forEachField(Row row, BiConsumer<ByteString, Value> visitor) {
        if (view.schema().isJson()) {
            var text = json(row).text();
            var brackets = ByteString.copyFromUtf8("[]");
            visitor.accept(
                    ROOT,
                    Value.of(
                            listsAllValues
                                    ? brackets.substring(0, 1).concat(text).concat(brackets.substring(1))
                                    : text));
            return;
        }
        hash(row).visit(ByteString.EMPTY, (name, value) -> {
            visitor.accept(name, Value.of(value));
            return true;
        });
    }

    /** Frees the latest document. */
    public void forget() {
        hash = null;
        json = null;
        scratch.release();
    }

    private HashValue hash(Row row) {
        if (hash == null || !row.hit().key().equals(key)) {
            hash = new HashValue(open(row));
        }
        return hash;
    }

    /** Counts the largest value of the latest hash. Whoever keeps a value counts it too. */
    private Value held(ByteString value) {
        scratch.holdAtLeast(value.size());
        return Value.of(value);
    }

    private JsonValue json(Row row) {
        if (json == null || !row.hit().key().equals(key)) {
            json = new JsonDocument(open(row), jsonBudget).root();
        }
        return json;
    }

    private Elements open(Row row) {
        budget.checkTime();
        scratch.release();
        var next = row.hit().key();
        var header = view.keys().get(next).orElseThrow(() -> Invariant.broken("every hit exists in the snapshot"));
        key = next;
        return Elements.of(view.keys(), next, header);
    }
}
