package io.aitta.redis.port.resp;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/**
 * Splits the bytes from a client into requests. These are arrays of bulk strings, or plain lines ("inline commands").
 * Incomplete requests are kept until the rest arrives. Error texts are those of Redis. Not thread-safe.
 */
public final class RequestReader {
    private static final int MAX_LINE_BYTES = 64 << 10;
    /** The limits before authentication. Until then, a request only needs to hold a name and a password. */
    private static final int MAX_UNAUTHENTICATED_ARGUMENTS = 10;

    private static final int MAX_UNAUTHENTICATED_BYTES = 16 << 10;
    /** The approximate memory that an argument needs in addition to its bytes. */
    public static final int ARGUMENT_OVERHEAD = 16;

    private static final int FIRST_BUFFER_BYTES = 1024;
    /** A larger buffer is released when it is empty, because most connections are idle most of the time. */
    private static final int LARGEST_KEPT_BYTES = 64 << 10;

    private final int maxArguments;
    private final int maxBytes;

    private byte[] buffer = new byte[FIRST_BUFFER_BYTES];
    private int start;
    private int end;
    /** The number of arguments still to be read for the current request; 0 between requests. */
    private int missing;
    /** The length of the argument that is being read; -1 until its length prefix has arrived. */
    private int length = -1;

    private List<byte[]> arguments = new ArrayList<>();
    private long argumentsBytes;
    private int requestBytes;
    private boolean isAuthenticated = true;

    /**
     * @param maxArguments maximum number of arguments of one request
     * @param maxBytes maximum size of one request
     */
    public RequestReader(int maxArguments, int maxBytes) {
        this.maxArguments = maxArguments;
        this.maxBytes = maxBytes;
    }

    /** Sets whether the client has authenticated. Until then, only small requests are read from it. */
    public void setAuthenticated(boolean authenticated) {
        isAuthenticated = authenticated;
    }

    /** Adds bytes that were received. */
    public void add(byte[] bytes) {
        if (end + bytes.length > buffer.length) {
            int kept = end - start;
            byte[] larger = kept + bytes.length > buffer.length
                    ? new byte[Math.max(kept + bytes.length, grownBytes())]
                    : buffer;
            System.arraycopy(buffer, start, larger, 0, kept);
            buffer = larger;
            start = 0;
            end = kept;
        }
        System.arraycopy(bytes, 0, buffer, end, bytes.length);
        end += bytes.length;
    }

    /** The next size of the buffer: twice the current size, but not much more than a large argument needs. */
    private int grownBytes() {
        return length > LARGEST_KEPT_BYTES
                ? Math.min(2 * buffer.length, length + 2 * LARGEST_KEPT_BYTES)
                : 2 * buffer.length;
    }

    /** The approximate heap size of the buffer and the incomplete request. */
    public long heldBytes() {
        return buffer.length + (missing > 0 ? argumentsBytes : 0);
    }

    /** Returns the size of the buffer in bytes. For tests. */
    int bufferBytes() {
        return buffer.length;
    }

    /**
     * The next request, with at least one argument.
     *
     * @return empty if more bytes are needed
     */
    public Optional<List<byte[]>> next() throws ProtocolException {
        while (true) {
            if (missing > 0) {
                return readArguments() ? Optional.of(take()) : Optional.empty();
            }
            if (start == end) {
                start = 0;
                end = 0;
                if (buffer.length > LARGEST_KEPT_BYTES) {
                    buffer = new byte[FIRST_BUFFER_BYTES];
                }
                return Optional.empty();
            }
            if (buffer[start] != '*') {
                Optional<List<byte[]>> line = readInline();
                if (line.isEmpty() || !line.get().isEmpty()) {
                    return line;
                }
            } else if (!readCount()) {
                return Optional.empty();
            }
        }
    }

    private List<byte[]> take() {
        var whole = arguments;
        arguments = new ArrayList<>();
        return whole;
    }

    private boolean readCount() throws ProtocolException {
        int lineEnd = lineEnd("too big mbulk count string");
        if (lineEnd < 0) {
            return false;
        }
        long count = number(start + 1, lineEnd, "invalid multibulk length");
        if (count > maxArguments) {
            throw new ProtocolException("invalid multibulk length");
        }
        if (!isAuthenticated && count > MAX_UNAUTHENTICATED_ARGUMENTS) {
            throw new ProtocolException("unauthenticated multibulk length");
        }
        start = lineEnd + 2;
        missing = (int) Math.max(0, count);
        requestBytes = 0;
        argumentsBytes = 0;
        return true;
    }

    private boolean readArguments() throws ProtocolException {
        while (missing > 0) {
            if (length < 0 && !readLength()) {
                return false;
            }
            if (end - start < length + 2) {
                return false;
            }
            arguments.add(Arrays.copyOfRange(buffer, start, start + length));
            argumentsBytes += length + 2 * ARGUMENT_OVERHEAD;
            start += length + 2;
            length = -1;
            missing--;
        }
        return true;
    }

    private boolean readLength() throws ProtocolException {
        if (start == end) {
            return false;
        }
        int lineEnd = lineEnd("too big bulk count string");
        if (lineEnd < 0) {
            return false;
        }
        if (buffer[start] != '$') {
            throw new ProtocolException("expected '$', got '" + shown(buffer[start]) + "'");
        }
        long declaredLength = number(start + 1, lineEnd, "invalid bulk length");
        if (declaredLength < 0 || declaredLength > maxBytes - requestBytes) {
            throw new ProtocolException("invalid bulk length");
        }
        if (!isAuthenticated && declaredLength > MAX_UNAUTHENTICATED_BYTES) {
            throw new ProtocolException("unauthenticated bulk length");
        }
        length = (int) declaredLength;
        requestBytes = Math.min(maxBytes, requestBytes + length + ARGUMENT_OVERHEAD);
        start = lineEnd + 2;
        return true;
    }

    private static char shown(byte found) {
        return found >= ' ' && found <= '~' ? (char) found : '?';
    }

    /** Position of the carriage return that ends the line at {@link #start}; -1 if not received yet. */
    private int lineEnd(String tooLong) throws ProtocolException {
        for (int i = start; i < end; i++) {
            if (buffer[i] == '\r') {
                return i + 1 < end ? i : -1;
            }
        }
        if (end - start > MAX_LINE_BYTES) {
            throw new ProtocolException(tooLong);
        }
        return -1;
    }

    private long number(int from, int to, String wrong) throws ProtocolException {
        boolean negative = from < to && buffer[from] == '-';
        int digits = negative ? from + 1 : from;
        if (digits >= to || to - digits > 18) {
            throw new ProtocolException(wrong);
        }
        long number = 0;
        for (int i = digits; i < to; i++) {
            if (buffer[i] < '0' || buffer[i] > '9') {
                throw new ProtocolException(wrong);
            }
            number = number * 10 + (buffer[i] - '0');
        }
        return negative ? -number : number;
    }

    /** @return empty if the line is incomplete; an empty list if it is blank */
    private Optional<List<byte[]>> readInline() throws ProtocolException {
        int newline = start;
        while (newline < end && buffer[newline] != '\n') {
            newline++;
        }
        if (newline == end) {
            if (end - start > MAX_LINE_BYTES) {
                throw new ProtocolException("too big inline request");
            }
            return Optional.empty();
        }
        int lineEnd = newline > start && buffer[newline - 1] == '\r' ? newline - 1 : newline;
        var words = InlineCommandParser.split(buffer, start, lineEnd);
        start = newline + 1;
        return Optional.of(words);
    }
}
