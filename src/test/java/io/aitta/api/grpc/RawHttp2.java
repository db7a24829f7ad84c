package io.aitta.api.grpc;

import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Collections;

/** An HTTP/2 client that sends any bytes, and functions that encode frames and header fields. */
public final class RawHttp2 implements AutoCloseable {
    public static final byte[] PREFACE = ascii("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");

    public static final int DATA = 0;
    public static final int HEADERS = 1;
    public static final int RST_STREAM = 3;
    public static final int SETTINGS = 4;
    public static final int PING = 6;
    public static final int GOAWAY = 7;
    public static final int WINDOW_UPDATE = 8;
    public static final int CONTINUATION = 9;

    public static final int END_STREAM = 1;
    public static final int ACK = 1;
    public static final int END_HEADERS = 4;

    /** The header block of a health check. It leaves the dynamic table as it is. */
    public static final byte[] HEALTH_CHECK = join(
            field(":method", "POST"),
            field(":scheme", "http"),
            field(":path", "/grpc.health.v1.Health/Check"),
            field("content-type", "application/grpc"));

    /** A one-byte reference to the newest entry of the dynamic table. */
    public static final byte[] NEWEST_ENTRY = {(byte) (0x80 | 62)};

    private final Socket socket;
    private final DataInputStream in;

    public record Frame(int type, int stream, byte[] payload) {
        /** The error code of a GOAWAY frame. */
        int errorCode() {
            return ByteBuffer.wrap(payload).getInt(4);
        }

        String text() {
            return new String(payload, StandardCharsets.ISO_8859_1);
        }
    }

    public RawHttp2(Socket socket) throws IOException {
        this.socket = socket;
        socket.setSoTimeout(20_000);
        in = new DataInputStream(socket.getInputStream());
    }

    /** Sends the connection preface and empty settings, followed by {@code frames}. */
    public void start(byte[]... frames) throws IOException {
        send(PREFACE, frame(SETTINGS, 0, 0), join(frames));
    }

    public void send(byte[]... parts) throws IOException {
        socket.getOutputStream().write(join(parts));
    }

    /** Skips frames until one of this type arrives. */
    public Frame next(int type) throws IOException {
        while (true) {
            int lengthAndType = in.readInt();
            in.readByte();
            var frame = new Frame(lengthAndType & 0xff, in.readInt(), in.readNBytes(lengthAndType >>> 8));
            if (frame.type() == type) {
                return frame;
            }
        }
    }

    /** Returns all that arrives until the server closes or resets the connection. Times out if it does neither. */
    String readUntilClosed() throws IOException {
        var received = new ByteArrayOutputStream();
        try {
            in.transferTo(received);
        } catch (SocketException failure) {
            if (!failure.getMessage().contains("reset")) {
                throw failure;
            }
        }
        return received.toString(StandardCharsets.ISO_8859_1);
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }

    public static byte[] frame(int type, int flags, int stream, byte[]... payload) {
        byte[] bytes = join(payload);
        return join(frameHeader(bytes.length, type, flags, stream), bytes);
    }

    public static byte[] frameHeader(int length, int type, int flags, int stream) {
        return ByteBuffer.allocate(9)
                .putInt((length << 8) | type)
                .put((byte) flags)
                .putInt(stream)
                .array();
    }

    /** The DATA frame that completes a request with an empty gRPC message. */
    public static byte[] emptyMessage(int stream) {
        return frame(DATA, END_STREAM, stream, new byte[5]);
    }

    public static byte[] setting(int id, int value) {
        return ByteBuffer.allocate(6).putShort((short) id).putInt(value).array();
    }

    public static byte[] field(String name, String value) {
        return join(new byte[] {0}, literal(name), literal(value));
    }

    /** A field that is also added to the dynamic table. */
    public static byte[] indexedField(String name, String value) {
        return join(new byte[] {0x40}, literal(name), literal(value));
    }

    /** A string without Huffman coding (RFC 7541, sections 5.1 and 5.2). */
    private static byte[] literal(String text) {
        var out = new ByteArrayOutputStream();
        out.write(Math.min(text.length(), 127));
        if (text.length() >= 127) {
            int rest = text.length() - 127;
            for (; rest >= 128; rest >>= 7) {
                out.write(rest | 0x80);
            }
            out.write(rest);
        }
        out.writeBytes(ascii(text));
        return out.toByteArray();
    }

    public static byte[] repeat(int times, byte[] bytes) {
        return join(Collections.nCopies(times, bytes).toArray(byte[][]::new));
    }

    public static byte[] join(byte[]... parts) {
        var out = new ByteArrayOutputStream();
        for (byte[] part : parts) {
            out.writeBytes(part);
        }
        return out.toByteArray();
    }

    public static byte[] ascii(String text) {
        return text.getBytes(StandardCharsets.US_ASCII);
    }
}
