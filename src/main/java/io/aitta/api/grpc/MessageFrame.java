package io.aitta.api.grpc;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.api.ApiException;
import io.aitta.proto.v1.ErrorReason;
import java.nio.ByteBuffer;
import org.apache.pekko.util.ByteString;

/** gRPC's length-prefixed message: a one-byte compression flag, a four-byte length, then the payload. */
final class MessageFrame {
    static final int HEADER_BYTES = 5;

    private MessageFrame() {}

    /**
     * Reads the length of a message from the header of its frame.
     *
     * @param frame the start of the frame, at least {@link #HEADER_BYTES} bytes
     * @throws ApiException if the message is longer than {@code max} bytes, or compressed
     */
    static int messageBytes(ByteString frame, int max) {
        var header = frame.iterator();
        byte flags = header.getByte();
        if (flags != 0) {
            throw ApiException.of(
                    ErrorReason.COMPRESSION_UNSUPPORTED,
                    "the message's frame has flags " + flags + "; only uncompressed messages (0) are accepted");
        }
        long length = Integer.toUnsignedLong(header.getInt(java.nio.ByteOrder.BIG_ENDIAN));
        if (length > max) {
            throw ApiException.of(
                            ErrorReason.MESSAGE_TOO_LARGE,
                            "a message of " + length + " bytes is more than the " + max
                                    + " that aitta.limits.request-bytes allows")
                    .with("limit", Integer.toString(max));
        }
        return (int) length;
    }

    /**
     * Returns the bytes of a frame, including its header, after checking them.
     *
     * @throws ApiException if {@code frame} is not exactly one message
     */
    static byte[] checked(ByteString frame, int max) {
        int size = frame.size();
        if (size < HEADER_BYTES || messageBytes(frame, max) != size - HEADER_BYTES) {
            throw notOneMessage();
        }
        return frame.toArrayUnsafe();
    }

    /** Returns the frame of an uncompressed message, without copying the message. */
    static ByteString of(ByteString message) {
        var header = ByteBuffer.allocate(HEADER_BYTES).putInt(1, message.size());
        return ByteString.fromArrayUnsafe(header.array()).concat(message);
    }

    static ApiException notOneMessage() {
        return ApiException.of(ErrorReason.MALFORMED_REQUEST, "the request must be exactly one complete message");
    }

    static ApiException malformed(InvalidProtocolBufferException garbage) {
        return ApiException.of(
                ErrorReason.MALFORMED_REQUEST,
                "the message does not decode as this method's request: " + garbage.getMessage());
    }
}
