package io.aitta.api.http;

import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.http.RequestFramer.Violation;
import java.time.Duration;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.BidiShape;
import org.apache.pekko.stream.Inlet;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.stage.AbstractInHandler;
import org.apache.pekko.stream.stage.AbstractOutHandler;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;
import org.apache.pekko.util.ByteString;

/**
 * Sits between one client (after TLS) and Pekko's HTTP/1.1 engine. The engine gets what {@link RequestFramer} returns,
 * one part at a time, and the input is charged to the memory budget.
 *
 * <p>When the client violates the protocol, this stage ends the engine's input. The engine then responds to the earlier
 * requests, after which this stage sends the error response.
 */
final class FramingStage extends GraphStage<BidiShape<ByteString, ByteString, ByteString, ByteString>> {
    /** How long input is discarded after the last response. Closing at once could make the client lose that response. */
    private static final Duration LINGER = Duration.ofSeconds(1);

    private final Inlet<ByteString> fromEngine = Inlet.create("FramingStage.fromEngine");
    private final Outlet<ByteString> toClient = Outlet.create("FramingStage.toClient");
    private final Inlet<ByteString> fromClient = Inlet.create("FramingStage.fromClient");
    private final Outlet<ByteString> toEngine = Outlet.create("FramingStage.toEngine");
    private final BidiShape<ByteString, ByteString, ByteString, ByteString> shape =
            BidiShape.of(fromEngine, toClient, fromClient, toEngine);
    private final Account account;

    FramingStage(Account account) {
        this.account = account;
    }

    @Override
    public BidiShape<ByteString, ByteString, ByteString, ByteString> shape() {
        return shape;
    }

    @Override
    public GraphStageLogic createLogic(Attributes attributes) {
        return new Logic();
    }

    private final class Logic extends TimerGraphStageLogic {
        private final RequestFramer framer = new RequestFramer();
        private final Reservation memory = account.reserve();
        /**
         * The error response for a protocol violation, which is sent after the engine's last response; empty if there
         * is none.
         */
        private ByteString rejection = ByteString.emptyByteString();

        Logic() {
            super(shape);
            handleRequests();
            handleResponses();
        }

        @Override
        public void preStart() {
            pull(fromClient);
        }

        @Override
        public void postStop() {
            // Release the buffers, because a request in progress can keep this stage reachable.
            framer.discardInput();
        }

        private void handleRequests() {
            setHandler(fromClient, new AbstractInHandler() {
                @Override
                public void onPush() {
                    ByteString bytes = grab(fromClient);
                    if (!isClosed(toEngine)) {
                        framer.add(bytes);
                    }
                    forward();
                }

                @Override
                public void onUpstreamFinish() {
                    forward();
                }
            });
            setHandler(toEngine, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    forward();
                }

                @Override
                public void onDownstreamFinish(Throwable cause) {
                    forward();
                }
            });
        }

        private void handleResponses() {
            setHandler(fromEngine, new AbstractInHandler() {
                @Override
                public void onPush() {
                    push(toClient, grab(fromEngine));
                }

                @Override
                public void onUpstreamFinish() {
                    complete(toEngine);
                    if (rejection.nonEmpty()) {
                        emit(toClient, rejection);
                    }
                    complete(toClient);
                    scheduleOnce(LINGER, LINGER);
                    forward();
                }
            });
            setHandler(toClient, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    tryPull(fromEngine);
                }
            });
        }

        @Override
        public void onTimer(Object key) {
            completeStage();
        }

        private void forward() {
            if (account.isClosed()) {
                // The memory budget has evicted the connection, which is being reset.
                return;
            }
            if (isAvailable(toEngine)) {
                pushNextPart();
            }
            memory.resize(framer.heldBytes());
            if (isClosed(fromClient) && !framer.hasInput()) {
                complete(toEngine);
            }
            // Keep reading from an unauthenticated client even if the engine is busy. With backpressure, its input
            // would pile up in the TLS stage, where it is not charged to the memory budget.
            boolean wantsInput = isClosed(toEngine) || !framer.hasInput() || !account.isAuthenticated();
            if (wantsInput && !hasBeenPulled(fromClient)) {
                tryPull(fromClient);
            }
        }

        private void pushNextPart() {
            try {
                ByteString part = framer.next();
                if (part.nonEmpty()) {
                    push(toEngine, part);
                }
            } catch (Violation violation) {
                // If the violation is inside a body, the handler already has the request and responds with the error
                // itself.
                if (!framer.isInBody()) {
                    rejection = response(violation);
                }
                complete(toEngine);
            }
        }
    }

    private static ByteString response(Violation violation) {
        String body = violation.getMessage() + "\n";
        return ByteString.fromString("HTTP/1.1 " + violation.status.intValue() + " " + violation.status.reason()
                + "\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: " + body.length() + "\r\n\r\n"
                + body);
    }
}
