package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;
import static java.util.Objects.requireNonNull;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.google.common.base.Strings;
import com.google.common.base.Utf8;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.types.StringParts;
import java.io.IOException;
import java.math.BigDecimal;
import java.util.Base64;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A key with its string, with a part of its collection, or with some of the {@link StringParts} of a large string.
 *
 * @param key at least one byte
 * @param offset the number of elements in the key's earlier rows. The row with offset 0 replaces any existing value of
 *     the key
 * @param remainingMillis the remaining time to live, which must be positive; empty if it never expires
 * @param expiresAtMillis in a file, the cluster's time at which {@code remainingMillis} ends; empty if that counts from now
 */
public record Row(
        ByteString key,
        ValueType type,
        long offset,
        List<Element> elements,
        OptionalLong remainingMillis,
        OptionalLong expiresAtMillis) {
    static final String UTF_8 = "utf-8";
    static final String BASE64 = "base64";

    /** CSV needs a type of its own for the parts of a string, because their text could also be a whole string. */
    private static final String PARTS_OF_STRING = "bitmap";

    private static final String OTHER_MEANING = ". If the field has another meaning, pass --ignore ";

    private static final Pattern BASE64_TEXT = Pattern.compile("[A-Za-z0-9+/]*+={0,2}");

    /** A number of milliseconds, but not 60.000, which is 60 in some countries and 60000 in others. */
    private static final Pattern MILLIS = Pattern.compile("(?!\\+?\\d{1,3}\\.\\d{3}$).{1,40}");

    public Row(ByteString key, ValueType type, long offset, List<Element> elements, OptionalLong remainingMillis) {
        this(key, type, offset, elements, remainingMillis, OptionalLong.empty());
    }

    public Row(ByteString key, ByteString value, OptionalLong remainingMillis) {
        this(key, ValueType.VALUE_TYPE_STRING, 0, List.of(new Element(List.of(value))), remainingMillis);
    }

    /** Returns this row with another time to live, which must be positive. */
    public Row expiringAfter(long millis) {
        return new Row(key, type, offset, elements, OptionalLong.of(millis));
    }

    /** Returns this row with an expiry time, in Unix milliseconds. */
    public Row expiringAt(long millis) {
        return new Row(key, type, offset, elements, remainingMillis, OptionalLong.of(millis));
    }

    /** Whether the row is a whole string. */
    public boolean isString() {
        return StringParts.isWhole(type, elements);
    }

    /** The row's type in a file. */
    String typeName() {
        return type == ValueType.VALUE_TYPE_STRING && !isString() ? PARTS_OF_STRING : ValueTypes.name(type);
    }

    /** The value of a string. */
    public ByteString value() {
        return elements.get(0).get(0);
    }

    /** The size of the key and the elements. */
    public long contentBytes() {
        long bytes = key.size();
        for (Element element : elements) {
            for (ByteString item : element.items()) {
                bytes += item.size();
            }
        }
        return bytes;
    }

    private Stream<ByteString> items() {
        return elements.stream().flatMap(element -> element.items().stream());
    }

    /** The encoding of the value, or of all elements. */
    String encoding() {
        return items().allMatch(ByteString::isValidUtf8) ? UTF_8 : BASE64;
    }

    /**
     * The row's value as it is written to a file. For a collection, this is a JSON array with an array for each
     * element.
     */
    String text() throws IOException {
        if (isString()) {
            return encode(value());
        }
        Function<ByteString, Object> encode =
                encoding().equals(UTF_8) ? ByteString::toStringUtf8 : ByteString::toByteArray;
        return RowFormat.JSON.writeValueAsString(elements.stream()
                .map(element -> element.items().stream().map(encode).toList())
                .toList());
    }

    /** The approximate size of the row in memory. */
    public long bytes() {
        long bytes = key.size() + 48L;
        for (Element element : elements) {
            bytes += element.bytes();
        }
        return bytes;
    }

    /** Returns the encoding of bytes in a text file: utf-8 if they are valid UTF-8, otherwise base64. */
    static String encodingOf(ByteString bytes) {
        return bytes.isValidUtf8() ? UTF_8 : BASE64;
    }

    static String encode(ByteString bytes) {
        return bytes.isValidUtf8() ? bytes.toStringUtf8() : Base64.getEncoder().encodeToString(bytes.toByteArray());
    }

    /**
     * Creates a row from the fields in a file.
     *
     * @param field returns the text of a column; null if the row does not have it. It must have a key and a value
     * @throws InvalidRowException if a field is invalid
     */
    static Row of(UnaryOperator<@Nullable String> field) {
        String key = requireNonNull(field.apply(RowFormat.KEY));
        String value = requireNonNull(field.apply(RowFormat.VALUE));
        ByteString keyBytes = decode("key", key, RowFormat.KEY_ENCODING, field);
        if (keyBytes.isEmpty()) {
            throw new InvalidRowException("the key is empty; a key has at least one byte");
        }
        var remaining = millis(RowFormat.REMAINING, field);
        // A program that makes a key permanent may know only the first field.
        var expiresAt = remaining.isEmpty() ? remaining : millis(RowFormat.EXPIRES_AT, field);
        String typeName = Strings.nullToEmpty(field.apply(RowFormat.TYPE));
        boolean isInParts = typeName.equals(PARTS_OF_STRING);
        var type = ValueTypes.named(typeName.isEmpty() || isInParts ? "string" : typeName)
                .orElseThrow(() -> new InvalidRowException(
                        "there is no type " + quoted(typeName) + OTHER_MEANING + RowFormat.TYPE));
        Function<String, ByteString> decode = text -> decode("value", text, RowFormat.ENCODING, field);
        var row = type == ValueType.VALUE_TYPE_STRING && !isInParts
                ? new Row(keyBytes, decode.apply(value), remaining)
                : new Row(keyBytes, type, offset(field.apply(RowFormat.OFFSET)), elements(value, decode), remaining);
        return expiresAt.isEmpty() ? row : row.expiringAt(expiresAt.getAsLong());
    }

    private static long offset(@Nullable String text) {
        if (text != null && !text.matches("\\d{0,18}")) {
            throw new InvalidRowException("offset is a whole number from 0, not " + quoted(text));
        }
        return Strings.isNullOrEmpty(text) ? 0 : Long.parseLong(text);
    }

    private static List<Element> elements(String json, Function<String, ByteString> decode) {
        try {
            var array = RowFormat.JSON
                    .reader(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
                    .readTree(json);
            if (array.isArray()
                    && array.valueStream()
                            .allMatch(items ->
                                    items.isArray() && items.valueStream().allMatch(JsonNode::isTextual))) {
                return array.valueStream()
                        .map(items -> new Element(items.valueStream()
                                .map(JsonNode::asText)
                                .map(decode)
                                .toList()))
                        .toList();
            }
            throw new InvalidRowException("the value of a collection is an array of arrays of strings");
        } catch (JsonProcessingException e) {
            throw new InvalidRowException("the value of a collection is not JSON: " + e.getOriginalMessage());
        }
    }

    private static ByteString decode(
            String name, String text, String encodingName, UnaryOperator<@Nullable String> field) {
        String encoding = field.apply(encodingName);
        if (encoding == null || encoding.isEmpty() || encoding.equalsIgnoreCase(UTF_8)) {
            return utf8(name, text);
        }
        if (!encoding.equalsIgnoreCase(BASE64)) {
            throw new InvalidRowException(
                    encodingName + " is utf-8 or base64, not " + quoted(encoding) + OTHER_MEANING + encodingName);
        }
        return base64(name, text);
    }

    static boolean mayBeBase64(String text) {
        return text.length() % 4 == 0 && BASE64_TEXT.matcher(text).matches();
    }

    /** Takes the standard and the URL alphabet, and line breaks as the program base64 writes them. */
    static ByteString base64(String name, String text) {
        try {
            String standard =
                    text.replace('-', '+').replace('_', '/').replace("\r", "").replace("\n", "");
            return ByteString.copyFrom(Base64.getDecoder().decode(standard));
        } catch (IllegalArgumentException e) {
            throw new InvalidRowException("the " + name + " is not base64: " + e.getMessage());
        }
    }

    /** @throws InvalidRowException if the text has half of a surrogate pair, which Java would encode as '?' */
    static ByteString utf8(String name, String text) {
        try {
            var _ = Utf8.encodedLength(text);
        } catch (IllegalArgumentException unpaired) {
            throw new InvalidRowException("the " + name + " has a lone surrogate, which is no character: "
                    + quoted(text) + ". Correct the text, or write its bytes in base64");
        }
        return ByteString.copyFromUtf8(text);
    }

    /** Empty if the column is missing or blank. */
    private static OptionalLong millis(String column, UnaryOperator<@Nullable String> field) {
        String text = Strings.nullToEmpty(field.apply(column)).strip();
        if (text.isEmpty()) {
            return OptionalLong.empty();
        }
        try {
            var millis = MILLIS.matcher(text).matches() ? new BigDecimal(text) : BigDecimal.ZERO;
            // A spreadsheet saves a long number as 1.79876E+12, and has then lost its last digits.
            if (millis.signum() > 0 && millis.scale() >= 0) {
                return OptionalLong.of(millis.longValueExact());
            }
        } catch (NumberFormatException | ArithmeticException e) {
            // Reported below, together with non-positive numbers.
        }
        throw new InvalidRowException(
                column + " is a whole number above 0, with all its digits and no separators, not " + quoted(text));
    }

    /** A row in a file is invalid. */
    static class InvalidRowException extends RuntimeException {
        private static final long serialVersionUID = 1L;

        InvalidRowException(String what) {
            super(what);
        }
    }

    /** A record lacks its key or its value, so the user may have named the wrong field or the wrong records. */
    static final class MissingFieldException extends InvalidRowException {
        private static final long serialVersionUID = 1L;

        MissingFieldException(String what) {
            super(what);
        }
    }
}
