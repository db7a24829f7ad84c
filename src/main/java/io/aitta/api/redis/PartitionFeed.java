package io.aitta.api.redis;

import io.aitta.common.PartitionId;
import io.aitta.kv.KeySpan;
import io.aitta.partition.replica.ChangeLog.Changed;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.Query;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.partition.watch.ChangeAccess.Response;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/** Follows the changes of a span in one partition until it is closed, through outages of any length. Thread-safe. */
final class PartitionFeed {
    /** The start position that skips all writes that are acknowledged already. */
    static final long NOW = Long.MAX_VALUE;

    private static final int READ_BYTES = 64 << 10;
    private static final Duration RETRY_DELAY = Duration.ofMillis(100);

    final PartitionId partition;

    private final RedisServer.NodeServices node;
    private final Tasks tasks;
    private final KeySpan span;
    private final Runnable onPositioned;
    private final Consumer<List<Changed>> onChanges;

    private volatile boolean isClosed;
    private ChangeAccess.Asked pending = () -> {};

    /**
     * The callbacks run one at a time, and possibly once after {@link #close}.
     *
     * @param onPositioned all changes from now on will be reported, but earlier ones may have been skipped
     */
    PartitionFeed(
            RedisServer.NodeServices node,
            Tasks tasks,
            PartitionId partition,
            KeySpan span,
            Runnable onPositioned,
            Consumer<List<Changed>> onChanges) {
        this.node = node;
        this.tasks = tasks;
        this.partition = partition;
        this.span = span;
        this.onPositioned = onPositioned;
        this.onChanges = onChanges;
    }

    /** Starts after a log index, or as close to it as the binlog allows. */
    void start(long after) {
        if (isClosed) {
            return;
        }
        var query = new Query.Changes(Query.Changes.INDEX_ONLY, KeySpan.ALL, 0, false);
        node.partitions()
                .changes(
                        partition,
                        query,
                        ReadLevel.STRONG,
                        System.nanoTime() + node.deadline().toNanos())
                .thenAccept(reply -> tasks.execute(() -> {
                    if (reply instanceof PartitionAccess.ChangesReply.Kept kept) {
                        onPositioned.run();
                        read(Math.min(Math.max(after, kept.oldestAfter()), kept.index()));
                    } else {
                        tasks.after(RETRY_DELAY, () -> start(after));
                    }
                }));
    }

    private synchronized void read(long after) {
        if (isClosed) {
            return;
        }
        pending = node.changes()
                .changes(
                        partition,
                        after,
                        span,
                        READ_BYTES,
                        response -> tasks.execute(() -> {
                            if (response instanceof Response.Changed changed) {
                                onChanges.accept(changed.changes().entries());
                                read(changed.changes().lookedAtTo());
                            } else {
                                tasks.after(RETRY_DELAY, () -> start(after));
                            }
                        }));
    }

    synchronized void close() {
        isClosed = true;
        pending.withdraw();
    }
}
