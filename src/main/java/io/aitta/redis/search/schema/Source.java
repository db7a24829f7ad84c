package io.aitta.redis.search.schema;

import com.google.protobuf.ByteString;
import java.util.List;

/** What a key contributes to an index. */
public sealed interface Source {

    /** The key does not exist, or has another type than the index covers. */
    enum Absent implements Source {
        INSTANCE
    }

    /** A value does not fit the type of its field. As in Redis, the whole key is then left out of the index. */
    record Invalid(String reason) implements Source {}

    /**
     * @param fields the fields that the key has, in the order of the schema
     * @param staleMillis when the first of these hash fields expires, in Unix milliseconds; {@link Long#MAX_VALUE} if
     *     none does
     */
    record Values(List<Field> fields, long staleMillis) implements Source {}

    /**
     * The values of one field. A JSON path may select several.
     *
     * @param texts for TAG and TEXT; tags are not divided at their separator yet
     * @param numbers for NUMERIC: the numbers; for GEO: longitude and latitude in alternation; for VECTOR: the elements
     */
    @SuppressWarnings("ArrayRecordComponent") // A vector has thousands of elements, and is never compared.
    record Field(SchemaField definition, List<ByteString> texts, double[] numbers) {}
}
