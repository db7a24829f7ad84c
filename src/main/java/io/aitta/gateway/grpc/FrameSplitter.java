package io.aitta.gateway.grpc;

import io.aitta.gateway.Admission;
import io.aitta.gateway.Problem;
import java.time.Duration;
import java.util.Optional;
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

/**
 * Splits the bytes of a request that arrives in pieces into messages. It holds at most one message and the bytes that arrived
 * with its end, and reads on only when the next message is wanted. As soon as a frame's header has arrived, its length is
 * checked, before it takes any memory. After a refusal, and when no more messages are wanted, it reads and drops the rest for a
 * while: cancelling immediately would reset the stream, and the client would never see the answer.
 */
final class FrameSplitter extends GraphStage<FlowShape<ByteString, byte[]>> {
    private final Inlet<ByteString> in = Inlet.create("FrameSplitter.in");
    private final Outlet<byte[]> out = Outlet.create("FrameSplitter.out");
    private final FlowShape<ByteString, byte[]> shape = FlowShape.of(in, out);
    private final int maxMessageBytes;
    private final Duration drainTime;
    private final Optional<Admission.Ticket> single;

    /** @param single reserves room for the only message of a request; empty: any number of messages may come */
    FrameSplitter(int maxMessageBytes, Duration drainTime, Optional<Admission.Ticket> single) {
        this.maxMessageBytes = maxMessageBytes;
        this.drainTime = drainTime;
        this.single = single;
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
        /** The size of the next message; -1 until its header was read. */
        private int announced = -1;
        /** Whether the only message has been emitted. */
        private boolean isWhole;

        private boolean dropping;

        Logic() {
            super(shape);
            setHandler(in, new AbstractInHandler() {
                @Override
                public void onPush() {
                    var piece = grab(in);
                    if (dropping) {
                        pull(in);
                        return;
                    }
                    collected = collected.isEmpty() ? piece : collected.concat(piece);
                    next();
                }

                @Override
                public void onUpstreamFinish() {
                    if (dropping) {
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

        /** Emits the next message if it is complete, otherwise reads on. */
        private void next() {
            try {
                if (isWhole && !collected.isEmpty()) {
                    throw MessageFrame.notOneMessage();
                }
                if (announced < 0 && collected.size() >= MessageFrame.HEADER_BYTES) {
                    announced = MessageFrame.messageBytes(collected, maxMessageBytes);
                    single.ifPresent(ticket -> ticket.hold(MessageFrame.HEADER_BYTES + announced));
                }
            } catch (Problem refused) {
                fail(out, refused);
                drop();
                return;
            }
            int whole = MessageFrame.HEADER_BYTES + announced;
            if (announced >= 0 && collected.size() >= whole) {
                var message = collected.slice(MessageFrame.HEADER_BYTES, whole).toArrayUnsafe();
                collected = collected.drop(whole);
                announced = -1;
                isWhole = single.isPresent();
                push(out, message);
            } else if (isClosed(in)) {
                end();
            } else {
                pull(in);
            }
        }

        /** Ends the stream after the last complete message. */
        private void end() {
            if (collected.isEmpty()) {
                completeStage();
            } else {
                failStage(MessageFrame.notOneMessage());
            }
        }

        private void drop() {
            collected = ByteString.emptyByteString();
            dropping = true;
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
