package io.aitta.redis.rdb;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;

/**
 * Decompresses one LZF string in blocks, so that the string may be larger than the heap. Each control byte begins either a run of
 * literals or a back reference. Not thread-safe.
 */
final class Lzf {
    private static final String CORRUPT = "a compressed string is corrupt";
    private static final int MAX_DISTANCE = 8 << 10;
    private static final int INPUT_BLOCK_BYTES = 64 << 10;

    private final RdbInput source;
    private long unreadInput;
    private long unreadOutput;

    private byte[] input = {};
    private int inputAt;

    /** The block that was returned last, after the bytes to which it could refer. */
    private byte[] output = {};

    /** The bytes that the current control byte has yet to produce. */
    private int pending;

    /** How far the current back reference reaches; 0 for literals. */
    private int distance;

    Lzf(RdbInput source, long compressedBytes, long bytes) {
        this.source = source;
        unreadInput = compressedBytes;
        unreadOutput = bytes;
    }

    /**
     * Returns the next bytes. After the last ones, the source is at the end of the string.
     *
     * @throws IllegalArgumentException if the string is corrupt
     */
    ByteString read(int count) {
        int kept = Math.min(MAX_DISTANCE, output.length);
        var next = new byte[kept + count];
        System.arraycopy(output, output.length - kept, next, 0, kept);
        for (int at = kept; at < next.length; at++, pending--) {
            if (pending == 0) {
                readControl();
                checkArgument(distance <= at, CORRUPT);
            }
            next[at] = distance == 0 ? (byte) nextByte() : next[at - distance];
        }
        output = next;
        unreadOutput -= count;
        checkArgument(pending <= unreadOutput, CORRUPT);
        while (unreadOutput == 0 && unreadInput > 0) {
            readBlock();
        }
        return UnsafeByteOperations.unsafeWrap(next, kept, count);
    }

    private void readControl() {
        int control = nextByte();
        int code = control >> 5;
        pending = code == 0 ? control + 1 : code + 2 + (code == 7 ? nextByte() : 0);
        distance = code == 0 ? 0 : ((control & 0x1f) << 8 | nextByte()) + 1;
    }

    private int nextByte() {
        if (inputAt == input.length) {
            readBlock();
        }
        return input[inputAt++] & 0xff;
    }

    private void readBlock() {
        checkArgument(unreadInput > 0, CORRUPT);
        input = source.take(Math.min(unreadInput, INPUT_BLOCK_BYTES)).toByteArray();
        inputAt = 0;
        unreadInput -= input.length;
    }
}
