package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import io.aitta.api.ApiException;
import io.aitta.api.RequestContext;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.kv.Blocking;
import io.aitta.partition.replica.requests.Wait;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import io.aitta.redis.DividedCommands;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.collections.BlockingPops;
import io.aitta.redis.port.Command.Permission;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** A blocking command, such as BLPOP. It waits at its partition's primary if it finds nothing. Thread-safe. */
public final class Waiter implements Plan {
    /**
     * A client that half-closes does so right behind its commands. One whose input ends this much later has timed out or
     * exited, for example during a failover. The timeouts of clients are seldom below 1 s.
     */
    private static final Duration HALF_CLOSE_WINDOW = Duration.ofMillis(500);

    private static final Outcome CANCELED =
            Outcome.newBuilder().setCanceled(true).build();

    public final Request request;
    public final Blocking blocking;

    /** The plan for one attempt of the command. It has exactly one fragment. */
    final Plan.Keyed attempt;

    /**
     * The reply to send if the wait is canceled before it is served, such as nil for a timeout; null until a
     * cancellation is requested.
     */
    private final AtomicReference<@Nullable Reply> interruption = new AtomicReference<>();

    /** The latest wait at a primary. The switch of a load ends it, and another follows. Null until the command is sent. */
    private volatile @Nullable Wait wait;

    /** Whether the command had blocked in an earlier {@link #wait}. */
    private volatile boolean hasBlocked;

    private volatile boolean isAbandoned;

    private final long createdNanos = System.nanoTime();

    public Waiter(Request request, Blocking blocking, Plan.Keyed attempt) {
        this.request = request;
        this.blocking = blocking;
        this.attempt = attempt;
    }

    /**
     * Cancels a client's blocking command, which then replies with {@code reply} unless it is served first. Returns
     * false if the client was not blocked, or its command was already being canceled.
     */
    static boolean unblock(Client client, Reply reply) {
        var waiter = client.waiter;
        return waiter != null && waiter.interrupt(reply);
    }

    /** Fails the blocking commands of clients that have lost the permission to run them. */
    public static void recheckPermissions(Services services) {
        for (var client : services.clients().all()) {
            var waiter = client.waiter;
            try {
                if (waiter != null && waiter.interruption.get() == null) {
                    services.permissions().admit(waiter.request);
                }
            } catch (RedisException denied) {
                waiter.interrupt(Reply.error(denied.getMessage()));
            }
        }
    }

    /**
     * Sends the command to its primary. The result completes with the next plan, usually the reply, when the command is
     * served or canceled. Called on the connection's thread.
     */
    CompletableFuture<Plan> block(PendingCommand run) {
        var fragment = attempt.fragments().get(0);
        fragment.run = run;
        var response = new CompletableFuture<Void>();
        send(fragment, request.services.deadline(), response);
        request.client.waiter = this;
        run.unsentPop = isPop() && !run.isSilent ? this : null;
        if (blocking.timeoutMillis() > 0) {
            // Use CompletableFuture's timer: unlike Pekko's scheduler, it accepts any delay, and releases a canceled
            // task at once.
            var timer = new CompletableFuture<Void>()
                    .completeOnTimeout(null, blocking.timeoutMillis(), TimeUnit.MILLISECONDS);
            timer.thenRun(() -> interrupt(Reply.NIL_ARRAY));
            response.thenRun(() -> timer.cancel(false));
        }
        return response.thenApply(done -> {
            request.client.waiter = null;
            run.hasBlocked = isWaiting();

            describeRoute(fragment, run.context());
            // Charge the outcome now instead of in the connection's next activation, because one write may wake
            // thousands of
            // readers.
            request.client.collected.resize(fragment.outcomeHeapBytes());
            return fragment.error == null && fragment.outcome().hasCanceled() ? interruption.get() : attempt.next();
        });
    }

    /**
     * Sends the command to the generation of its table that is in service, once no switch is in progress.
     *
     * @param deadlineNanos until when a command that has not blocked yet waits for a switch
     * @param response completed when the fragment has its final result
     */
    private synchronized void send(Fragment fragment, long deadlineNanos, CompletableFuture<Void> response) {
        var services = request.services;
        if (isAbandoned || hasBlocked && interruption.get() != null) {
            fragment.outcome = CANCELED;
            response.complete(null);
            return;
        }
        if (services.routing().isSwitching(fragment.table) && mayPause(deadlineNanos)) {
            sendAfterPause(fragment, deadlineNanos, response);
            return;
        }
        var routes = services.routing().now().successorOf(fragment.table).orElse(fragment.table);
        var sent = services.node()
                .partitions()
                .await(
                        fragment.write(routes, false),
                        () -> DividedCommands.ofPrecheck(fragment.request, routes.slots()),
                        services.deadline(),
                        reply -> {
                            fragment.onWriteReply(reply);
                            if (fragment.failure() == null) {
                                response.complete(null);
                            } else {
                                // As a task, because the reply may come before this method has set the wait.
                                services.fragments()
                                        .tasks()
                                        .execute(() -> onFailure(fragment, routes, deadlineNanos, response));
                            }
                        });
        wait = sent;
        // Another thread may have ended the previous wait instead of this one.
        if (isAbandoned) {
            sent.abandon(services.deadline());
        } else if (interruption.get() != null) {
            sent.cancel(services.deadline());
        }
    }

    /** A command that has blocked waits out any pause of a load, also the copy of a merge, until its own timeout. */
    private synchronized void onFailure(
            Fragment fragment, TableRoutes routes, long deadlineNanos, CompletableFuture<Void> response) {
        hasBlocked = isWaiting();
        boolean onlyReads = request.command.right() == Permission.READ;
        boolean isPaused = fragment.isPausedBySwitch(request.services.routing(), routes, onlyReads)
                || hasBlocked && requireNonNull(fragment.failure()).reason() == ErrorReason.TABLE_PAUSED;
        if (isPaused && mayPause(deadlineNanos)) {
            fragment.forgetResult();
            sendAfterPause(fragment, deadlineNanos, response);
        } else {
            response.complete(null);
        }
    }

    private boolean mayPause(long deadlineNanos) {
        return hasBlocked || Routing.hasTimeForSwitch(deadlineNanos);
    }

    private void sendAfterPause(Fragment fragment, long deadlineNanos, CompletableFuture<Void> response) {
        request.services
                .routing()
                .nextAttempt()
                .thenRunAsync(
                        () -> send(fragment, deadlineNanos, response),
                        request.services.fragments().tasks())
                .exceptionally(failure -> {
                    fragment.error = ApiException.of(failure);
                    response.complete(null);
                    return null;
                });
    }

    /**
     * Whether the command removes the elements that it returns, as BLPOP does. Its reply is then their only copy, so
     * {@link #abandon} must put them back.
     */
    boolean isPop() {
        return BlockingPops.includes(request.command.name());
    }

    /**
     * Cancels the wait, and puts back any elements that the command has popped. The caller must never send the reply.
     */
    void abandon() {
        interruption.compareAndSet(null, Reply.NONE);
        isAbandoned = true;
        var sent = wait;
        if (sent != null) {
            sent.abandon(request.services.deadline());
        }
    }

    /**
     * Whether a client whose input has ended counts as disconnected; TCP does not tell a close from a half-close. As in
     * Redis, a client that has half-closed gets the replies to all commands that need not block.
     *
     * @param inputEndedNanos the {@link System#nanoTime} at which the input ended
     */
    boolean isClientGone(long inputEndedNanos) {
        return isWaiting() || inputEndedNanos - createdNanos >= HALF_CLOSE_WINDOW.toNanos();
    }

    /** Whether the command has blocked, because its first attempt has found nothing. */
    boolean isWaiting() {
        var sent = wait;
        return hasBlocked || sent != null && sent.hasBegun();
    }

    private static void describeRoute(Fragment fragment, RequestContext context) {
        if (fragment.outcome != null) {
            // XREAD with $ has begun with other fragments.
            context.setSlots(fragment.slots);
            context.setCommands(fragment.request);
            context.setOutcome(fragment.outcome);
            if (!fragment.isForCoordinator() || !context.isReadByWatermark(DataCommands.TABLE)) {
                context.setResponder(fragment.partition);
            }
        }
    }

    private boolean interrupt(Reply reply) {
        boolean isFirst = interruption.compareAndSet(null, reply);
        var sent = wait;
        if (isFirst && sent != null) {
            sent.cancel(request.services.deadline());
        }
        return isFirst;
    }
}
