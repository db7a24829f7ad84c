package io.aitta.redis.search.query.match;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.text.TextFields;
import java.io.IOException;
import org.apache.lucene.index.BinaryDocValues;
import org.apache.lucene.index.DocValues;
import org.apache.lucene.index.LeafReader;
import org.apache.lucene.index.NumericDocValues;
import org.apache.lucene.index.SortedDocValues;
import org.apache.lucene.index.SortedNumericDocValues;
import org.apache.lucene.util.BytesRef;
import org.apache.lucene.util.NumericUtils;
import org.jspecify.annotations.Nullable;

/** Reads the doc values of one segment, for documents in ascending order. */
final class SegmentValues {

    private final LeafReader reader;
    private final BinaryDocValues keys;
    private final NumericDocValues versions;
    private final NumericDocValues lengths;
    private final NumericDocValues maxFrequencies;

    /** By the position of the field; null until the field is first read. */
    private final @Nullable SortedNumericDocValues[] numbers;

    private final @Nullable SortedDocValues[] sortKeys;

    SegmentValues(LeafReader reader, int fields) throws IOException {
        this.reader = reader;
        this.keys = DocValues.getBinary(reader, Fields.KEY);
        this.versions = DocValues.getNumeric(reader, Fields.VERSION);
        this.lengths = DocValues.getNumeric(reader, TextFields.LENGTH);
        this.maxFrequencies = DocValues.getNumeric(reader, TextFields.MAX_FREQUENCY);
        this.numbers = new SortedNumericDocValues[fields];
        this.sortKeys = new SortedDocValues[fields];
    }

    ByteString key(int doc) throws IOException {
        boolean exists = keys.advanceExact(doc);
        Invariant.check(exists, "every document has a key");
        return bytes(keys.binaryValue());
    }

    long version(int doc) throws IOException {
        return versions.advanceExact(doc) ? versions.longValue() : 0;
    }

    long length(int doc) throws IOException {
        return lengths.advanceExact(doc) ? lengths.longValue() : 0;
    }

    /** As in Redis, 1 for a document without text. */
    long maxFrequency(int doc) throws IOException {
        return maxFrequencies.advanceExact(doc) ? maxFrequencies.longValue() : 1;
    }

    /** In ascending order. */
    double[] numbers(SchemaField field, int doc) throws IOException {
        var values = numbers[field.position()];
        if (values == null) {
            values = DocValues.getSortedNumeric(reader, Fields.value(field));
            numbers[field.position()] = values;
        }
        var found = new double[values.advanceExact(doc) ? values.docValueCount() : 0];
        for (int i = 0; i < found.length; i++) {
            found[i] = NumericUtils.sortableLongToDouble(values.nextValue());
        }
        return found;
    }

    @Nullable
    ByteString sortKey(SchemaField field, int doc) throws IOException {
        var values = sortKeys[field.position()];
        if (values == null) {
            values = DocValues.getSorted(reader, Fields.sort(field));
            sortKeys[field.position()] = values;
        }
        return values.advanceExact(doc) ? bytes(values.lookupOrd(values.ordValue())) : null;
    }

    private static ByteString bytes(BytesRef bytes) {
        return ByteString.copyFrom(bytes.bytes, bytes.offset, bytes.length);
    }
}
