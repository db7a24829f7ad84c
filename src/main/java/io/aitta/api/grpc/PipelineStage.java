package io.aitta.api.grpc;

import io.aitta.api.AdmissionControl;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.PipelineWindow;
import io.aitta.api.RequestIds;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.security.Principal;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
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

/**
 * One streaming session: it receives messages with calls, executes the calls, and sends each response as soon as it is
 * ready. Responses that are ready at the same time share a message. While its {@link PipelineWindow} is closed, a
 * session reads nothing more: back-pressure for slow clients and slow partitions.
 *
 * <p>It closes when the client has closed its side and has all responses, when a message is too large or cannot be
 * decoded, or when the node stops or the token is revoked, and the calls in progress have completed. If it closes earlier or the client cancels
 * it, calls in progress continue, and their responses are dropped.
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
     * @param account the connection's account
     * @param rights the rights of the caller
     * @param origin the client's ids, for all calls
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
        /** Responses delivered from any thread, in arrival order. */
        private final Queue<PendingCall> responded = new ConcurrentLinkedQueue<>();
        /** Whether this stage will look at {@link #responded} again without a wake-up. */
        private final AtomicBoolean awake = new AtomicBoolean();

        private final AsyncCallback<Boolean> wakeUp = createAsyncCallback(this::awoken);
        private final Consumer<Boolean> stop = createAsyncCallback(this::stop)::invoke;
        /** The ids of calls whose responses have not been sent. */
        private final Set<Long> ids = new HashSet<>();
        /** The number of calls whose responses have not been sent, including those with an id that was rejected. */
        private int held;
        /** Responses that have not been sent, in arrival order. */
        private final ArrayDeque<PendingCall> ready = new ArrayDeque<>();
        /** The bytes of calls without responses, and of the responses in {@link #ready}. */
        private long heldBytes;
        /** Accounts for {@link #heldBytes}, the responses in {@link #responded}, and the message of {@link #rest}. */
        private final Reservation memory = account.reserve();

        private final PipelineWindow window = new PipelineWindow(admission.memory(), admission.limits());
        /** The calls of the last message that have not started yet; null if there are none. */
        private CallReader rest;

        /** Null if this session was rejected. */
        private AdmissionControl.Ticket ticket;

        /** The number of calls that were read. */
        private long read;

        /** The error with which the session ends once its calls have their responses; null while it continues. */
        private ApiException ending;
        /** Set when the stream has closed, so that no response can be sent. */
        private volatile boolean ended;

        Logic() {
            super(shape);
            setHandler(in, new AbstractInHandler() {
                @Override
                public void onPush() {
                    try {
                        var calls = new CallReader(grab(in));
                        if (calls.hasNext()) {
                            rest = calls;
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
                cancelTimer(key);
                ending = revoked;
                proceed();
            }
        }

        @Override
        public void postStop() {
            ended = true;
            memory.close();
            // Release the buffers, because in-flight calls keep this object reachable.
            responded.clear();
            ready.clear();
            rest = null;
            admission.end(stop);
            if (ticket != null) {
                ticket.close();
            }
        }

        private void awoken(Boolean unused) {
            proceed();
        }

        private void stop(Boolean unused) {
            ending = AdmissionControl.stopping();
            proceed();
        }

        /** Accepts a response. May be called from any thread. */
        private void responded(PendingCall call) {
            if (call.admitted) {
                admission.leave();
            }
            if (ended) {
                return;
            }
            memory.add(call.get().getSerializedSize() - call.bytes);
            responded.add(call);
            if (awake.compareAndSet(false, true)) {
                wakeUp.invoke(true);
            }
        }

        /** Sends as many responses and starts as many calls as currently possible. */
        private void proceed() {
            try {
                do {
                    // Most responses during this loop come from this same thread, and need no wake-up.
                    awake.set(true);
                    takeResponses();
                    sendResponses();
                    while (rest != null && hasCapacity()) {
                        beginSome();
                        takeResponses();
                        sendResponses();
                    }
                    awake.set(false);
                    takeResponses();
                    sendResponses();
                } while (rest != null && hasCapacity());
            } catch (ApiException garbage) {
                end(garbage);
                return;
            }
            if (rest == null && hasCapacity() && !isClosed(in) && !hasBeenPulled(in)) {
                pull(in);
            }
            endIfDone();
        }

        private boolean hasCapacity() {
            return window.isOpen(held, heldBytes);
        }

        /** @throws ApiException if a call cannot be decoded; the calls before it have started */
        private void beginSome() {
            List<OpenedCall> some = new ArrayList<>();
            try {
                while (rest.hasNext() && some.size() < CALLS_AT_ONCE && hasCapacity()) {
                    PipelineCall request = rest.next(memory);
                    open(request, rest.callBytes()).ifPresent(some::add);
                }
            } finally {
                calls.begin(some, rights, account);
            }
            if (!rest.hasNext()) {
                memory.add(-rest.messageBytes());
                rest = null;
            }
        }

        /** @return empty if it was rejected */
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
                admission.enter(held > 1);
            } catch (ApiException rejected) {
                calls.open(request, own, bytes, false, origin, this::responded).fail(rejected);
                return Optional.empty();
            }
            PendingCall call = calls.open(request, true, bytes, true, origin, this::responded);
            window.readsStarted(call.reads);
            return Optional.of(new OpenedCall(request, call));
        }

        private void takeResponses() {
            for (PendingCall call = responded.poll(); call != null; call = responded.poll()) {
                heldBytes += call.get().getSerializedSize() - call.bytes;
                window.readsCompleted(call.reads, call.get().getSerializedSize());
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
                var reply = ready.peek().get();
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
            if (held > 0 || rest != null) {
                return;
            }
            if (ending != null) {
                end(ending);
            } else if (isClosed(in)) {
                completeStage();
            }
        }

        private void end(ApiException why) {
            failStage(why.afterCalls(read));
        }
    }
}
