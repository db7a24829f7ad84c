package io.aitta.redis.port.push;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.Tasks;
import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.binlog.ChangeLog.Changes;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.partition.watch.ChangeAccess.Response;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/**
 * Follows the changes of one partition until it is closed, through outages of any length. It never skips a
 * change: if the binlog no longer has one, the feed stops and says so. Thread-safe.
 */
final class PartitionFeed {
    /**
     * The size of the changes requested at a time, which matches one read of the binlog. With less, a lagging feed
     * would read each part of the binlog repeatedly.
     */
    private static final int READ_BYTES = 256 << 10;

    private static final Duration RETRY_DELAY = Duration.ofMillis(100);

    /** The deadline of a long poll at the primary. If nothing changes, the primary responds after half this time. */
    private static final Duration PRIMARY_POLL_DEADLINE = Duration.ofMillis(800);

    /** Where the changes are read. */
    enum Source {
        /**
         * At the nearest replica, sharing one poll with all watches on this node. An outage cannot be told from an idle
         * partition.
         */
        NEAREST,
        /** At the primary, under its lease. That costs messages, but each response proves how current the feed is. */
        PRIMARY
    }

    private final FeedAccess node;
    private final Tasks tasks;
    private final PartitionId partition;
    private final Source source;
    private final Consumer<Changes> onChanges;
    private final Runnable onGap;

    private volatile long currentAtNanos;
    private volatile boolean isClosed;

    @GuardedBy("this")
    private ChangeAccess.Cancellable pending = () -> {};

    /**
     * The callbacks run one at a time, and possibly once after {@link #close}.
     *
     * @param currentAtNanos the initial value of {@link #currentAtNanos()}
     * @param onGap called if the binlog no longer has the next changes. The feed then stops until it is started again
     */
    PartitionFeed(
            FeedAccess node,
            Tasks tasks,
            PartitionId partition,
            Source source,
            long currentAtNanos,
            Consumer<Changes> onChanges,
            Runnable onGap) {
        this.node = node;
        this.tasks = tasks;
        this.partition = partition;
        this.source = source;
        this.currentAtNanos = currentAtNanos;
        this.onChanges = onChanges;
        this.onGap = onGap;
    }

    /**
     * The time up to which the feed is known to be complete, on the clock of {@link System#nanoTime()}: no write that
     * was acknowledged before this time remains to be reported. Once the feed has started, this advances only with
     * {@link Source#PRIMARY}.
     */
    long currentAtNanos() {
        return currentAtNanos;
    }

    long lagNanos() {
        return System.nanoTime() - currentAtNanos;
    }

    /**
     * Starts the feed at the current end of the log, after all writes that are already acknowledged.
     *
     * @param onPositioned called once the start index is known, from when no change can be missed. It gets the slots
     *     that the partition owns at that index
     */
    void startNow(Consumer<SlotRange> onPositioned) {
        if (isClosed) {
            return;
        }
        long sentNanos = System.nanoTime();
        var query = new Query.Changes(Query.Changes.INDEX_ONLY, KeySpan.ALL, 0, false);
        askPrimary(query, sentNanos + node.deadline().toNanos(), reply -> {
            if (reply instanceof ChangesReply.RetainedRange kept) {
                currentAtNanos = sentNanos;
                onPositioned.accept(kept.slots());
                onChanges.accept(new Changes(List.of(), kept.index()));
                startAfter(kept.index());
            } else {
                tasks.after(RETRY_DELAY, () -> startNow(onPositioned));
            }
        });
    }

    synchronized void startAfter(long index) {
        if (isClosed) {
            return;
        }
        if (source == Source.PRIMARY) {
            pollPrimary(index);
        } else {
            pending = node.changes()
                    .changes(
                            partition,
                            index,
                            KeySpan.ALL,
                            READ_BYTES,
                            response -> tasks.execute(() -> onResponse(index, response)));
        }
    }

    private void pollPrimary(long after) {
        long sentNanos = System.nanoTime();
        var query = new Query.Changes(after, KeySpan.ALL, READ_BYTES, true);
        askPrimary(query, sentNanos + PRIMARY_POLL_DEADLINE.toNanos(), reply -> {
            if (reply instanceof ChangesReply.Page page) {
                onChanges.accept(page.changes());
                if (page.changes().lookedAtTo() == page.index()) {
                    currentAtNanos = sentNanos;
                }
                startAfter(page.changes().lookedAtTo());
            } else if (reply instanceof ChangesReply.RetainedRange) {
                onGap.run();
            } else {
                Invariant.checkKind(reply, reply instanceof Rejection);
                tasks.after(RETRY_DELAY, () -> startAfter(after));
            }
        });
    }

    private void askPrimary(Query.Changes query, long deadlineNanos, Consumer<ChangesReply> then) {
        node.partitions()
                .changes(partition, query, ReadLevel.STRONG, deadlineNanos)
                .thenAccept(reply -> tasks.execute(() -> then.accept(reply)));
    }

    private void onResponse(long after, Response response) {
        if (response instanceof Response.Changed changed) {
            onChanges.accept(changed.changes());
            startAfter(changed.changes().lookedAtTo());
        } else if (response instanceof Response.RetainedRange) {
            onGap.run();
        } else {
            Invariant.checkKind(response, response instanceof Response.Rejected);
            tasks.after(RETRY_DELAY, () -> startAfter(after));
        }
    }

    synchronized void close() {
        isClosed = true;
        pending.withdraw();
    }
}
