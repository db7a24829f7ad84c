package io.aitta.redis.port.resp;

import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.proto.v1.RedisReply;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.function.Consumer;

/**
 * Encodes replies in RESP2 or RESP3. In RESP2, types that exist only in RESP3 are mapped to their closest equivalents.
 */
public final class ReplyWriter {
    private static final byte[] NULL = ascii("_\r\n");
    private static final byte[] NULL_BULK = ascii("$-1\r\n");
    private static final byte[] NULL_ARRAY = ascii("*-1\r\n");

    private static final int FIRST_BUFFER_BYTES = 256;
    /** A larger buffer is released when it is empty, because most connections are idle most of the time. */
    private static final int LARGEST_KEPT_BYTES = 16 << 10;

    /**
     * A larger string is queued in {@link #pieces} without being copied. Once the buffer holds this much, its content
     * is moved there too, instead of growing the buffer further.
     */
    private static final int PIECE_BYTES = 128 << 10;

    private final Reservation memory;
    private final Consumer<String> errors;

    /** Encoded output that precedes the content of {@link #buffer}, oldest first. */
    private final ArrayDeque<ByteString> pieces = new ArrayDeque<>(1);

    private int piecesBytes;
    /** The number of bytes of the first piece that {@link #take} has already returned. */
    private int takenOfFirst;

    private byte[] buffer = new byte[FIRST_BUFFER_BYTES];
    /** The start of the unconsumed bytes, which extend to {@link #end}. */
    private int start;

    private int end;
    private int protocol = 2;

    /**
     * @param memory accounts for the buffer. Once its account is closed, writing may throw an {@code ApiException}
     * @param errors gets the text of each error that is written
     */
    public ReplyWriter(Reservation memory, Consumer<String> errors) {
        this.errors = errors;
        this.memory = memory;
    }

    /** @param version the protocol version of the next replies: 2 or 3 */
    public void setProtocol(int version) {
        protocol = version;
    }

    /** Whether the protocol has push messages (RESP3), which a client can tell from replies. */
    public boolean hasPushes() {
        return protocol >= 3;
    }

    public int size() {
        return piecesBytes - takenOfFirst + end - start;
    }

    /** Removes and returns the first bytes that were written, at most {@code maxBytes}. */
    public byte[] take(int maxBytes) {
        var first = pieces.peek();
        if (first != null) {
            int from = takenOfFirst;
            takenOfFirst += Math.min(first.size() - from, maxBytes);
            byte[] taken = first.substring(from, takenOfFirst).toByteArray();
            if (takenOfFirst == first.size()) {
                takenOfFirst = 0;
                piecesBytes -= pieces.remove().size();
                memory.resize(piecesBytes + buffer.length);
            }
            return taken;
        }
        byte[] taken = Arrays.copyOfRange(buffer, start, start + Math.min(size(), maxBytes));
        start += taken.length;
        if (start == end) {
            start = 0;
            end = 0;
            if (buffer.length > LARGEST_KEPT_BYTES) {
                buffer = new byte[FIRST_BUFFER_BYTES];
                memory.resize(0);
            }
        }
        return taken;
    }

    public void value(RedisReply value) {
        switch (value.getKind()) {
            case NIL -> nil();
            case NIL_ARRAY -> nilArray();
            case STATUS -> status(value.getText().toStringUtf8());
            case ERROR -> error(value.getText().toStringUtf8());
            case INTEGER -> integer(value.getInteger());
            case BULK -> bulk(value.getText());
            case ARRAY, MAP, SET, PAIRS, NESTED_MAP -> {
                aggregate(value.getKind(), value.getElementsCount());
                elements(value);
            }
            case DOUBLE -> number(',', value.getText());
            case BIG_NUMBER -> number('(', value.getText());
            case BOOLEAN -> bool(value.getInteger() != 0);
            case VERBATIM ->
                text(protocol < 3 ? '$' : '=', value.getText().substring(protocol < 3 ? "txt:".length() : 0));
            case UNRECOGNIZED -> error("ERR the reply is from a node of a newer release");
        }
    }

    /** Starts a reply that has elements. Write those next. */
    public void aggregate(RedisReply.Kind kind, int elements) {
        switch (kind) {
            case MAP -> map(elements / 2);
            case SET -> count(protocol < 3 ? '*' : '~', elements);
            case PAIRS -> array(protocol < 3 ? elements : elements / 2);
            case NESTED_MAP -> count(protocol < 3 ? '*' : '%', elements / 2);
            default -> array(elements);
        }
    }

    /** Writes the elements of an aggregate, or of one part of it. */
    public void elements(RedisReply value) {
        boolean nestsPairs = value.getKind() == (protocol < 3 ? RedisReply.Kind.NESTED_MAP : RedisReply.Kind.PAIRS);
        for (int i = 0; i < value.getElementsCount(); i++) {
            if (nestsPairs && i % 2 == 0) {
                array(2);
            }
            value(value.getElements(i));
        }
    }

    private void number(char kind, ByteString digits) {
        if (protocol < 3) {
            bulk(digits);
        } else {
            line(kind, digits.toStringUtf8());
        }
    }

    private void bool(boolean isTrue) {
        if (protocol < 3) {
            integer(isTrue ? 1 : 0);
        } else {
            line('#', isTrue ? "t" : "f");
        }
    }

    /** A status, such as OK. */
    public void status(String text) {
        line('+', text);
    }

    /** @param text starts with the error's code, such as ERR; line breaks are replaced by spaces */
    public void error(String text) {
        errors.accept(text);
        line('-', text.replace('\r', ' ').replace('\n', ' '));
    }

    public void integer(long number) {
        count(':', number);
    }

    public void bulk(ByteString bytes) {
        text('$', bytes);
    }

    private void text(char kind, ByteString bytes) {
        count(kind, bytes.size());
        if (bytes.size() > PIECE_BYTES) {
            sealBuffer();
            addPiece(bytes);
            capacity(2);
        } else {
            capacity(bytes.size() + 2);
            bytes.copyTo(buffer, end);
            end += bytes.size();
        }
        lineEnd();
    }

    private void sealBuffer() {
        addPiece(ByteString.copyFrom(buffer, start, end - start));
        start = 0;
        end = 0;
    }

    private void addPiece(ByteString piece) {
        pieces.add(piece);
        piecesBytes += piece.size();
        memory.resize(piecesBytes + buffer.length);
        memory.requireOpen();
    }

    public void bulk(String text) {
        bulk(ByteString.copyFromUtf8(text));
    }

    /** Writes human-readable text: a verbatim string in RESP3, and a bulk string in RESP2. */
    public void verbatim(String text) {
        if (protocol < 3) {
            bulk(text);
        } else {
            text('=', ByteString.copyFromUtf8("txt:" + text));
        }
    }

    /** Writes a null value. */
    public void nil() {
        raw(protocol < 3 ? NULL_BULK : NULL);
    }

    /** Writes a null array. */
    public void nilArray() {
        raw(protocol < 3 ? NULL_ARRAY : NULL);
    }

    /** Starts an array. Write its elements next. */
    public void array(int elements) {
        count('*', elements);
    }

    /** Starts an out-of-band message. Write its elements next. */
    public void push(int elements) {
        count(protocol < 3 ? '*' : '>', elements);
    }

    /** Starts a map. Write its keys and values next. */
    public void map(int pairs) {
        if (protocol < 3) {
            count('*', 2L * pairs);
        } else {
            count('%', pairs);
        }
    }

    private void line(char kind, String text) {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        capacity(bytes.length + 3);
        buffer[end++] = (byte) kind;
        System.arraycopy(bytes, 0, buffer, end, bytes.length);
        end += bytes.length;
        lineEnd();
    }

    private void count(char kind, long number) {
        capacity(24);
        buffer[end++] = (byte) kind;
        if (number >= 0 && number < 10) {
            buffer[end++] = (byte) ('0' + number);
        } else {
            String digits = Long.toString(number);
            for (int i = 0; i < digits.length(); i++) {
                buffer[end++] = (byte) digits.charAt(i);
            }
        }
        lineEnd();
    }

    private void raw(byte[] bytes) {
        capacity(bytes.length);
        System.arraycopy(bytes, 0, buffer, end, bytes.length);
        end += bytes.length;
    }

    private void lineEnd() {
        buffer[end++] = '\r';
        buffer[end++] = '\n';
    }

    private void capacity(int more) {
        if (end + more > buffer.length && end - start >= PIECE_BYTES) {
            sealBuffer();
        }
        if (end + more > buffer.length) {
            int kept = end - start;
            int capacity = Math.max(FIRST_BUFFER_BYTES, kept + Math.max(more, kept));
            memory.resize(piecesBytes + capacity);
            memory.requireOpen();
            byte[] larger = new byte[capacity];
            System.arraycopy(buffer, start, larger, 0, kept);
            buffer = larger;
            start = 0;
            end = kept;
        }
    }

    private static byte[] ascii(String text) {
        return text.getBytes(StandardCharsets.US_ASCII);
    }
}
