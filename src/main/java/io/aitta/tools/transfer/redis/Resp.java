package io.aitta.tools.transfer.redis;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.RedisReply.Kind;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;

/**
 * The client's side of RESP2, for callers that need what Jedis hides: where in the stream a message ends, and whether it is a
 * status or a string.
 */
public final class Resp {
    private static final byte[] CRLF = {'\r', '\n'};

    private Resp() {}

    public static void write(OutputStream out, List<ByteString> command) throws IOException {
        var message = new ByteArrayOutputStream();
        message.write(("*" + command.size() + "\r\n").getBytes(StandardCharsets.US_ASCII));
        for (ByteString argument : command) {
            message.write(("$" + argument.size() + "\r\n").getBytes(StandardCharsets.US_ASCII));
            argument.writeTo(message);
            message.write(CRLF);
        }
        message.writeTo(out);
        out.flush();
    }

    /** Reads one message, and no byte beyond it. */
    public static RedisReply read(InputStream in) throws IOException {
        String line = line(in);
        var reply = RedisReply.newBuilder();
        switch (line.charAt(0)) {
            case '+' -> reply.setKind(Kind.STATUS).setText(text(line));
            case '-' -> reply.setKind(Kind.ERROR).setText(text(line));
            case ':' -> reply.setKind(Kind.INTEGER).setInteger(number(line));
            case '$' -> {
                long size = number(line);
                reply.setKind(size < 0 ? Kind.NIL : Kind.BULK).setText(size < 0 ? ByteString.EMPTY : bulk(in, size));
            }
            case '*' -> {
                long count = number(line);
                reply.setKind(count < 0 ? Kind.NIL_ARRAY : Kind.ARRAY);
                while (reply.getElementsCount() < count) {
                    reply.addElements(read(in));
                }
            }
            default -> throw notResp();
        }
        return reply.build();
    }

    /**
     * Reads the next line that is not empty. Redis sends empty lines as keep-alives while a replica waits for its
     * snapshot.
     */
    static String line(InputStream in) throws IOException {
        var line = new StringBuilder();
        for (int next = in.read(); next != '\n' || line.isEmpty(); next = in.read()) {
            if (next < 0) {
                throw closed();
            } else if (next != '\r' && next != '\n') {
                line.append((char) next);
            }
        }
        return line.toString();
    }

    private static ByteString text(String line) {
        return ByteString.copyFrom(line.substring(1), StandardCharsets.ISO_8859_1);
    }

    private static long number(String line) throws IOException {
        try {
            return Long.parseLong(line, 1, line.length(), 10);
        } catch (NumberFormatException e) {
            throw notResp();
        }
    }

    private static ByteString bulk(InputStream in, long size) throws IOException {
        byte[] bytes = in.readNBytes(Math.toIntExact(size));
        int carriageReturn = in.read();
        int lineFeed = in.read();
        if (carriageReturn < 0 || lineFeed < 0) {
            throw closed();
        }
        return UnsafeByteOperations.unsafeWrap(bytes);
    }

    private static EOFException closed() {
        return new EOFException("the server has closed the connection");
    }

    private static IOException notResp() {
        return new IOException("the server's reply is not RESP2");
    }
}
