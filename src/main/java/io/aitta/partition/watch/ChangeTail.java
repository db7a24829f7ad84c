package io.aitta.partition.watch;

import com.google.common.util.concurrent.MoreExecutors;
import io.aitta.common.HeapPool;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.watch.ChangeAccess.Response;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves all watchers of one partition on this node. Requests that have reached the end of the log wait in
 * {@link ChangeWaiters}, and one long poll reads new changes for all of them. A request that is further behind gets a
 * read of its own, called a lookup.
 *
 * <p>Each read is routed by itself, and a log index means the same on every replica, so failovers and moves need no
 * handling here. If reads fail for a while, the requests are rejected, so that the watchers can go to another node.
 *
 * <p>Any thread may call {@link #ask}. Everything else runs in {@link #run}, one task at a time.
 */
final class ChangeTail {
    /** The approximate maximum size of the changes that one long poll returns. */
    static final int READ_BYTES = 256 << 10;

    private static final int MAX_LOOKUPS = 8;
    private static final Logger LOG = LoggerFactory.getLogger(ChangeTail.class);

    private final PartitionId id;
    private final PartitionAccess partitions;
    private final Placements placements;
    private final Executor tasks;
    private final ChangeTails.Timeouts timeouts;
    private final Consumer<ChangeTail> drop;

    // Until it is completed or canceled, a request is in one of these three: it waits for new changes, waits for its
    // lookup to start, or has a lookup in progress.
    private final ChangeWaiters waiters;
    private final Set<ChangeRequest> queued = new LinkedHashSet<>();
    private final Set<ChangeRequest> lookingUp = new LinkedHashSet<>();

    /** The number of lookups that are in flight or waiting for a retry, including the lookups of canceled requests. */
    private int lookups;

    private boolean isPolling;
    private boolean isIdleCheckDue;
    /** The {@link System#nanoTime()} since which reads of the partition have been failing; 0 if they succeed. */
    private long failingSinceNanos;
    /** Until when the last successful read counts as proof that a replica can be reached. */
    private volatile long reachableUntilNanos = System.nanoTime();
    /** When the waiting requests were last moved to the tail. */
    private long advancedNanos = System.nanoTime();

    /**
     * @param drop unregisters this tail, so that new requests go to a new tail. This tail still serves requests that
     *     are already on their way
     */
    ChangeTail(
            PartitionId id,
            PartitionAccess partitions,
            Placements placements,
            Executor executor,
            ChangeTails.Timeouts timeouts,
            HeapPool memory,
            Consumer<ChangeTail> drop) {
        this.waiters = new ChangeWaiters(memory);
        this.id = id;
        this.partitions = partitions;
        this.placements = placements;
        this.tasks = MoreExecutors.newSequentialExecutor(executor);
        this.timeouts = timeouts;
        this.drop = drop;
    }

    ChangeAccess.Pending ask(ChangeRequest request) {
        run(() -> serve(request));
        return new ChangeAccess.Pending() {
            @Override
            public void withdraw() {
                run(() -> {
                    waiters.remove(request);
                    queued.remove(request);
                    lookingUp.remove(request);
                });
            }

            @Override
            public OptionalLong unchangedTo() {
                return System.nanoTime() - reachableUntilNanos < 0
                        ? OptionalLong.of(request.after)
                        : OptionalLong.empty();
            }

            @Override
            public boolean isAtEnd() {
                return !request.isBehind && unchangedTo().isPresent();
            }
        };
    }

    private void serve(ChangeRequest request) {
        if (waiters.reaches(request.after)) {
            waiters.add(request);
        } else {
            request.isBehind = true;
            queued.add(request);
        }
    }

    private void run(Runnable task) {
        tasks.execute(() -> {
            try {
                task.run();
                proceed();
            } catch (RuntimeException failure) {
                LOG.error("Serving the watchers of {} failed", id, failure);
                close();
                rejectAll(new Rejection(ErrorReason.STOPPING, "this node has stopped following " + id));
            }
        });
    }

    private void runAfter(Duration delay, Runnable task) {
        CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS, this::run)
                .execute(task);
    }

    /** Starts the reads that the requests need now. */
    private void proceed() {
        while (lookups < MAX_LOOKUPS && !queued.isEmpty()) {
            var next = queued.iterator().next();
            queued.remove(next);
            if (waiters.reaches(next.after)) {
                next.isBehind = false;
                waiters.add(next);
            } else {
                lookUp(next);
            }
        }
        if (!isPolling && waiters.size() > 0) {
            poll();
        } else if (isIdle() && !isIdleCheckDue) {
            isIdleCheckDue = true;
            runAfter(timeouts.idle(), this::dropIfIdle);
        }
    }

    private boolean isIdle() {
        return !isPolling && lookups == 0;
    }

    private void dropIfIdle() {
        if (isIdle()) {
            close();
        } else {
            isIdleCheckDue = false;
        }
    }

    private void close() {
        drop.accept(this);
        waiters.close();
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /**
     * Reads from the nearest replica that receives new entries and has applied the log up to {@code index}. If the
     * group has no majority, there is no such replica, and any replica may deliver the changes that it still has.
     */
    private void read(Query.Changes query, long index, Consumer<ChangesReply> then) {
        read(query, new ReadLevel.Live(index))
                .thenCompose(reply -> reply instanceof Rejection why
                        ? readStale(query, why)
                        : CompletableFuture.completedFuture(reply))
                .thenCompose(reply ->
                        reply instanceof ChangesReply.RetainedRange && query.after() != Query.Changes.INDEX_ONLY
                                ? readFromPrimary(query, reply)
                                : CompletableFuture.completedFuture(reply))
                .whenComplete((reply, failure) -> run(() -> {
                    if (failure != null) {
                        throw new IllegalStateException("a read has no response", failure);
                    }
                    then.accept(reply);
                }));
    }

    /**
     * Falls back to any replica. That replica may be cut off from its group and cannot tell that nothing has changed,
     * so if it has no newer entries, the result is the rejection {@code otherwise}.
     */
    private CompletionStage<ChangesReply> readStale(Query.Changes query, Rejection otherwise) {
        return read(new Query.Changes(query.after(), query.span(), query.maxBytes(), false), ReadLevel.EVENTUAL)
                .thenApply(reply ->
                        reply instanceof ChangesReply.Page page && page.index() <= query.after() ? otherwise : reply);
    }

    /**
     * Each replica trims its binlog by itself, so the primary may still have changes that the nearest replica lacks.
     */
    private CompletionStage<ChangesReply> readFromPrimary(Query.Changes query, ChangesReply otherwise) {
        return read(new Query.Changes(query.after(), query.span(), query.maxBytes(), false), ReadLevel.STRONG)
                .thenApply(reply -> reply instanceof ChangesReply.Page ? reply : otherwise);
    }

    private CompletionStage<ChangesReply> read(Query.Changes query, ReadLevel level) {
        return partitions.changes(
                id, query, level, System.nanoTime() + timeouts.read().toNanos());
    }

    private void poll() {
        isPolling = true;
        read(new Query.Changes(waiters.tail(), KeySpan.ALL, READ_BYTES, true), waiters.furthest(), reply -> {
            if (reply instanceof Rejection rejection) {
                failed(rejection);
                runAfter(timeouts.retry(), () -> isPolling = false);
                return;
            }
            isPolling = false;
            succeeded();
            if (reply instanceof ChangesReply.Page page && page.index() >= waiters.tail()) {
                waiters.onNewChanges(page.changes());
                advanceWaiters();
            } else {
                // The changes after the tail are no longer retained, or a forced recovery has shortened the log.
                waiters.beginAt(indexOf(reply));
                queued.addAll(waiters.removeAll());
            }
        });
    }

    /** Visits all waiting requests, so it runs a few times in a read's timeout, and not after every poll. */
    private void advanceWaiters() {
        long now = System.nanoTime();
        if (now - advancedNanos >= timeouts.read().toNanos() / 4) {
            advancedNanos = now;
            waiters.advanceAll();
        }
    }

    private void succeeded() {
        failingSinceNanos = 0;
        reachableUntilNanos = System.nanoTime() + timeouts.read().toNanos();
    }

    private void lookUp(ChangeRequest request) {
        lookups++;
        request.isBehind = true;
        lookingUp.add(request);
        var query = new Query.Changes(request.after, request.span, request.maxBytes, false);
        long index = request.after < waiters.tail() ? request.after + 1 : request.after;
        read(query, index, reply -> {
            if (reply instanceof Rejection rejection) {
                failed(request, rejection);
                return;
            }
            request.failingSinceNanos = 0;
            if (!isPolling) {
                succeeded();
                // No poll is running, so no request is waiting, and the tail may skip ahead to the replica's index.
                waiters.beginAt(indexOf(reply));
            }
            if (reply instanceof ChangesReply.Page page && page.index() < index && !waiters.reaches(request.after)) {
                // Even the primary is behind the tail. The next poll moves the tail back.
                retryLater(request);
            } else if (endLookup(request)) {
                onLookupResponse(request, reply);
            }
        });
    }

    /** @return whether the request still needs a response */
    private boolean endLookup(ChangeRequest request) {
        lookups--;
        request.isBehind = false;
        return lookingUp.remove(request);
    }

    private void onLookupResponse(ChangeRequest request, ChangesReply reply) {
        if (reply instanceof ChangesReply.RetainedRange kept) {
            request.respond(new Response.RetainedRange(kept.oldestAfter(), kept.index(), kept.slots()));
            return;
        }
        var changes = ((ChangesReply.Page) reply).changes();
        if (changes.entries().isEmpty() && changes.lookedAtTo() - request.askedAfter < ChangeWaiters.PROGRESS_ENTRIES) {
            request.after = changes.lookedAtTo();
            serve(request);
        } else {
            request.respond(new Response.Changed(changes, false));
        }
    }

    private static long indexOf(ChangesReply reply) {
        return reply instanceof ChangesReply.Page page ? page.index() : ((ChangesReply.RetainedRange) reply).index();
    }

    // ---- failures -----------------------------------------------------------------------------------------------

    /**
     * Handles a failed lookup: retries it, and rejects the request if its lookups have failed for too long. Old changes
     * may be unreadable while new changes are readable, in which case only this request is rejected.
     */
    private void failed(ChangeRequest request, Rejection cause) {
        if (request.failingSinceNanos == 0) {
            request.failingSinceNanos = System.nanoTime();
        } else if (isTooLong(request.failingSinceNanos) && lookingUp.remove(request)) {
            request.respond(new Response.Rejected(unavailable(cause)));
        }
        if (!isPolling) {
            failed(cause);
        }
        retryLater(request);
    }

    private void retryLater(ChangeRequest request) {
        runAfter(timeouts.retry(), () -> {
            if (endLookup(request)) {
                serve(request);
            }
        });
    }

    private void failed(Rejection cause) {
        reachableUntilNanos = System.nanoTime();
        if (placements.isGone(id)) {
            rejectAll(new Rejection(ErrorReason.PARTITION_NOT_FOUND, "partition " + id + " was removed"));
        } else if (failingSinceNanos == 0) {
            failingSinceNanos = System.nanoTime();
        } else if (isTooLong(failingSinceNanos)) {
            failingSinceNanos = 0;
            rejectAll(unavailable(cause));
        }
    }

    private boolean isTooLong(long sinceNanos) {
        return System.nanoTime() - sinceNanos > timeouts.unavailable().toNanos();
    }

    /**
     * The rejection for watchers after reads have failed for too long. Reasons such as DEADLINE_EXCEEDED or OVERLOADED
     * concern this node's own read, not the watcher's request. They become NO_QUORUM, so that the watcher resumes at
     * another node.
     */
    private Rejection unavailable(Rejection cause) {
        return cause.reason() == ErrorReason.PARTITION_NOT_FOUND || cause.reason() == ErrorReason.NO_PRIMARY
                ? cause
                : new Rejection(ErrorReason.NO_QUORUM, "this node gets no changes of " + id + ": " + cause.message());
    }

    private void rejectAll(Rejection rejection) {
        var all = new ArrayList<>(waiters.removeAll());
        all.addAll(queued);
        all.addAll(lookingUp);
        queued.clear();
        lookingUp.clear();
        all.forEach(request -> request.respond(new Response.Rejected(rejection)));
    }
}
