package io.aitta.kv.rows;

/** Receives stored rows, in the format of {@link RowLayout}. It may keep the arrays. */
@FunctionalInterface
public interface RowSink {
    void put(byte[] key, byte[] row);
}
