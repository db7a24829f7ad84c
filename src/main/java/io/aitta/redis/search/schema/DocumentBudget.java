package io.aitta.redis.search.schema;

import com.google.protobuf.ByteString;
import io.aitta.redis.json.JsonBudget;
import io.aitta.redis.search.schema.DocumentReader.NotIndexable;
import java.util.function.LongConsumer;

/**
 * Counts what one key contributes to one index, value by value and over all fields, because many fields and the
 * branches of a path may select the same value again and again. The limits are constants, and count steps and not time,
 * so that all replicas index the same keys. Every method throws {@link NotIndexable} at a limit.
 */
final class DocumentBudget {

    private static final int MAX_BYTES = 4 << 20;
    private static final int MAX_VALUES = 100_000;

    /** 32 vectors of the largest dimension. */
    private static final int MAX_VECTOR_ELEMENTS = 1 << 20;

    private static final long MAX_PATH_HEAP_BYTES = 48 << 20;

    /** Each check stands for about a thousand steps, so this takes about a second. */
    private static final int MAX_PATH_CHECKS = 50_000;

    private static final long MAX_NULLS = 50_000_000;

    // Estimates of the heap, from the reading of a value until Lucene has buffered it.
    private static final int HEAP_PER_FIELD = 8 << 10;
    private static final int HEAP_PER_VALUE = 256;
    private static final int HEAP_PER_BYTE = 4;

    /** In the worst case, every five bytes of a text are a new term. */
    private static final int HEAP_PER_TEXT_BYTE = 24;

    /** The parsed element, the element that Lucene is given, and Lucene's copy. */
    private static final int HEAP_PER_VECTOR_ELEMENT = Double.BYTES + 2 * Float.BYTES;

    private final LongConsumer heap;
    private SchemaField field;
    private long bytes;
    private long values;
    private long vectorElements;
    private long nulls;
    private long pathHeapBytes;
    private int pathChecks;

    /** @param heap see {@link DocumentReader#read} */
    DocumentBudget(Schema schema, LongConsumer heap) {
        this.heap = heap;
        field = schema.fields().get(0);
    }

    /** Names the field to which the following values belong. */
    void begin(SchemaField next) {
        field = next;
        heap.accept(HEAP_PER_FIELD);
    }

    /** Counts a hash field or a JSON string, and the further tags that its separators make. */
    void addText(ByteString text) {
        bytes += text.size();
        require(bytes <= MAX_BYTES, "The indexed values of the key have more than " + (MAX_BYTES >> 20) + " MiB");
        heap.accept((long) text.size() * (field.type() == SchemaField.Type.TEXT ? HEAP_PER_TEXT_BYTE : HEAP_PER_BYTE));
        if (field.type() == SchemaField.Type.TAG && field.separator() != SchemaField.NO_SEPARATOR) {
            int separators = 0;
            for (int i = 0; i < text.size(); i++) {
                separators += text.byteAt(i) == field.separator() ? 1 : 0;
            }
            addValues(separators);
        }
    }

    /** Counts one value of the field's type, before the value is parsed. */
    void addValue() {
        addValues(field.type() == SchemaField.Type.GEO ? 2 : 1);
        if (field.type() == SchemaField.Type.VECTOR) {
            vectorElements += field.vector().dimensions();
            require(
                    vectorElements <= MAX_VECTOR_ELEMENTS,
                    "The indexed vectors of the key have more than " + MAX_VECTOR_ELEMENTS + " elements");
            long perElement = HEAP_PER_VECTOR_ELEMENT + (field.vector().hasDoubles() ? 2L * Double.BYTES : 0);
            heap.accept(perElement * field.vector().dimensions());
        }
    }

    private void addValues(int count) {
        values += count;
        require(values <= MAX_VALUES, "The key has more than " + MAX_VALUES + " indexed values");
        heap.accept((long) HEAP_PER_VALUE * count);
    }

    /** A null is not indexed, but skipping it takes time. */
    void addNull() {
        requireForPaths(++nulls <= MAX_NULLS);
    }

    /** The budget for parsing the JSON document, and for evaluating the paths. */
    JsonBudget forPaths() {
        return new JsonBudget(() -> requireForPaths(++pathChecks <= MAX_PATH_CHECKS), moreBytes -> {
            pathHeapBytes += moreBytes;
            requireForPaths(pathHeapBytes <= MAX_PATH_HEAP_BYTES);
            heap.accept(moreBytes);
        });
    }

    private void requireForPaths(boolean isWithinLimit) {
        require(isWithinLimit, "The document is too large for the paths of the index");
    }

    private void require(boolean isWithinLimit, String problem) {
        if (!isWithinLimit) {
            throw new NotIndexable(field, problem);
        }
    }
}
