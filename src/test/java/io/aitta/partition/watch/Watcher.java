package io.aitta.partition.watch;

import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.binlog.ChangeLog.Changed;
import io.aitta.proto.record.v1.Change;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** Asks for changes again and again, as a watch does. */
final class Watcher implements Consumer<ChangeAccess.Response> {
    final List<Changed> seen = new CopyOnWriteArrayList<>();
    volatile ChangeAccess.Response ended;
    volatile long after;
    volatile boolean paused;
    /** Whether it has got a response and not asked again. */
    private final AtomicBoolean resting = new AtomicBoolean();

    private final ChangeAccess access;
    private final PartitionId partition;
    private final KeySpan span;
    private volatile ChangeAccess.Pending asked;

    Watcher(ChangeAccess access, PartitionId partition, long after, KeySpan span) {
        this.access = access;
        this.partition = partition;
        this.after = after;
        this.span = span;
        ask();
    }

    private void ask() {
        asked = access.changes(partition, after, span, 200, this);
    }

    OptionalLong unchangedTo() {
        return asked.unchangedTo();
    }

    void withdraw() {
        asked.withdraw();
    }

    void resume() {
        paused = false;
        if (resting.compareAndSet(true, false)) {
            ask();
        }
    }

    @Override
    public void accept(ChangeAccess.Response response) {
        if (response instanceof ChangeAccess.Response.Changed changed) {
            seen.addAll(changed.changes().entries());
            after = changed.changes().lookedAtTo();
            resting.set(true);
            if (!paused && resting.compareAndSet(true, false)) {
                ask();
            }
        } else {
            ended = response;
        }
    }

    List<Long> indexes() {
        return seen.stream().map(Changed::index).toList();
    }

    List<String> keys() {
        return seen.stream()
                .flatMap(entry -> entry.changes().getChangesList().stream())
                .map(Change::getKey)
                .map(key -> key.toStringUtf8())
                .toList();
    }
}
