package io.aitta.common;

/** The character U+FEFF, with which Excel and some editors begin a file. Java's decoder for UTF-8 leaves it in the text. */
public final class ByteOrderMark {
    public static final char CHARACTER = '\ufeff';

    private ByteOrderMark() {}

    public static String strip(String text) {
        return !text.isEmpty() && text.charAt(0) == CHARACTER ? text.substring(1) : text;
    }
}
