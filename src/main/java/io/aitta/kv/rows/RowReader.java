package io.aitta.kv.rows;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import com.google.protobuf.UnsafeByteOperations;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Reads the rows of one partition. Rows are sorted by their keys, as unsigned bytes; {@link RowLayout} says what they
 * mean. Keys and rows that are passed or returned must not be modified. Every method may throw {@link Failure}.
 */
public interface RowReader {

    /** Returns null if there is no such row. */
    byte @Nullable [] get(byte[] key);

    /**
     * Visits the rows from {@code from} (inclusive) to {@code to} (exclusive), in key order.
     *
     * @param reverse whether to begin with the last row of the range
     * @param visitor gets the key and the row, and returns whether to continue
     * @return whether the visitor stopped the iteration
     */
    boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor);

    default boolean visit(byte[] from, byte[] to, BiPredicate<byte[], byte[]> visitor) {
        return visit(from, to, false, visitor);
    }

    /**
     * A key, at least {@code from}, such that there is no row from {@code from} (inclusive) to that key (exclusive). It costs
     * no seek. The store knows better bounds than {@code from} itself only for the expiry indexes.
     */
    default byte[] lowerBound(byte[] from) {
        return from;
    }

    /** Reports a corrupt row, and returns the exception to throw. */
    Failure corrupt(String evidence);

    /** Decodes a row without copying it. */
    default <T> T parse(Parser<T> parser, byte[] row) {
        try {
            return Protos.parse(parser, UnsafeByteOperations.unsafeWrap(row));
        } catch (InvalidProtocolBufferException e) {
            throw corrupt("a row does not decode: " + e.getMessage());
        }
    }

    /** The rows cannot be read. That is a fault of the replica, not of the operation that reads them. */
    class Failure extends RuntimeException {
        private static final long serialVersionUID = 1L;

        public Failure(String message, @Nullable Throwable cause) {
            super(message, cause);
        }

        /** Without a stack trace. */
        private Failure(String message) {
            super(message, null, false, false);
        }
    }

    /**
     * Thrown if a row is not in memory and the current thread has asked not to wait for the disk. The work can be
     * repeated later.
     */
    final class NotCached extends Failure {
        private static final long serialVersionUID = 1L;

        public NotCached() {
            super("a row is not in memory");
        }
    }
}
