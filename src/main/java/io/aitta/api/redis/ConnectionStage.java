package io.aitta.api.redis;

import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.PipelineWindow;
import io.aitta.api.redis.Statistics.Total;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.FlowShape;
import org.apache.pekko.stream.Inlet;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.StreamTcpException;
import org.apache.pekko.stream.stage.AbstractInHandler;
import org.apache.pekko.stream.stage.AbstractOutHandler;
import org.apache.pekko.stream.stage.AsyncCallback;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;
import org.apache.pekko.util.ByteString;

/**
 * Handles the input and output of one connection: reads commands, passes them to its {@link Pipeline}, and writes the
 * replies.
 *
 * <p>Commands start while the {@link PipelineWindow} is open and the node has capacity for more requests. Otherwise the
 * stage stops reading, unless the client has stopped reading too: many clients send a whole pipeline before they read a
 * reply, and both sides would wait forever. All that the connection holds is charged to the memory budget, which may
 * close it.
 */
final class ConnectionStage extends GraphStage<FlowShape<ByteString, ByteString>> {
    private static final String CAPACITY = "capacity";
    private static final String AUTHENTICATION = "authentication";
    private static final String OUTPUT_BLOCKED = "output-blocked";
    /** Replies are written in messages of at most this size. */
    private static final int MESSAGE_BYTES = 64 << 10;
    /** The number of messages that the TLS and TCP stages buffer while the client is not reading. */
    private static final int MESSAGES_IN_TRANSIT = 4;
    /** A client that reads no reply for this long is assumed to be sending the rest of its pipeline. */
    private static final Duration READ_AHEAD_DELAY = Duration.ofMillis(100);

    private static final int CHUNK_OVERHEAD_BYTES = 32;
    /** Pause before checking again whether the node has capacity for another request. */
    private static final Duration PAUSE = Duration.ofMillis(2);

    /**
     * The maximum number of commands started in one pass, so that large replies are noticed before more commands start.
     */
    private static final int COMMANDS_AT_ONCE = 128;

    private static final int LARGE_REPLY_BYTES = 1 << 20;

    private static final int MAX_ARGUMENTS = 1 << 20;

    /** Why no more commands begin for now. */
    private enum Intake {
        /** All that have arrived have begun, or the connection is closing. */
        NEEDS_INPUT,
        /** The window is full, a command runs alone, or this pass has begun its share. */
        THROTTLED,
        /** The next command waits until all earlier replies are written. */
        DRAINING,
        /** The next command waits for its script or for the node's capacity. A callback or timer resumes it. */
        SUSPENDED
    }

    private final Inlet<ByteString> in = Inlet.create("ConnectionStage.in");
    private final Outlet<ByteString> out = Outlet.create("ConnectionStage.out");
    private final FlowShape<ByteString, ByteString> shape = FlowShape.of(in, out);
    private final CommandDispatcher dispatch;
    private final Services services;
    private final Client client;
    private final Account account;

    /** @param account the connection's account; the stage closes it */
    ConnectionStage(CommandDispatcher dispatch, Services services, Client client, Account account) {
        this.account = account;
        this.dispatch = dispatch;
        this.services = services;
        this.client = client;
    }

    @Override
    public FlowShape<ByteString, ByteString> shape() {
        return shape;
    }

    @Override
    public GraphStageLogic createLogic(Attributes attributes) {
        return new Logic();
    }

    private final class Logic extends TimerGraphStageLogic {
        private RequestReader reader =
                new RequestReader(MAX_ARGUMENTS, services.limits().requestBytes());
        private ReplyWriter writer = new ReplyWriter(account.reserve(), services.statistics()::error);
        private final Reservation memory = account.reserve();
        /**
         * Input not yet passed to {@link #reader}. Kept in chunks, because growing an array needs three times its size.
         */
        private final ArrayDeque<byte[]> chunks = new ArrayDeque<>();

        private long chunksBytes;
        private int largestMessageBytes;
        /** Whether the client has not read for {@link #READ_AHEAD_DELAY}. */
        private boolean isReadingAhead;

        /** Runs a task on the connection's thread, and then resumes the commands that it has unblocked. */
        private final AsyncCallback<Runnable> later = createAsyncCallback(work -> {
            work.run();
            proceed();
        });

        private final Pipeline pipeline =
                new Pipeline(dispatch, services, client, account, memory, later::invoke, this::charge);

        /** A command that was read but must wait; null if there is none. */
        private Request next;

        Logic() {
            super(shape);
            setHandler(in, new AbstractInHandler() {
                @Override
                public void onPush() {
                    byte[] chunk = grab(in).toArrayUnsafe();
                    services.statistics().add(Total.TOTAL_NET_INPUT_BYTES, chunk.length);
                    chunks.add(chunk);
                    chunksBytes += chunk.length + CHUNK_OVERHEAD_BYTES;
                    proceed();
                }

                @Override
                public void onUpstreamFinish() {
                    proceed();
                }
            });
            setHandler(out, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    isReadingAhead = false;
                    cancelTimer(OUTPUT_BLOCKED);
                    proceed();
                }
            });
        }

        @Override
        public void preStart() {
            client.collected = account.reserve();
            client.subscriptionMemory = account.reserve();
            client.trackingMemory = account.reserve();
            client.outbox.open(account, () -> later.invoke(() -> {}));
            account.evicted().thenAccept(createAsyncCallback(this::evicted)::invoke);
            pull(in);
            scheduleOnce(AUTHENTICATION, services.node().authenticationTimeout());
        }

        @Override
        public void postStop() {
            // In-flight commands keep this object reachable, so release everything that is no longer charged.
            pipeline.close();
            chunks.clear();
            next = null;
            reader = null;
            writer = null;
            client.endTransaction();
            services.release(client);
            account.close();
            services.clients().gone(client);
        }

        @Override
        public void onTimer(Object key) {
            if (key != AUTHENTICATION) {
                isReadingAhead |= key == OUTPUT_BLOCKED;
                proceed();
            } else if (client.caller == null) {
                disconnect();
            }
        }

        private void evicted(ApiException error) {
            // Send the error only if no reply is pending, or the client would mistake it for the reply to a command
            // that may have run.
            if (pipeline.isEmpty() && writer.size() == 0 && isAvailable(out)) {
                push(out, ByteString.fromString("-OOM " + error.message() + "\r\n"));
                completeStage();
            } else {
                reset();
            }
        }

        private void disconnect() {
            if (isAvailable(out)) {
                completeStage();
            } else {
                reset();
            }
        }

        /** A regular close would wait for a client that does not read. */
        private void reset() {
            failStage(new StreamTcpException("the connection was closed"));
        }

        /** Reads commands, starts their steps and writes replies until no more progress is possible. */
        private void proceed() {
            if (client.outbox.isDisconnected()) {
                disconnect();
                return;
            }
            Intake intake;
            boolean mayResumeSteps;
            do {
                intake = readCommands();
                pipeline.beginSteps();
                int unwritten = pipeline.size();
                writeReplies();
                mayResumeSteps = pipeline.hasPausedSteps() && pipeline.size() < unwritten;
                if (!charge()) {
                    // Reset now to free the pending replies. If there are none, evicted() sends an error instead.
                    if (!pipeline.isEmpty()) {
                        reset();
                    }
                    return;
                }
            } while (mayResumeSteps || mayResume(intake));
            if (isClosed(in) && endBlockingCommand()) {
                client.isClosing = true;
            }
            boolean needsInput = intake == Intake.NEEDS_INPUT;
            if (!isClosed(in) && !hasBeenPulled(in) && !client.isClosing) {
                // Only reading reveals that a blocked client has disconnected.
                if (needsInput || isReadingAhead || client.waiter != null) {
                    pull(in);
                } else if (!isAvailable(out) && !isTimerActive(OUTPUT_BLOCKED)) {
                    scheduleOnce(OUTPUT_BLOCKED, READ_AHEAD_DELAY);
                }
            }
            boolean isOver = client.isClosing || isClosed(in) && needsInput;
            if (isOver && pipeline.isEmpty() && writer.size() == 0) {
                completeStage();
            }
        }

        /**
         * Ends the blocking command of a connection whose input has ended, and returns whether there was one. A client that
         * has closed its connection would never read the element of a pop, so the element goes back. If it is this node that
         * stops reading because it shuts down, the client still gets the element.
         */
        private boolean endBlockingCommand() {
            return !services.clients().isShuttingDown() && pipeline.abandonLastPop()
                    || Waiter.unblock(client, Reply.NONE);
        }

        private boolean mayResume(Intake intake) {
            return switch (intake) {
                case THROTTLED -> pipeline.takesCommands(writer.size());
                case DRAINING -> pipeline.isEmpty();
                case NEEDS_INPUT, SUSPENDED -> false;
            };
        }

        /** Updates the memory reservation. Returns false if the connection was evicted. */
        private boolean charge() {
            long input = chunksBytes + reader.heldBytes() + (next == null ? 0 : next.byteCount);
            long inTransit = isAvailable(out) ? 0 : (long) MESSAGES_IN_TRANSIT * largestMessageBytes;
            memory.resize(input + pipeline.heldBytes() + client.heldBytes() + inTransit);
            return !account.isClosed();
        }

        private Optional<List<byte[]>> nextArguments() throws ProtocolException {
            reader.setAuthenticated(client.caller != null);
            var arguments = reader.next();
            while (arguments.isEmpty() && !chunks.isEmpty()) {
                byte[] chunk = chunks.remove();
                chunksBytes -= chunk.length + CHUNK_OVERHEAD_BYTES;
                reader.add(chunk);
                arguments = reader.next();
            }
            return arguments;
        }

        /** Begins the commands that have arrived, and returns why it has stopped. */
        private Intake readCommands() {
            try {
                for (int begun = 0; !client.isClosing && !account.isClosed(); begun++) {
                    if (!pipeline.takesCommands(writer.size()) || begun == COMMANDS_AT_ONCE) {
                        return Intake.THROTTLED;
                    }
                    if (next == null && !readNext()) {
                        return Intake.NEEDS_INPUT;
                    }
                    if (next.isPreparing()) {
                        return Intake.SUSPENDED;
                    }
                    if (pipeline.mustDrainBefore(next)) {
                        return Intake.DRAINING;
                    }
                    if (!pipeline.tryAdmit(next)) {
                        scheduleOnce(CAPACITY, PAUSE);
                        return Intake.SUSPENDED;
                    }
                    var request = next;
                    next = null;
                    pipeline.begin(request);
                }
            } catch (ProtocolException garbage) {
                pipeline.addReply(Reply.error("ERR " + garbage.getMessage()));
                client.isClosing = true;
            }
            return Intake.NEEDS_INPUT;
        }

        /** Sets {@link #next}, or returns false if there is no complete command. */
        private boolean readNext() throws ProtocolException {
            var arguments = nextArguments();
            if (arguments.isEmpty()) {
                return false;
            }
            var request = dispatch.request(client, arguments.get());
            if (dispatch.isHttp(request)) {
                client.isClosing = true;
                return false;
            }
            next = request;
            prepare(request);
            return true;
        }

        private void prepare(Request request) {
            request.prepared = ScriptCommands.prepare(request);
            if (request.isPreparing()) {
                request.prepared.whenComplete((handler, failure) -> later.invoke(() -> {}));
            }
        }

        private void writeReplies() {
            for (Reply output; writer.size() < MESSAGE_BYTES && (output = pipeline.nextOutput(writer)) != null; ) {
                try {
                    if (memory.bytes() > pipeline.heldBytes() + LARGE_REPLY_BYTES) {
                        // The writer charges the reply from now on, and it must not count twice.
                        charge();
                    }
                    output.write(writer);
                } catch (ApiException evicted) {
                    // The reply is incomplete, so nothing more may be sent.
                    reset();
                    return;
                }
            }
            if (writer.size() > 0 && isAvailable(out)) {
                byte[] message = writer.take(MESSAGE_BYTES);
                services.statistics().add(Total.TOTAL_NET_OUTPUT_BYTES, message.length);
                largestMessageBytes = Math.max(largestMessageBytes, message.length);
                push(out, ByteString.fromArrayUnsafe(message));
            }
        }
    }
}
