package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import io.aitta.api.AdmissionControl;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.PipelineWindow;
import io.aitta.api.RequestContext;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.Statistics.Total;
import io.aitta.redis.port.cluster.ReplicationView;
import io.aitta.redis.port.resp.Errors;
import io.aitta.redis.port.resp.Output;
import io.aitta.redis.port.resp.ReplyWriter;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The commands of one connection, from when they begin until their replies are written. {@link FragmentQueues} decides which
 * commands run concurrently, and the replies come out in
 * the order of the commands. Confined to the connection's thread.
 */
final class Pipeline {
    /** The heap overhead per argument of a running command. */
    private static final int ARGUMENT_OVERHEAD_BYTES = 192;

    private final CommandDispatcher dispatch;
    private final AdmissionControl admission;
    private final Services services;
    private final Client client;
    private final Account account;
    private final Reservation memory;
    private final Executor later;
    private final Runnable onHeldMore;
    private final PipelineWindow window;

    private final FragmentQueues queues = new FragmentQueues();
    /** Commands whose replies have not been written yet, in order. */
    private final ArrayDeque<PendingCommand> runs = new ArrayDeque<>();

    /** The heap size of {@link #runs}. */
    private long heldBytes;
    /** Whether a command is running that must not overlap with others. */
    private boolean isExclusive;
    /** Whether a large reply is partly written. No message from the outbox may be written until it is complete. */
    private boolean isInsideReply;

    /**
     * @param memory is charged for each command before it is planned. The connection later resizes it to account for
     *     {@link #heldBytes}
     * @param later runs a task in a later activation of the connection
     * @param onHeldMore called when outcomes have increased {@link #heldBytes}, before more fragments start
     */
    Pipeline(
            CommandDispatcher dispatch,
            Services services,
            Client client,
            Account account,
            Reservation memory,
            Executor later,
            Runnable onHeldMore) {
        this.dispatch = dispatch;
        this.admission = services.node().admission();
        this.services = services;
        this.client = client;
        this.account = account;
        this.memory = memory;
        this.later = later;
        this.onHeldMore = onHeldMore;
        window = new PipelineWindow(admission.memory(), services.limits());
    }

    /** The number of commands whose replies are not written yet. */
    int size() {
        return runs.size();
    }

    boolean isEmpty() {
        return runs.isEmpty();
    }

    long heldBytes() {
        return heldBytes;
    }

    /**
     * Whether another command may begin.
     *
     * @param unsentBytes the size of the replies that are encoded but not yet passed to the socket
     */
    boolean takesCommands(int unsentBytes) {
        return !isExclusive && window.isOpen(runs.size(), heldBytes + unsentBytes);
    }

    /** Whether {@link #beginFragments()} has paused fragments until more replies are written. */
    boolean hasPausedFragments() {
        return queues.hasReady();
    }

    /** Whether a request must wait until the replies to all earlier commands are written. */
    boolean mustDrainBefore(Request request) {
        // Exclusive commands can have large replies that the window cannot estimate, so each reply is written before
        // the next is built. New routes also wait for the queued fragments: see Client.routes.
        return (dispatch.isExclusive(request) || dispatch.awaitsEarlierCommands(request)) && !runs.isEmpty()
                || services.routing().now() != client.routes && !queues.isEmpty();
    }

    /** Returns false if the node has no capacity for another request. */
    boolean tryAdmit(Request request) {
        if (!admission.tryEnter(runs.size())) {
            return false;
        }
        isExclusive = dispatch.isExclusive(request);
        if (queues.isEmpty()) {
            client.routes = services.routing().now();
        }
        return true;
    }

    /** Adds a reply that belongs to no command, such as the error for a protocol violation. */
    void addReply(Reply reply) {
        var run = new PendingCommand(null, client.protocol, 0);
        run.reply = reply;
        runs.add(run);
    }

    /**
     * Abandons the last command if it is a blocking pop whose reply is unsent, and {@link Waiter#isClientGone}. No
     * further command may begin then.
     */
    boolean abandonLastPop(long inputEndedNanos) {
        var last = runs.peekLast();
        return last != null
                && last.unsentPop != null
                && last.unsentPop.isClientGone(inputEndedNanos)
                && last.abandonPop();
    }

    /**
     * Called when the connection closes. Fragments that were already sent continue, but their replies are dropped. Elements
     * that blocking pops have taken are put back.
     */
    void close() {
        runs.forEach(run -> {
            run.abandonPop();
            releasePermit(run);
            run.plan = null;
        });
        runs.clear();
        queues.clear();
    }

    /** Call this only after {@link #tryAdmit} has succeeded for the request. */
    void begin(Request request) {
        services.statistics().add(Total.TOTAL_COMMANDS_PROCESSED, 1);
        client.beginCommand(request.command);
        RequestContext context = dispatch.context(request);
        request.context = context;
        boolean isLarge = request.byteCount > SizeLimits.MESSAGE;
        // A write is in memory twice: as arguments, and as an encoded operation. For a small request, the overhead per
        // argument covers the second copy.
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
        // The command itself may have changed the protocol version, which then applies to its reply.
        var run = new PendingCommand(context, client.protocol, bytes);
        run.running = request.isAdmitted ? request.command : null;
        run.isInFlight = true;
        run.afterReply = request.afterReply;
        run.earlyOutcomes = account.reserve();
        run.isSilent = client.replyMode != Client.ReplyMode.ON && !request.command.changesSubscriptions();
        runs.add(run);
        heldBytes += run.heldBytes;
        run.isQueued = request.isQueued;
        if (rejection == null) {
            begin(run, requireNonNull(plan));
        } else {
            fail(run, rejection);
        }
    }

    private void begin(PendingCommand run, Plan plan) {
        switch (plan) {
            case Reply reply -> respond(run, reply);
            case Plan.Keyed keyed -> begin(run, keyed);
            case Plan.Async async -> await(run, async.work());
            case Plan.Later undecided -> await(run, undecided.work());
            case Waiter waiter -> {
                releasePermit(run);
                if (waiter.request.command.right() == Command.Permission.WRITE) {
                    client.beginWrite();
                }
                await(run, () -> waiter.block(run));
            }
        }
    }

    private void begin(PendingCommand run, Plan.Keyed plan) {
        boolean isContinued = run.plan != null;
        run.plan = plan;
        run.outcomeBytes = 0;
        run.fragmentsLeft = plan.fragments().size();
        if (run.fragmentsLeft == 0) {
            finish(run);
        } else if (!isContinued) {
            var first = plan.fragments().get(0);
            if (first.table.isRedisCluster() && run.fragmentsLeft == 1 && first.slots.first() == first.slots.last()) {
                client.routingEvidence.observe(
                        first.table, first.slots.first(), services.node().self().value());
            }
            run.hasClusterRules = client.hasClusterRules(first.table);
        }
        for (Fragment fragment : plan.fragments()) {
            fragment.run = run;
            if (!isContinued && fragment.request.getTransaction()) {
                run.context().setTable(fragment.table.name());
                run.context().countAsRead();
                run.context().addBytes(fragment.request.getSerializedSize());
            }
            fragment.start(client.levelOfKeyReads(), services.fragments().writingScripts());
            if (fragment.mayWrite() && !DataCommands.mayBeStale(fragment.request)) {
                client.beginWrite();
            }
            window.readsStarted(fragment.mayWrite() ? 0 : 1);
            queues.add(fragment, isContinued);
        }
    }

    private void await(PendingCommand run, Supplier<? extends CompletionStage<? extends Plan>> work) {
        try {
            work.get()
                    .whenComplete((plan, failure) -> later.execute(() -> {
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

    /** Starts the fragments that can start, unless the replies that wait for the client are too large. */
    void beginFragments() {
        var paused = new ArrayList<PartitionId>();
        while (queues.hasReady()) {
            for (PartitionId partition : queues.takeReady()) {
                if (window.isOverrun(heldBytes) && !blocksNextReply(partition)) {
                    paused.add(partition);
                } else {
                    beginFragments(partition);
                }
            }
        }
        if (!paused.isEmpty()) {
            queues.keepReady(paused);
            // These commands are now blocked on their client. Release their permits, so that other clients can be
            // admitted.
            runs.forEach(this::releasePermit);
        }
    }

    private boolean blocksNextReply(PartitionId partition) {
        PendingCommand first = runs.peek();
        return first != null
                && first.plan != null
                && first.plan.fragments().stream()
                        .anyMatch(fragment -> FragmentQueues.queueOf(fragment).equals(partition));
    }

    private void beginFragments(PartitionId partition) {
        List<Fragment> group = queues.next(partition);
        if (group.isEmpty() || account.isClosed()) {
            return;
        }
        var wanted = new ArrayList<>(group);
        wanted.removeIf(fragment -> !mayRun(fragment));
        var running = wanted.isEmpty()
                ? CompletableFuture.<Void>completedFuture(null)
                : services.fragments().runFirst(wanted, client.levelOfKeyReads(), services.deadline());
        if (!running.isDone()) {
            running.thenRun(() -> later.execute(() -> onGroupDone(partition, group)));
        } else if (group.get(group.size() - 1).isPending()) {
            // Only the first reads of the group were served, because they were slow or large. Continue in a later
            // activation,
            // so that other connections run first.
            later.execute(() -> onGroupDone(partition, group));
        } else {
            onGroupDone(partition, group);
        }
    }

    /** Returns false if the fragment is a read for a command whose reply is already too large. */
    private boolean mayRun(Fragment fragment) {
        int limit = services.limits().requestBytes();
        if (fragment.isRead() && fragment.run.outcomeBytes > limit) {
            fragment.error = ApiException.of(
                    ErrorReason.RESPONSE_TOO_LARGE,
                    RedisException.replyTooLarge(limit).withoutCode());
        }
        return fragment.error == null;
    }

    private void onGroupDone(PartitionId partition, List<Fragment> group) {
        queues.groupIsDone(partition, group, () -> onFragmentsDone(group));
        onHeldMore.run();
    }

    private void onFragmentsDone(List<Fragment> group) {
        for (Fragment fragment : group) {
            if (fragment.isPending()) {
                continue;
            }
            int bytes = fragment.outcome == null ? 0 : fragment.outcome.getSerializedSize();

            long heapBytes = fragment.outcomeHeapBytes();
            services.statistics().addLookups(fragment.outcome);
            if (fragment.outcome != null) {
                fragment.run.context().setOutcome(fragment.outcome);
            }
            fragment.run.context().addBytes(bytes);
            fragment.run.context().addReadExecution(fragment.readNanos);
            fragment.run.outcomeBytes += bytes;
            hold(fragment.run, heapBytes);
            window.readsCompleted(fragment.mayWrite() ? 0 : 1, heapBytes);
            if (--fragment.run.fragmentsLeft == 0) {
                finish(fragment.run);
            }
        }
    }

    private void hold(PendingCommand run, long bytes) {
        run.heldBytes += bytes;
        heldBytes += bytes;
    }

    private void finish(PendingCommand run) {
        try {
            var plan = requireNonNull(run.plan);
            // Call this before next(), which throws if a fragment has failed: a script may have published messages
            // before
            // it failed.
            var published = plan.delivered(services.node().pubSub().committed());
            var invalidated = TrackingCommands.invalidated(services, client, plan.fragments());
            var following = plan.next(run.hasWritten);
            run.hasWritten |= following instanceof Plan.Keyed && plan.mayHaveWritten();
            if (published == null && invalidated == null) {
                begin(run, following);
            } else {
                await(run, () -> orDone(published).thenCombine(orDone(invalidated), (one, other) -> following));
            }
        } catch (RuntimeException failure) {
            fail(run, failure);
        }
    }

    private static CompletionStage<?> orDone(@Nullable CompletionStage<?> wait) {
        return wait == null ? CompletableFuture.completedFuture(null) : wait;
    }

    private void respond(PendingCommand run, Reply reply) {
        responded(run, reply);
        if (run.hasBlocked) {
            dispatch.recorder.blockedDone(run.context());
        } else if (!run.isQueued) {
            dispatch.recorder.done(run.context());
        }
    }

    private void fail(PendingCommand run, Throwable failure) {
        var error = Errors.of(failure);
        String reply = error.getMessage();
        if (Errors.isOutage(error) && services.node().isStarting().getAsBoolean()) {
            error = Errors.whileStarting(error);
            // Redis Cluster clients retry CLUSTERDOWN, but not all of them retry LOADING.
            if (!ReplicationView.of(services.routing().now(), client.table, client.isExternal)
                    .isCluster()) {
                reply = error.getMessage();
            }
        }
        responded(run, Reply.error(reply));
        if (run.hasBlocked) {
            dispatch.recorder.streamFailed(run.context(), Errors.toApiException(error));
        } else {
            dispatch.recorder.failed(run.context(), Errors.toApiException(error));
        }
    }

    private void responded(PendingCommand run, Reply reply) {
        if (run.running != null) {
            services.statistics()
                    .completed(run.running, run.hasBlocked ? 0 : run.context().elapsedNanos(), reply);
        }
        if (isExclusive) {
            // A HELLO in a transaction runs only just before the reply to EXEC.
            run.protocol = client.protocol;
        }
        run.reply = run.isSilent ? Reply.NONE : reply;
        run.earlyOutcomes.close();
        run.plan = null;
        isExclusive = false;
        releasePermit(run);
    }

    private void releasePermit(PendingCommand run) {
        if (run.isInFlight) {
            run.isInFlight = false;
            admission.leave();
        }
    }

    /** Removes the next message or reply that can be written; null if there is none. */
    @Nullable
    Output nextOutput(ReplyWriter writer) {
        var message = isInsideReply ? null : client.outbox.poll(client.waiter != null);
        var run = runs.peek();
        if (message != null || run == null || run.reply == null) {
            return message;
        }
        var reply = run.reply;
        run.unsentPop = null;
        writer.setProtocol(run.protocol);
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
}
