package io.aitta.api.grpc;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.apache.pekko.util.ByteString;

/** The parts of the HTTP/2 wire format (RFC 9113, sections 4, 6 and 7) that are needed outside Pekko HTTP. */
final class Http2Frames {
    static final ByteString CLIENT_PREFACE = ByteString.fromString("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    static final int HEADER_BYTES = 9;
    static final int SETTING_BYTES = 6;

    // Frame types.
    static final int DATA = 0;
    static final int HEADERS = 1;
    static final int RST_STREAM = 3;
    static final int SETTINGS = 4;
    static final int PING = 6;
    static final int GOAWAY = 7;
    static final int WINDOW_UPDATE = 8;
    static final int CONTINUATION = 9;

    // Flags.
    static final int END_STREAM = 0x1;
    static final int ACK = 0x1;
    static final int END_HEADERS = 0x4;
    static final int PADDED = 0x8;
    static final int PRIORITY = 0x20;

    // Settings.
    static final int HEADER_TABLE_SIZE = 1;
    static final int MAX_FRAME_SIZE = 5;
    static final int MAX_HEADER_LIST_SIZE = 6;

    // Error codes.
    static final int NO_ERROR = 0;
    static final int PROTOCOL_ERROR = 1;
    static final int FLOW_CONTROL_ERROR = 3;
    static final int FRAME_SIZE_ERROR = 6;
    static final int COMPRESSION_ERROR = 9;
    static final int ENHANCE_YOUR_CALM = 11;

    private Http2Frames() {}

    /** Reads a big-endian number of 1 to 4 bytes. */
    static int readInt(ByteString bytes, int offset, int length) {
        int value = 0;
        for (int i = 0; i < length; i++) {
            value = (value << 8) | (bytes.apply(offset + i) & 0xff);
        }
        return value;
    }

    /** A SETTINGS frame with one setting. */
    static ByteString settings(int id, int value) {
        return frame(
                SETTINGS,
                ByteBuffer.allocate(SETTING_BYTES).putShort((short) id).putInt(value));
    }

    static ByteString emptySettings() {
        return frame(SETTINGS, ByteBuffer.allocate(0));
    }

    /**
     * A GOAWAY frame that fails a gRPC client's calls with this reason. It marks all streams as possibly processed,
     * because the client would otherwise reconnect and resend its requests in a tight loop.
     */
    static ByteString goAway(int errorCode, String reason) {
        byte[] text = reason.getBytes(StandardCharsets.UTF_8);
        var payload = ByteBuffer.allocate(2 * Integer.BYTES + text.length);
        return frame(GOAWAY, payload.putInt(Integer.MAX_VALUE).putInt(errorCode).put(text));
    }

    /** @param text exactly eight ASCII characters, which the acknowledgement repeats */
    static ByteString ping(int flags, String text) {
        return frame(PING, flags, ByteBuffer.wrap(text.getBytes(StandardCharsets.US_ASCII)));
    }

    /** Whether a sequence of complete frames contains one that equals {@code frame}. */
    static boolean contains(ByteString frames, ByteString frame) {
        for (int offset = 0; offset < frames.size(); offset += HEADER_BYTES + readInt(frames, offset, 3)) {
            if (frames.drop(offset).take(frame.size()).equals(frame)) {
                return true;
            }
        }
        return false;
    }

    /** Whether one complete frame is a GOAWAY that reports a connection error. */
    static boolean isConnectionError(ByteString frame) {
        return frame.apply(3) == GOAWAY && errorCode(frame) != NO_ERROR;
    }

    /** Whether one complete frame resets a stream for exceeding its flow-control window. */
    static boolean isFlowControlReset(ByteString frame) {
        return frame.apply(3) == RST_STREAM && readInt(frame, HEADER_BYTES, Integer.BYTES) == FLOW_CONTROL_ERROR;
    }

    static int errorCode(ByteString goAway) {
        return readInt(goAway, HEADER_BYTES + Integer.BYTES, Integer.BYTES);
    }

    static String reason(ByteString goAway) {
        return goAway.drop(HEADER_BYTES + 2 * Integer.BYTES).utf8String();
    }

    /** A frame without flags on stream 0. */
    private static ByteString frame(int type, ByteBuffer payload) {
        return frame(type, 0, payload);
    }

    /** A frame on stream 0. */
    @SuppressWarnings("ByteBufferBackingArray") // Each payload is allocated, or wraps a whole array.
    private static ByteString frame(int type, int flags, ByteBuffer payload) {
        var frame = ByteBuffer.allocate(HEADER_BYTES + payload.capacity());
        frame.putInt((payload.capacity() << 8) | type);
        frame.put((byte) flags).putInt(0).put(payload.array());
        return ByteString.fromArrayUnsafe(frame.array());
    }
}
