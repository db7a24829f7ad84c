package io.aitta.api.redis;

import io.aitta.kv.redis.Blocking;
import io.aitta.kv.redis.BlockingPops;
import io.aitta.kv.redis.RedisException;
import io.aitta.partition.replica.PartitionAccess.Wait;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;

/** A command that waits at its partition's primary if it finds nothing. Thread-safe. */
final class Waiter implements Plan {
    final Request request;
    final Blocking blocking;

    /** Has one step. */
    final Plan.Keyed attempt;

    /** The reply if the cancellation succeeds; null until there is one. */
    private final AtomicReference<Reply> interruption = new AtomicReference<>();

    private volatile Wait wait;

    Waiter(Request request, Blocking blocking, Plan.Keyed attempt) {
        this.request = request;
        this.blocking = blocking;
        this.attempt = attempt;
    }

    /** Ends a client's wait with a reply, unless it is served first. Returns whether it was blocked. */
    static boolean unblock(Client client, Reply reply) {
        var waiter = client.waiter;
        return waiter != null && waiter.interrupt(reply);
    }

    /** Ends the waits that their tokens no longer permit. */
    static void recheckPermissions(Services services) {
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

    /** Returns how the command continues. Called on the connection's thread. */
    CompletableFuture<Plan> block(PendingCommand run) {
        var step = attempt.steps().get(0);
        step.run = run;
        var response = new CompletableFuture<WriteReply>();
        wait = request.services
                .node()
                .partitions()
                .await(step.write(), request.services.deadline(), response::complete);
        request.client.waiter = this;
        run.unsentPop = isPop() && !run.isSilent ? this : null;
        if (blocking.timeoutMillis() > 0) {
            // Unlike Pekko's scheduler, this one accepts any delay, and forgets a canceled task at once.
            var timer = new CompletableFuture<Void>()
                    .completeOnTimeout(null, blocking.timeoutMillis(), TimeUnit.MILLISECONDS);
            timer.thenRun(() -> interrupt(Reply.NIL_ARRAY));
            response.thenRun(() -> timer.cancel(false));
        }
        return response.thenApply(reply -> {
            request.client.waiter = null;
            run.hasBlocked = isWaiting();
            step.take(reply);
            // Charged at once, because one change may wake thousands of readers.
            request.client.collected.resize(step.outcomeHeapBytes());
            return step.error == null && step.outcome.hasCanceled() ? interruption.get() : attempt.next();
        });
    }

    /** Whether the reply is the only copy of what the command takes, so that {@link #abandon} puts it back. */
    boolean isPop() {
        return BlockingPops.includes(request.command.name());
    }

    /** Ends the wait, and puts back what it has taken. The caller must never send the reply. */
    void abandon() {
        interruption.compareAndSet(null, Reply.NONE);
        wait.abandon(request.services.deadline());
    }

    /** Whether the first attempt has found nothing. */
    boolean isWaiting() {
        return wait.hasBegun();
    }

    private boolean interrupt(Reply reply) {
        boolean isFirst = interruption.compareAndSet(null, reply);
        if (isFirst) {
            wait.cancel(request.services.deadline());
        }
        return isFirst;
    }
}
