package io.aitta.partition.transport;

import io.aitta.common.SizeLimits;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.ProtocolException;

/**
 * The framing on the replication port. The node that connects sends {@link #MAGIC} and a greeting, gets {@link #MAGIC}
 * back if it is accepted, and from then on only sends; on a {@link DataConnection} both send. A frame is a type byte, a
 * 32-bit length, and a message of {@code record.proto} or {@code data.proto}.
 *
 * <p>Greetings and heartbeats are padded. So a network that loses large packets breaks the connection and keeps it from
 * being reopened, instead of passing the heartbeats and losing the writes.
 */
final class PeerFrames {
    /**
     * The first four bytes in each direction. The same in all releases: the greeting carries the supported versions.
     */
    static final int MAGIC = 0x41495403;

    /** The bytes of padding after a greeting, which make it larger than a jumbo frame. */
    static final int GREETING_PADDING = 10_000;

    /** The size in bytes to which a heartbeat is padded, so that it is larger than an Ethernet frame. */
    static final int HEARTBEAT_PADDING = 1_600;

    private static final byte[] ZEROS = new byte[GREETING_PADDING];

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

        private final int maxBytes;

        Type(int maxBytes) {
            this.maxBytes = maxBytes;
        }
    }

    private static final Type[] TYPES = Type.values();

    private PeerFrames() {}

    static void write(DataOutputStream out, Type type, byte[] message) throws IOException {
        begin(out, type, message.length);
        out.write(message);
    }

    static void begin(DataOutputStream out, Type type, int length) throws IOException {
        out.writeByte(type.ordinal());
        out.writeInt(length);
    }

    static void pad(DataOutputStream out, int bytes) throws IOException {
        begin(out, Type.PADDING, bytes);
        out.write(ZEROS, 0, bytes);
    }

    /** Writes a heartbeat, and pads it to {@link #HEARTBEAT_PADDING} bytes. In a large cluster it needs no padding. */
    static void writeHeartbeat(DataOutputStream out, byte[] heartbeat) throws IOException {
        write(out, Type.HEARTBEAT, heartbeat);
        pad(out, Math.max(0, HEARTBEAT_PADDING - heartbeat.length));
    }

    static Type readType(DataInputStream in) throws IOException {
        int type = in.readUnsignedByte();
        if (type >= TYPES.length) {
            throw new ProtocolException("it has sent a frame of the unknown type " + type);
        }
        return TYPES[type];
    }

    /** Reads a whole frame that must have this type. */
    static byte[] read(DataInputStream in, Type expected) throws IOException {
        var type = readType(in);
        if (type != expected) {
            throw new ProtocolException("it has sent a frame of type " + type + " instead of " + expected);
        }
        return readBody(in, type);
    }

    static int readLength(DataInputStream in, Type type, long maxBytes) throws IOException {
        int length = in.readInt();
        if (length < 0 || length > maxBytes) {
            throw new ProtocolException("it announces a " + type + " frame of " + Integer.toUnsignedString(length)
                    + " bytes; the limit is " + maxBytes);
        }
        return length;
    }

    static byte[] readBody(DataInputStream in, Type type) throws IOException {
        int length = readLength(in, type, type.maxBytes);
        // readNBytes allocates as data arrives, rather than trusting the declared length.
        byte[] body = in.readNBytes(length);
        if (body.length < length) {
            throw new EOFException("it ended in the middle of a frame");
        }
        return body;
    }
}
