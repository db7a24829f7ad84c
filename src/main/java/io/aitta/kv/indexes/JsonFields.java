package io.aitta.kv.indexes;

import com.google.protobuf.ByteString;
import io.aitta.kv.indexes.DocumentReader.Unfit;
import io.aitta.kv.json.JsonBudget;
import io.aitta.kv.json.JsonException;
import io.aitta.kv.json.JsonPath;
import io.aitta.kv.json.JsonValue;
import io.aitta.kv.json.JsonValue.Type;
import io.aitta.kv.redis.RedisException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * Selects the values of a schema's fields in a JSON document. A path may select several values, and a selected array
 * stands for its elements. A null counts as missing. Any other value of the wrong type makes the document invalid.
 */
final class JsonFields {

    /** Limits the work for one document. It counts steps and not time, so that all replicas index the same keys. */
    private static final class Work {
        private static final long MAX_HEAP_BYTES = 48 << 20;

        /** Each check stands for about a thousand steps, so this takes about a second. */
        private static final int MAX_CHECKS = 50_000;

        SchemaField field;
        private long heapBytes;
        private int checks;

        Work(SchemaField first) {
            field = first;
        }

        JsonBudget budget() {
            return new JsonBudget(() -> require(++checks <= MAX_CHECKS), bytes -> {
                heapBytes += bytes;
                require(heapBytes <= MAX_HEAP_BYTES);
            });
        }

        private void require(boolean isWithinLimit) {
            if (!isWithinLimit) {
                throw new Unfit(field, "The document is too large for the paths of the index");
            }
        }
    }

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
            path = JsonPath.parse(field.identifier());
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
    Source.Values read(ByteString text) {
        var work = new Work(fields.get(0));
        var root = JsonValue.ofCanonical(text, work.budget());
        var found = new ArrayList<Source.Field>();
        long bytes = 0;
        for (var field : fields) {
            work.field = field;
            var selected = select(field, root);
            if (selected.stream().allMatch(value -> value.type() == Type.NULL)) {
                continue;
            }
            var values = field.type() == SchemaField.Type.VECTOR
                    ? vector(field, selected.get(0))
                    : scalars(field, flattened(selected));
            bytes += values.texts().stream().mapToLong(ByteString::size).sum();
            DocumentReader.requireSize(field, bytes);
            found.add(values);
        }
        return new Source.Values(found, Long.MAX_VALUE);
    }

    private List<JsonValue> select(SchemaField field, JsonValue root) {
        try {
            return paths.get(field.position()).select(root);
        } catch (JsonException failure) {
            throw new Unfit(field, failure.getMessage());
        }
    }

    private static List<JsonValue> flattened(List<JsonValue> selected) {
        var values = new ArrayList<JsonValue>();
        for (var value : selected) {
            values.addAll(value.type() == Type.ARRAY ? value.elements() : List.of(value));
        }
        values.removeIf(value -> value.type() == Type.NULL);
        return values;
    }

    private static Source.Field scalars(SchemaField field, List<JsonValue> values) {
        if (values.size() > DocumentReader.MAX_VALUES) {
            throw new Unfit(field, "The key has more than " + DocumentReader.MAX_VALUES + " indexed values");
        }
        var texts = new ArrayList<ByteString>();
        long bytes = 0;
        for (var value : values) {
            if (!fits(field.type(), value)) {
                throw new Unfit(field, "Invalid JSON type: " + value.type() + " cannot be indexed as " + field.type());
            } else if (!value.isNumeric()) {
                texts.add(ByteString.copyFromUtf8(value.asString()));
                bytes += texts.get(texts.size() - 1).size();
                DocumentReader.requireSize(field, bytes);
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

    private static Source.Field vector(SchemaField field, JsonValue array) {
        var elements = array.elements();
        int dimensions = field.vector().dimensions();
        if (elements.size() != dimensions || !elements.stream().allMatch(JsonValue::isNumeric)) {
            throw new Unfit(field, "Invalid vector: expected an array of " + dimensions + " numbers");
        }
        return DocumentReader.vector(field, doubles(elements));
    }

    private static double[] doubles(List<JsonValue> numbers) {
        return numbers.stream().mapToDouble(JsonValue::asDouble).toArray();
    }
}
