package io.aitta.search.query.match;

import com.google.protobuf.ByteString;
import io.aitta.kv.indexes.SchemaField;
import io.aitta.kv.indexes.VectorOptions.Metric;
import io.aitta.kv.redis.RedisException;
import io.aitta.search.fields.Fields;
import io.aitta.search.fields.QueryBudget;
import io.aitta.search.fields.Vectors;
import java.io.IOException;
import org.apache.lucene.index.LeafReaderContext;
import org.apache.lucene.util.VectorUtil;

/** The vector of a query, and its distances to the vectors of documents, as Redis defines them. */
final class TargetVector {

    /** Is asked about the documents of one segment, in ascending order. */
    interface Distances {
        /** Returns NaN if the document has no vector. */
        float to(int doc) throws IOException;
    }

    private final SchemaField field;
    private final QueryBudget budget;
    private final float[] elements;

    TargetVector(SchemaField field, ByteString blob, QueryBudget budget) {
        this.field = field;
        this.budget = budget;
        budget.hold(2L * Float.BYTES * field.vector().dimensions());
        try {
            this.elements = Vectors.indexed(field.vector(), Vectors.decode(field.vector(), blob));
        } catch (IllegalArgumentException e) {
            throw new RedisException("Error parsing vector similarity query: " + e.getMessage());
        }
    }

    float[] elements() {
        return elements;
    }

    Distances in(LeafReaderContext segment) throws IOException {
        var vectors = segment.reader().getFloatVectorValues(Fields.value(field));
        if (vectors == null) {
            return doc -> Float.NaN;
        }
        boolean isEuclidean = field.vector().metric() == Metric.L2;
        return doc -> {
            if ((vectors.docID() < doc ? vectors.advance(doc) : vectors.docID()) != doc) {
                return Float.NaN;
            }
            if (doc % 64 == 0) {
                budget.checkTime();
            }
            return isEuclidean
                    ? VectorUtil.squareDistance(elements, vectors.vectorValue())
                    : 1 - VectorUtil.dotProduct(elements, vectors.vectorValue());
        };
    }
}
