package io.aitta.redis.search.lucene;

import com.google.common.hash.Hashing;
import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.fields.Vectors;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.VectorOptions;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.lucene.document.Document;
import org.apache.lucene.document.Field;
import org.apache.lucene.document.KnnFloatVectorField;
import org.apache.lucene.document.StringField;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.index.Term;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.TermQuery;
import org.apache.lucene.util.BytesRef;
import org.jspecify.annotations.Nullable;

/**
 * Keeps all but a few copies of a vector out of an HNSW graph. Lucene links a copy only to another copy, so a search
 * that meets many copies never leaves them. Further copies go to {@link Fields#copies}. Not thread-safe.
 */
final class VectorCopies implements Closeable {

    /** Well below the ten candidates of a default search. A document that is replaced counts as a copy of itself. */
    private static final int MAX_IN_GRAPH = 4;

    private static final int TERM_BYTES = 128;

    private final IndexWriter writer;
    private final List<SchemaField> fields;

    /** How often each vector was added to a graph since {@link #earlier} was opened. */
    private final Map<Term, Integer> added = new HashMap<>();

    private @Nullable IndexSearcher earlier;

    VectorCopies(IndexWriter writer, Schema schema) {
        this.writer = writer;
        fields = schema.fields().stream()
                .filter(field -> field.type() == SchemaField.Type.VECTOR
                        && field.vector().algorithm() == VectorOptions.Algorithm.HNSW)
                .toList();
    }

    boolean hasGraph() {
        return !fields.isEmpty();
    }

    /** Chooses the field for each vector of a document that is about to be added. */
    void place(Document document) throws IOException {
        for (var field : fields) {
            if (document.getField(Fields.value(field)) instanceof KnnFloatVectorField vector) {
                var term = termOf(field, vector.vectorValue());
                if (earlier().count(new TermQuery(term)) + added.getOrDefault(term, 0) < MAX_IN_GRAPH) {
                    added.merge(term, 1, Integer::sum);
                    document.add(new StringField(term.field(), term.bytes(), Field.Store.NO));
                } else {
                    document.removeField(vector.name());
                    document.add(new KnnFloatVectorField(
                            Fields.copies(field), vector.vectorValue(), Vectors.similarity(field.vector())));
                }
            }
        }
    }

    private static Term termOf(SchemaField field, float[] vector) {
        var bytes = ByteBuffer.allocate(Float.BYTES * vector.length);
        bytes.asFloatBuffer().put(vector);
        return new Term(
                Fields.hash(field),
                new BytesRef(
                        Hashing.farmHashFingerprint64().hashBytes(bytes.array()).asBytes()));
    }

    private IndexSearcher earlier() throws IOException {
        if (earlier == null) {
            earlier = new IndexSearcher(DirectoryReader.open(writer));
            earlier.setQueryCache(null);
        }
        return earlier;
    }

    long heapBytes() {
        return (long) TERM_BYTES * added.size();
    }

    /** Releases the reader and the counts. The next vector opens a new reader. */
    @Override
    public void close() throws IOException {
        added.clear();
        if (earlier != null) {
            var reader = earlier.getIndexReader();
            earlier = null;
            reader.close();
        }
    }
}
