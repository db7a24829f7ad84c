package io.aitta.redis.search.query.match;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.fields.Vectors;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.VectorOptions.Metric;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.apache.lucene.index.DocValues;
import org.apache.lucene.index.LeafReaderContext;
import org.apache.lucene.util.VectorUtil;
import org.jspecify.annotations.Nullable;

/** The vector of a query, and its distances to the vectors of documents, as Redis defines them. */
final class TargetVector {

    /** Is asked about the documents of one segment, in ascending order. */
    interface Distances {
        /** Returns NaN if the document has no vector. */
        double to(int doc) throws IOException;
    }

    private final SchemaField field;
    private final QueryBudget budget;
    private final float[] elements;

    /** Null unless the field is FLOAT64. */
    private final @Nullable ByteBuffer doubles;

    TargetVector(SchemaField field, ByteString blob, QueryBudget budget) {
        this.field = field;
        this.budget = budget;
        var options = field.vector();
        budget.hold(2L * (options.hasDoubles() ? Double.BYTES : Float.BYTES) * options.dimensions());
        double[] decoded = Vectors.decode(options, blob);
        this.doubles = options.hasDoubles() ? Vectors.doubles(options, decoded) : null;
        try {
            this.elements = Vectors.indexed(options, decoded);
        } catch (IllegalArgumentException e) {
            throw new RedisException("Error parsing vector similarity query: " + e.getMessage());
        }
    }

    float[] elements() {
        return elements;
    }

    /** Rounds a radius to the precision of the distances. */
    double rounded(double radius) {
        return doubles == null ? (float) radius : radius;
    }

    Distances in(LeafReaderContext segment) throws IOException {
        if (doubles != null) {
            return ofDoubles(segment, doubles);
        }
        var values = ofFloats(segment, Fields.value(field));
        var copies = ofFloats(segment, Fields.copies(field));
        return doc -> {
            double distance = values.to(doc);
            return Double.isNaN(distance) ? copies.to(doc) : distance;
        };
    }

    private Distances ofDoubles(LeafReaderContext segment, ByteBuffer target) throws IOException {
        var vectors = DocValues.getBinary(segment.reader(), Fields.doubles(field));
        boolean isEuclidean = field.vector().metric() == Metric.L2;
        return doc -> {
            if (!vectors.advanceExact(doc)) {
                return Double.NaN;
            }
            budget.checkTime();
            var value = vectors.binaryValue();
            var vector = ByteBuffer.wrap(value.bytes, value.offset, value.length);
            double sum = 0;
            for (int at = 0; at < value.length; at += Double.BYTES) {
                double one = target.getDouble(at);
                double other = vector.getDouble();
                sum += isEuclidean ? (one - other) * (one - other) : one * other;
            }
            return isEuclidean ? sum : 1 - sum;
        };
    }

    private Distances ofFloats(LeafReaderContext segment, String name) throws IOException {
        var vectors = segment.reader().getFloatVectorValues(name);
        if (vectors == null) {
            return doc -> Double.NaN;
        }
        boolean isEuclidean = field.vector().metric() == Metric.L2;
        var docs = vectors.iterator();
        return doc -> {
            if ((docs.docID() < doc ? docs.advance(doc) : docs.docID()) != doc) {
                return Double.NaN;
            }
            if (doc % 64 == 0) {
                budget.checkTime();
            }
            float[] vector = vectors.vectorValue(docs.index());
            return isEuclidean
                    ? VectorUtil.squareDistance(elements, vector)
                    : 1 - VectorUtil.dotProduct(elements, vector);
        };
    }
}
