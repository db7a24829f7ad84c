package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.common.OutsideText;
import io.aitta.kv.ByteText;
import io.aitta.proto.v1.ErrorReason;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;

/** Converts the keys and values of the key browser to text and back, in the notation {@link ByteText#FIELD}. */
public final class KeyText {
    private KeyText() {}

    /**
     * Converts bytes to displayable text.
     *
     * @param maxBytes input beyond this length is left out
     */
    public static String write(ByteString bytes, int maxBytes) {
        return ByteText.FIELD.write(bytes, maxBytes);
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
