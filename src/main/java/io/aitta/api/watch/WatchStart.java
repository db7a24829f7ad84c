package io.aitta.api.watch;

import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.api.WatchPosition;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.space.Turns;
import io.aitta.partition.replica.requests.ChangesReply.Page;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TurnNumber;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/**
 * Finds the positions at which a new watch begins. They are after every write that was acknowledged before, and each
 * transaction across partitions is either before all of them or after all of them. That takes only strong reads: no lock,
 * and no log entry.
 *
 * <ol>
 *   <li>Each primary tells the end of its log, behind a {@link LockBarrier}. That covers the acknowledged writes.
 *   <li>The partitions respond at different times. So partition A may respond, then a turn may change A and B, and then B may
 *       respond. Let N be the newest turn that has reached any of them. None has applied N or a later turn, and all
 *       earlier turns are decided, because turns run one at a time. So each partition that had not seen N passes a second
 *       barrier, and its position moves past the write sets of the turns before N.
 * </ol>
 *
 * <p>The stages fail with {@link ApiException}, at the deadline at the latest.
 */
record WatchStart(PartitionAccess partitions, Routing routing, SlotRange slots, long deadlineNanos) {
    private static final int READ_BYTES = 256 << 10;

    /** A partition's state in the first step. */
    private record End(PartitionId partition, Page state) {
        Optional<WatchPosition> at(long index, SlotRange wanted) {
            return new WatchPosition(partition.partition(), state.slots(), index).within(wanted);
        }
    }

    /** Returns positions that cover each of the slots exactly once. */
    CompletionStage<List<WatchPosition>> find(TableRoutes table) {
        if (System.nanoTime() - deadlineNanos > 0) {
            throw ApiException.of(ErrorReason.DEADLINE_EXCEEDED, "its partitions have been split repeatedly");
        }
        var ends = table.partitionsIn(slots)
                .mapToObj(table::id)
                .map(id -> barrier(id).pass().thenApply(state -> new End(id, state)));
        return all(ends)
                .thenCompose(found -> covering(found)
                        .map(chosen -> betweenTurns(chosen, table))
                        .orElseGet(() -> routing.refresh(table, deadlineNanos).thenCompose(this::find)));
    }

    /** Empty if some slots belong to a partition that this node's topology does not have yet. */
    private Optional<List<End>> covering(List<End> found) {
        var chosen = new ArrayList<End>();
        int next = slots.first();
        for (var end : found) {
            // If a parent responded before its split, its position still covers the child's slots. Skip the child
            // then: the watch will reach it through the split entry in the parent's log.
            var owned = end.state().slots().intersection(slots).orElse(null);
            if (owned != null && owned.first() == next) {
                chosen.add(end);
                next = owned.last() + 1;
            }
        }
        return next > slots.last() ? Optional.of(chosen) : Optional.empty();
    }

    private CompletionStage<List<WatchPosition>> betweenTurns(List<End> ends, TableRoutes table) {
        var newest =
                ends.stream().map(end -> end.state().fence()).max(Turns.ORDER).orElseThrow();
        return all(ends.stream().map(end -> pastTurnsBefore(newest, end)))
                .thenCompose(positions -> positions.contains(Optional.<WatchPosition>empty())
                        ? find(table)
                        : CompletableFuture.completedFuture(
                                positions.stream().map(Optional::orElseThrow).toList()));
    }

    /** Empty if the search must begin again, because the partition has been split or has trimmed its binlog meanwhile. */
    private CompletionStage<Optional<WatchPosition>> pastTurnsBefore(TurnNumber newest, End end) {
        var first = end.state();
        if (first.fence().equals(newest)) {
            return CompletableFuture.completedFuture(end.at(first.index(), slots));
        }
        return barrier(end.partition()).pass().thenCompose(second -> {
            if (!second.slots().equals(first.slots())) {
                return CompletableFuture.completedFuture(Optional.empty());
            }
            // A write set arrives with a new turn.
            long to = second.fence().equals(first.fence()) ? first.index() : second.index();
            return search(newest, end, first.index(), to, first.index());
        });
    }

    /**
     * Searches the log from {@code after} to {@code to} for the last write set of a turn before {@code newest}.
     *
     * @param found the position if there is none
     */
    private CompletionStage<Optional<WatchPosition>> search(
            TurnNumber newest, End end, long after, long to, long found) {
        if (after >= to) {
            return CompletableFuture.completedFuture(end.at(found, slots));
        }
        var query = new Query.Changes(after, KeySpan.ALL, READ_BYTES, false);
        return barrier(end.partition()).read(query).thenCompose(reply -> {
            if (!(reply instanceof Page page) || page.changes().lookedAtTo() <= after) {
                return CompletableFuture.completedFuture(Optional.empty());
            }
            long last = found;
            for (var entry : page.changes().entries()) {
                if (entry.changes().hasAppliedWrites()
                        && Turns.ORDER.compare(
                                        entry.changes().getAppliedWrites().getTurn(), newest)
                                < 0) {
                    last = entry.index();
                }
            }
            return search(newest, end, page.changes().lookedAtTo(), to, last);
        });
    }

    private LockBarrier barrier(PartitionId partition) {
        return new LockBarrier(partitions, partition, deadlineNanos);
    }

    static <T> CompletableFuture<List<T>> all(Stream<? extends CompletionStage<T>> parts) {
        List<CompletableFuture<T>> started =
                parts.map(CompletionStage::toCompletableFuture).toList();
        return CompletableFuture.allOf(started.toArray(CompletableFuture[]::new))
                .thenApply(done -> started.stream().map(CompletableFuture::join).toList());
    }
}
