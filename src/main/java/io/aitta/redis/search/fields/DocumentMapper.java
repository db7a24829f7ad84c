package io.aitta.redis.search.fields;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.HashSummary;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.SchemaField.Flag;
import io.aitta.redis.search.schema.Source;
import io.aitta.redis.search.text.TextFields;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import org.apache.lucene.document.BinaryDocValuesField;
import org.apache.lucene.document.Document;
import org.apache.lucene.document.DoubleField;
import org.apache.lucene.document.Field.Store;
import org.apache.lucene.document.KnnFloatVectorField;
import org.apache.lucene.document.LatLonPoint;
import org.apache.lucene.document.LongField;
import org.apache.lucene.document.NumericDocValuesField;
import org.apache.lucene.document.SortedDocValuesField;
import org.apache.lucene.document.SortedNumericDocValuesField;
import org.apache.lucene.document.StringField;
import org.apache.lucene.index.Term;
import org.apache.lucene.util.BytesRef;
import org.apache.lucene.util.NumericUtils;

/** Builds the Lucene document of a key, with the fields that {@link Fields} describes. */
public final class DocumentMapper {

    private DocumentMapper() {}

    /** @param header the key's row */
    public static Document map(Schema schema, ByteString key, StoredValue header, Source.Values values) {
        var document = new Document();
        addTerm(document, Fields.keyTerm(key));
        document.add(new BinaryDocValuesField(Fields.KEY, new BytesRef(key.toByteArray())));
        document.add(new NumericDocValuesField(Fields.VERSION, header.getVersion()));
        document.add(new NumericDocValuesField(Fields.EXPIRES, expiresAt(header)));
        if (values.staleMillis() != Long.MAX_VALUE) {
            document.add(new LongField(Fields.STALE, values.staleMillis(), Store.NO));
        }
        var present = new BitSet();
        for (var field : values.fields()) {
            present.set(field.definition().position());
            add(document, schema, field);
        }
        for (var field : schema.fields()) {
            if (field.has(Flag.INDEXMISSING) && !present.get(field.position())) {
                addTerm(document, Fields.missing(field));
            }
        }
        return document;
    }

    /** The value of {@link Fields#EXPIRES}. A hash also expires with the last of its fields, if all of them expire. */
    public static long expiresAt(StoredValue header) {
        long millis = header.getExpiresAtMillis() == 0 ? Long.MAX_VALUE : header.getExpiresAtMillis();
        var hash = HashSummary.of(header.getType(), header.getValue());
        boolean allExpire = hash.expiring() > 0 && hash.fields(header.getFields()) == hash.expiring();
        return allExpire ? Math.min(millis, hash.lastMillis()) : millis;
    }

    private static void add(Document document, Schema schema, Source.Field values) {
        var field = values.definition();
        String name = Fields.value(field);
        double[] numbers = values.numbers();
        if (field.has(Flag.SORTABLE) && !values.texts().isEmpty()) {
            var first = values.texts().get(0);
            document.add(new SortedDocValuesField(Fields.sort(field), Fields.sortKey(field, first)));
        }
        if (field.has(Flag.NOINDEX)) {
            for (int i = 0; field.type() == SchemaField.Type.NUMERIC && i < numbers.length; i++) {
                document.add(
                        new SortedNumericDocValuesField(name, NumericUtils.doubleToSortableLong(numbers[i] + 0.0)));
            }
            return;
        }
        switch (field.type()) {
            case TAG -> {
                for (var text : values.texts()) {
                    tags(field, text).forEach(tag -> addTerm(document, new Term(name, Fields.tag(field, tag))));
                }
            }
            case TEXT ->
                TextFields.add(
                        document,
                        schema,
                        field,
                        values.texts().stream().map(ByteString::toStringUtf8).toList());
            case NUMERIC -> {
                for (double number : numbers) {
                    document.add(new DoubleField(name, number + 0.0, Store.NO));
                }
            }
            case GEO -> {
                for (int i = 0; i < numbers.length; i += 2) {
                    document.add(new LatLonPoint(name, numbers[i + 1], numbers[i]));
                }
            }
            case VECTOR -> {
                var options = field.vector();
                document.add(
                        new KnnFloatVectorField(name, Vectors.indexed(options, numbers), Vectors.similarity(options)));
                if (options.hasDoubles()) {
                    document.add(new BinaryDocValuesField(
                            Fields.doubles(field),
                            new BytesRef(Vectors.doubles(options, numbers).array())));
                }
            }
        }
    }

    /** Divides a value at the field's separator, and trims the tags. Without a separator, the whole value is one tag. */
    public static List<ByteString> tags(SchemaField field, ByteString value) {
        var tags = new ArrayList<ByteString>(1);
        boolean divides = field.separator() != SchemaField.NO_SEPARATOR;
        for (int start = 0, end; start <= value.size(); start = end + 1) {
            end = divides ? start : value.size();
            while (end < value.size() && value.byteAt(end) != field.separator()) {
                end++;
            }
            var tag = divides ? trimmed(value, start, end) : value;
            if (!tag.isEmpty() || field.has(Flag.INDEXEMPTY)) {
                tags.add(tag);
            }
        }
        return tags;
    }

    private static ByteString trimmed(ByteString value, int start, int end) {
        int from = start;
        int to = end;
        while (from < to && isSpace(value.byteAt(from))) {
            from++;
        }
        while (to > from && isSpace(value.byteAt(to - 1))) {
            to--;
        }
        return value.substring(from, to);
    }

    private static boolean isSpace(byte character) {
        return character == ' ' || character >= '\t' && character <= '\r';
    }

    private static void addTerm(Document document, Term term) {
        document.add(new StringField(term.field(), term.bytes(), Store.NO));
    }
}
