package io.aitta.redis.search.fields;

import com.google.protobuf.ByteString;
import io.aitta.redis.search.schema.VectorOptions;
import io.aitta.redis.search.schema.VectorOptions.Metric;
import java.nio.ByteBuffer;
import org.apache.lucene.index.VectorSimilarityFunction;

/** Vectors as Lucene holds them: 32-bit floats for every element type, and of unit length for the metric COSINE. */
public final class Vectors {

    private Vectors() {}

    /** See {@link VectorOptions#decode}. */
    public static double[] decode(VectorOptions options, ByteString blob) {
        return options.decode(blob);
    }

    /**
     * The form in which a vector is indexed, and in which a query must pass it. A zero vector stays zero.
     *
     * @throws IllegalArgumentException if an element is not a number, or is so large that distances would overflow
     */
    public static float[] indexed(VectorOptions options, double[] elements) {
        if (!options.isInRange(elements)) {
            throw new IllegalArgumentException("the vector has an element that is too large, or is not a number");
        }
        double length = divisor(options, elements);
        var vector = new float[elements.length];
        for (int i = 0; i < vector.length; i++) {
            vector[i] = (float) (elements[i] / length);
        }
        return vector;
    }

    /** Like {@link #indexed}, but with 64-bit floats. */
    public static ByteBuffer doubles(VectorOptions options, double[] elements) {
        double length = divisor(options, elements);
        var bytes = ByteBuffer.allocate(Double.BYTES * elements.length);
        for (double element : elements) {
            bytes.putDouble(element / length);
        }
        return bytes.flip();
    }

    private static double divisor(VectorOptions options, double[] elements) {
        double squaredLength = options.metric() == Metric.COSINE ? VectorOptions.squaredLength(elements) : 0;
        return squaredLength > 0 ? Math.sqrt(squaredLength) : 1;
    }

    public static VectorSimilarityFunction similarity(VectorOptions options) {
        return options.metric() == Metric.L2
                ? VectorSimilarityFunction.EUCLIDEAN
                : VectorSimilarityFunction.MAXIMUM_INNER_PRODUCT;
    }
}
