package io.aitta.redis.rdb;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Writes what {@link RdbInput} reads, without compression. Not thread-safe. */
public final class RdbOutput {
    private static final int BLOCK_BYTES = 256 << 10;

    /** Null if all bytes stay in the buffer. */
    private final @Nullable Consumer<ByteString> blocks;

    private byte[] buffer = new byte[64];
    private int size;

    /** Collects all bytes for {@link #written}. */
    RdbOutput() {
        blocks = null;
    }

    /** Passes the bytes on in blocks. {@link #flush} passes on the last block. */
    public RdbOutput(Consumer<ByteString> blocks) {
        this.blocks = blocks;
    }

    ByteString written() {
        return ByteString.copyFrom(buffer, 0, size);
    }

    public void flush() {
        requireNonNull(blocks).accept(written());
        size = 0;
    }

    private void reserve(int bytes) {
        if (blocks != null && size + bytes > BLOCK_BYTES) {
            flush();
        }
        if (size + bytes > buffer.length) {
            buffer = Arrays.copyOf(buffer, Math.max(size + bytes, 2 * buffer.length));
        }
    }

    public RdbOutput oneByte(int value) {
        reserve(1);
        buffer[size++] = (byte) value;
        return this;
    }

    RdbOutput raw(ByteString bytes) {
        for (int from = 0; from < bytes.size(); from += BLOCK_BYTES) {
            var part = bytes.substring(from, Math.min(bytes.size(), from + BLOCK_BYTES));
            reserve(part.size());
            part.copyTo(buffer, size);
            size += part.size();
        }
        return this;
    }

    public RdbOutput littleEndian(long number, int bytes) {
        for (int i = 0; i < bytes; i++) {
            oneByte((int) (number >>> Byte.SIZE * i));
        }
        return this;
    }

    public RdbOutput length(long length) {
        if (length >>> 14 != 0) {
            return oneByte(0x81).littleEndian(Long.reverseBytes(length), Long.BYTES);
        }
        return length < 0x40
                ? oneByte((int) length)
                : oneByte(0x40 | (int) length >> Byte.SIZE).oneByte((int) length);
    }

    public RdbOutput string(ByteString bytes) {
        return length(bytes.size()).raw(bytes);
    }

    <T> void each(Collection<T> things, Consumer<T> writeOne) {
        length(things.size());
        things.forEach(writeOne);
    }

    void each(Section elements, Consumer<Element> writeOne) {
        length(elements.size());
        elements.forEach(writeOne);
    }

    /** Whether servers differ in how a listpack stores this string: see {@link RdbInput#mayBePadded}. */
    static boolean hasTwoForms(ByteString item) {
        return RdbInput.mayBePadded(1 + Integer.BYTES + item.size());
    }

    /**
     * @param items each a {@link ByteString}, an {@link Integer} or a {@link Long}
     * @param pads whether a string that {@link #hasTwoForms} gets the form of Redis 7
     */
    static ByteString listpack(List<Object> items, boolean pads) {
        var body = new RdbOutput();
        items.forEach(item -> body.listpackItem(item, pads));
        body.oneByte(RdbInput.END);
        return new RdbOutput()
                .littleEndian((long) RdbInput.LISTPACK_HEADER + body.size, Integer.BYTES)
                .littleEndian(Math.min(items.size(), 0xffff), Short.BYTES)
                .written()
                .concat(body.written());
    }

    private void listpackItem(Object item, boolean pads) {
        int start = size;
        if (item instanceof ByteString text) {
            (text.size() < 0x40 ? oneByte(0x80 | text.size()) : oneByte(0xf0).littleEndian(text.size(), Integer.BYTES))
                    .raw(text);
        } else {
            listpackInteger(((Number) item).longValue());
        }
        int bytes = size - start;
        int last = RdbInput.backLengthBytes(bytes) - (pads && RdbInput.mayBePadded(bytes) ? 0 : 1);
        for (int i = last; i >= 0; i--) {
            oneByte(bytes >> 7 * i & 0x7f | (i == last ? 0 : 0x80));
        }
    }

    private void listpackInteger(long number) {
        if (number >= 0 && number < 0x80) {
            oneByte((int) number);
        } else if (number == (int) number) {
            oneByte(0xf3).littleEndian(number, Integer.BYTES);
        } else {
            oneByte(0xf4).littleEndian(number, Long.BYTES);
        }
    }
}
