package io.aitta.api.redis;

import io.aitta.proto.record.v1.OlderWaiters;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * The blocked commands of this node. The partitions know nothing about them: a {@link WaitQueue} for each key watches the
 * binlog, and runs its first commands again when the key changes. So failovers, moves and splits lose no waiter.
 *
 * <p>Thread-safe. Its lock also guards the queues and the waiters.
 */
final class BlockedClients {
    final Tasks tasks;

    private final Map<WaitQueue.Id, WaitQueue> queues = new HashMap<>();

    BlockedClients(Tasks tasks) {
        this.tasks = tasks;
    }

    /** Whether other clients of this node already wait for the same elements. */
    synchronized boolean hasRivalsOf(Waiter waiter) {
        return waiter.queueIds().stream().anyMatch(queues::containsKey);
    }

    /** Returns how the command continues after its wait. */
    synchronized CompletableFuture<Plan> block(Waiter waiter, PendingCommand run) {
        waiter.run = run;
        waiter.request.client.waiter = waiter;
        for (var id : waiter.queueIds()) {
            var queue = queues.computeIfAbsent(id, absent -> new WaitQueue(id, waiter, this));
            waiter.queues.add(queue);
            queue.add(waiter);
        }
        if (waiter.blocking.timeoutMillis() > 0) {
            // Unlike Pekko's scheduler, this one accepts any delay, and forgets a canceled task at once.
            var timer = new CompletableFuture<Void>()
                    .completeOnTimeout(null, waiter.blocking.timeoutMillis(), TimeUnit.MILLISECONDS);
            timer.thenRun(() -> later(() -> interrupt(waiter, waiter.onTimeout)));
            waiter.result.whenComplete((plan, failure) -> timer.cancel(false));
        }
        return waiter.result;
    }

    /** Ends a client's wait with a reply, unless an attempt in flight succeeds. Returns whether it was blocked. */
    boolean unblock(Client client, Reply reply) {
        var waiter = client.waiter;
        return waiter != null && interrupt(waiter, reply);
    }

    private synchronized boolean interrupt(Waiter waiter, Plan result) {
        if (waiter.result.isDone()) {
            return false;
        }
        waiter.interruption = result;
        if (waiter.attempt == null) {
            finish(waiter, () -> result);
        } else {
            waiter.attempt.steps().get(0).isAbandoned = true;
        }
        return true;
    }

    /** @param result may throw the command's error */
    synchronized void finish(Waiter waiter, Supplier<Plan> result) {
        waiter.request.client.waiter = null;
        for (var queue : waiter.queues) {
            if (queue.remove(waiter)) {
                queues.remove(queue.id);
            }
        }
        try {
            waiter.result.complete(result.get());
        } catch (RuntimeException failure) {
            waiter.result.completeExceptionally(failure);
        }
    }

    /** Wakes a client that has waited longer than the one of another node. Returns whether there is one. */
    synchronized boolean wakeOlder(String table, OlderWaiters query) {
        var queue = queues.get(new WaitQueue.Id(table, query.getKey(), query.getGroup()));
        return queue != null && queue.wakeOlder(query.getSinceMicros());
    }

    synchronized void topologyChanged() {
        queues.values().forEach(WaitQueue::followOwner);
    }

    /** Runs a task under the lock, but not on the caller's stack. */
    void later(Runnable task) {
        tasks.execute(() -> run(task));
    }

    synchronized void run(Runnable task) {
        task.run();
    }
}
