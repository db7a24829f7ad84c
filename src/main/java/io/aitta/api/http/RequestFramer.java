package io.aitta.api.http;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.regex.Pattern;
import org.apache.pekko.http.javadsl.model.StatusCode;
import org.apache.pekko.http.javadsl.model.StatusCodes;
import org.apache.pekko.util.ByteString;

/**
 * Cuts the bytes of one HTTP/1.1 client into parts that Pekko's parser can take without accumulating anything: the
 * complete head of one request (its request line and headers), or a piece of a body.
 *
 * <p>The parser's own limits have gaps. It does not count repeated Connection headers, buffers a chunk size of any
 * length, holds a chunk until it is complete, and parses all pipelined requests of a network read at once. Parsed text
 * can take 50 times its size.
 *
 * <p>This class and Pekko's parser must agree on where a body ends, so anything that they could read differently is
 * rejected (RFC 9112, sections 5.2 and 6.3). Chunks are encoded anew, without extensions and trailers. Not thread-safe.
 */
final class RequestFramer {
    /** The maximum size of a request's head, of the size line of a chunk, and of the trailers. */
    static final int MAX_HEAD_BYTES = 32 << 10;

    private static final int MAX_PIECE_BYTES = 64 << 10;
    private static final int BUFFER_OVERHEAD_BYTES = 96;
    /** Pekko makes objects of about this size for each path segment, list item and parameter. */
    private static final int ELEMENT_HEAP_BYTES = 100;

    private static final Pattern REQUEST_LINE = Pattern.compile("[^ ]+ [^ ]+ HTTP/1\\.[01]");
    private static final Pattern LENGTH = Pattern.compile("[0-9]{1,18}");
    private static final Pattern CHUNK_SIZE = Pattern.compile("([0-9a-fA-F]{1,15})[ \t]*(;.*)?", Pattern.DOTALL);
    private static final ByteString CRLF = ByteString.fromString("\r\n");
    private static final ByteString LAST_CHUNK = ByteString.fromString("0\r\n\r\n");

    /** The client has sent something after which the connection cannot be used. */
    static final class Violation extends Exception {
        private static final long serialVersionUID = 1;

        final transient StatusCode status;

        Violation(StatusCode status, String message) {
            super(message, null, false, false);
            this.status = status;
        }
    }

    private enum Expecting {
        REQUEST_LINE,
        HEADER,
        BODY,
        CHUNK_SIZE,
        CHUNK_DATA,
        CHUNK_END,
        TRAILER
    }

    private final ArrayDeque<ByteBuffer> input = new ArrayDeque<>();
    private long inputBytes;

    private Expecting expecting = Expecting.REQUEST_LINE;
    /** The text read so far of the current head, chunk size line or trailers. Each byte is stored as one character. */
    private StringBuilder text = new StringBuilder();

    private int lineStart;
    /** The number of bytes left in the current body or chunk; -1 if the head has announced no length. */
    private long remaining = -1;

    private boolean isChunked;
    private int maxParsedBytes;

    void add(ByteString bytes) {
        if (bytes.nonEmpty()) {
            input.add(ByteBuffer.wrap(bytes.toArrayUnsafe()));
            inputBytes += bytes.size() + BUFFER_OVERHEAD_BYTES;
        }
    }

    /** Drops the input that {@link #next} has not processed yet. */
    void discardInput() {
        input.clear();
        inputBytes = 0;
    }

    /** Whether there is input that {@link #next} has not processed yet. */
    boolean hasInput() {
        return !input.isEmpty();
    }

    /** Whether the head of the current request has been returned, but its body is not complete yet. */
    boolean isInBody() {
        return expecting != Expecting.REQUEST_LINE && expecting != Expecting.HEADER;
    }

    /**
     * The approximate heap size of the connection's input: the bytes buffered here, plus Pekko's parsed form of two
     * heads (the request that is being served, and the next one).
     */
    long heldBytes() {
        return inputBytes + text.capacity() + 2L * maxParsedBytes;
    }

    /**
     * Returns the next part for Pekko's parser; empty if more input is needed.
     *
     * @throws Violation if the input is malformed or too large. The framer must not be used after that
     */
    ByteString next() throws Violation {
        ByteString part = ByteString.emptyByteString();
        while (part.isEmpty() && hasInput()) {
            ByteBuffer bytes = input.element();
            if (expecting == Expecting.BODY || expecting == Expecting.CHUNK_DATA) {
                part = piece(bytes);
            } else if (readLine(bytes)) {
                part = onLine(takeLine());
            }
            if (!bytes.hasRemaining()) {
                inputBytes -= input.remove().capacity() + BUFFER_OVERHEAD_BYTES;
            }
        }
        return part;
    }

    /**
     * Reads the next piece of a body. The bytes are copied, because a slice would keep the whole network buffer in
     * memory.
     */
    private ByteString piece(ByteBuffer bytes) {
        byte[] piece = new byte[(int) Math.min(remaining, Math.min(bytes.remaining(), MAX_PIECE_BYTES))];
        bytes.get(piece);
        remaining -= piece.length;
        if (remaining == 0) {
            expect(isChunked ? Expecting.CHUNK_END : Expecting.REQUEST_LINE);
        }
        ByteString data = ByteString.fromArrayUnsafe(piece);
        return isChunked
                ? ByteString.fromString(Integer.toHexString(piece.length) + "\r\n")
                        .concat(data)
                        .concat(CRLF)
                        .compact()
                : data;
    }

    /** Appends input to {@link #text} up to the next line feed. Returns whether the line is complete. */
    private boolean readLine(ByteBuffer bytes) throws Violation {
        while (bytes.hasRemaining()) {
            char next = (char) (bytes.get() & 0xff);
            if (text.length() == MAX_HEAD_BYTES) {
                throw new Violation(
                        expecting == Expecting.REQUEST_LINE
                                ? StatusCodes.URI_TOO_LONG
                                : StatusCodes.REQUEST_HEADER_FIELDS_TOO_LARGE,
                        "the request line and the headers have more than " + MAX_HEAD_BYTES + " bytes");
            }
            if (next < ' ' && next != '\r' && next != '\n' && next != '\t') {
                throw malformed("this is not HTTP; if the client uses TLS, this port does not");
            }
            text.append(next);
            if (next == '\n') {
                return true;
            }
        }
        return false;
    }

    /** Returns the line that was just completed, without its line terminator. */
    private String takeLine() throws Violation {
        String line = text.substring(lineStart, text.length() - 1);
        lineStart = text.length();
        int carriageReturn = line.indexOf('\r');
        if (carriageReturn >= 0 && carriageReturn < line.length() - 1) {
            throw malformed("a line contains a carriage return");
        }
        return carriageReturn < 0 ? line : line.substring(0, carriageReturn);
    }

    private ByteString onLine(String line) throws Violation {
        if (expecting == Expecting.HEADER && line.isEmpty()) {
            return head();
        }
        if (expecting == Expecting.TRAILER && line.isEmpty()) {
            expect(Expecting.REQUEST_LINE);
            return LAST_CHUNK;
        }
        switch (expecting) {
            case REQUEST_LINE -> onRequestLine(line);
            case HEADER -> onHeader(line);
            case CHUNK_SIZE -> onChunkSize(line);
            case CHUNK_END -> {
                if (!line.isEmpty()) {
                    throw malformed("a chunk is longer than its size");
                }
                expect(Expecting.CHUNK_SIZE);
            }
            case TRAILER, BODY, CHUNK_DATA -> {}
        }
        return ByteString.emptyByteString();
    }

    private void onRequestLine(String line) throws Violation {
        if (!REQUEST_LINE.matcher(line).matches()) {
            throw malformed("this port speaks HTTP/1.1; a request begins with a line such as: GET /ready HTTP/1.1");
        }
        expecting = Expecting.HEADER;
        remaining = -1;
        isChunked = false;
    }

    private void onHeader(String line) throws Violation {
        int colon = line.indexOf(':');
        String name = line.substring(0, Math.max(0, colon));
        if (name.isEmpty() || name.contains(" ") || name.contains("\t")) {
            throw malformed("a header must be one line of the form Name: value");
        }
        String value = line.substring(colon + 1).trim();
        boolean isLength = name.equalsIgnoreCase("content-length");
        if (!isLength && !name.equalsIgnoreCase("transfer-encoding")) {
            return;
        }
        boolean isValid = isLength ? LENGTH.matcher(value).matches() : value.equalsIgnoreCase("chunked");
        if (!isValid || isChunked || remaining >= 0) {
            throw malformed("a body needs either one Content-Length, or Transfer-Encoding: chunked");
        }
        isChunked = !isLength;
        remaining = isLength ? Long.parseLong(value) : -1;
    }

    private ByteString head() {
        String head = text.toString();
        int separators =
                (int) head.chars().filter(c -> "/,;& \t\n".indexOf(c) >= 0).count();
        maxParsedBytes = Math.max(maxParsedBytes, 2 * head.length() + separators * ELEMENT_HEAP_BYTES);
        expect(isChunked ? Expecting.CHUNK_SIZE : remaining > 0 ? Expecting.BODY : Expecting.REQUEST_LINE);
        return ByteString.fromArrayUnsafe(head.getBytes(ISO_8859_1));
    }

    private void onChunkSize(String line) throws Violation {
        var size = CHUNK_SIZE.matcher(line);
        if (!size.matches()) {
            throw malformed("a chunk must begin with its size");
        }
        remaining = Long.parseLong(size.group(1), 16);
        expect(remaining == 0 ? Expecting.TRAILER : Expecting.CHUNK_DATA);
    }

    /** Switches to the next parser state, and clears the text. */
    private void expect(Expecting next) {
        expecting = next;
        text = new StringBuilder();
        lineStart = 0;
    }

    private static Violation malformed(String message) {
        return new Violation(StatusCodes.BAD_REQUEST, message);
    }
}
