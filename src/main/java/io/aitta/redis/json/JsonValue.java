package io.aitta.redis.json;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.redis.json.JsonOutput.Layout;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * A JSON value, for the duration of one request. It begins as a range of canonical text. A container is <em>split</em>
 * into its children when they are first used, and an edit changes the children or {@linkplain #replaceWith replaces} a
 * value in place. The text itself is never modified, so values share it. Not thread-safe, even for reading.
 */
public final class JsonValue {
    /** The names are those of JSON.TYPE. A {@code NUMBER} is a double. */
    public enum Type {
        NULL,
        BOOLEAN,
        INTEGER,
        NUMBER,
        STRING,
        ARRAY,
        OBJECT
    }

    /** The heap size of a value with its place in an array, and what a place in an object adds. */
    private static final int VALUE_BYTES = 48;

    private static final int MEMBER_BYTES = 96;

    private final JsonBudget budget;
    private byte[] text;
    private int from;
    private int to;

    /** Null unless this is an array that has been split. The range of text is then out of date. */
    private @Nullable List<JsonValue> elements;

    /** Null unless this is an object that has been split. The range of text is then out of date. */
    private @Nullable Map<String, JsonValue> members;

    JsonValue(byte[] text, int from, int to, JsonBudget budget) {
        budget.hold(VALUE_BYTES);
        this.text = text;
        this.from = from;
        this.to = to;
        this.budget = budget;
    }

    /** @param canonical the text of a stored document, or of {@link #text()}. Use {@link JsonInput} for other text */
    public static JsonValue ofCanonical(ByteString canonical, JsonBudget budget) {
        budget.hold(canonical.size());
        return new JsonValue(canonical.toByteArray(), 0, canonical.size(), budget);
    }

    /** An array that refers to these values, for a reply. */
    public static JsonValue arrayOf(List<JsonValue> values, JsonBudget budget) {
        var array = literal("[]", budget);
        array.elements = values;
        return array;
    }

    /** An object that refers to these values, for a reply. */
    public static JsonValue objectOf(Map<String, JsonValue> values, JsonBudget budget) {
        var object = literal("{}", budget);
        object.members = values;
        return object;
    }

    /** @param canonical ASCII */
    static JsonValue literal(String canonical, JsonBudget budget) {
        return new JsonValue(canonical.getBytes(ISO_8859_1), 0, canonical.length(), budget);
    }

    public static JsonValue ofNull(JsonBudget budget) {
        return literal("null", budget);
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    public Type type() {
        return switch (text[from]) {
            case '{' -> Type.OBJECT;
            case '[' -> Type.ARRAY;
            case '"' -> Type.STRING;
            case 't', 'f' -> Type.BOOLEAN;
            case 'n' -> Type.NULL;
            default -> isDouble() ? Type.NUMBER : Type.INTEGER;
        };
    }

    private boolean isDouble() {
        for (int at = from; at < to; at++) {
            if (text[at] == '.' || text[at] == 'e') {
                return true;
            }
        }
        return false;
    }

    public boolean isContainer() {
        return text[from] == '{' || text[from] == '[';
    }

    /** Whether the type is {@code INTEGER} or {@code NUMBER}. */
    public boolean isNumeric() {
        return text[from] <= '9' && text[from] != '"';
    }

    /** Whether this is an integer below 2^63. */
    public boolean isLong() {
        return type() == Type.INTEGER && JsonNumbers.fitsLong(asString());
    }

    public boolean isTrue() {
        return text[from] == 't';
    }

    /** The value must be {@linkplain #isLong a long}. */
    public long asLong() {
        return Long.parseLong(asString());
    }

    /** The value must be {@linkplain #isNumeric numeric}. */
    public double asDouble() {
        return JsonNumbers.parse(asString());
    }

    /** The content of a string, without quotes or escapes. For any other value, its JSON text. */
    public String asString() {
        if (isContainer()) {
            return text().toStringUtf8();
        }
        budget.scan(to - from);
        return text[from] == '"' ? CanonicalText.string(text, from, to) : new String(text, from, to - from, ISO_8859_1);
    }

    /** The elements of an array, which the caller may change. For any other value, an immutable empty list. */
    public List<JsonValue> elements() {
        if (elements == null && text[from] == '[') {
            var split = new ArrayList<JsonValue>();
            for (int at = from + 1; at < to - 1; ) {
                var element = childAt(at);
                split.add(element);
                at = element.to + 1;
            }
            elements = split;
        }
        return elements == null ? List.of() : elements;
    }

    /** The members of an object in their order, which the caller may change. Otherwise an immutable empty map. */
    public Map<String, JsonValue> members() {
        if (members == null && text[from] == '{') {
            var split = new LinkedHashMap<String, JsonValue>();
            for (int at = from + 1; at < to - 1; ) {
                int colon = CanonicalText.endOfString(text, at);
                budget.hold(MEMBER_BYTES + 2L * (colon - at));
                var member = childAt(colon + 1);
                split.put(CanonicalText.string(text, at, colon), member);
                at = member.to + 1;
            }
            members = split;
        }
        return members == null ? Map.of() : members;
    }

    private JsonValue childAt(int at) {
        int end = CanonicalText.endOfValue(text, at);
        budget.scan(end - at);
        return new JsonValue(text, at, end, budget);
    }

    /** The elements of an array or the values of an object. */
    public Collection<JsonValue> children() {
        return text[from] == '{' ? members().values() : elements();
    }

    /** The number of nested containers in this value: 0 for a scalar. */
    public int depth() {
        var whole = copy();
        budget.scan(whole.to - whole.from);
        return CanonicalText.depth(whole.text, whole.from, whole.to);
    }

    /** Whether two values have the same type and content. The order of members does not matter, but 1 is not 1.0. */
    public boolean isSameAs(JsonValue other) {
        return isEqual(
                other,
                (one, another) -> one.type() == Type.NUMBER && another.type() == Type.NUMBER
                        ? one.asDouble() == another.asDouble()
                        : one.type() == another.type() && one.asString().equals(another.asString()));
    }

    boolean isEqual(JsonValue other, BiPredicate<JsonValue, JsonValue> scalars) {
        budget.step();
        if (!isContainer() || !other.isContainer()) {
            return scalars.test(this, other);
        } else if (type() != other.type()
                || children().size() != other.children().size()) {
            return false;
        }
        for (int i = 0; i < elements().size(); i++) {
            if (!elements().get(i).isEqual(other.elements().get(i), scalars)) {
                return false;
            }
        }
        return members().entrySet().stream().allMatch(member -> {
            var counterpart = other.members().get(member.getKey());
            return counterpart != null && member.getValue().isEqual(counterpart, scalars);
        });
    }

    // ---- as text ------------------------------------------------------------------------------------------------

    /** The canonical text. */
    public ByteString text() {
        return text(Layout.COMPACT, SizeLimits.MAX_REQUEST);
    }

    /** @throws JsonException.Limit if the text has more than {@code maxBytes} */
    public ByteString text(Layout layout, int maxBytes) {
        return write(layout, maxBytes).text();
    }

    private JsonOutput write(Layout layout, int maxBytes) {
        var out = new JsonOutput(budget, to - from, maxBytes);
        out.write(this, layout, 0);
        return out;
    }

    boolean isSplit() {
        return elements != null || members != null;
    }

    void copyTextTo(JsonOutput out) {
        out.put(text, from, to);
    }

    JsonBudget budget() {
        return budget;
    }

    // ---- editing ------------------------------------------------------------------------------------------------

    /** A value with the same content, which can be edited separately. It costs little unless this value is split. */
    public JsonValue copy() {
        return isSplit()
                ? write(Layout.COMPACT, SizeLimits.MAX_REQUEST).value()
                : new JsonValue(text, from, to, budget);
    }

    /** Gives this value the content of a copy of {@code other}. Former children no longer belong to the document. */
    public void replaceWith(JsonValue other) {
        var copy = other.copy();
        text = copy.text;
        from = copy.from;
        to = copy.to;
        elements = null;
        members = null;
    }

    public void set(boolean value) {
        replaceWith(literal(Boolean.toString(value), budget));
    }

    public void set(long value) {
        replaceWith(literal(Long.toString(value), budget));
    }

    /** @throws ArithmeticException unless the value is from -2^63 to 2^64 - 1 */
    public void set(BigInteger value) {
        if (!JsonNumbers.fits64Bits(value)) {
            throw new ArithmeticException("the integer has more than 64 bits");
        }
        replaceWith(literal(value.toString(), budget));
    }

    /** @param value must be finite */
    public void set(double value) {
        replaceWith(literal(JsonNumbers.format(value), budget));
    }

    /** Appends another string to this string. */
    public void append(JsonValue suffix) {
        replaceWith(new JsonOutput(budget, to - from + suffix.to - suffix.from, SizeLimits.MAX_REQUEST)
                .put(text, from, to - 1)
                .put(suffix.text, suffix.from + 1, suffix.to)
                .value());
    }

    /** Empties a container, or sets a number to 0. Returns false if the value is empty, zero or of another type. */
    public boolean clear() {
        boolean hasContent =
                isContainer() ? isSplit() ? !children().isEmpty() : to - from > 2 : isNumeric() && asDouble() != 0;
        if (hasContent) {
            replaceWith(literal(isNumeric() ? "0" : type() == Type.ARRAY ? "[]" : "{}", budget));
        }
        return hasContent;
    }

    /** Applies a JSON Merge Patch (RFC 7396). */
    public void merge(JsonValue patch) {
        if (patch.type() != Type.OBJECT) {
            replaceWith(patch);
            return;
        }
        if (type() != Type.OBJECT) {
            replaceWith(literal("{}", budget));
        }
        patch.members().forEach((name, value) -> {
            budget.hold(MEMBER_BYTES);
            if (value.type() == Type.NULL) {
                members().remove(name);
            } else {
                members().computeIfAbsent(name, missing -> ofNull(budget)).merge(value);
            }
        });
    }

    /** Sorts the members of all objects in this value by name, so that equal values have equal text. */
    public void sortMembers() {
        if (type() == Type.OBJECT) {
            members = new TreeMap<>(members());
        }
        children().forEach(JsonValue::sortMembers);
    }

    @Override
    public String toString() {
        return text().toStringUtf8();
    }
}
