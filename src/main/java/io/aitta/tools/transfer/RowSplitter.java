package io.aitta.tools.transfer;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Consumer;

/** Divides the elements of one key into rows that each fit into one write. Not thread-safe. */
public final class RowSplitter {
    private static final int ROW_BYTES = 64 << 10;

    /**
     * Each element is charged the key's size divided by this number. The store repeats the key for each element, but
     * the limit on those repeated bytes is this many times higher than that on a write's size.
     */
    private static final int KEY_DISCOUNT = 32;

    private final Row template;
    private final Consumer<Row> rows;
    private final List<Element> elements = new ArrayList<>();
    private long offset;
    private long bytes;

    public RowSplitter(ByteString key, ValueType type, OptionalLong remainingMillis, Consumer<Row> rows) {
        template = new Row(key, type, 0, List.of(), remainingMillis);
        this.rows = rows;
    }

    public void add(Element element) {
        long size = element.bytes() + template.key().size() / KEY_DISCOUNT;
        if (bytes + size > ROW_BYTES) {
            flush();
        }
        elements.add(element);
        bytes += size;
    }

    /** Emits the collected elements as a row. Must be called after the last element. */
    public void flush() {
        if (!elements.isEmpty()) {
            rows.accept(new Row(
                    template.key(), template.type(), offset, List.copyOf(elements), template.remainingMillis()));
            offset += elements.size();
            elements.clear();
            bytes = 0;
        }
    }
}
