package io.aitta.api.grpc;

import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Reservation;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.function.LongConsumer;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.FlowShape;
import org.apache.pekko.stream.Inlet;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.stage.AbstractInHandler;
import org.apache.pekko.stream.stage.AbstractOutHandler;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;
import org.apache.pekko.util.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Splits the bytes of a request that arrives in chunks into messages. It holds at most one message and the rest of its
 * last chunk, and reads more only on demand. As soon as a frame's header has arrived, the message's length is checked
 * and charged to the memory budget, before any memory is allocated for it. After a rejection, and when no more messages
 * are wanted, it drains the remaining input for a while: cancelling immediately would reset the stream, and the client
 * would never see the response.
 */
final class FrameSplitter extends GraphStage<FlowShape<ByteString, byte[]>> {
    private final Inlet<ByteString> in = Inlet.create("FrameSplitter.in");
    private final Outlet<byte[]> out = Outlet.create("FrameSplitter.out");
    private final FlowShape<ByteString, byte[]> shape = FlowShape.of(in, out);
    private final int maxMessageBytes;
    private final Duration drainTime;
    private final boolean isSingle;
    private final Reservation memory;
    private final LongConsumer consumed;

    /**
     * @param isSingle whether the request must be exactly one message
     * @param memory is charged for the message that is being received. With {@code isSingle}, the charge remains until
     *     the caller closes the reservation
     * @param consumed receives the number of input bytes that were copied or dropped
     */
    FrameSplitter(
            int maxMessageBytes, Duration drainTime, boolean isSingle, Reservation memory, LongConsumer consumed) {
        this.maxMessageBytes = maxMessageBytes;
        this.drainTime = drainTime;
        this.isSingle = isSingle;
        this.memory = memory;
        this.consumed = consumed;
    }

    @Override
    public FlowShape<ByteString, byte[]> shape() {
        return shape;
    }

    @Override
    public GraphStageLogic createLogic(Attributes attributes) {
        return new Logic();
    }

    private final class Logic extends TimerGraphStageLogic {
        private ByteString collected = ByteString.emptyByteString();
        /** The message that is being received; null until its header was read. */
        private @Nullable ByteBuffer message;
        /** Whether the one message of a single-message request has been emitted. Any further input is an error. */
        private boolean hasEmittedSingle;

        private boolean isDraining;

        Logic() {
            super(shape);
            setHandler(in, new AbstractInHandler() {
                @Override
                public void onPush() {
                    var chunk = grab(in);
                    if (isDraining) {
                        consumed.accept(chunk.size());
                        pull(in);
                        return;
                    }
                    collected = collected.isEmpty() ? chunk : collected.concat(chunk);
                    next();
                }

                @Override
                public void onUpstreamFinish() {
                    if (isDraining) {
                        completeStage();
                    } else if (isAvailable(out) || collected.isEmpty()) {
                        end();
                    }
                }
            });
            setHandler(out, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    next();
                }

                @Override
                public void onDownstreamFinish(Throwable cause) {
                    drop();
                }
            });
        }

        /** Emits the next message if it is complete, otherwise pulls more input. */
        private void next() {
            try {
                if (hasEmittedSingle && !collected.isEmpty()) {
                    throw MessageFrame.notOneMessage();
                }
                if (message == null && collected.size() >= MessageFrame.HEADER_BYTES) {
                    int announced = MessageFrame.messageBytes(collected, maxMessageBytes);
                    if (isSingle) {
                        memory.admit(announced);
                    } else {
                        memory.require(announced);
                    }
                    message = ByteBuffer.allocate(announced);
                    consume(MessageFrame.HEADER_BYTES);
                }
            } catch (ApiException rejected) {
                fail(out, rejected);
                drop();
                return;
            }
            if (message != null) {
                consume(collected.copyToBuffer(message));
            }
            if (message != null && !message.hasRemaining()) {
                hasEmittedSingle = isSingle;
                push(out, message.array());
                releaseMessage();
            } else if (isClosed(in)) {
                end();
            } else {
                pull(in);
            }
        }

        private void consume(int bytes) {
            collected = collected.drop(bytes);
            consumed.accept(bytes);
        }

        private void releaseMessage() {
            message = null;
            if (!isSingle) {
                memory.resize(0);
            }
        }

        @Override
        public void postStop() {
            releaseMessage();
        }

        /** Completes the stream after the last complete message. */
        private void end() {
            if (collected.isEmpty() && message == null) {
                completeStage();
            } else {
                failStage(MessageFrame.notOneMessage());
            }
        }

        private void drop() {
            consume(collected.size());
            releaseMessage();
            isDraining = true;
            if (isClosed(in)) {
                completeStage();
                return;
            }
            scheduleOnce("enough", drainTime);
            if (!hasBeenPulled(in)) {
                pull(in);
            }
        }

        @Override
        public void onTimer(Object timerKey) {
            completeStage();
        }
    }
}
