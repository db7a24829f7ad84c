package io.aitta.tools.transfer;

import io.aitta.common.ByteOrderMark;
import io.aitta.common.SizeLimits;
import java.io.IOException;
import java.io.Reader;

/**
 * Shows a parser one line of a text at a time, so that an error in a line need not affect the next. Unlike {@link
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
    private long shownLine = 1;

    /** The last character that was passed on or skipped. */
    private char last;

    private boolean isWithinLine;
    private boolean endsAtLineBreaks;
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
            advance();
        }
        while (has(1) && (Character.isWhitespace(buffer[start]) || buffer[start] == ByteOrderMark.CHARACTER)) {
            advance();
        }
        isWithinLine = false;
        shownLine = line;
        return has(1);
    }

    /** The number of the line, from 1, to which {@link #nextLine} has moved, or whose text the parser has got last. */
    long line() {
        return shownLine;
    }

    private void advance() {
        char character = buffer[start++];
        if (character == '\r' || (character == '\n' && last != '\r')) {
            line++;
        }
        last = character;
    }

    /** Returns the next characters without consuming them; fewer at the end of the text. */
    String peek(int characters) throws IOException {
        int count = has(characters) ? characters : end - start;
        return new String(buffer, start, count);
    }

    /** From now on, the parser sees the end of the text at the end of each line. */
    void splitLines() {
        endsAtLineBreaks = true;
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

    /** Passes on either text of one line, or one character of a line break. */
    @Override
    public int read(char[] into, int offset, int length) throws IOException {
        if (length == 0) {
            return 0;
        } else if (!has(1) || endsAtLineBreaks && isLineBreak(buffer[start])) {
            return -1;
        }
        isWithinLine = !isLineBreak(buffer[start]);
        int count = 0;
        if (isWithinLine) {
            shownLine = line;
            int available = Math.min(length, end - start);
            while (count < available && !isLineBreak(buffer[start + count])) {
                count++;
            }
            System.arraycopy(buffer, start, into, offset, count);
            start += count;
            last = buffer[start - 1];
        } else {
            advance();
            into[offset + count++] = last;
        }
        recordCharacters += count;
        if (recordCharacters > MAX_RECORD_CHARACTERS) {
            throw new IOException("a record has more than " + MAX_RECORD_CHARACTERS
                    + " characters. If it holds the records, name their array or object with --records");
        }
        return count;
    }

    /** A parser closes its input at the end of each line. The text stays open. */
    @Override
    public void close() {}
}
