package io.aitta.tools.cli.command;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import io.aitta.client.VersionedValue;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.util.Base64;
import java.util.HexFormat;

/** Converts values to text and back. */
public final class Values {
    private Values() {}

    public static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }

    /** Returns the bytes of an argument, which is either text or, if {@code hex}, hex digits. */
    public static ByteString parse(String text, boolean hex) {
        return hex ? parseHex(text) : utf8(text);
    }

    /** Parses hex digits, ignoring surrounding whitespace. */
    public static ByteString parseHex(String text) {
        String digits = text.strip();
        if (digits.length() % 2 != 0) {
            throw CommandException.badInput("--hex needs an even number of hex digits, but " + Text.quote(digits)
                    + " has " + digits.length() + "; write a leading 0 if one is missing");
        }
        try {
            return ByteString.copyFrom(HexFormat.of().parseHex(digits));
        } catch (IllegalArgumentException e) {
            throw CommandException.badInput("--hex takes the digits 0-9 and a-f only, not " + Text.quote(digits));
        }
    }

    public static ByteString encode(ByteString value, boolean hex) {
        return hex ? utf8(HexFormat.of().formatHex(value.toByteArray())) : value;
    }

    /** Formats a value as a single line: backslash, tab, newline and carriage return are escaped as in C. */
    static ByteString escape(ByteString value) {
        var line = ByteString.newOutput(value.size());
        for (byte b : value) {
            switch (b) {
                case '\\' -> escape(line, '\\');
                case '\t' -> escape(line, 't');
                case '\n' -> escape(line, 'n');
                case '\r' -> escape(line, 'r');
                default -> line.write(b);
            }
        }
        return line.toByteString();
    }

    private static void escape(ByteString.Output line, char letter) {
        line.write('\\');
        line.write(letter);
    }

    /**
     * Adds the fields {@code value} and {@code encoding}. The encoding is hex if {@code hex} is set, otherwise utf-8,
     * or base64 if the value is not valid UTF-8.
     */
    public static void put(ObjectNode json, ByteString value, boolean hex) {
        if (hex) {
            json.put("value", encode(value, true).toStringUtf8()).put("encoding", "hex");
        } else if (value.isValidUtf8()) {
            json.put("value", value.toStringUtf8()).put("encoding", "utf-8");
        } else {
            json.put("value", Base64.getEncoder().encodeToString(value.toByteArray()))
                    .put("encoding", "base64");
        }
    }

    /**
     * Returns a value as a JSON string. If it is not valid UTF-8, returns an object with {@code value} and
     * {@code encoding}.
     */
    public static JsonNode json(ByteString value) {
        var json = Json.object();
        put(json, value, false);
        return value.isValidUtf8() ? json.get("value") : json;
    }

    /** Adds a value, its version, and its remaining time to live and its lease if it has them. */
    public static ObjectNode put(ObjectNode json, VersionedValue value, boolean hex) {
        put(json, value.bytes(), hex);
        json.put("version", value.version());
        value.timeToLive().ifPresent(rest -> json.put("remaining_millis", rest.toMillis()));
        value.lease().ifPresent(lease -> json.put("lease", lease));
        return json;
    }

    /**
     * Adds a key as a field. A key that is not valid UTF-8 is encoded in base64, and a further field such as
     * {@code key_encoding} says so.
     */
    public static void putKey(ObjectNode json, String field, ByteString key) {
        if (key.isValidUtf8()) {
            json.put(field, key.toStringUtf8());
        } else {
            json.put(field, Base64.getEncoder().encodeToString(key.toByteArray()))
                    .put(field + "_encoding", "base64");
        }
    }

    /** Encodes a token or cursor using only shell-safe characters. */
    public static String formatToken(ByteString token) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(token.toByteArray());
    }

    /**
     * Decodes a token or cursor from the text that {@link #formatToken} returned.
     *
     * @throws IllegalArgumentException if the text is not valid base64
     */
    public static ByteString parseToken(String text) {
        return ByteString.copyFrom(Base64.getUrlDecoder().decode(text));
    }

    /**
     * Like {@link #parseToken(String)}, for an argument.
     *
     * @param expected what the argument should be, and where to get one
     * @throws CommandException if the text is malformed, or is empty, as an unset shell variable is
     */
    public static ByteString parseToken(String text, String expected) {
        var malformed = CommandException.badInput(Text.quote(text) + " is not " + expected);
        if (text.isEmpty()) {
            throw malformed;
        }
        try {
            return parseToken(text);
        } catch (IllegalArgumentException e) {
            throw malformed;
        }
    }
}
