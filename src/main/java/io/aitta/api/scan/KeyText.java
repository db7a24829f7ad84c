package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.common.OutsideText;
import io.aitta.proto.v1.ErrorReason;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;

/**
 * Converts bytes to displayable text and back. Printable text stays as it is, except that a backslash becomes
 * {@code \\}. If the bytes are not printable text, each of them becomes {@code \xHH}.
 */
public final class KeyText {
    private KeyText() {}

    /**
     * Converts bytes to displayable text.
     *
     * @param maxBytes input beyond this length is left out
     */
    public static String write(ByteString bytes, int maxBytes) {
        ByteString shown = bytes.size() <= maxBytes ? bytes : wholeCharacters(bytes, maxBytes);
        if (shown.isValidUtf8()) {
            String text = shown.toStringUtf8();
            if (text.codePoints().noneMatch(KeyText::isUnprintable)) {
                return text.replace("\\", "\\\\");
            }
        }
        var escaped = new StringBuilder();
        for (byte each : bytes.substring(0, Math.min(bytes.size(), maxBytes))) {
            escaped.append("\\x").append(HexFormat.of().toHexDigits(each));
        }
        return escaped.toString();
    }

    /** Truncates bytes to a limit, at a character boundary if they are text. */
    private static ByteString wholeCharacters(ByteString bytes, int maxBytes) {
        int end = maxBytes;
        while (end > maxBytes - 3 && end > 0 && (bytes.byteAt(end) & 0xc0) == 0x80) {
            end--;
        }
        return bytes.substring(0, end);
    }

    private static boolean isUnprintable(int point) {
        return Character.isISOControl(point)
                || Character.getType(point) == Character.FORMAT
                || Character.getType(point) == Character.UNASSIGNED
                || Character.getType(point) == Character.SURROGATE;
    }

    /**
     * Converts text in the format of {@link #write} back to bytes.
     *
     * @throws ApiException naming {@code field} if a backslash is followed by anything but a backslash or xHH
     */
    public static ByteString read(String text, String field) {
        var bytes = ByteString.newOutput(text.length());
        int at = 0;
        while (at < text.length()) {
            int backslash = text.indexOf('\\', at);
            int end = backslash < 0 ? text.length() : backslash;
            byte[] plain = text.substring(at, end).getBytes(StandardCharsets.UTF_8);
            bytes.write(plain, 0, plain.length);
            at = end;
            if (at < text.length()) {
                at = readEscaped(text, at, bytes, field);
            }
        }
        return bytes.toByteString();
    }

    private static int readEscaped(String text, int at, ByteString.Output bytes, String field) {
        if (text.startsWith("\\\\", at)) {
            bytes.write('\\');
            return at + 2;
        }
        boolean isHex = text.startsWith("\\x", at)
                && at + 4 <= text.length()
                && HexFormat.isHexDigit(text.charAt(at + 2))
                && HexFormat.isHexDigit(text.charAt(at + 3));
        if (!isHex) {
            throw ApiException.inField(
                    ErrorReason.BAD_RANGE,
                    field,
                    "after a backslash comes another one, or x and two hex digits: " + OutsideText.name(text));
        }
        bytes.write(HexFormat.fromHexDigits(text, at + 2, at + 4));
        return at + 4;
    }
}
