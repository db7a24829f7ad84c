package io.aitta.redis.search.fields;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.redis.search.schema.LetterCase;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.SchemaField.Flag;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.apache.lucene.document.NumericDocValuesField;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.index.Term;
import org.apache.lucene.search.Query;
import org.apache.lucene.util.BytesRef;

/**
 * The Lucene fields of a document. Nothing is stored in Lucene: the contents of a hit are read from the store.
 *
 * <pre>
 *   TAG       value(f)   a term for each tag, see {@link #tag}; no frequencies and no norms
 *   NUMERIC   value(f)   a DoubleField (point and sorted numeric doc value) for each number; -0.0 is indexed as 0.0
 *   GEO       value(f)   a LatLonPoint for each point
 *   VECTOR    value(f)   a KnnFloatVectorField, see {@link Vectors}. A FLAT field has no graph, and must be scanned
 *             doubles(f) for FLOAT64: a binary doc value, see {@link Vectors#doubles}
 *             hash(f)    for HNSW: a term, if the vector is in the graph
 *             copies(f)  for HNSW: replaces value(f) if the graph has several equal vectors. It must be scanned
 *   TEXT                 whatever the analysis of text adds
 *   SORTABLE  sort(f)    for TAG and TEXT: a sorted doc value, see {@link #sortKey}
 * </pre>
 *
 * A field with NOINDEX has only its doc values.
 */
public final class Fields {

    /** The key: a binary doc value, and the term {@link #keyTerm}. */
    public static final String KEY = "key";

    /**
     * A numeric doc value: the version that the key had when it was indexed. Versions give hits of equal rank the order
     * of their writes, as in Redis. Keys that were written in one transaction have the same version.
     */
    public static final String VERSION = "version";

    /** A numeric doc value: the key's expiry time in Unix milliseconds, or {@link Long#MAX_VALUE}. */
    public static final String EXPIRES = "expires";

    /** A LongField: when the first indexed hash field expires. Only in documents that have such a field. */
    public static final String STALE = "stale";

    private static final String MISSING = "missing";

    private Fields() {}

    public static String value(SchemaField field) {
        return "f" + field.position();
    }

    public static String doubles(SchemaField field) {
        return "d" + field.position();
    }

    public static String hash(SchemaField field) {
        return "h" + field.position();
    }

    public static String copies(SchemaField field) {
        return "c" + field.position();
    }

    public static String sort(SchemaField field) {
        return "s" + field.position();
    }

    /** The term of the documents that lack a field with INDEXMISSING. */
    public static Term missing(SchemaField field) {
        return new Term(MISSING, value(field));
    }

    public static Term keyTerm(ByteString key) {
        return new Term(KEY, term(key.toByteArray()));
    }

    /** The term for one tag, in a document or in a query: in lower case, unless the field is CASESENSITIVE. */
    public static BytesRef tag(SchemaField field, ByteString tag) {
        return term(field.has(Flag.CASESENSITIVE) ? tag.toByteArray() : lowerCase(tag));
    }

    /** The doc value by which a TAG or TEXT is sorted: the whole first value, in lower case unless UNF applies. */
    public static BytesRef sortKey(SchemaField field, ByteString value) {
        return term(sortValue(field, value));
    }

    /** Like {@link #sortKey}, but never shortened. */
    public static byte[] sortValue(SchemaField field, ByteString value) {
        boolean keepsCase = field.has(Flag.UNF) || field.has(Flag.CASESENSITIVE);
        return keepsCase ? value.toByteArray() : lowerCase(value);
    }

    /** Whether {@link #term} has replaced the end of a term or sort key by a hash. */
    public static boolean isShortened(ByteString term) {
        return term.size() == IndexWriter.MAX_TERM_LENGTH;
    }

    /** Matches the documents that have not expired at a time. */
    public static Query unexpired(long nowMillis) {
        return NumericDocValuesField.newSlowRangeQuery(EXPIRES, nowMillis + 1, Long.MAX_VALUE);
    }

    /** Bytes as a term. Beyond Lucene's limit, a hash replaces the end, so that different values stay different. */
    public static BytesRef term(byte[] bytes) {
        if (bytes.length < IndexWriter.MAX_TERM_LENGTH) {
            return new BytesRef(bytes);
        }
        byte[] hash = Hashing.sha256().hashBytes(bytes).asBytes();
        byte[] term = Arrays.copyOf(bytes, IndexWriter.MAX_TERM_LENGTH);
        System.arraycopy(hash, 0, term, term.length - hash.length, hash.length);
        return new BytesRef(term);
    }

    /** Bytes that are not UTF-8 have no case, and stay as they are. */
    private static byte[] lowerCase(ByteString text) {
        return text.isValidUtf8()
                ? LetterCase.lower(text.toStringUtf8()).getBytes(StandardCharsets.UTF_8)
                : text.toByteArray();
    }
}
