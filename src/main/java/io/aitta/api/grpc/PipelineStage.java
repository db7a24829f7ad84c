package io.aitta.api.grpc;

import io.aitta.api.AdmissionControl;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.PipelineWindow;
import io.aitta.api.RequestIds;
import io.aitta.platform.security.Principal;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineResponse;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.FlowShape;
import org.apache.pekko.stream.Inlet;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.stage.AbstractInHandler;
import org.apache.pekko.stream.stage.AbstractOutHandler;
import org.apache.pekko.stream.stage.AsyncCallback;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;
import org.jspecify.annotations.Nullable;

/**
 * One streaming session: it receives messages with calls, executes the calls, and sends each response as soon as it is
 * ready. Responses that are ready at the same time share a message. While its {@link PipelineWindow} is closed, a
 * session reads nothing more: back-pressure for slow clients and slow partitions.
 *
 * <p>The streaming session closes when the client has closed its side and has all responses, when a message is too
 * large or cannot be decoded, or when the node stops or the token is revoked, and the calls in progress have completed.
 * A revoked client that does not read their responses loses them.
 * If the session closes earlier or the client cancels it, calls in progress count as cancelled, and their responses are dropped.
 */
final class PipelineStage extends GraphStage<FlowShape<byte[], PipelineResponse>> {
    /**
     * The maximum number of calls started in one pass. The size of the buffered responses is checked between passes.
     */
    private static final int CALLS_AT_ONCE = 128;
    /** The maximum size of a response batch. A larger response is sent on its own. */
    private static final int MESSAGE_BYTES = 512 << 10;

    private final Inlet<byte[]> in = Inlet.create("PipelineStage.in");
    private final Outlet<PipelineResponse> out = Outlet.create("PipelineStage.out");
    private final FlowShape<byte[], PipelineResponse> shape = FlowShape.of(in, out);
    private final PipelineCalls calls;
    private final AdmissionControl admission;
    private final Account account;
    private final GrpcAuthorizer.CallerPermissions rights;
    private final RequestIds origin;

    /**
     * @param account the connection's memory account
     * @param rights the caller's identity and permissions
     * @param origin the request id and trace context that the client sent with the stream; they apply to all its calls
     */
    PipelineStage(
            PipelineCalls calls,
            AdmissionControl admission,
            Account account,
            GrpcAuthorizer.CallerPermissions rights,
            RequestIds origin) {
        this.calls = calls;
        this.rights = rights;
        this.admission = admission;
        this.account = account;
        this.origin = origin;
    }

    @Override
    public FlowShape<byte[], PipelineResponse> shape() {
        return shape;
    }

    @Override
    public GraphStageLogic createLogic(Attributes attributes) {
        return new Logic();
    }

    record OpenedCall(PipelineCall request, PendingCall call) {}

    private final class Logic extends TimerGraphStageLogic {
        /** Calls that have just got their responses, in arrival order. Any thread may add to this queue. */
        private final Queue<PendingCall> responded = new ConcurrentLinkedQueue<>();
        /**
         * True while the stage is running or a wake-up is pending. It will then check {@link #responded} anyway, so a
         * thread that adds a response need not wake it.
         */
        private final AtomicBoolean awake = new AtomicBoolean();

        private final AsyncCallback<Boolean> wakeUp = createAsyncCallback(this::awoken);
        private final Consumer<Boolean> stop = createAsyncCallback(this::stop)::invoke;
        /** The ids of calls whose responses have not been sent. */
        private final Set<Long> ids = new HashSet<>();
        /** The number of calls whose responses have not been sent, including those with an id that was rejected. */
        private int held;
        /** Calls taken from {@link #responded} whose responses wait to be sent, in arrival order. */
        private final ArrayDeque<PendingCall> ready = new ArrayDeque<>();
        /** The bytes of calls without responses, and of the responses in {@link #ready}. */
        private long heldBytes;
        /**
         * The memory charge for {@link #heldBytes}, the responses in {@link #responded}, and the message that
         * {@link #unstarted} is reading.
         */
        private final Reservation memory = account.reserve();

        private final PipelineWindow window = new PipelineWindow(admission.memory(), admission.limits());
        /** Reads the calls of the last request message that have not started yet; null if all have started. */
        private @Nullable CallReader unstarted;

        /** This streaming session's permit from admission control; null if the session was rejected. */
        private AdmissionControl.@Nullable Ticket ticket;

        /**
         * The number of calls read so far. A closing error reports it, so the client knows which calls never started.
         */
        private long read;

        /** The error with which the session ends once its calls have their responses; null while it continues. */
        private @Nullable ApiException closeError;
        /** Set when the stream has closed, so that no response can be sent. */
        private volatile boolean ended;

        private final BooleanSupplier hasEnded = () -> ended;

        Logic() {
            super(shape);
            setHandler(in, new AbstractInHandler() {
                @Override
                public void onPush() {
                    try {
                        var calls = new CallReader(grab(in));
                        if (calls.hasNext()) {
                            unstarted = calls;
                            memory.add(calls.messageBytes());
                        }
                    } catch (ApiException garbage) {
                        end(garbage);
                        return;
                    }
                    proceed();
                }

                @Override
                public void onUpstreamFinish() {
                    proceed();
                }

                @Override
                public void onUpstreamFailure(Throwable failure) {
                    if (failure instanceof ApiException rejected) {
                        end(rejected);
                    } else {
                        failStage(failure);
                    }
                }
            });
            setHandler(out, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    proceed();
                }
            });
        }

        @Override
        public void preStart() {
            try {
                ticket = admission.pipeline(stop);
            } catch (ApiException rejected) {
                end(rejected);
                return;
            }
            if (rights.isRevocable()) {
                scheduleWithFixedDelay(this, Principal.RECHECK_INTERVAL, Principal.RECHECK_INTERVAL);
            }
            pull(in);
        }

        @Override
        public void onTimer(Object key) {
            try {
                rights.requireKnown();
            } catch (ApiException revoked) {
                if (closeError != null && !ready.isEmpty()) {
                    // The client does not read its responses, and would keep the session's permit for ever.
                    end(revoked);
                } else {
                    closeError = revoked;
                    proceed();
                }
            }
        }

        @Override
        public void postStop() {
            ended = true;
            memory.close();
            // Release the buffers, because in-flight calls keep this object reachable.
            responded.clear();
            ready.clear();
            unstarted = null;
            admission.end(stop);
            if (ticket != null) {
                ticket.close();
            }
        }

        private void awoken(Boolean unused) {
            proceed();
        }

        private void stop(Boolean unused) {
            closeError = AdmissionControl.stopping();
            proceed();
        }

        /** Accepts a response. May be called from any thread. */
        private void responded(PendingCall call) {
            if (call.admitted) {
                admission.leave();
            }
            if (ended || account.isClosed()) {
                return;
            }
            memory.add(call.result().getSerializedSize() - call.bytes);
            responded.add(call);
            if (awake.compareAndSet(false, true)) {
                wakeUp.invoke(true);
            }
        }

        /** Sends as many responses and starts as many calls as currently possible. */
        private void proceed() {
            try {
                do {
                    // Most responses that arrive during this loop are produced on this same thread, and need no
                    // wake-up.
                    awake.set(true);
                    collectResponses();
                    sendResponses();
                    while (unstarted != null && hasCapacity()) {
                        beginBatch(unstarted);
                        collectResponses();
                        sendResponses();
                    }
                    awake.set(false);
                    collectResponses();
                    sendResponses();
                } while (unstarted != null && hasCapacity());
            } catch (ApiException garbage) {
                end(garbage);
                return;
            }
            if (unstarted == null && hasCapacity() && !isClosed(in) && !hasBeenPulled(in)) {
                pull(in);
            }
            endIfDone();
        }

        private boolean hasCapacity() {
            return window.isOpen(held, heldBytes);
        }

        /** @throws ApiException if a call cannot be decoded; the calls before it have started */
        private void beginBatch(CallReader reader) {
            List<OpenedCall> some = new ArrayList<>();
            try {
                while (reader.hasNext() && some.size() < CALLS_AT_ONCE && hasCapacity()) {
                    PipelineCall request = reader.next(memory);
                    open(request, reader.callBytes()).ifPresent(some::add);
                }
            } finally {
                calls.begin(some, rights, account);
            }
            if (!reader.hasNext()) {
                memory.add(-reader.messageBytes());
                unstarted = null;
            }
        }

        /**
         * Registers a decoded call and asks admission control for a permit. Returns empty if the call was rejected, in
         * which case its error response is already queued.
         */
        private Optional<OpenedCall> open(PipelineCall request, long bytes) {
            read++;
            held++;
            heldBytes += bytes;
            long id = request.getId();
            boolean own = id != 0 && ids.add(id);
            try {
                if (!own) {
                    String message = id == 0 ? "the id of a call cannot be 0" : "the id " + id + " is in use";
                    throw ApiException.inField(ErrorReason.BAD_PIPELINE_CALL, "id", message);
                }
                admission.enter(held - 1);
            } catch (ApiException rejected) {
                calls.open(request, own, bytes, false, origin, this::responded).fail(rejected);
                return Optional.empty();
            }
            PendingCall call = calls.open(request, true, bytes, true, origin, this::responded);
            call.context.setCancelledWhen(hasEnded);
            window.readsStarted(call.reads);
            return Optional.of(new OpenedCall(request, call));
        }

        private void collectResponses() {
            for (PendingCall call = responded.poll(); call != null; call = responded.poll()) {
                heldBytes += call.result().getSerializedSize() - call.bytes;
                window.readsCompleted(call.reads, call.result().getSerializedSize());
                ready.add(call);
            }
        }

        private void sendResponses() {
            if (isAvailable(out) && !ready.isEmpty()) {
                push(out, nextMessage());
            }
        }

        private PipelineResponse nextMessage() {
            var response = PipelineResponse.newBuilder();
            int bytes = 0;
            while (!ready.isEmpty()) {
                var reply = ready.peek().result();
                if (bytes > 0 && bytes + reply.getSerializedSize() > MESSAGE_BYTES) {
                    break;
                }
                bytes += reply.getSerializedSize();
                response.addResults(reply);
                PendingCall call = ready.poll();
                held--;
                if (call.ownsId) {
                    ids.remove(call.id);
                }
            }
            heldBytes -= bytes;
            memory.add(-bytes);
            return response.build();
        }

        private void endIfDone() {
            if (held > 0 || unstarted != null) {
                return;
            }
            if (closeError != null) {
                end(closeError);
            } else if (isClosed(in)) {
                completeStage();
            }
        }

        private void end(ApiException why) {
            failStage(why.afterCalls(read));
        }
    }
}
