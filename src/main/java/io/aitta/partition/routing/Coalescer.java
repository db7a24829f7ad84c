package io.aitta.partition.routing;

import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Groups the requests that all connections make to a partition during one {@link Round}, so that they share a message.
 * A message to another node costs several times as much as a small operation. Outside a round, a request is sent at
 * once.
 *
 * <p>The requests for a partition are sent in the order in which they were added. A group has the deadline of its first
 * request, and a request joins a group only if that costs it at most 1 % of its remaining time. Thread-safe, and never
 * blocks.
 */
final class Coalescer<R extends Coalescer.Request<R>> {
    private static final Logger LOG = LoggerFactory.getLogger(Coalescer.class);

    /** Bounds the delay of the first request, and the size of a group, while other threads keep adding. */
    private static final int MAX_REQUESTS_PER_PASS = 4096;

    interface Request<R> {
        PartitionId partition();

        long deadlineNanos();

        /** Whether this request may be appended to a group, which is not empty, and be sent in the same message. */
        boolean mayJoin(List<R> group);
    }

    private final LongSupplier nanos;
    private final Consumer<List<R>> sender;
    private final Queue<R> queue = new ConcurrentLinkedQueue<>();

    /**
     * The number of flushes that were requested and have not finished. The thread that raises it from 0 runs all of
     * them, so only one thread sends at a time, and requests stay in order.
     */
    private final AtomicInteger flushes = new AtomicInteger();

    private final Runnable flush = this::flush;

    /** @param sender sends a group. It must not block, and may add further requests */
    Coalescer(LongSupplier nanos, Consumer<List<R>> sender) {
        this.nanos = nanos;
        this.sender = sender;
    }

    void add(R request) {
        queue.add(request);
        Round.atEnd(flush);
    }

    /** Sends the queued requests, or leaves them to a thread that is already sending. */
    private void flush() {
        int requested = flushes.getAndIncrement() == 0 ? 1 : 0;
        while (requested > 0) {
            while (!queue.isEmpty()) {
                // The caller's round has ended. A new one wakes the replicas' thread once for all groups.
                Round.run(this::sendQueued);
            }
            requested = flushes.addAndGet(-requested);
        }
    }

    private void sendQueued() {
        long now = nanos.getAsLong();
        var groups = new LinkedHashMap<PartitionId, List<R>>();
        R request;
        for (int i = 0; i < MAX_REQUESTS_PER_PASS && (request = queue.poll()) != null; i++) {
            var group = groups.get(request.partition());
            if (group == null || !sharesDeadline(request, group.get(0), now) || !request.mayJoin(group)) {
                if (group != null) {
                    send(group);
                }
                group = new ArrayList<>();
                groups.put(request.partition(), group);
            }
            group.add(request);
        }
        groups.values().forEach(this::send);
    }

    private boolean sharesDeadline(R request, R first, long nowNanos) {
        long later = request.deadlineNanos() - first.deadlineNanos();
        return later >= 0 && later <= (request.deadlineNanos() - nowNanos) / 100;
    }

    private void send(List<R> group) {
        try {
            sender.accept(group);
        } catch (RuntimeException e) {
            // If the exception escaped, the count of flushes would never return to 0, and no thread would flush again.
            LOG.error(
                    "Sending {} requests to {} failed",
                    group.size(),
                    group.get(0).partition(),
                    e);
        }
    }
}
