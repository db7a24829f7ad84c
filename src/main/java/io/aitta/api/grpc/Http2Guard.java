package io.aitta.api.grpc;

import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.common.OutsideText;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.function.Consumer;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.BidiShape;
import org.apache.pekko.stream.Inlet;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.StreamTcpException;
import org.apache.pekko.stream.stage.AbstractInHandler;
import org.apache.pekko.stream.stage.AbstractOutHandler;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;
import org.apache.pekko.util.ByteString;

/**
 * Sits between one client (after TLS) and Pekko's HTTP/2 engine. The engine gets only what {@link FrameValidator} has
 * passed. A client that fails the validation gets GOAWAY with the reason, and is disconnected.
 *
 * <p>The guard also disconnects when the engine reports a connection error. The engine itself would send GOAWAY and
 * keep reading, so a client could have its streams closed by errors and evade the limit on resets (CVE-2025-8671).
 *
 * <p>The guard charges the connection's input to the memory budget, reports all frames to {@link Http2Streams}, and
 * disconnects when the budget evicts the connection. It reads even while the engine does not, because input would
 * otherwise pile up in the TLS stage, where it is not accounted for. Flow control keeps a well-behaved client from
 * sending much meanwhile.
 */
final class Http2Guard extends GraphStage<BidiShape<ByteString, ByteString, ByteString, ByteString>> {
    /**
     * The delay between the final write and the close. Without it, the TCP reset could make the client discard unread
     * data.
     */
    static final Duration LINGER = Duration.ofMillis(300);
    /**
     * Replaces {@link #LINGER} for a connection that the memory budget has evicted. It is shorter, because that
     * connection's memory is needed.
     */
    private static final Duration EVICTION_LINGER = Duration.ofMillis(10);

    /**
     * How long the socket stays open for a client to acknowledge {@link #LAST_PING}. It is long, because a client may
     * pause, and a stopping node does not wait for all of it.
     */
    private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(10);

    private static final ByteString LAST_PING = Http2Frames.ping(0, "draining");
    private static final ByteString LAST_PING_ACK = Http2Frames.ping(Http2Frames.ACK, "draining");

    private static final int CHUNK_OVERHEAD_BYTES = 48;

    /**
     * A SETTINGS frame that advertises the header size limit. A client that knows the limit fails a call with oversized
     * metadata locally, and keeps its connection.
     */
    private static final ByteString HEADER_LIMIT =
            Http2Frames.settings(Http2Frames.MAX_HEADER_LIST_SIZE, HeaderBlockValidator.MAX_LIST_BYTES);

    private static final String HINT = "This port speaks only gRPC over HTTP/2. The HTTP API has a port of its own.\n";
    private static final ByteString HTTP1_RESPONSE = ByteString.fromString("HTTP/1.1 505 HTTP Version Not Supported\r\n"
            + "Connection: close\r\nContent-Type: text/plain\r\nContent-Length: " + HINT.length() + "\r\n\r\n" + HINT);

    private final Inlet<ByteString> fromEngine = Inlet.create("Http2Guard.fromEngine");
    private final Outlet<ByteString> toClient = Outlet.create("Http2Guard.toClient");
    private final Inlet<ByteString> fromClient = Inlet.create("Http2Guard.fromClient");
    private final Outlet<ByteString> toEngine = Outlet.create("Http2Guard.toEngine");
    private final BidiShape<ByteString, ByteString, ByteString, ByteString> shape =
            BidiShape.of(fromEngine, toClient, fromClient, toEngine);
    private final Http2Streams streams;
    private final Consumer<String> onError;

    /** @param onError receives the reason if the connection is closed for an error; called at most once */
    Http2Guard(Http2Streams streams, Consumer<String> onError) {
        this.streams = streams;
        this.onError = onError;
    }

    @Override
    public BidiShape<ByteString, ByteString, ByteString, ByteString> shape() {
        return shape;
    }

    @Override
    public GraphStageLogic createLogic(Attributes attributes) {
        return new Logic();
    }

    private enum State {
        /**
         * The client has not sent the HTTP/2 preface yet. The engine's output is held back, because a client that
         * speaks another protocol could not read it.
         */
        AWAITING_PREFACE,
        OPEN,
        /**
         * The engine has finished gracefully, and the guard discards input until the client acknowledges a PING, which
         * proves that the client has read all responses and the GOAWAY. If the socket closed earlier, a client that is
         * still writing would get a broken pipe, and would never learn which of its requests were executed.
         */
        DRAINING,
        /** The final bytes are being flushed. All other traffic is blocked. */
        CLOSING
    }

    private final class Logic extends TimerGraphStageLogic {
        private final FrameValidator validator = new FrameValidator(System::nanoTime);
        private State state = State.AWAITING_PREFACE;
        private ByteString heldBack = ByteString.emptyByteString();

        private final Reservation memory = streams.account().reserve();
        /** Input that has not been validated. */
        private final ArrayDeque<ByteString> chunks = new ArrayDeque<>();

        private long chunksBytes;
        /** Validated frames that the engine has not pulled yet. */
        private ByteString frames = ByteString.emptyByteString();
        /** The size of the buffer that {@link #frames} is a slice of. The slice keeps that whole buffer in memory. */
        private int framesChunkBytes;

        private boolean isPrefaceForwarded;

        Logic() {
            super(shape);
            handleClientPorts();
            handleEnginePorts();
        }

        @Override
        public void preStart() {
            streams.account().evicted().thenAccept(createAsyncCallback(this::evicted)::invoke);
            pull(fromClient);
        }

        @Override
        public void postStop() {
            // Release the buffers, because in-flight calls can keep this stage reachable.
            chunks.clear();
        }

        private void handleClientPorts() {
            setHandler(fromClient, new AbstractInHandler() {
                @Override
                public void onPush() {
                    receive(grab(fromClient));
                }

                @Override
                public void onUpstreamFinish() {
                    if (state == State.OPEN || state == State.DRAINING) {
                        completeStage();
                    } else {
                        abort();
                    }
                }

                @Override
                public void onUpstreamFailure(Throwable failure) {
                    abort();
                }
            });
            setHandler(toClient, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    if (state != State.CLOSING && !hasBeenPulled(fromEngine)) {
                        tryPull(fromEngine);
                    }
                }

                @Override
                public void onDownstreamFinish(Throwable cause) {
                    abort();
                }
            });
        }

        private void handleEnginePorts() {
            setHandler(fromEngine, new AbstractInHandler() {
                @Override
                public void onPush() {
                    send(grab(fromEngine));
                }

                @Override
                public void onUpstreamFinish() {
                    if (state == State.OPEN) {
                        startDraining();
                    } else if (state == State.AWAITING_PREFACE) {
                        // Abort, because a regular close would wait for a TLS handshake that may never complete.
                        abort();
                    }
                }
            });
            setHandler(toEngine, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    forward();
                }
            });
        }

        private void receive(ByteString bytes) {
            if (state != State.CLOSING && !streams.account().isClosed()) {
                chunks.add(bytes);
                chunksBytes += bytes.size() + CHUNK_OVERHEAD_BYTES;
                if (state == State.DRAINING) {
                    drain();
                } else {
                    forward();
                }
                tryPull(fromClient);
            }
        }

        private void startDraining() {
            state = State.DRAINING;
            frames = ByteString.emptyByteString();
            complete(toEngine);
            emit(toClient, LAST_PING);
            scheduleOnce(State.DRAINING, DRAIN_TIMEOUT);
            drain();
        }

        /** Discards the input, and closes the connection if the input acknowledges {@link #LAST_PING}. */
        private void drain() {
            try {
                while (!chunks.isEmpty()) {
                    if (Http2Frames.contains(validator.add(chunks.remove()), LAST_PING_ACK)) {
                        completeStage();
                        return;
                    }
                }
                chunksBytes = 0;
                memory.resize(validator.heldBytes());
            } catch (Http2Violation violation) {
                state = State.CLOSING;
                onError.accept(violation.reason);
                abort();
            }
        }

        private void forward() {
            while (state != State.CLOSING && frames.isEmpty() && !chunks.isEmpty()) {
                validate(chunks.remove());
            }
            if (state != State.CLOSING && !streams.account().isClosed() && !frames.isEmpty() && isAvailable(toEngine)) {
                push(toEngine, nextFrame());
            }
            memory.resize(chunksBytes + validator.heldBytes() + (frames.isEmpty() ? 0 : framesChunkBytes));
        }

        /**
         * Removes the next frame from {@link #frames}. It returns a copy, because a slice that the engine buffers would
         * keep a whole network buffer in memory.
         */
        private ByteString nextFrame() {
            int size = isPrefaceForwarded
                    ? Http2Frames.HEADER_BYTES + Http2Frames.readInt(frames, 0, 3)
                    : Http2Frames.CLIENT_PREFACE.size();
            ByteString frame = frames.take(size).compact();
            frames = size == frames.size() ? ByteString.emptyByteString() : frames.drop(size);
            if (isPrefaceForwarded) {
                streams.received(frame, validator.maxHeaderHeapBytes());
            }
            isPrefaceForwarded = true;
            return frame;
        }

        private void validate(ByteString chunk) {
            chunksBytes -= chunk.size() + CHUNK_OVERHEAD_BYTES;
            try {
                frames = validator.add(chunk);
                framesChunkBytes = Math.max(chunk.size(), frames.size());
                openAfterPreface();
            } catch (Http2Violation violation) {
                openAfterPreface();
                String reason = violation.reason;
                close(state == State.OPEN ? Http2Frames.goAway(violation.errorCode, reason) : HTTP1_RESPONSE, reason);
            }
        }

        private void openAfterPreface() {
            if (state == State.AWAITING_PREFACE && validator.hasPreface()) {
                state = State.OPEN;
                streams.connection().handshakeDone();
                emit(toClient, heldBack.concat(HEADER_LIMIT));
            }
        }

        /**
         * Handles the engine's output.
         *
         * @param frame exactly one frame; the engine emits them one at a time
         */
        private void send(ByteString frame) {
            if (state == State.AWAITING_PREFACE) {
                // Keep pulling: an engine whose output is blocked would delay a graceful shutdown until its deadline.
                heldBack = heldBack.concat(frame);
                tryPull(fromEngine);
            } else if (state == State.OPEN && Http2Frames.isConnectionError(frame)) {
                String reason = OutsideText.name(Http2Frames.reason(frame));
                close(frame, ("HTTP/2 error " + Http2Frames.errorCode(frame) + " " + reason).strip());
            } else if (state == State.OPEN && Http2Frames.isFlowControlReset(frame)) {
                // Close the whole connection. After such a reset the engine would keep the stream's unsent response,
                // which would no longer be charged to the memory budget.
                String reason = "a stream has exceeded its flow-control window";
                close(Http2Frames.goAway(Http2Frames.FLOW_CONTROL_ERROR, reason), reason);
            } else if (state == State.OPEN) {
                streams.sent(frame);
                emit(toClient, frame);
            }
        }

        private void evicted(ApiException error) {
            if (state == State.OPEN && isAvailable(toClient)) {
                state = State.CLOSING;
                emit(toClient, Http2Frames.goAway(Http2Frames.ENHANCE_YOUR_CALM, error.message()));
                scheduleOnce(State.CLOSING, EVICTION_LINGER);
            } else {
                abort();
            }
        }

        private void close(ByteString lastBytes, String reason) {
            state = State.CLOSING;
            onError.accept(reason);
            emit(toClient, lastBytes);
            scheduleOnce(State.CLOSING, LINGER);
        }

        @Override
        public void onTimer(Object key) {
            if (state == State.DRAINING) {
                completeStage();
            } else {
                abort();
            }
        }

        /**
         * Resets the connection, since a regular close would wait for a client that does not read. The engine treats
         * this exception type as a lost connection, and logs any other as a bug.
         */
        private void abort() {
            failStage(new StreamTcpException("the connection was closed"));
        }
    }
}
