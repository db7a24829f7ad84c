package io.aitta.redis.search.schema;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_HASH;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_JSON;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.HashValue;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.json.JsonBudget;
import io.aitta.redis.json.JsonDocument;
import io.aitta.redis.json.JsonPath;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/** Reads the values that a schema selects from a hash or a JSON document, and checks them as Redis does. */
public final class DocumentReader {

    /** The latitude up to which Redis accepts points. */
    private static final double MAX_LATITUDE = 85.05112878;

    /** Ends the reading of a key that cannot be indexed. */
    static final class NotIndexable extends RuntimeException {
        private static final long serialVersionUID = 1L;

        final String reason;

        NotIndexable(SchemaField field, String problem) {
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

    /** An estimate of the heap that a reader for this schema keeps: its parsed paths. */
    public static long heapBytes(Schema schema) {
        long characters = schema.fields().stream()
                .mapToLong(field -> field.identifier().length())
                .sum();
        return schema.isJson() ? JsonPath.BYTES_PER_CHARACTER * characters : 0;
    }

    /**
     * @param nowMillis hash fields that have expired at this time are left out, even if {@code keys} still shows them
     * @param heap is called with the further bytes that reading and indexing the key are about to take. It may wait or
     *     throw
     */
    public Source read(KeySpace keys, ByteString key, long nowMillis, LongConsumer heap) {
        var header = keys.get(key).orElse(null);
        if (header == null || ValueTypes.of(header) != (json != null ? VALUE_TYPE_JSON : VALUE_TYPE_HASH)) {
            return Source.Absent.INSTANCE;
        }
        try {
            var rows = Elements.of(keys, key, header);
            var budget = new DocumentBudget(schema, heap);
            return json != null
                    ? json.read(new JsonDocument(rows, new JsonBudget(() -> {}, heap)).text(), budget)
                    : readHash(new HashValue(rows), nowMillis, budget);
        } catch (NotIndexable unfit) {
            return new Source.Invalid(unfit.reason);
        }
    }

    private Source.Values readHash(HashValue hash, long nowMillis, DocumentBudget budget) {
        var fields = new ArrayList<Source.Field>();
        long staleMillis = Long.MAX_VALUE;
        for (var field : schema.fields()) {
            var name = ByteString.copyFromUtf8(field.identifier());
            var value = hash.get(name).orElse(null);
            long expiresAt = value == null ? 0 : hash.expiresAt(name);
            if (value != null && !Expiry.hasPassed(expiresAt, nowMillis)) {
                budget.begin(field);
                budget.addText(value);
                budget.addValue();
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
                    throw new NotIndexable(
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
            throw new NotIndexable(field, "The vector has an element that is too large, or is not a number");
        }
        return new Source.Field(field, List.of(), elements);
    }

    private static double number(SchemaField field, ByteString text) {
        try {
            return Numbers.score(text, "");
        } catch (RedisException notANumber) {
            throw new NotIndexable(field, "Invalid numeric value: '" + excerpt(text) + "'");
        }
    }

    /** Parses "longitude,latitude". A space may replace or follow the comma. */
    static double[] point(SchemaField field, ByteString text) {
        String[] parts = excerpt(text).strip().split("\\s*,\\s*|\\s+", -1);
        if (parts.length != 2 || text.size() > 128) {
            throw new NotIndexable(field, "Invalid geo string: '" + excerpt(text) + "'");
        }
        double longitude = number(field, ByteString.copyFromUtf8(parts[0]));
        double latitude = number(field, ByteString.copyFromUtf8(parts[1]));
        if (Math.abs(longitude) > 180 || Math.abs(latitude) > MAX_LATITUDE) {
            throw new NotIndexable(field, "Invalid geo coordinates: " + longitude + ", " + latitude);
        }
        return new double[] {longitude, latitude};
    }

    private static String excerpt(ByteString text) {
        return text.substring(0, Math.min(text.size(), 128)).toStringUtf8();
    }
}
