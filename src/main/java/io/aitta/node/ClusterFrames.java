package io.aitta.node;

import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.FlowShape;
import org.apache.pekko.stream.Inlet;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.StreamTcpException;
import org.apache.pekko.stream.stage.AbstractInOutHandler;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.util.ByteString;

/**
 * Passes a connection to the cluster port on to Artery in complete frames, with limits. Artery trusts the announced length
 * of a frame: a negative one makes it loop, and a huge one lets the sender fill the heap.
 *
 * <p>A connection starts with a magic number of four bytes, and one byte for the stream. Each frame has a little-endian length of four bytes.
 */
final class ClusterFrames extends GraphStage<FlowShape<ByteString, ByteString>> {
    private static final int CONNECTION_HEADER_BYTES = 5;
    /** The fixed part of an envelope's header. */
    private static final int MIN_FRAME_BYTES = 28;
    /** Frames up to this size are exempt from the shared limit, so that heartbeats always pass. */
    private static final int SMALL_FRAME_BYTES = 16 << 10;

    /** Exceeding it closes a connection, so even a small heap must hold a large frame from each of several nodes. */
    private static final long MAX_BUFFERED_BYTES = Math.max(HeapShare.PEERS.bytes() / 4, 8L * SizeLimits.FRAME);

    /** The buffers of incomplete frames of all connections. Static, because all nodes of a JVM share one heap. */
    private static final AtomicLong BUFFERED_BYTES = new AtomicLong();

    private final Inlet<ByteString> in = Inlet.create("ClusterFrames.in");
    private final Outlet<ByteString> out = Outlet.create("ClusterFrames.out");
    private final FlowShape<ByteString, ByteString> shape = FlowShape.of(in, out);
    private final Runnable onFirstFrame;

    ClusterFrames(Runnable onFirstFrame) {
        this.onFirstFrame = onFirstFrame;
    }

    @Override
    public FlowShape<ByteString, ByteString> shape() {
        return shape;
    }

    @Override
    public GraphStageLogic createLogic(Attributes attributes) {
        return new Logic();
    }

    private final class Logic extends GraphStageLogic {
        private long maxFrameBytes;
        /** Received, but not parsed yet. */
        private ByteString input = ByteString.emptyByteString();

        private boolean hasConnectionHeader;
        private boolean hasFrame;
        /** The announced length of the current frame; 0 between frames. */
        private int length;
        /** Grows with the bytes that arrive, so that a length alone takes no memory. */
        private byte[] frame = new byte[0];

        private int filled;

        Logic() {
            super(shape);
            setHandlers(in, out, new AbstractInOutHandler() {
                @Override
                public void onPush() {
                    input = input.concat(grab(in));
                    parse();
                }

                @Override
                public void onPull() {
                    parse();
                }

                @Override
                public void onUpstreamFinish() {
                    if (isAvailable(out)) {
                        parse();
                    }
                }
            });
        }

        @Override
        public void preStart() {
            var advanced = materializer().system().settings().config().getConfig("pekko.remote.artery.advanced");
            maxFrameBytes =
                    Math.max(advanced.getBytes("maximum-frame-size"), advanced.getBytes("maximum-large-frame-size"));
        }

        @Override
        public void postStop() {
            BUFFERED_BYTES.addAndGet(-frame.length);
        }

        private void parse() {
            try {
                if (!hasConnectionHeader && input.size() >= CONNECTION_HEADER_BYTES) {
                    push(out, takeConnectionHeader());
                } else if (hasConnectionHeader && readLength() && readFrame()) {
                    push(out, takeFrame());
                } else if (isClosed(in)) {
                    completeStage();
                } else {
                    pull(in);
                }
            } catch (StreamTcpException violation) {
                failStage(violation);
            }
        }

        /** Artery checks the magic number. */
        private ByteString takeConnectionHeader() {
            var header = input.take(CONNECTION_HEADER_BYTES);
            input = input.drop(CONNECTION_HEADER_BYTES);
            hasConnectionHeader = true;
            return header;
        }

        private boolean readLength() {
            if (length == 0 && input.size() >= Integer.BYTES) {
                int announced = input.iterator().getInt(ByteOrder.LITTLE_ENDIAN);
                if (announced < MIN_FRAME_BYTES || announced > maxFrameBytes) {
                    throw new StreamTcpException("the peer has announced a frame of " + announced + " bytes");
                }
                length = announced;
                input = input.drop(Integer.BYTES);
            }
            return length > 0;
        }

        private boolean readFrame() {
            int count = Math.min(input.size(), length - filled);
            if (filled + count > frame.length) {
                grow(Math.min(length, Math.max(filled + count, 2 * frame.length)));
            }
            input.take(count).copyToBuffer(ByteBuffer.wrap(frame, filled, count));
            input = input.drop(count);
            filled += count;
            return filled == length;
        }

        private void grow(int capacity) {
            int more = capacity - frame.length;
            if (capacity > SMALL_FRAME_BYTES && BUFFERED_BYTES.get() + more > MAX_BUFFERED_BYTES) {
                throw new StreamTcpException("incomplete frames take more than " + MAX_BUFFERED_BYTES + " bytes");
            }
            frame = Arrays.copyOf(frame, capacity);
            BUFFERED_BYTES.addAndGet(more);
        }

        private ByteString takeFrame() {
            if (!hasFrame) {
                hasFrame = true;
                onFirstFrame.run();
            }
            var prefix = ByteBuffer.allocate(Integer.BYTES)
                    .order(ByteOrder.LITTLE_ENDIAN)
                    .putInt(length);
            var complete = ByteString.fromArrayUnsafe(prefix.array()).concat(ByteString.fromArrayUnsafe(frame));
            BUFFERED_BYTES.addAndGet(-frame.length);
            frame = new byte[0];
            filled = 0;
            length = 0;
            return complete;
        }
    }
}
