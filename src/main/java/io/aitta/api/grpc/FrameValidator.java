package io.aitta.api.grpc;

import static io.aitta.api.grpc.Http2Frames.CLIENT_PREFACE;
import static io.aitta.api.grpc.Http2Frames.CONTINUATION;
import static io.aitta.api.grpc.Http2Frames.DATA;
import static io.aitta.api.grpc.Http2Frames.END_HEADERS;
import static io.aitta.api.grpc.Http2Frames.END_STREAM;
import static io.aitta.api.grpc.Http2Frames.ENHANCE_YOUR_CALM;
import static io.aitta.api.grpc.Http2Frames.FRAME_SIZE_ERROR;
import static io.aitta.api.grpc.Http2Frames.HEADERS;
import static io.aitta.api.grpc.Http2Frames.HEADER_BYTES;
import static io.aitta.api.grpc.Http2Frames.HEADER_TABLE_SIZE;
import static io.aitta.api.grpc.Http2Frames.MAX_FRAME_SIZE;
import static io.aitta.api.grpc.Http2Frames.PADDED;
import static io.aitta.api.grpc.Http2Frames.PING;
import static io.aitta.api.grpc.Http2Frames.PRIORITY;
import static io.aitta.api.grpc.Http2Frames.PROTOCOL_ERROR;
import static io.aitta.api.grpc.Http2Frames.SETTINGS;
import static io.aitta.api.grpc.Http2Frames.SETTING_BYTES;
import static io.aitta.api.grpc.Http2Frames.WINDOW_UPDATE;
import static io.aitta.api.grpc.Http2Frames.readInt;
import static java.util.Objects.requireNonNull;

import java.nio.ByteBuffer;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.apache.pekko.util.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Checks the bytes of one HTTP/2 client before the engine of Pekko HTTP sees them, and forwards only complete, valid
 * frames. It limits the size of frames and header blocks, and the rate of control frames, which the engine does less
 * strictly or not at all. It holds at most one frame and one header block, and does not inspect DATA payloads. Not
 * thread-safe.
 */
final class FrameValidator {
    /** The initial value of SETTINGS_MAX_FRAME_SIZE. The server never announces another. */
    static final int MAX_FRAME_BYTES = 16 << 10;
    /**
     * The maximum encoded size of a header block. It includes the frame headers, so that a flood of empty CONTINUATION
     * frames reaches the limit too.
     */
    static final int MAX_HEADER_BLOCK_BYTES = 16 << 10;
    /**
     * The sustained rate limit for stream resets, settings and empty frames. It stops rapid reset attacks
     * (CVE-2023-44487) and similar floods. Clients that merely cancel many calls stay far below it.
     */
    static final int CONTROL_FRAMES_PER_SECOND = 5000;

    static final int CONTROL_FRAME_BURST = 10_000;

    private static final long NANOS_PER_CONTROL_FRAME = TimeUnit.SECONDS.toNanos(1) / CONTROL_FRAMES_PER_SECOND;
    private static final int PRIORITY_BYTES = 5;
    /**
     * Input chunks below this size are copied into one buffer while a frame is incomplete, because keeping each chunk
     * separately costs about 50 bytes of heap.
     */
    private static final int SMALL_CHUNK_BYTES = 256;

    private final LongSupplier nanoClock;
    private final HeaderBlockValidator headers = new HeaderBlockValidator();

    private boolean hasPreface;
    /** Input that has not been forwarded yet. */
    private ByteString input = ByteString.emptyByteString();

    /** The fragments of an incomplete header block; null between blocks. */
    private @Nullable ByteString block;

    private int blockStream;
    private int blockBytes;

    /** The state of the leaky bucket that limits control frames: the time at which the bucket will be empty. */
    private long drainedAtNanos;

    FrameValidator(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        drainedAtNanos = nanoClock.getAsLong();
    }

    /** Whether the client has sent the connection preface, and so speaks HTTP/2. */
    boolean hasPreface() {
        return hasPreface;
    }

    /** The number of bytes buffered for the incomplete frame and the incomplete header block. */
    int heldBytes() {
        return input.size() + (block == null ? 0 : block.size());
    }

    /** See {@link HeaderBlockValidator#maxHeapBytes}. */
    int maxHeaderHeapBytes() {
        return headers.maxHeapBytes();
    }

    /**
     * Consumes the next bytes from the client.
     *
     * @return the bytes for the HTTP/2 engine; empty if no frame was completed
     * @throws Http2Violation if the connection must be closed; the validator must not be used after that
     */
    ByteString add(ByteString bytes) throws Http2Violation {
        input = input.concat(bytes);
        int valid = hasPreface ? 0 : readPreface();
        while (hasPreface && input.size() - valid >= HEADER_BYTES) {
            int length = readInt(input, valid, 3);
            if (length > MAX_FRAME_BYTES) {
                throw new Http2Violation(
                        FRAME_SIZE_ERROR, "a frame has " + length + " bytes; the limit is " + MAX_FRAME_BYTES);
            }
            if (input.size() - valid < HEADER_BYTES + length) {
                break;
            }
            validate(valid, length);
            valid += HEADER_BYTES + length;
        }
        ByteString released = input.take(valid);
        // A slice would keep the whole network buffer alive.
        input = valid > 0 || bytes.size() < SMALL_CHUNK_BYTES
                ? input.drop(valid).compact()
                : input;
        return released;
    }

    /** Returns the length of the preface, or 0 while it is incomplete. */
    private int readPreface() throws Http2Violation {
        int length = Math.min(input.size(), CLIENT_PREFACE.size());
        if (!input.take(length).equals(CLIENT_PREFACE.take(length))) {
            throw new Http2Violation(PROTOCOL_ERROR, "the client does not speak HTTP/2");
        }
        hasPreface = length == CLIENT_PREFACE.size();
        return hasPreface ? length : 0;
    }

    private void validate(int offset, int length) throws Http2Violation {
        int type = readInt(input, offset + 3, 1);
        int flags = readInt(input, offset + 4, 1);
        int stream = readInt(input, offset + 5, 4);
        int payload = offset + HEADER_BYTES;
        if (stream < 0) {
            // The engine does not mask the reserved bit of a stream id. It would ignore a RST_STREAM with that bit set,
            // while Http2Streams would release the memory of a stream that is still open.
            throw new Http2Violation(PROTOCOL_ERROR, "a stream id has the reserved bit set");
        }
        if (block == null ? type == CONTINUATION : type != CONTINUATION || stream != blockStream) {
            throw new Http2Violation(PROTOCOL_ERROR, "the frames of a header block are not contiguous");
        }
        switch (type) {
            case DATA -> {
                if (length == 0 && (flags & END_STREAM) == 0) {
                    countControlFrames(1);
                }
            }
            case HEADERS -> {
                block = ByteString.emptyByteString();
                blockStream = stream;
                blockBytes = 0;
                addFragment(fragmentOfHeaders(payload, length, flags), length, flags);
            }
            case CONTINUATION -> addFragment(input.slice(payload, payload + length), length, flags);
            case SETTINGS -> {
                // Weighted by length, because the engine iterates over all streams for each window size setting.
                countControlFrames(1 + length);
                clampSettings(payload, length);
            }
            case PING, WINDOW_UPDATE -> {
                // No rate limit: fast clients send these for every response, and they cost less than a request.
            }
            default -> countControlFrames(1);
        }
    }

    private ByteString fragmentOfHeaders(int payload, int length, int flags) throws Http2Violation {
        boolean isPadded = (flags & PADDED) != 0;
        int start = (isPadded ? 1 : 0) + ((flags & PRIORITY) != 0 ? PRIORITY_BYTES : 0);
        int end = isPadded && length > 0 ? length - readInt(input, payload, 1) : length;
        if (end < start) {
            throw new Http2Violation(PROTOCOL_ERROR, "a HEADERS frame is too short for its padding and priority");
        }
        return input.slice(payload + start, payload + end);
    }

    private void addFragment(ByteString fragment, int frameLength, int flags) throws Http2Violation {
        blockBytes += HEADER_BYTES + frameLength;
        if (blockBytes > MAX_HEADER_BLOCK_BYTES) {
            throw new Http2Violation(
                    ENHANCE_YOUR_CALM, "a header block has more than " + MAX_HEADER_BLOCK_BYTES + " bytes");
        }
        block = requireNonNull(block).concat(fragment).compact();
        if ((flags & END_HEADERS) != 0) {
            headers.validate(block);
            block = null;
        }
    }

    /**
     * Clamps two settings that would let the client control how much memory the engine uses: the engine keeps response
     * headers up to the table size, and buffers two frames for each stream that is not read. Both settings are upper
     * bounds, so a server may stay below them.
     */
    private void clampSettings(int payload, int length) {
        var settings = ByteBuffer.wrap(input.slice(payload, payload + length).toArray());
        for (int at = 0; at + SETTING_BYTES <= length; at += SETTING_BYTES) {
            int id = settings.getShort(at);
            long value = Integer.toUnsignedLong(settings.getInt(at + Short.BYTES));
            if (id == HEADER_TABLE_SIZE) {
                settings.putInt(at + Short.BYTES, (int) Math.min(value, HeaderBlockValidator.TABLE_BYTES));
            } else if (id == MAX_FRAME_SIZE) {
                settings.putInt(at + Short.BYTES, MAX_FRAME_BYTES);
            }
        }
        var clamped = ByteString.fromArrayUnsafe(settings.array());
        if (!clamped.equals(input.slice(payload, payload + length))) {
            input = input.take(payload).concat(clamped).concat(input.drop(payload + length));
        }
    }

    private void countControlFrames(int count) throws Http2Violation {
        long now = nanoClock.getAsLong();
        long backlogNanos = Math.max(0, drainedAtNanos - now) + count * NANOS_PER_CONTROL_FRAME;
        if (backlogNanos > CONTROL_FRAME_BURST * NANOS_PER_CONTROL_FRAME) {
            throw new Http2Violation(ENHANCE_YOUR_CALM, "too many stream resets, settings or empty frames");
        }
        drainedAtNanos = now + backlogNanos;
    }
}
