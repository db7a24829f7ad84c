package io.aitta.redis.search.schema;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * The options of a VECTOR field. The last four apply only to HNSW.
 *
 * @param dimensions from 1 to {@link #MAX_DIMENSIONS}
 * @param maxConnections M: the neighbors of a node in each layer of the graph; twice as many in the lowest layer
 * @param efConstruction the candidates that an insertion considers
 * @param efRuntime the candidates that a query considers, unless the query names another number
 * @param epsilon the relative margin by which a range query searches beyond its radius
 */
public record VectorOptions(
        Algorithm algorithm,
        ElementType elementType,
        int dimensions,
        Metric metric,
        int maxConnections,
        int efConstruction,
        int efRuntime,
        double epsilon) {

    public static final int MAX_DIMENSIONS = 32_768;

    /** The product of two vectors with at most this squared length, and their squared distance, are finite floats. */
    private static final double MAX_SQUARED_LENGTH = Float.MAX_VALUE / 8.0;

    public enum Algorithm {
        FLAT,
        HNSW
    }

    public enum Metric {
        /** The squared Euclidean distance. */
        L2,
        /** One minus the inner product. */
        IP,
        /** One minus the cosine. */
        COSINE
    }

    /** How a vector is encoded in a hash field or a query parameter. Elements are little-endian. */
    public enum ElementType {
        FLOAT32(4),
        FLOAT64(8),
        FLOAT16(2),
        BFLOAT16(2),
        INT8(1),
        UINT8(1);

        private final int bytes;

        ElementType(int bytes) {
            this.bytes = bytes;
        }

        public int bytes() {
            return bytes;
        }
    }

    /** Whether distances are computed with 64-bit floats. */
    public boolean hasDoubles() {
        return elementType == ElementType.FLOAT64;
    }

    /** The size of an encoded vector. */
    public int blobBytes() {
        return dimensions * elementType.bytes();
    }

    /** @param blob must have {@link #blobBytes} bytes */
    public double[] decode(ByteString blob) {
        ByteBuffer bytes = blob.asReadOnlyByteBuffer().order(ByteOrder.LITTLE_ENDIAN);
        var elements = new double[dimensions];
        for (int i = 0; i < elements.length; i++) {
            elements[i] = switch (elementType) {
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

    /** Whether all elements are numbers, and small enough for distances to be computed with 32-bit floats. */
    public boolean isInRange(double[] elements) {
        return squaredLength(elements) <= (metric == Metric.COSINE ? Double.MAX_VALUE : MAX_SQUARED_LENGTH);
    }

    public static double squaredLength(double[] elements) {
        double sum = 0;
        for (double element : elements) {
            sum += element * element;
        }
        return sum;
    }

    /** Decodes an IEEE 754 binary16 number. */
    private static double halfPrecision(short bits) {
        int exponent = bits >> 10 & 0x1f;
        int fraction = bits & 0x3ff;
        double magnitude = switch (exponent) {
            case 0 -> Math.scalb((double) fraction, -24);
            case 0x1f -> fraction == 0 ? Double.POSITIVE_INFINITY : Double.NaN;
            default -> Math.scalb((double) (0x400 | fraction), exponent - 25);
        };
        return bits < 0 ? -magnitude : magnitude;
    }
}
