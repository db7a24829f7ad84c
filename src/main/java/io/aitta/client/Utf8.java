package io.aitta.client;

import com.google.protobuf.ByteString;

/** Encodes text without loss. Java and protobuf write '?' for half a character, so that different keys become one. */
final class Utf8 {
    private Utf8() {}

    /** @throws IllegalArgumentException if the text has a lone surrogate */
    static ByteString encode(String text) {
        return ByteString.copyFromUtf8(checked(text));
    }

    /** @throws IllegalArgumentException if the text has a lone surrogate */
    static String checked(String text) {
        int index = 0;
        while (index < text.length()) {
            int point = text.codePointAt(index);
            if (point >= Character.MIN_SURROGATE && point <= Character.MAX_SURROGATE) {
                throw new IllegalArgumentException("the text has a lone surrogate at index " + index
                        + ", which UTF-8 cannot encode; cut text only between code points");
            }
            index += Character.charCount(point);
        }
        return text;
    }
}
