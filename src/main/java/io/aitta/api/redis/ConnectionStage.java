package io.aitta.api.redis;

import io.aitta.api.AdmissionControl;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.PipelineWindow;
import io.aitta.api.RequestContext;
import io.aitta.api.redis.Statistics.Total;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.kv.redis.RedisException;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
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
 * Handles one connection: reads commands, runs them, and writes the replies in the order of the commands. Commands for
 * different partitions run concurrently, those for one partition in order ({@link PartitionQueue}).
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
    /** The heap overhead per argument of a running command. */
    private static final int ARGUMENT_OVERHEAD_BYTES = 192;

    private static final int CHUNK_OVERHEAD_BYTES = 32;
    /** Pause before checking again whether the node has capacity for another request. */
    private static final Duration PAUSE = Duration.ofMillis(2);

    /**
     * The maximum number of commands started in one pass, so that large replies are noticed before more commands start.
     */
    private static final int COMMANDS_AT_ONCE = 128;

    private static final int LARGE_REPLY_BYTES = 1 << 20;

    private static final int MAX_ARGUMENTS = 1 << 20;

    private final Inlet<ByteString> in = Inlet.create("ConnectionStage.in");
    private final Outlet<ByteString> out = Outlet.create("ConnectionStage.out");
    private final FlowShape<ByteString, ByteString> shape = FlowShape.of(in, out);
    private final CommandDispatcher dispatch;
    private final AdmissionControl admission;
    private final Services services;
    private final Client client;
    private final Account account;

    /** @param account the connection's account; the stage closes it */
    ConnectionStage(CommandDispatcher dispatch, Services services, Client client, Account account) {
        this.account = account;
        this.dispatch = dispatch;
        this.admission = services.node().admission();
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
        private final PipelineWindow window = new PipelineWindow(admission.memory(), services.limits());
        private final Reservation memory = account.reserve();
        /**
         * Input not yet passed to {@link #reader}. Kept in chunks, because growing an array needs three times its size.
         */
        private final ArrayDeque<byte[]> chunks = new ArrayDeque<>();

        private long chunksBytes;
        private int largestMessageBytes;
        /** Whether the client has not read for {@link #READ_AHEAD_DELAY}. */
        private boolean isReadingAhead;

        private final Map<PartitionId, PartitionQueue> queues = new HashMap<>();
        /** Partitions with steps that can start. */
        private final Set<PartitionId> ready = new LinkedHashSet<>();
        /** Commands whose replies have not been written yet, in order. */
        private final ArrayDeque<PendingCommand> runs = new ArrayDeque<>();

        /** Runs a task on the connection's thread, and then resumes the commands that it has unblocked. */
        private final AsyncCallback<Runnable> later = createAsyncCallback(work -> {
            work.run();
            proceed();
        });

        /** A command that was read but must wait; null if there is none. */
        private Request next;

        /** Whether the last pass ended before it had read all received commands. */
        private boolean isStalled;
        /** Whether {@link #next} waits until the replies to all commands before it are written. */
        private boolean isWaiting;

        /** The heap size of {@link #runs}. */
        private long heldBytes;
        /** Whether a command is running that must not overlap with others. */
        private boolean isAlone;

        /** Whether only the first chunks of a large reply are written, so that no message may come next. */
        private boolean isInsideReply;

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
            // Commands in progress continue, but their replies are dropped.
            runs.forEach(run -> {
                leave(run);
                run.plan = null;
            });
            // In-flight commands keep this object reachable, so release everything that is no longer charged.
            runs.clear();
            queues.clear();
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
            if (runs.isEmpty() && writer.size() == 0 && isAvailable(out)) {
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
            boolean mayResumeSteps;
            do {
                readCommands();
                beginSteps();
                int unwritten = runs.size();
                writeReplies();
                mayResumeSteps = !ready.isEmpty() && runs.size() < unwritten;
                if (!charge()) {
                    // Reset now to free the pending replies. If there are none, evicted() sends an error instead.
                    if (!runs.isEmpty()) {
                        reset();
                    }
                    return;
                }
            } while (mayResumeSteps || !isAlone && (isStalled && hasCapacity() || isWaiting && runs.isEmpty()));
            if (isClosed(in) && Waiter.unblock(client, Reply.NONE)) {
                client.isClosing = true;
            }
            boolean needsInput = !isStalled && next == null;
            if (!isClosed(in) && !hasBeenPulled(in) && !client.isClosing) {
                // Only reading reveals that a blocked client has disconnected.
                if (needsInput || isReadingAhead || client.waiter != null) {
                    pull(in);
                } else if (!isAvailable(out) && !isTimerActive(OUTPUT_BLOCKED)) {
                    scheduleOnce(OUTPUT_BLOCKED, READ_AHEAD_DELAY);
                }
            }
            boolean isOver = client.isClosing || isClosed(in) && needsInput;
            if (isOver && runs.isEmpty() && writer.size() == 0) {
                completeStage();
            }
        }

        /** Updates the memory reservation. Returns false if the connection was evicted. */
        private boolean charge() {
            long input = chunksBytes + reader.heldBytes() + (next == null ? 0 : next.byteCount);
            long inTransit = isAvailable(out) ? 0 : (long) MESSAGES_IN_TRANSIT * largestMessageBytes;
            memory.resize(input + heldBytes + client.heldBytes() + inTransit);
            return !account.isClosed();
        }

        private boolean hasCapacity() {
            return window.isOpen(runs.size(), heldBytes + writer.size());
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

        private void readCommands() {
            isStalled = false;
            isWaiting = false;
            try {
                for (int begun = 0; !client.isClosing && !account.isClosed(); begun++) {
                    if (isAlone || !hasCapacity() || begun == COMMANDS_AT_ONCE) {
                        isStalled = true;
                        return;
                    }
                    if (next == null) {
                        var arguments = nextArguments();
                        if (arguments.isEmpty()) {
                            return;
                        }
                        next = dispatch.request(client, arguments.get());
                        if (dispatch.isHttp(next)) {
                            next = null;
                            client.isClosing = true;
                            return;
                        }
                        prepare(next);
                    }
                    if (!mayBegin(next)) {
                        return;
                    }
                    var request = next;
                    next = null;
                    begin(request);
                }
            } catch (ProtocolException garbage) {
                var run = new PendingCommand(null, client.protocol, 0);
                run.reply = Reply.error("ERR " + garbage.getMessage());
                runs.add(run);
                client.isClosing = true;
            }
        }

        private void prepare(Request request) {
            request.prepared = ScriptCommands.prepare(request);
            if (request.isPreparing()) {
                request.prepared.whenComplete((handler, failure) -> later.invoke(() -> {}));
            }
        }

        private boolean mayBegin(Request request) {
            if (request.isPreparing()) {
                return false;
            }
            boolean alone = dispatch.isAlone(request);
            var routes = services.routing().now();
            // Exclusive commands can have large replies that the window cannot estimate, so each reply is written
            // before the next is built.
            isWaiting = (alone || dispatch.awaitsEarlierCommands(request)) && !runs.isEmpty()
                    || routes != client.routes && !queues.isEmpty();
            if (isWaiting) {
                return false;
            }
            if (admission.tryEnter(!runs.isEmpty())) {
                isAlone = alone;
                client.routes = routes;
                return true;
            }
            scheduleOnce(CAPACITY, PAUSE);
            return false;
        }

        private void begin(Request request) {
            services.statistics().add(Total.TOTAL_COMMANDS_PROCESSED, 1);
            client.beginCommand(request.command);
            RequestContext context = dispatch.context(request);
            boolean isLarge = request.byteCount > SizeLimits.MESSAGE;
            if (isLarge) {
                // The reader takes no large request from a client that has yet to authenticate.
                account.authenticated();
            }
            // A write is held twice: as arguments, and encoded. For a small one the overhead covers that.
            long bytes = (isLarge ? 2L : 1L) * request.byteCount
                    + request.script.getSerializedSize()
                    + (long) ARGUMENT_OVERHEAD_BYTES * request.size();
            Plan plan;
            RuntimeException rejection = null;
            try {
                memory.require(bytes);
                plan = dispatch.plan(request, context);
            } catch (RuntimeException rejected) {
                plan = null;
                rejection = rejected;
            }
            if (client.caller != null) {
                account.authenticated();
            }
            // The command itself may have changed the protocol version, which then applies to its reply.
            var run = new PendingCommand(context, client.protocol, bytes);
            run.running = request.isAdmitted ? request.command : null;
            run.isInFlight = true;
            run.afterReply = request.afterReply;
            run.earlyOutcomes = account.reserve();
            run.isSilent = client.replyMode != Client.ReplyMode.ON && !request.command.changesSubscriptions();
            runs.add(run);
            heldBytes += run.heldBytes;
            if (rejection == null) {
                begin(run, plan);
            } else {
                fail(run, rejection);
            }
        }

        private void begin(PendingCommand run, Plan plan) {
            if (plan instanceof Reply reply) {
                respond(run, reply);
            } else if (plan instanceof Plan.Keyed keyed) {
                begin(run, keyed);
            } else if (plan instanceof Plan.Async async) {
                await(run, async.work());
            } else if (plan instanceof Waiter waiter) {
                leave(run);
                await(run, () -> waiter.block(run));
            }
        }

        private void begin(PendingCommand run, Plan.Keyed plan) {
            boolean isContinued = run.plan != null;
            run.plan = plan;
            run.outcomeBytes = 0;
            run.stepsLeft = plan.steps().size();
            if (run.stepsLeft == 0) {
                finish(run);
            }
            for (Step step : plan.steps()) {
                step.run = run;
                window.readsStarted(step.isRead() ? 1 : 0);
                queues.computeIfAbsent(step.partition, id -> new PartitionQueue())
                        .add(step, isContinued);
                ready.add(step.partition);
            }
        }

        private void await(PendingCommand run, Supplier<? extends CompletionStage<? extends Plan>> work) {
            try {
                work.get()
                        .whenComplete((plan, failure) -> later.invoke(() -> {
                            hold(run, client.collected.bytes());
                            client.collected.resize(0);
                            if (failure == null) {
                                begin(run, plan);
                            } else {
                                fail(run, failure);
                            }
                        }));
            } catch (RuntimeException rejected) {
                fail(run, rejected);
            }
        }

        private void beginSteps() {
            var paused = new ArrayList<PartitionId>();
            while (!ready.isEmpty()) {
                var partitions = List.copyOf(ready);
                ready.clear();
                for (PartitionId partition : partitions) {
                    if (window.isOverrun(heldBytes) && !blocksNextReply(partition)) {
                        paused.add(partition);
                    } else {
                        beginSteps(partition);
                    }
                }
            }
            if (!paused.isEmpty()) {
                ready.addAll(paused);
                // These commands are now blocked on their client. Release their permits, so that other clients can be
                // admitted.
                runs.forEach(this::leave);
            }
        }

        private boolean blocksNextReply(PartitionId partition) {
            PendingCommand first = runs.peek();
            return first != null
                    && first.plan != null
                    && first.plan.steps().stream().anyMatch(step -> step.partition.equals(partition));
        }

        private void beginSteps(PartitionId partition) {
            var queue = queues.get(partition);
            List<Step> group = queue == null ? List.of() : queue.next();
            if (group.isEmpty() || account.isClosed()) {
                return;
            }
            var wanted = group.stream().filter(this::mayRun).toList();
            var running = wanted.isEmpty()
                    ? CompletableFuture.<Void>completedFuture(null)
                    : services.steps().runFirst(wanted, client.levelOfKeyReads(), services.deadline());
            if (!running.isDone()) {
                running.thenRun(() -> later.invoke(() -> take(partition, group)));
            } else if (group.get(group.size() - 1).isPending()) {
                // Local reads have used up their turn. A callback from this thread would not release it.
                materializer().executionContext().execute(() -> later.invoke(() -> take(partition, group)));
            } else {
                take(partition, group);
            }
        }

        /** Returns false if the step is a read for a command whose reply is already too large. */
        private boolean mayRun(Step step) {
            int limit = services.limits().requestBytes();
            if (step.isRead() && step.run.outcomeBytes > limit) {
                step.error = ApiException.of(
                        ErrorReason.RESPONSE_TOO_LARGE,
                        RedisException.replyTooLarge(limit).withoutCode());
            }
            return step.error == null;
        }

        private void take(PartitionId partition, List<Step> group) {
            var queue = queues.get(partition);
            queue.groupIsDone(group);
            for (Step step : group) {
                if (step.isPending()) {
                    continue;
                }
                int bytes = step.outcome == null ? 0 : step.outcome.getSerializedSize();

                long heapBytes = step.outcomeHeapBytes();
                services.statistics().addLookups(step.outcome);
                step.run.outcomeBytes += bytes;
                hold(step.run, heapBytes);
                window.readsCompleted(step.isRead() ? 1 : 0, heapBytes);
                if (--step.run.stepsLeft == 0) {
                    finish(step.run);
                }
            }
            if (queue.isIdle()) {
                queues.remove(partition);
            } else {
                ready.add(partition);
            }
            charge();
        }

        private void hold(PendingCommand run, long bytes) {
            run.heldBytes += bytes;
            heldBytes += bytes;
        }

        private void finish(PendingCommand run) {
            try {
                // A script may have published before it failed, so this comes first.
                var published = run.plan.delivered(services.node().pubSub().committed());
                var invalidated = services.tracking().invalidated(client, run.plan.steps());
                var following = run.plan.next();
                if (published == null && invalidated == null) {
                    begin(run, following);
                } else {
                    await(run, () -> orDone(published).thenCombine(orDone(invalidated), (one, other) -> following));
                }
            } catch (RuntimeException failure) {
                fail(run, failure);
            }
        }

        private static CompletionStage<?> orDone(CompletionStage<?> wait) {
            return wait == null ? CompletableFuture.completedFuture(null) : wait;
        }

        private void respond(PendingCommand run, Reply reply) {
            responded(run, reply);
            if (run.hasBlocked) {
                dispatch.recorder.streamDone(run.context);
            } else {
                dispatch.recorder.done(run.context);
            }
        }

        private void fail(PendingCommand run, Throwable failure) {
            var error = Errors.of(failure);
            responded(run, Reply.error(error.getMessage()));
            if (run.hasBlocked) {
                dispatch.recorder.streamFailed(run.context, Errors.toApiException(error));
            } else {
                dispatch.recorder.failed(run.context, Errors.toApiException(error));
            }
        }

        private void responded(PendingCommand run, Reply reply) {
            if (run.running != null) {
                services.statistics().completed(run.running, run.hasBlocked ? 0 : run.context.elapsedNanos(), reply);
            }
            run.reply = run.isSilent ? Reply.NONE : reply;
            run.earlyOutcomes.close();
            run.plan = null;
            isAlone = false;
            leave(run);
        }

        private void leave(PendingCommand run) {
            if (run.isInFlight) {
                run.isInFlight = false;
                admission.leave();
            }
        }

        /** Removes the next message or reply that can be written; null if there is none. */
        private Reply nextOutput() {
            var message = isInsideReply ? null : client.outbox.poll(client.waiter != null);
            if (message != null || runs.isEmpty() || runs.peek().reply == null) {
                return message;
            }
            var run = runs.peek();
            var reply = run.reply;
            writer.protocolIs(run.protocol);
            var rest = reply.rest();
            isInsideReply = rest != null;
            if (isInsideReply) {
                run.reply = rest;
            } else {
                runs.remove();
                heldBytes -= run.heldBytes;
                client.outbox.replyWritten();
                run.afterReply.forEach(Runnable::run);
            }
            return reply;
        }

        private void writeReplies() {
            for (Reply output; writer.size() < MESSAGE_BYTES && (output = nextOutput()) != null; ) {
                try {
                    if (memory.bytes() > heldBytes + LARGE_REPLY_BYTES) {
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
