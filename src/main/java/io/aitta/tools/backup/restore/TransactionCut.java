package io.aitta.tools.backup.restore;

import io.aitta.common.Invariant;
import io.aitta.kv.space.Turns;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.TurnNumber;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Finds the last {@linkplain Turns cut} among the changes that a restore has staged for one table. The partitions are
 * shipped one by one, so the staged changes may end with a turn that only some of its partitions have. Each partition then
 * ends before that turn, and before all later turns, which may have read its results.
 *
 * <p>Each change of a turn says in how many partitions the turn has changes, so a turn is complete when that many have
 * shown it. After each batch, only the incomplete turns stay in memory. Not thread-safe.
 */
final class TransactionCut {
    /** Where a partition's changes of a turn begin. */
    private record Start(long index, long timestampMillis) {}

    private record Split(int parent, long index) {}

    private static final class OpenTurn {
        final long firstBatch;

        /** By partition, the first change of this turn, or else of the complete turns that were merged into it. */
        final Map<Integer, Start> starts = new HashMap<>();

        /** The number of partitions whose changes are still to come. */
        int missing;

        OpenTurn(long firstBatch, int partitions) {
            this.firstBatch = firstBatch;
            this.missing = partitions;
        }
    }

    private final TreeMap<TurnNumber, OpenTurn> open = new TreeMap<>(Turns.ORDER);

    /** By partition, the last turn that it has shown. */
    private final Map<Integer, TurnNumber> lastTurns = new HashMap<>();

    private final Map<Integer, Split> splitsByChild = new HashMap<>();

    /** The first turn with a change that is not restored; null if there is none. */
    private @Nullable TurnNumber firstExcluded;

    private long batches;
    private long brokenTurns;

    /** Takes the next staged change of its partition. The same change may be passed more than once. */
    void include(Event change) {
        var number = change.getTurn().getNumber();
        if (!change.hasTurn() || number.equals(lastTurns.put(change.getPartition(), number))) {
            return;
        }
        var turn = open.computeIfAbsent(
                number, first -> new OpenTurn(batches, change.getTurn().getPartitions()));
        turn.missing--;
        Invariant.check(turn.missing >= 0, "turn %d.%d has too many write sets", number.getTerm(), number.getCounter());
        turn.starts.put(change.getPartition(), new Start(change.getIndex(), change.getTimestampMillis()));
    }

    /** Takes a change that is after the restored time. */
    void exclude(Event change) {
        if (change.hasTurn()) {
            var number = change.getTurn().getNumber();
            firstExcluded = firstExcluded == null ? number : Turns.min(firstExcluded, number);
        }
    }

    void split(int parent, int child, long index) {
        splitsByChild.put(child, new Split(parent, index));
    }

    /**
     * Ends a batch.
     *
     * @param hasAllPartitions whether the batch has read every partition to its end. It then has all changes that the
     *     cluster has of the turns in earlier batches. If such a turn is still incomplete, the cluster itself has only a
     *     part of it, and waiting for the rest would drop all later changes
     */
    void endBatch(boolean hasAllPartitions) {
        OpenTurn previous = null;
        var included = firstExcluded == null ? open : open.headMap(firstExcluded);
        for (var turns = included.values().iterator(); turns.hasNext(); ) {
            OpenTurn turn = turns.next();
            boolean isBroken = turn.missing > 0 && hasAllPartitions && turn.firstBatch < batches;
            if (turn.missing > 0 && !isBroken) {
                previous = turn;
                continue;
            }
            brokenTurns += isBroken ? 1 : 0;
            if (previous != null) {
                for (var start : turn.starts.entrySet()) {
                    previous.starts.merge(start.getKey(), start.getValue(), TransactionCut::earlier);
                }
            }
            turns.remove();
        }
        batches++;
    }

    private static Start earlier(Start one, Start other) {
        return one.index <= other.index ? one : other;
    }

    /** The number of turns of which the cluster has only a part, after a forced recovery. They are restored as they are. */
    long brokenTurns() {
        return brokenTurns;
    }

    /** The cut after the last batch. */
    End end() {
        var starts = new HashMap<Integer, Start>();
        open.values()
                .forEach(turn -> turn.starts.forEach((id, start) -> starts.merge(id, start, TransactionCut::earlier)));
        var firstLeftOut = new HashMap<Integer, Long>();
        starts.forEach((partition, start) -> firstLeftOut.put(partition, start.index));
        // A child has a higher number than its parent.
        new TreeMap<>(splitsByChild).forEach((child, split) -> {
            if (firstLeftOut.getOrDefault(split.parent, Long.MAX_VALUE) <= split.index) {
                firstLeftOut.put(child, 0L);
            }
        });
        long millis = starts.values().stream().mapToLong(Start::timestampMillis).reduce(Long.MAX_VALUE, Math::min);
        return new End(firstLeftOut, millis - 1);
    }

    /**
     * @param firstLeftOut by partition, the first log index that is not restored. Other partitions keep all changes
     * @param completeUntilMillis no change up to this time is left out
     */
    record End(Map<Integer, Long> firstLeftOut, long completeUntilMillis) {
        boolean includes(Event change) {
            return change.getIndex() < firstLeftOut.getOrDefault(change.getPartition(), Long.MAX_VALUE);
        }
    }
}
