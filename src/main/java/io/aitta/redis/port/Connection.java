package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import io.aitta.api.ApiException;
import io.aitta.api.ClientConnection;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.PipelineWindow;
import io.aitta.common.netty.RoundEventLoop;
import io.aitta.platform.security.Quotas;
import io.aitta.redis.port.Statistics.Total;
import io.aitta.redis.port.resp.Output;
import io.aitta.redis.port.resp.ProtocolException;
import io.aitta.redis.port.resp.ReplyWriter;
import io.aitta.redis.port.resp.RequestReader;
import io.aitta.redis.port.socket.ClientSocket;
import io.netty.channel.Channel;
import io.netty.handler.ssl.SslHandler;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles the input and output of one connection: reads commands, passes them to its {@link Pipeline}, and writes the
 * replies.
 *
 * <p>Commands start while the {@link PipelineWindow} is open and the node has capacity for more requests. Otherwise the
 * connection stops reading, unless the client has stopped reading too: many clients send a whole pipeline before they
 * read a reply, and both sides would wait forever. All that the connection holds is charged to the memory budget, which
 * may close it.
 *
 * <p>The connection runs in <em>activations</em>, which are tasks in the rounds of its {@link RoundEventLoop} and never
 * overlap. "The connection's thread" is the thread of the current activation. Other threads call only {@link #wake} and
 * {@link #later}.
 */
public final class Connection {
    private static final Logger LOG = LoggerFactory.getLogger(Connection.class);
    /** Replies are written in messages of at most this size, one message at a time. */
    private static final int MESSAGE_BYTES = 64 << 10;
    /**
     * A client that reads no reply for this long is assumed to be blocked in sending the rest of its pipeline. The
     * connection then resumes reading, to avoid a deadlock.
     */
    private static final Duration READ_AHEAD_DELAY = Duration.ofMillis(100);

    /** Pause before checking again whether the node has capacity for another request, or a command has blocked. */
    private static final Duration PAUSE = Duration.ofMillis(2);

    /**
     * The maximum number of commands started in one pass, so that large replies are noticed before more commands start.
     */
    private static final int COMMANDS_AT_ONCE = 128;

    private static final int LARGE_REPLY_BYTES = 1 << 20;

    private static final int MAX_ARGUMENTS = 1 << 20;

    /** Why no more commands begin for now. */
    private enum PauseReason {
        /** All commands that have arrived have begun, or the connection is closing. */
        NEEDS_INPUT,
        /** The window is full, an exclusive command is running, or {@link #COMMANDS_AT_ONCE} commands have begun. */
        THROTTLED,
        /** The next command waits until all earlier replies are written. */
        DRAINING,
        /** The next command waits for its user's quota, its script, or admission. A callback or timer resumes it. */
        SUSPENDED
    }

    private final CommandDispatcher dispatch;
    private final Services services;
    private final Client client;
    private final ClientConnection admitted;
    private final Account account;
    private final Reservation memory;
    private final Pipeline pipeline;
    private final RoundEventLoop loop;
    private final ClientSocket socket;

    /** The tasks that {@link #later} has queued for the next activation. */
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    /**
     * The number of {@link #wake} calls that no activation has handled yet. The call that raises it from 0 schedules an activation.
     */
    private final AtomicInteger wakeUps = new AtomicInteger();

    private final Runnable activation = this::activate;
    private volatile boolean isStopped;

    private final Timer pollTimer = new Timer(PAUSE);
    private final Timer readAheadTimer = new Timer(READ_AHEAD_DELAY);

    /** Whether {@link #admitted} counts as authenticated. */
    private boolean isAuthenticated;

    // Both are null once the connection has stopped.
    private @Nullable RequestReader reader;
    private @Nullable ReplyWriter writer;
    private long lastWriteNanos;

    /** When an activation first saw the end of the input; empty until then. */
    private OptionalLong inputEndedNanos = OptionalLong.empty();

    /** A command that was read but must wait; null if there is none. */
    private @Nullable Request next;

    /** Whether {@link #next} waits for the quota of its user. */
    private boolean awaitsQuota;

    private long quotaWaitBegunNanos;

    private Connection(
            Channel channel,
            RoundEventLoop loop,
            CommandDispatcher dispatch,
            Services services,
            Client client,
            ClientConnection admitted) {
        this.loop = loop;
        this.dispatch = dispatch;
        this.services = services;
        this.client = client;
        this.admitted = admitted;
        account = admitted.account();
        memory = account.reserve();
        reader = new RequestReader(MAX_ARGUMENTS, services.limits().requestBytes());
        writer = new ReplyWriter(account.reserve(), services.statistics()::error);
        pipeline = new Pipeline(dispatch, services, client, account, memory, this::later, this::charge);
        socket = new ClientSocket(channel, loop, account.reserve(), this::wake);
        tasks.add(this::start);
    }

    /**
     * Serves a client until its connection is closed.
     *
     * @param channel must not be registered with an event loop yet
     * @param admitted is closed with the connection
     */
    public static void serve(
            Channel channel,
            RoundEventLoop loop,
            CommandDispatcher dispatch,
            Services services,
            Client client,
            ClientConnection admitted) {
        var connection = new Connection(channel, loop, dispatch, services, client, admitted);
        var encryption = channel.pipeline().get(SslHandler.class);
        var tls = client.tls;
        if (encryption != null && tls != null) {
            // A certificate authenticates the connection even if its client stays silent, as those of a pool do.
            encryption.handshakeFuture().addListener(handshake -> {
                if (handshake.isSuccess()) {
                    tls.handshakeDone();
                    connection.wake();
                }
            });
        }
        loop.register(channel);
        connection.wake();
    }

    /** Runs a task in a later activation, which then resumes the commands that the task has unblocked. */
    private void later(Runnable task) {
        if (!isStopped) {
            tasks.add(task);
            wake();
        }
    }

    private void wake() {
        if (wakeUps.getAndIncrement() == 0) {
            loop.executeInRound(activation);
        }
    }

    private void activate() {
        int handled = wakeUps.get();
        try {
            Runnable task;
            for (int i = 0; i < handled && !isStopped && (task = tasks.poll()) != null; i++) {
                task.run();
            }
            if (!isStopped) {
                proceed();
            }
        } catch (RuntimeException failure) {
            LOG.error("Closing the Redis connection from {} after an unexpected error", client.address, failure);
            reset();
        }
        if (!isStopped && wakeUps.addAndGet(-handled) > 0) {
            // Schedule the next activation after the loop's next I/O poll, so that a busy connection does not delay the
            // I/O
            // of other connections.
            loop.execute(() -> loop.executeInRound(activation));
        }
    }

    /** Causes an activation after a delay. */
    private final class Timer {
        private final Duration delay;
        private boolean isRunning;

        Timer(Duration delay) {
            this.delay = delay;
        }

        void startUnlessRunning() {
            if (!isRunning) {
                isRunning = true;
                services.fragments().tasks().after(delay, () -> later(() -> isRunning = false));
            }
        }
    }

    private void start() {
        client.collected = account.reserve();
        client.open(account, this::wake);
        account.evicted().thenAccept(error -> later(() -> evicted(error)));
    }

    /** Follows AUTH and RESET. A revoked token needs no check here, because {@link Permissions} disconnects its clients. */
    private void updateAuthentication() {
        var caller = client.caller;
        if (caller != null && !isAuthenticated) {
            admitted.authenticate(caller.name(), () -> true);
        } else if (caller == null && isAuthenticated) {
            admitted.logOut();
        }
        isAuthenticated = caller != null;
    }

    private void evicted(ApiException error) {
        // Send the error only if no reply is pending, or the client would mistake it for the reply to a command that
        // may have run.
        if (pipeline.isEmpty() && writer().size() == 0) {
            socket.write(("-OOM " + error.message() + "\r\n").getBytes(StandardCharsets.UTF_8));
            close();
        } else {
            reset();
        }
    }

    private void close() {
        stop(socket::close);
    }

    private void reset() {
        stop(socket::reset);
    }

    private void stop(Runnable closeSocket) {
        if (isStopped) {
            return;
        }
        isStopped = true;
        try {
            // In-flight commands keep this object reachable, so release everything that is no longer charged.
            tasks.clear();
            next = null;
            reader = null;
            writer = null;
            pipeline.close();
            client.endTransaction();
            services.release(client);
        } finally {
            admitted.close();
            closeSocket.run();
            services.clients().gone(client);
        }
    }

    private RequestReader reader() {
        return requireNonNull(reader, "the connection has stopped");
    }

    private ReplyWriter writer() {
        return requireNonNull(writer, "the connection has stopped");
    }

    /** Reads commands, starts their fragments and writes replies until no more progress is possible. */
    private void proceed() {
        if (socket.isClosed() || client.outbox.isDisconnected()) {
            close();
            return;
        }
        if (services.clients().isShuttingDown()) {
            socket.endInput();
        }
        // Read the flag before the chunks. Otherwise the last chunk and the end of input could both arrive in between,
        // and the connection would close without running the last commands.
        boolean hasInputEnded = socket.hasInputEnded();
        if (hasInputEnded) {
            // This precedes the replies, because an element cannot be put back once its reply is written.
            client.isClosing |= endBlockingCommand();
        }
        PauseReason pauseReason;
        boolean mayResumeFragments;
        do {
            pauseReason = readCommands();
            pipeline.beginFragments();
            int unwritten = pipeline.size();
            if (!writeReplies()) {
                reset();
                return;
            }
            mayResumeFragments = pipeline.hasPausedFragments() && pipeline.size() < unwritten;
            if (!charge()) {
                // Reset now to free the pending replies. If there are none, evicted() sends an error instead.
                if (!pipeline.isEmpty()) {
                    reset();
                }
                return;
            }
        } while (mayResumeFragments || mayResume(pauseReason));
        if (hasInputEnded && !client.isClosing && client.waiter != null) {
            // Poll, because nothing wakes the connection when the command starts to block. The polling is bounded: the
            // command's first attempt completes by the request deadline.
            pollTimer.startUnlessRunning();
        }
        boolean needsInput = pauseReason == PauseReason.NEEDS_INPUT;
        // Only reading reveals that a blocked client has disconnected.
        socket.setWantsInput(!client.isClosing && (needsInput || client.waiter != null || mustReadAhead()));
        boolean isOver = client.isClosing || hasInputEnded && needsInput;
        if (isOver && pipeline.isEmpty() && writer().size() == 0) {
            if (socket.hasSentAll()) {
                close();
            } else {
                socket.wakeWhenSent();
            }
        }
    }

    /**
     * Whether to keep reading although no command can begin, because the client has read no reply for
     * {@link #READ_AHEAD_DELAY}. If the socket has been stalled for less than that, a timer is started to check again.
     */
    private boolean mustReadAhead() {
        if (!socket.isStalled()) {
            return false;
        }
        if (System.nanoTime() - lastWriteNanos >= READ_AHEAD_DELAY.toNanos()) {
            return true;
        }
        readAheadTimer.startUnlessRunning();
        return false;
    }

    /**
     * Ends the blocking command of a connection whose input has ended, unless the command may not need to block. Returns
     * whether a command was ended. A client that has closed its connection would never read an element that was popped
     * for it, so the element is put back. But if the input has ended because this node is shutting down, the client still
     * gets the element.
     */
    private boolean endBlockingCommand() {
        if (services.clients().isShuttingDown()) {
            return Waiter.unblock(client, Reply.NONE);
        }
        long endedNanos = inputEndedNanos.orElseGet(System::nanoTime);
        inputEndedNanos = OptionalLong.of(endedNanos);
        var waiter = client.waiter;
        return pipeline.abandonLastPop(endedNanos)
                || waiter != null && waiter.isClientGone(endedNanos) && Waiter.unblock(client, Reply.NONE);
    }

    private boolean mayResume(PauseReason pauseReason) {
        return switch (pauseReason) {
            case THROTTLED -> pipeline.takesCommands(writer().size());
            case DRAINING -> pipeline.isEmpty();
            case NEEDS_INPUT, SUSPENDED -> false;
        };
    }

    /** Updates the memory reservation. Returns false if the connection was evicted. */
    private boolean charge() {
        long input = reader().heldBytes() + (next == null ? 0 : next.byteCount);
        memory.resize(input + pipeline.heldBytes() + client.heldBytes());
        return !account.isClosed();
    }

    private Optional<List<byte[]>> nextArguments() throws ProtocolException {
        var arguments = parseNext();
        // Stop if the account is closed: an eviction drops the unread chunks, so a later chunk would be parsed as if it
        // followed the last one that was read.
        for (byte[] chunk; arguments.isEmpty() && (chunk = socket.read()) != null && !account.isClosed(); ) {
            services.statistics().add(Total.TOTAL_NET_INPUT_BYTES, chunk.length);
            client.countBytes(chunk.length, 0);
            reader().add(chunk);
            arguments = parseNext();
        }
        return arguments;
    }

    /** The TLS handshake can complete just before any chunk, and its certificate must apply to the first command. */
    private Optional<List<byte[]>> parseNext() throws ProtocolException {
        if (client.caller == null) {
            services.permissions().authenticateImplicitly(client);
            updateAuthentication();
        }
        reader().setAuthenticated(client.caller != null);
        return reader().next();
    }

    /** Begins the commands that have arrived, and returns the reason why no more can begin. */
    private PauseReason readCommands() {
        try {
            for (int begun = 0; !client.isClosing && !account.isClosed(); begun++) {
                if (!pipeline.takesCommands(writer().size()) || begun == COMMANDS_AT_ONCE) {
                    return PauseReason.THROTTLED;
                }
                if (next == null && !readNext()) {
                    return PauseReason.NEEDS_INPUT;
                }
                var request = requireNonNull(next);
                if (awaitsQuota && abandonsQuota()) {
                    break;
                }
                if (awaitsQuota || request.isPreparing()) {
                    return PauseReason.SUSPENDED;
                }
                if (pipeline.mustDrainBefore(request)) {
                    return PauseReason.DRAINING;
                }
                if (!pipeline.tryAdmit(request)) {
                    pollTimer.startUnlessRunning();
                    return PauseReason.SUSPENDED;
                }
                next = null;
                // Without tokens, the first command authenticates the connection, and may be large.
                updateAuthentication();
                pipeline.begin(request);
                updateAuthentication();
            }
        } catch (ProtocolException garbage) {
            pipeline.addReply(Reply.error("ERR " + garbage.getMessage()));
            client.isClosing = true;
        }
        return PauseReason.NEEDS_INPUT;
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
        prepareWithinQuota(request);
        return true;
    }

    /**
     * A user's quota slows the connection down. An error would leave holes in a pipeline, and a flood of rejected commands
     * would take as much CPU time from other clients as before.
     */
    private void prepareWithinQuota(Request request) {
        long delayMillis = services.permissions().reserveUserQuota(request);
        if (delayMillis == 0) {
            prepare(request);
        } else if (delayMillis == Quotas.NOT_RESERVED) {
            awaitQuota(Quotas.MAX_DELAY_MILLIS, () -> prepareWithinQuota(request));
        } else {
            awaitQuota(delayMillis, () -> prepare(request));
        }
    }

    /**
     * Ends the connection with an error, if its client has left or has waited too long for its quota. Otherwise the
     * connections of a client that times out and reconnects would fill the node, and their commands would run much later.
     */
    private boolean abandonsQuota() {
        boolean isLate = System.nanoTime() - quotaWaitBegunNanos
                > services.node().deadline().get().toNanos();
        if (!isLate && !socket.hasInputEnded()) {
            return false;
        }
        next = null;
        client.isClosing = true;
        pipeline.addReply(
                Reply.error("TRYAGAIN " + (isLate ? "the request deadline has passed" : "the connection was closed")
                        + " while this command waited for the quota of its user. Neither it nor the following commands were run:"
                        + " connect again, and send less"));
        return true;
    }

    private void awaitQuota(long millis, Runnable then) {
        if (!awaitsQuota) {
            quotaWaitBegunNanos = System.nanoTime();
        }
        awaitsQuota = true;
        services.fragments()
                .tasks()
                .after(
                        Duration.ofMillis(millis),
                        () -> later(() -> {
                            if (!client.isClosing) {
                                then.run();
                            }
                        }));
    }

    private void prepare(Request request) {
        awaitsQuota = false;
        request.prepared = ScriptCommands.prepare(request);
        if (request.isPreparing()) {
            requireNonNull(request.prepared).whenComplete((handler, failure) -> wake());
        }
    }

    /** Returns false if the connection was evicted in the middle of a reply, so that nothing more may be sent. */
    private boolean writeReplies() {
        for (Output output; writer().size() < MESSAGE_BYTES && (output = pipeline.nextOutput(writer())) != null; ) {
            try {
                if (memory.bytes() > pipeline.heldBytes() + LARGE_REPLY_BYTES) {
                    // The writer is about to charge this large reply. Release the pipeline's charge for it first, so
                    // that it does not count twice.
                    charge();
                }
                output.write(writer());
            } catch (ApiException evicted) {
                return false;
            }
        }
        boolean mayHaveMoreReplies = writer().size() >= MESSAGE_BYTES;
        if (writer().size() > 0 && socket.hasSentAll()) {
            byte[] message = writer().take(MESSAGE_BYTES);
            services.statistics().add(Total.TOTAL_NET_OUTPUT_BYTES, message.length);
            client.countBytes(0, message.length);
            lastWriteNanos = System.nanoTime();
            socket.write(message);
        }
        if (mayHaveMoreReplies || writer().size() > 0) {
            socket.wakeWhenSent();
        }
        return true;
    }
}
