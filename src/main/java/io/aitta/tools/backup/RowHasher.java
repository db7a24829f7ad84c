package io.aitta.tools.backup;

import com.google.protobuf.ByteString;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;

/**
 * Computes the same hash as {@link io.aitta.tools.transfer.ItemHash}: the first half of MurmurHash3 (x64, 128 bits, seed 0) of
 * little-endian input. It allocates nothing for a row, whereas Guava's hasher costs more than compressing a small row.
 * Not thread-safe.
 */
final class RowHasher {
    private static final VarHandle INTS = MethodHandles.byteArrayViewVarHandle(int[].class, ByteOrder.LITTLE_ENDIAN);
    private static final VarHandle LONGS = MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.LITTLE_ENDIAN);
    private static final int BLOCK_BYTES = 16;
    private static final long C1 = 0x87c37b91114253d5L;
    private static final long C2 = 0x4cf5ad432745937fL;

    /** Invariant: a block of padding fits after the first {@link #length} bytes. */
    private byte[] input = new byte[256];

    private int length;

    /** Starts the hash of this many items. */
    RowHasher start(int items) {
        length = 0;
        return putInt(items);
    }

    RowHasher putItem(ByteString item) {
        putInt(item.size());
        int at = extend(item.size());
        item.copyTo(input, at);
        return this;
    }

    RowHasher putInt(int value) {
        int at = extend(Integer.BYTES);
        INTS.set(input, at, value);
        return this;
    }

    RowHasher putLong(long value) {
        int at = extend(Long.BYTES);
        LONGS.set(input, at, value);
        return this;
    }

    /** Returns where the new bytes begin. */
    private int extend(int bytes) {
        length += bytes;
        if (length + BLOCK_BYTES > input.length) {
            input = Arrays.copyOf(input, length + length / 8 + BLOCK_BYTES);
        }
        return length - bytes;
    }

    long hash() {
        long first = 0;
        long second = 0;
        int at = 0;
        for (; at + BLOCK_BYTES <= length; at += BLOCK_BYTES) {
            first = (Long.rotateLeft(first ^ firstWord(at), 27) + second) * 5 + 0x52dce729;
            second = (Long.rotateLeft(second ^ secondWord(at), 31) + first) * 5 + 0x38495ab5;
        }
        Arrays.fill(input, length, at + BLOCK_BYTES, (byte) 0);
        first ^= firstWord(at) ^ length;
        second ^= secondWord(at) ^ length;
        return avalanche(first + second) + avalanche(first + 2 * second);
    }

    private long firstWord(int block) {
        return Long.rotateLeft((long) LONGS.get(input, block) * C1, 31) * C2;
    }

    private long secondWord(int block) {
        return Long.rotateLeft((long) LONGS.get(input, block + Long.BYTES) * C2, 33) * C1;
    }

    private static long avalanche(long value) {
        long mixed = (value ^ (value >>> 33)) * 0xff51afd7ed558ccdL;
        mixed = (mixed ^ (mixed >>> 33)) * 0xc4ceb9fe1a85ec53L;
        return mixed ^ (mixed >>> 33);
    }
}
