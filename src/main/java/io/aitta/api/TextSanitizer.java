package io.aitta.api;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.kv.ByteText;
import java.util.Locale;

/** Formats binary keys for display, as {@code OutsideText} does for text: limited in length, and free of control characters. */
public final class TextSanitizer {
    /** The maximum number of bytes that are shown. Each may take four characters. */
    private static final int BYTES_SHOWN = 40;

    private TextSanitizer() {}

    /** Formats a key in the notation {@link ByteText#CELL}. */
    public static String escaped(ByteString key) {
        return escaped(key, BYTES_SHOWN);
    }

    /** Like {@link #escaped(ByteString)}, with another limit. */
    public static String escaped(ByteString key, int bytesShown) {
        return ByteText.CELL.write(key, bytesShown) + (key.size() > bytesShown ? "..." : "");
    }

    /** Like {@link #escaped}, but a shortened key ends with a hash, because long keys often differ only in their end. */
    static String escapedDistinctly(ByteString key) {
        return escaped(key)
                + (key.size() > BYTES_SHOWN
                        ? String.format(
                                Locale.ROOT,
                                "#%08x",
                                Hashing.crc32c()
                                        .hashBytes(key.asReadOnlyByteBuffer())
                                        .asInt())
                        : "");
    }
}
