package io.aitta.redis.json;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.util.Arrays;
import java.util.Locale;

/** Collects JSON text up to a size limit. Methods throw {@link JsonException.Limit} at that limit. */
public final class JsonOutput {
    /** The white space of JSON.GET: for each level of nesting, before each child, and after each colon. */
    public record Layout(ByteString indent, ByteString newline, ByteString space) {
        public static final Layout COMPACT = new Layout(ByteString.EMPTY, ByteString.EMPTY, ByteString.EMPTY);
    }

    /** The control characters that have an escape of their own, and the letters of those escapes. */
    static final String CONTROLS = "\b\f\n\r\t";

    static final String CONTROL_LETTERS = "bfnrt";

    private final JsonBudget budget;
    private final int maxBytes;
    private byte[] bytes = new byte[0];
    private int size;

    JsonOutput(JsonBudget budget, int expectedBytes, int maxBytes) {
        this.budget = budget;
        this.maxBytes = maxBytes;
        reserve(Math.min(expectedBytes, maxBytes));
    }

    /** No more may be written afterwards. */
    ByteString text() {
        return UnsafeByteOperations.unsafeWrap(bytes, 0, size);
    }

    /** No more may be written afterwards. */
    JsonValue value() {
        return new JsonValue(bytes, 0, size, budget);
    }

    private void reserve(int more) {
        long needed = (long) size + more;
        if (needed <= bytes.length) {
            return;
        }
        if (needed > maxBytes) {
            throw new JsonException.Limit(
                    String.format(Locale.ROOT, "JSON text exceeds maximum allowed size (%,d bytes)", maxBytes));
        }
        int capacity = (int) Math.min(maxBytes, Math.max(needed, bytes.length * 3L / 2));
        budget.hold(capacity - bytes.length);
        bytes = Arrays.copyOf(bytes, capacity);
    }

    JsonOutput put(char ascii) {
        reserve(1);
        bytes[size++] = (byte) ascii;
        return this;
    }

    JsonOutput put(byte[] text, int from, int to) {
        reserve(to - from);
        budget.scan(to - from);
        System.arraycopy(text, from, bytes, size, to - from);
        size += to - from;
        return this;
    }

    JsonOutput put(String text) {
        byte[] encoded = text.getBytes(UTF_8);
        return put(encoded, 0, encoded.length);
    }

    private void put(ByteString text) {
        reserve(text.size());
        text.copyTo(bytes, size);
        size += text.size();
    }

    /** Writes a string with its quotes. As in Redis, only quotes, backslashes and control characters are escaped. */
    JsonOutput string(String content) {
        byte[] text = content.getBytes(UTF_8);
        put('"');
        int plain = 0;
        for (int i = 0; i < text.length; i++) {
            char next = (char) (text[i] & 0xff);
            if (next < ' ' || next == '"' || next == '\\') {
                put(text, plain, i).put('\\').escape(next);
                plain = i + 1;
            }
        }
        return put(text, plain, text.length).put('"');
    }

    private void escape(char character) {
        int control = CONTROLS.indexOf(character);
        if (character >= ' ') {
            put(character);
        } else if (control >= 0) {
            put(CONTROL_LETTERS.charAt(control));
        } else {
            put(character < 0x10 ? "u000" : "u00").put(Integer.toHexString(character));
        }
    }

    void write(JsonValue value, Layout layout, int depth) {
        if (!value.isContainer() || !value.isSplit() && layout == Layout.COMPACT) {
            value.copyTextTo(this);
            return;
        }
        boolean isArray = value.type() == JsonValue.Type.ARRAY;
        put(isArray ? '[' : '{');
        var names = value.members().keySet().iterator();
        boolean isFirst = true;
        for (var child : value.children()) {
            if (!isFirst) {
                put(',');
            }
            isFirst = false;
            startLine(layout, depth + 1);
            if (!isArray) {
                string(names.next()).put(':').put(layout.space);
            }
            write(child, layout, depth + 1);
        }
        if (!isFirst) {
            startLine(layout, depth);
        }
        put(isArray ? ']' : '}');
    }

    private void startLine(Layout layout, int depth) {
        if (layout != Layout.COMPACT) {
            put(layout.newline);
            for (int level = 0; level < depth; level++) {
                put(layout.indent);
            }
        }
    }
}
