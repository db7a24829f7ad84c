package io.aitta.search.fields;

import com.google.protobuf.ByteString;
import io.aitta.kv.indexes.VectorOptions;
import io.aitta.kv.indexes.VectorOptions.Metric;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.apache.lucene.index.VectorSimilarityFunction;

/** Vectors as Lucene holds them: 32-bit floats for every element type, and of unit length for the metric COSINE. */
public final class Vectors {

    /** The product of two vectors with at most this squared length, and their squared distance, are finite floats. */
    private static final double MAX_SQUARED_LENGTH = Float.MAX_VALUE / 8.0;

    private Vectors() {}

    /** @param blob must have {@link VectorOptions#blobBytes} bytes */
    public static double[] decode(VectorOptions options, ByteString blob) {
        ByteBuffer bytes = blob.asReadOnlyByteBuffer().order(ByteOrder.LITTLE_ENDIAN);
        var elements = new double[options.dimensions()];
        for (int i = 0; i < elements.length; i++) {
            elements[i] = switch (options.elementType()) {
                case FLOAT32 -> bytes.getFloat();
                case FLOAT64 -> bytes.getDouble();
                case FLOAT16 -> halfPrecision(bytes.getShort());
                case BFLOAT16 -> Float.intBitsToFloat(bytes.getShort() << 16);
                case INT8 -> bytes.get();
                case UINT8 -> Byte.toUnsignedInt(bytes.get());
            };
        }
        return elements;
    }

    /**
     * The form in which a vector is indexed, and in which a query must pass it. A zero vector stays zero.
     *
     * @throws IllegalArgumentException if an element is not a number, or is so large that distances would overflow
     */
    public static float[] indexed(VectorOptions options, double[] elements) {
        double squaredLength = 0;
        for (double element : elements) {
            squaredLength += element * element;
        }
        boolean isNormalized = options.metric() == Metric.COSINE;
        if (!(squaredLength <= (isNormalized ? Double.MAX_VALUE : MAX_SQUARED_LENGTH))) {
            throw new IllegalArgumentException("the vector has an element that is too large, or is not a number");
        }
        double length = isNormalized && squaredLength > 0 ? Math.sqrt(squaredLength) : 1;
        var vector = new float[elements.length];
        for (int i = 0; i < vector.length; i++) {
            vector[i] = (float) (elements[i] / length);
        }
        return vector;
    }

    public static VectorSimilarityFunction similarity(VectorOptions options) {
        return options.metric() == Metric.L2
                ? VectorSimilarityFunction.EUCLIDEAN
                : VectorSimilarityFunction.MAXIMUM_INNER_PRODUCT;
    }

    /** Decodes an IEEE 754 binary16 number. */
    private static double halfPrecision(short bits) {
        int exponent = bits >> 10 & 0x1f;
        int fraction = bits & 0x3ff;
        double magnitude =
                switch (exponent) {
                    case 0 -> Math.scalb((double) fraction, -24);
                    case 0x1f -> fraction == 0 ? Double.POSITIVE_INFINITY : Double.NaN;
                    default -> Math.scalb((double) (0x400 | fraction), exponent - 25);
                };
        return bits < 0 ? -magnitude : magnitude;
    }
}
