package io.aitta.cli.tools.transfer;

import com.google.protobuf.ByteString;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.OptionalLong;
import java.util.function.UnaryOperator;

/**
 * A key with its value.
 *
 * @param key at least one byte
 * @param remainingMillis the remaining time to live, which must be positive; empty if it never expires
 */
public record Row(ByteString key, ByteString value, OptionalLong remainingMillis) {
    static final String UTF_8 = "utf-8";
    static final String BASE64 = "base64";

    /** The approximate size of the row in memory. */
    long bytes() {
        return key.size() + value.size() + 64L;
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
     * @param field returns the text of a column; null if the row does not have it
     * @throws InvalidRowException if a field is invalid
     */
    static Row of(UnaryOperator<String> field) {
        String key = field.apply(RowFormat.KEY);
        String value = field.apply(RowFormat.VALUE);
        if (key == null) {
            throw new InvalidRowException("there is no key");
        }
        if (value == null) {
            throw new InvalidRowException("there is no value");
        }
        ByteString keyBytes = decode("key", key, RowFormat.KEY_ENCODING, field);
        if (keyBytes.isEmpty()) {
            throw new InvalidRowException("the key is empty; a key has at least one byte");
        }
        return new Row(
                keyBytes, decode("value", value, RowFormat.ENCODING, field), millis(field.apply(RowFormat.REMAINING)));
    }

    private static ByteString decode(String name, String text, String encodingName, UnaryOperator<String> field) {
        String encoding = field.apply(encodingName);
        if (encoding == null || encoding.isEmpty() || encoding.equals(UTF_8)) {
            return ByteString.copyFrom(text, StandardCharsets.UTF_8);
        }
        if (!encoding.equals(BASE64)) {
            throw new InvalidRowException(encodingName + " is utf-8 or base64, not '" + encoding + "'");
        }
        try {
            return ByteString.copyFrom(Base64.getDecoder().decode(text));
        } catch (IllegalArgumentException e) {
            throw new InvalidRowException("the " + name + " is not base64: " + e.getMessage());
        }
    }

    /** @param remaining null or empty if the key never expires */
    private static OptionalLong millis(String remaining) {
        if (remaining == null || remaining.isEmpty()) {
            return OptionalLong.empty();
        }
        try {
            long millis = Long.parseLong(remaining);
            if (millis > 0) {
                return OptionalLong.of(millis);
            }
        } catch (NumberFormatException e) {
            // Reported below, together with non-positive numbers.
        }
        throw new InvalidRowException("remaining_millis is a whole number above 0, not '" + remaining + "'");
    }

    /** A row in a file is invalid. */
    static final class InvalidRowException extends RuntimeException {
        private static final long serialVersionUID = 1L;

        InvalidRowException(String what) {
            super(what);
        }
    }
}
