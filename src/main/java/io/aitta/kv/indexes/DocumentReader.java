package io.aitta.kv.indexes;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_HASH;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_JSON;

import com.google.protobuf.ByteString;
import io.aitta.kv.json.JsonBudget;
import io.aitta.kv.json.JsonDocument;
import io.aitta.kv.redis.Numbers;
import io.aitta.kv.redis.RedisException;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.HashValue;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Reads the values that a schema selects from a hash or a JSON document, and checks them as Redis does. */
public final class DocumentReader {

    /**
     * The limits for the indexed values of one key, which bound the heap that indexing it takes. They are constants,
     * so that all replicas index the same keys.
     */
    static final int MAX_BYTES = 4 << 20;

    static final int MAX_VALUES = 100_000;

    /** The latitude up to which Redis accepts points. */
    private static final double MAX_LATITUDE = 85.05112878;

    /** Ends the reading of a key that cannot be indexed. */
    static final class Unfit extends RuntimeException {
        private static final long serialVersionUID = 1L;

        final String reason;

        Unfit(SchemaField field, String problem) {
            super(problem, null, false, false);
            reason = problem + " (field `" + field.name() + "`)";
        }
    }

    private final Schema schema;

    /** Null unless the schema is for JSON. */
    private final @Nullable JsonFields json;

    /** @throws RedisException if an identifier of a JSON index is not a valid path */
    public DocumentReader(Schema schema) {
        this.schema = schema;
        json = schema.isJson() ? new JsonFields(schema) : null;
    }

    /** @param nowMillis hash fields that have expired at this time are left out, even if {@code keys} still shows them */
    public Source read(KeySpace keys, ByteString key, long nowMillis) {
        var header = keys.get(key).orElse(null);
        if (header == null || ValueTypes.of(header) != (json != null ? VALUE_TYPE_JSON : VALUE_TYPE_HASH)) {
            return Source.Absent.INSTANCE;
        }
        try {
            var rows = Elements.of(keys, key, header);
            return withinLimits(
                    json != null
                            ? json.read(new JsonDocument(rows, JsonBudget.unlimited()).text())
                            : readHash(new HashValue(rows), nowMillis));
        } catch (Unfit unfit) {
            return new Source.Invalid(unfit.reason);
        }
    }

    private Source.Values readHash(HashValue hash, long nowMillis) {
        var fields = new ArrayList<Source.Field>();
        long staleMillis = Long.MAX_VALUE;
        long bytes = 0;
        for (var field : schema.fields()) {
            var name = ByteString.copyFromUtf8(field.identifier());
            var value = hash.get(name).orElse(null);
            long expiresAt = value == null ? 0 : hash.expiresAt(name);
            if (value != null && !Expiry.hasPassed(expiresAt, nowMillis)) {
                bytes += value.size();
                requireSize(field, bytes);
                fields.add(ofHashField(field, value));
                staleMillis = expiresAt == 0 ? staleMillis : Math.min(staleMillis, expiresAt);
            }
        }
        return new Source.Values(fields, staleMillis);
    }

    private static Source.Field ofHashField(SchemaField field, ByteString value) {
        return switch (field.type()) {
            case TAG, TEXT -> new Source.Field(field, List.of(value), new double[0]);
            case NUMERIC -> new Source.Field(field, List.of(), new double[] {number(field, value)});
            case GEO -> new Source.Field(field, List.of(), point(field, value));
            case VECTOR -> {
                if (value.size() != field.vector().blobBytes()) {
                    throw new Unfit(
                            field,
                            "Could not add vector with blob size " + value.size() + " (expected size "
                                    + field.vector().blobBytes() + ")");
                }
                yield vector(field, field.vector().decode(value));
            }
        };
    }

    static Source.Field vector(SchemaField field, double[] elements) {
        if (!field.vector().isInRange(elements)) {
            throw new Unfit(field, "The vector has an element that is too large, or is not a number");
        }
        return new Source.Field(field, List.of(), elements);
    }

    private static double number(SchemaField field, ByteString text) {
        try {
            return Numbers.score(text, "");
        } catch (RedisException notANumber) {
            throw new Unfit(field, "Invalid numeric value: '" + excerpt(text) + "'");
        }
    }

    /** Parses "longitude,latitude". A space may replace or follow the comma. */
    static double[] point(SchemaField field, ByteString text) {
        String[] parts = excerpt(text).strip().split("\\s*,\\s*|\\s+", -1);
        if (parts.length != 2 || text.size() > 128) {
            throw new Unfit(field, "Invalid geo string: '" + excerpt(text) + "'");
        }
        double longitude = number(field, ByteString.copyFromUtf8(parts[0]));
        double latitude = number(field, ByteString.copyFromUtf8(parts[1]));
        if (Math.abs(longitude) > 180 || Math.abs(latitude) > MAX_LATITUDE) {
            throw new Unfit(field, "Invalid geo coordinates: " + longitude + ", " + latitude);
        }
        return new double[] {longitude, latitude};
    }

    private static String excerpt(ByteString text) {
        return text.substring(0, Math.min(text.size(), 128)).toStringUtf8();
    }

    static void requireSize(SchemaField field, long bytes) {
        if (bytes > MAX_BYTES) {
            throw new Unfit(field, "The indexed values of the key have more than " + (MAX_BYTES >> 20) + " MiB");
        }
    }

    private static Source.Values withinLimits(Source.Values source) {
        long values = 0;
        for (var field : source.fields()) {
            var definition = field.definition();
            values += definition.type() == SchemaField.Type.VECTOR ? 1 : field.numbers().length;
            for (var text : field.texts()) {
                values += 1 + (definition.type() == SchemaField.Type.TAG ? count(text, definition.separator()) : 0);
            }
            if (values > MAX_VALUES) {
                throw new Unfit(definition, "The key has more than " + MAX_VALUES + " indexed values");
            }
        }
        return source;
    }

    private static int count(ByteString text, char separator) {
        int count = 0;
        for (int i = 0; separator != SchemaField.NO_SEPARATOR && i < text.size(); i++) {
            count += text.byteAt(i) == separator ? 1 : 0;
        }
        return count;
    }
}
