package io.aitta.api.watch;

import io.aitta.api.ApiException;
import io.aitta.api.WatchPosition;
import io.aitta.api.WatchToken;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.binlog.ChangeLog.Changed;
import io.aitta.partition.replica.requests.ChangesReply.Page;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Proves from the binlogs that the keys of a span are the same in two states of a table. The stages fail with {@link ApiException}. */
public record UnchangedKeys(PartitionAccess partitions, KeySpan span, long deadlineNanos) {
    private static final int READ_BYTES = 4 << 10;

    /** False also if there is no proof, because a partition has been split, or has trimmed its binlog. */
    public CompletionStage<Boolean> between(WatchToken earlier, WatchToken later) {
        return WatchStart.all(earlier.positions().stream().map(from -> since(from, later)))
                .thenApply(results -> !results.contains(false));
    }

    private CompletionStage<Boolean> since(WatchPosition from, WatchToken later) {
        return later.positions().stream()
                .filter(to -> to.partition() == from.partition() && to.slots().equals(from.slots()))
                .findFirst()
                .map(to -> search(later.table().id(from.partition()), from.index(), to.index()))
                .orElseGet(() -> CompletableFuture.completedFuture(false));
    }

    private CompletionStage<Boolean> search(PartitionId partition, long after, long to) {
        if (after >= to) {
            return CompletableFuture.completedFuture(true);
        }
        return new LockBarrier(partitions, partition, deadlineNanos)
                .read(new Query.Changes(after, span, READ_BYTES, false))
                .thenCompose(reply -> reply instanceof Page page
                                && page.changes().lookedAtTo() > after
                                && page.changes().entries().stream()
                                        .noneMatch(entry -> entry.index() <= to && changesKey(entry))
                        ? search(partition, page.changes().lookedAtTo(), to)
                        : CompletableFuture.completedFuture(false));
    }

    private static boolean changesKey(Changed entry) {
        return !entry.changes().getChangesList().stream().allMatch(WatchEvents::isOfLease);
    }
}
