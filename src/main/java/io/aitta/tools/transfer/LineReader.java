package io.aitta.tools.transfer;

import io.aitta.common.ByteOrderMark;
import io.aitta.common.SizeLimits;
import java.io.IOException;
import java.io.Reader;

/**
 * Shows a parser one line of a text at a time, so that an error in a line does not affect the next. Unlike {@link
 * java.io.BufferedReader#readLine}, it holds no line in memory, and limits the size of a record. Not thread-safe.
 */
final class LineReader extends Reader {
    /** Enough for the largest value in base64. */
    private static final int MAX_RECORD_CHARACTERS = SizeLimits.MAX_REQUEST / 3 * 4;

    private final Reader in;

    /** The characters from {@link #start} to {@link #end} were read, and have not been passed on. */
    private final char[] buffer = new char[8_192];

    private int start;
    private int end;
    private long line = 1;
    private boolean isWithinLine;
    private boolean endsAtLineBreaks = true;
    private long recordCharacters;

    LineReader(Reader in) {
        this.in = in;
    }

    /**
     * Moves to the first character of the next line that is not blank. Joined files have a byte order mark in any line.
     *
     * @return false at the end of the text
     */
    boolean nextLine() throws IOException {
        while (isWithinLine && has(1) && !isLineBreak(buffer[start])) {
            start++;
        }
        while (has(1) && (Character.isWhitespace(buffer[start]) || buffer[start] == ByteOrderMark.CHARACTER)) {
            char character = buffer[start++];
            if (character == '\n' || (character == '\r' && peek(0) != '\n')) {
                line++;
            }
        }
        isWithinLine = true;
        return has(1);
    }

    /** The number of the line to which {@link #nextLine} has moved, from 1. */
    long line() {
        return line;
    }

    /** Returns a character that is still to be read; -1 if the text ends before it. */
    int peek(int ahead) throws IOException {
        return has(ahead + 1) ? buffer[start + ahead] : -1;
    }

    /** Makes the rest of the text a part of the current line. */
    void joinLines() {
        endsAtLineBreaks = false;
    }

    void beginRecord() {
        recordCharacters = 0;
    }

    static boolean isLineBreak(int character) {
        return character == '\n' || character == '\r';
    }

    private boolean has(int characters) throws IOException {
        while (end - start < characters) {
            System.arraycopy(buffer, start, buffer, 0, end - start);
            end -= start;
            start = 0;
            int count = in.read(buffer, end, buffer.length - end);
            if (count < 0) {
                return false;
            }
            end += count;
        }
        return true;
    }

    @Override
    public int read(char[] into, int offset, int length) throws IOException {
        int available = has(1) ? Math.min(length, end - start) : 0;
        int count = 0;
        while (count < available && !(endsAtLineBreaks && isLineBreak(buffer[start + count]))) {
            count++;
        }
        System.arraycopy(buffer, start, into, offset, count);
        start += count;
        recordCharacters += count;
        if (recordCharacters > MAX_RECORD_CHARACTERS) {
            throw new IOException("a record has more than " + MAX_RECORD_CHARACTERS + " characters");
        }
        return count == 0 && length > 0 ? -1 : count;
    }

    /** A parser closes its input at the end of each line. The text stays open. */
    @Override
    public void close() {}
}
