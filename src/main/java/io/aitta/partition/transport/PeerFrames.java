package io.aitta.partition.transport;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.SizeLimits;
import io.aitta.platform.health.Heartbeat;
import io.aitta.proto.record.v1.DataMessage;
import java.io.IOException;
import java.io.OutputStream;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * The framing on the replication port. The node that connects sends {@link #MAGIC} and a greeting, gets {@link #MAGIC}
 * back if it is accepted, and from then on only sends; on a {@link DataConnection} both send. A frame is a type byte, a
 * 32-bit length, and a message of {@code record.proto} or {@code data.proto}.
 *
 * <p>Greetings and heartbeats are padded. Suppose that a network drops only large packets, because of a wrong MTU.
 * Small heartbeats would get through, and the node would look healthy while all writes are lost. With padding, the
 * connection breaks, and cannot be reopened.
 *
 * <p>A node with many peers pads only a random sample of its heartbeats and keep-alives. That is enough: TCP delivers
 * nothing behind a lost packet, so a connection breaks at its first large frame, whether that is padding or a write.
 */
final class PeerFrames {
    /**
     * The first four bytes in each direction. The same in all releases: the greeting carries the supported versions.
     */
    static final ByteString MAGIC = ByteString.fromHex("41495403");

    static final int HEADER_BYTES = 5;

    /** The bytes of padding after a greeting, which make it larger than a jumbo frame. */
    static final int GREETING_PADDING = 10_000;

    /** The size in bytes to which a heartbeat is padded, so that it is larger than an Ethernet frame. */
    static final int HEARTBEAT_PADDING = 1_600;

    /** A node sends the padding for at most this many peers, 270 kB/s. For 1,000 peers, it would be 8.5 MB/s. */
    static final int MAX_PADDED_PEERS = 32;

    private static final ByteString ZEROS = ByteString.copyFrom(new byte[GREETING_PADDING]);
    private static final int ENCODER_BYTES = 512;

    /** A type's ordinal is its code on the wire, so add new types at the end. */
    enum Type {
        PADDING(GREETING_PADDING),
        GREETING(1 << 10),
        HEARTBEAT(64 << 10),
        BATCH(SizeLimits.FRAME),
        /**
         * Sent only on a {@link DataConnection}, where {@link ChannelMemory#maxMessageBytes} limits the size instead.
         */
        DATA(0);

        final int maxBytes;

        Type(int maxBytes) {
            this.maxBytes = maxBytes;
        }
    }

    private static final Type[] TYPES = Type.values();

    private PeerFrames() {}

    static ByteString frame(Type type, byte[] body) {
        return frame(type, UnsafeByteOperations.unsafeWrap(body));
    }

    private static ByteString frame(Type type, ByteString body) {
        var header =
                ByteBuffer.allocate(HEADER_BYTES).put((byte) type.ordinal()).putInt(body.size());
        return UnsafeByteOperations.unsafeWrap(header.array()).concat(body);
    }

    static ByteString padding(int bytes) {
        return frame(Type.PADDING, ZEROS.substring(0, bytes));
    }

    /**
     * @param previous see {@link PeerCodec#encode(Heartbeat, Heartbeat)}
     * @param peers the number of nodes to which this node is connecting
     */
    static ByteString heartbeat(Heartbeat heartbeat, @Nullable Heartbeat previous, int peers) {
        byte[] body = PeerCodec.encode(heartbeat, previous);
        return frame(Type.HEARTBEAT, body).concat(padding(Math.max(0, paddedBytes(peers) - body.length)));
    }

    /** What a {@link DataConnection} sends to show that it works. */
    static ByteString keepAlive(int peers) {
        return padding(paddedBytes(peers));
    }

    private static int paddedBytes(int peers) {
        return peers <= MAX_PADDED_PEERS || ThreadLocalRandom.current().nextInt(peers) < MAX_PADDED_PEERS
                ? HEARTBEAT_PADDING
                : 0;
    }

    /**
     * Frames a message. The frame of a large message refers to the message's large values instead of copying them,
     * because the heap may have no space for a copy.
     */
    static ByteString data(DataMessage message) throws IOException {
        if (message.getSerializedSize() <= DataConnections.MAX_SMALL_BYTES) {
            return frame(Type.DATA, message.toByteString());
        }
        var pieces = new ArrayList<ByteString>();
        var collector = new OutputStream() {
            @Override
            public void write(int oneByte) {
                write(new byte[] {(byte) oneByte}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int offset, int length) {
                // The encoder reuses its own buffer, so those bytes must be copied. An array that is larger than that
                // buffer belongs to a value, which is immutable.
                pieces.add(
                        bytes.length > ENCODER_BYTES
                                ? UnsafeByteOperations.unsafeWrap(bytes, offset, length)
                                : ByteString.copyFrom(bytes, offset, length));
            }
        };
        var encoder = CodedOutputStream.newInstance(collector, ENCODER_BYTES);
        message.writeTo(encoder);
        encoder.flush();
        return frame(Type.DATA, ByteString.copyFrom(pieces));
    }

    static Type typeOf(byte code) throws ProtocolException {
        if (code < 0 || code >= TYPES.length) {
            throw new ProtocolException("it has sent a frame of the unknown type " + Byte.toUnsignedInt(code));
        }
        return TYPES[code];
    }

    static void checkType(Type type, Type expected) throws ProtocolException {
        if (type != expected) {
            throw new ProtocolException("it has sent a frame of type " + type + " instead of " + expected);
        }
    }

    static void checkLength(Type type, int length, long maxBytes) throws ProtocolException {
        if (length < 0 || length > maxBytes) {
            throw new ProtocolException("it announces a " + type + " frame of " + Integer.toUnsignedString(length)
                    + " bytes; the limit is " + maxBytes);
        }
    }
}
