package io.aitta.kv.indexes;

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

    /** The size of an encoded vector. */
    public int blobBytes() {
        return dimensions * elementType.bytes();
    }
}
