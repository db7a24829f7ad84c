package io.aitta.kv.rdb;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import java.io.ByteArrayOutputStream;
import java.util.List;
import java.util.function.Consumer;

/** Writes what {@link RdbInput} reads, without compression. */
final class RdbOutput {
    private final ByteArrayOutputStream out = new ByteArrayOutputStream();

    ByteString written() {
        return ByteString.copyFrom(out.toByteArray());
    }

    RdbOutput oneByte(int value) {
        out.write(value);
        return this;
    }

    RdbOutput raw(ByteString bytes) {
        out.writeBytes(bytes.toByteArray());
        return this;
    }

    RdbOutput littleEndian(long number, int size) {
        return raw(BigEndian.encode(Long.reverseBytes(number), Long.BYTES).substring(0, size));
    }

    RdbOutput length(long length) {
        if (length >>> 14 != 0) {
            return oneByte(0x81).raw(BigEndian.encode(length, Long.BYTES));
        }
        return length < 0x40 ? oneByte((int) length) : raw(BigEndian.encode(0x4000 | length, Short.BYTES));
    }

    RdbOutput string(ByteString bytes) {
        return length(bytes.size()).raw(bytes);
    }

    <T> void each(List<T> things, Consumer<T> writeOne) {
        length(things.size());
        things.forEach(writeOne);
    }

    /**
     * Writes a listpack.
     *
     * @param items each a {@link ByteString}, or an {@link Integer} that is not negative
     */
    void listpack(List<Object> items) {
        var body = new RdbOutput();
        items.forEach(body::listpackItem);
        body.oneByte(RdbInput.END);
        int size = RdbInput.LISTPACK_HEADER + body.out.size();
        length(size)
                .littleEndian(size, Integer.BYTES)
                .littleEndian(Math.min(items.size(), 0xffff), Short.BYTES)
                .raw(body.written());
    }

    private void listpackItem(Object item) {
        int start = out.size();
        if (item instanceof ByteString text) {
            (text.size() < 0x40 ? oneByte(0x80 | text.size()) : oneByte(0xf0).littleEndian(text.size(), Integer.BYTES))
                    .raw(text);
        } else if ((int) item < 0x80) {
            oneByte((int) item);
        } else {
            oneByte(0xf3).littleEndian((int) item, Integer.BYTES);
        }
        int size = out.size() - start;
        int last = RdbInput.backLengthBytes(size) - 1;
        for (int i = last; i >= 0; i--) {
            oneByte(size >> 7 * i & 0x7f | (i == last ? 0 : 0x80));
        }
    }
}
