package io.aitta.redis.search.schema;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.json.JsonException;
import io.aitta.redis.json.JsonPath;
import io.aitta.redis.json.JsonValue;
import io.aitta.redis.json.JsonValue.Type;
import io.aitta.redis.search.schema.DocumentReader.NotIndexable;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * Selects the values of a schema's fields in a JSON document. A path may select several values, and a selected array
 * stands for its elements. A null counts as missing. Any other value of the wrong type makes the document invalid.
 */
final class JsonFields {

    private final List<SchemaField> fields;
    private final List<JsonPath> paths;

    JsonFields(Schema schema) {
        fields = schema.fields();
        paths = fields.stream().map(JsonFields::pathOf).toList();
    }

    /** @throws RedisException if a JSON index has an identifier that is not a valid path for its field */
    static void checkPaths(Schema schema) {
        if (schema.isJson()) {
            schema.fields().forEach(JsonFields::pathOf);
        }
    }

    private static JsonPath pathOf(SchemaField field) {
        JsonPath path;
        try {
            path = JsonPath.parseForSearch(field.identifier());
        } catch (JsonException invalid) {
            throw new RedisException("Invalid JSONPath '" + field.identifier() + "' in attribute '" + field.name()
                    + "': " + invalid.getMessage());
        }
        if (field.type() == SchemaField.Type.VECTOR && !path.isStatic()) {
            throw Words.unsupported(
                    "A path that may select several vectors, such as " + path + ",",
                    "store each vector at its own key");
        }
        return path;
    }

    /** @param text the canonical text of the document */
    Source.Values read(ByteString text, DocumentBudget budget) {
        var root = JsonValue.ofCanonical(text, budget.forPaths());
        var found = new ArrayList<Source.Field>();
        for (var field : fields) {
            budget.begin(field);
            var selected = select(field, root);
            if (selected.stream().allMatch(value -> value.type() == Type.NULL)) {
                continue;
            }
            found.add(
                    field.type() == SchemaField.Type.VECTOR
                            ? vector(field, selected.get(0), budget)
                            : scalars(field, flattened(selected, budget), budget));
        }
        return new Source.Values(found, Long.MAX_VALUE);
    }

    private List<JsonValue> select(SchemaField field, JsonValue root) {
        try {
            return paths.get(field.position()).select(root);
        } catch (JsonException failure) {
            throw new NotIndexable(field, failure.getMessage());
        }
    }

    private static List<JsonValue> flattened(List<JsonValue> selected, DocumentBudget budget) {
        var values = new ArrayList<JsonValue>();
        for (var value : selected) {
            for (var element : value.type() == Type.ARRAY ? value.elements() : List.of(value)) {
                if (element.type() == Type.NULL) {
                    budget.addNull();
                } else {
                    budget.addValue();
                    values.add(element);
                }
            }
        }
        return values;
    }

    private static Source.Field scalars(SchemaField field, List<JsonValue> values, DocumentBudget budget) {
        var texts = new ArrayList<ByteString>();
        for (var value : values) {
            if (!fits(field.type(), value)) {
                throw new NotIndexable(
                        field, "Invalid JSON type: " + value.type() + " cannot be indexed as " + field.type());
            } else if (!value.isNumeric()) {
                var text = ByteString.copyFromUtf8(value.asString());
                budget.addText(text);
                texts.add(text);
            }
        }
        return switch (field.type()) {
            case NUMERIC -> new Source.Field(field, List.of(), doubles(values));
            case GEO ->
                new Source.Field(
                        field,
                        List.of(),
                        texts.stream()
                                .flatMapToDouble(text -> Arrays.stream(DocumentReader.point(field, text)))
                                .toArray());
            default -> new Source.Field(field, texts, new double[0]);
        };
    }

    private static boolean fits(SchemaField.Type type, JsonValue value) {
        return switch (type) {
            case NUMERIC, VECTOR -> value.isNumeric();
            case TAG -> value.type() == Type.STRING || value.type() == Type.BOOLEAN;
            case TEXT, GEO -> value.type() == Type.STRING;
        };
    }

    private static Source.Field vector(SchemaField field, JsonValue array, DocumentBudget budget) {
        budget.addValue();
        var elements = array.elements();
        int dimensions = field.vector().dimensions();
        if (elements.size() != dimensions || !elements.stream().allMatch(JsonValue::isNumeric)) {
            throw new NotIndexable(field, "Invalid vector: expected an array of " + dimensions + " numbers");
        }
        return DocumentReader.vector(field, doubles(elements));
    }

    private static double[] doubles(List<JsonValue> numbers) {
        return numbers.stream().mapToDouble(JsonValue::asDouble).toArray();
    }
}
