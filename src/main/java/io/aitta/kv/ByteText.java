package io.aitta.kv;

import com.google.protobuf.ByteString;
import java.util.HexFormat;
import java.util.Map;

/**
 * The notations in which keys and values are shown. In all of them, readable UTF-8 text stays as it is, and each other
 * byte becomes {@code \xHH}: invalid UTF-8, controls, and the invisible characters with which one key could pass for
 * another. They differ only in how they write backslashes, quotes and line breaks.
 */
public enum ByteText {
    /** For a field of its own, such as a JSON string. Line breaks and tabs stay. */
    FIELD(Map.of("\\", "\\\\", "\n", "\n", "\r", "\r", "\t", "\t")),
    /** For a cell of a list, or a part of a line. The only escape is {@code \xHH}. */
    CELL(Map.of("\\", "\\x5c", "'", "\\x27")),
    /** For the inside of a pair of quotes, with the escapes of C. */
    QUOTED(Map.of("\\", "\\\\", "\n", "\\n", "\r", "\\r", "\t", "\\t", "'", "\\'", "\"", "\\\""));

    private static final int ZERO_WIDTH_NON_JOINER = 0x200c;
    private static final int ZERO_WIDTH_JOINER = 0x200d;
    private static final int BLACK_FLAG = 0x1f3f4;
    private static final int FIRST_TAG = 0xe0020;
    private static final int LAST_TAG = 0xe007f;

    @SuppressWarnings("ImmutableEnumChecker") // Each map is from Map.of.
    private final Map<String, String> special;

    ByteText(Map<String, String> special) {
        this.special = special;
    }

    public String write(ByteString bytes) {
        return write(bytes, bytes.size());
    }

    /** @param maxBytes input beyond this length is left out, and so is a character that the limit would divide */
    public String write(ByteString bytes, int maxBytes) {
        var shown = new StringBuilder();
        int previous = 0;
        int at = 0;
        while (at < Math.min(bytes.size(), maxBytes)) {
            if (isPlain(bytes.byteAt(at))) {
                previous = bytes.byteAt(at++);
                shown.append((char) previous);
                continue;
            }
            ByteString unit = characterOrByte(bytes, at);
            at += unit.size();
            if (at > maxBytes) {
                break;
            }
            String character = unit.toStringUtf8();
            boolean isReadable = unit.isValidUtf8() && isReadable(character.codePointAt(0), previous);
            shown.append(special.getOrDefault(character, isReadable ? character : escaped(unit)));
            previous = isReadable ? character.codePointAt(0) : 0;
        }
        return shown.toString();
    }

    /** Whether a byte is a character that every notation keeps. Requests format their keys, so these allocate nothing. */
    private static boolean isPlain(byte unit) {
        return unit >= ' ' && unit <= '~' && unit != '\\' && unit != '\'' && unit != '"';
    }

    /** Returns the UTF-8 character that begins at an index, or the single byte there if none does. */
    private static ByteString characterOrByte(ByteString bytes, int at) {
        int first = bytes.byteAt(at) & 0xff;
        int length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : first >= 0xc0 ? 2 : 1;
        ByteString character = bytes.substring(at, Math.min(bytes.size(), at + length));
        return character.isValidUtf8() ? character : bytes.substring(at, at + 1);
    }

    /** @param previous the character before it; 0 if there is none, or if it is not readable */
    private static boolean isReadable(int point, int previous) {
        if (point == ZERO_WIDTH_JOINER || point == ZERO_WIDTH_NON_JOINER) {
            // Joiners shape emoji, and Persian and Indic words. After ASCII they are only invisible.
            return previous > 0x7f;
        }
        if (isTag(point)) {
            // Tags turn a black flag into that of a region, such as Scotland.
            return previous == BLACK_FLAG || isTag(previous);
        }
        return switch (Character.getType(point)) {
            case Character.CONTROL,
                    Character.FORMAT,
                    Character.LINE_SEPARATOR,
                    Character.PARAGRAPH_SEPARATOR,
                    Character.PRIVATE_USE,
                    Character.UNASSIGNED -> false;
            default -> true;
        };
    }

    private static boolean isTag(int point) {
        return point >= FIRST_TAG && point <= LAST_TAG;
    }

    private static String escaped(ByteString bytes) {
        return HexFormat.of().withPrefix("\\x").formatHex(bytes.toByteArray());
    }
}
