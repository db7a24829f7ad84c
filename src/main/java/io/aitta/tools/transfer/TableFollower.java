package io.aitta.tools.transfer;

import io.aitta.kv.space.Turns;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.tools.transfer.BinlogCursor.Advanced;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Moves a copy of a table forward from one {@linkplain Turns cut} to the next, so that the copy never has half a
 * transaction across partitions. Changes without a turn are applied partition by partition. The others are held until all
 * partitions have been read, and are then applied together, up to the last turn that every read has covered.
 *
 * <p>The partitions of a new copy are of different times. {@link #catchUp} brings them to a cut. All state that must
 * survive a failure is in the copy. Not thread-safe.
 */
public final class TableFollower {
    /** With 256 partitions, a step holds 4 MiB, and one more log entry for each partition. */
    private static final long MIN_READ_BYTES = 16 << 10;

    /** Consecutive changes of a partition, in whole log entries. */
    public record Read(int partition, Advanced result, List<Event> changes) {}

    /** The copy, with its positions in the table's binlogs. */
    public interface Copy {
        /** By partition, the last log index that the copy has. */
        Map<Integer, Long> indexes();

        /**
         * Reads the changes that follow the copy's position.
         *
         * @param maxBytes 0 for no limit
         * @param untilIndex 0 for no limit
         */
        Read read(int partition, long maxBytes, long untilIndex) throws IOException;

        /** Applies the reads, and advances the positions, atomically. The children of splits are followed from then on. */
        void apply(List<Read> reads) throws IOException;
    }

    private final Copy copy;
    private final long batchBytes;

    /** The newest turn that any partition has reported. */
    private TurnNumber horizon = Turns.NONE;

    /** @param batchBytes the approximate size of the changes that are applied together */
    public TableFollower(Copy copy, long batchBytes) {
        this.copy = copy;
        this.batchBytes = batchBytes;
    }

    /** Takes the newest turn that a partition has reported to another reader. */
    public void see(TurnNumber newestTurn) {
        horizon = Turns.max(horizon, newestTurn);
    }

    /** Whether the table is known to have had transactions across partitions. */
    public boolean hasSeenTurns() {
        return !horizon.equals(Turns.NONE);
    }

    /** Applies all changes that were acknowledged before this call. */
    public void catchUp() throws IOException {
        var heads = new HashMap<Integer, Long>();
        while (!copy.indexes().keySet().stream().allMatch(partition -> hasReached(partition, heads))) {
            step(heads);
        }
    }

    private boolean hasReached(int partition, Map<Integer, Long> heads) {
        return copy.indexes().getOrDefault(partition, 0L) >= heads.getOrDefault(partition, Long.MAX_VALUE);
    }

    /** @param heads by partition, where its log ended at its first read. Further partitions are added */
    private void step(Map<Integer, Long> heads) throws IOException {
        // Only a horizon from before the first read is safe: a later turn may have passed that partition since.
        TurnNumber limit = horizon;
        boolean hasTurns = hasSeenTurns();
        var partitions = new ArrayDeque<>(copy.indexes().keySet());
        long maxBytes = hasTurns ? Math.max(MIN_READ_BYTES, batchBytes / partitions.size()) : batchBytes;
        var held = new ArrayList<Read>();
        while (!partitions.isEmpty()) {
            int partition = partitions.remove();
            if (!hasTurns && hasReached(partition, heads)) {
                continue;
            }
            Read read = copy.read(
                    partition, Math.min(maxBytes, batchBytes), hasTurns ? 0 : heads.getOrDefault(partition, 0L));
            heads.putIfAbsent(partition, read.result.headIndex());
            see(read.result.newestTurn());
            if (read.changes.stream().anyMatch(Event::hasTurn)) {
                held.add(read);
                limit = Turns.min(limit, coveredBy(read, limit));
            } else {
                copy.apply(List.of(read));
                partitions.addAll(read.result.splits().keySet());
                boolean mayLackTurns =
                        read.result.isCutOff() && !read.result.newestTurn().equals(Turns.NONE);
                limit = mayLackTurns ? Turns.NONE : limit;
            }
        }
        applyBefore(limit, held);
    }

    /**
     * The turn before which a read has all changes of its slots. After a split, some of these slots are in a child that
     * is not read in this step.
     */
    private static TurnNumber coveredBy(Read read, TurnNumber limit) {
        var splits = read.result.splits().values();
        if (!read.result.isCutOff() && splits.isEmpty()) {
            return limit;
        }
        long splitIndex = splits.stream().reduce(Long.MAX_VALUE, Math::min);
        return read.changes.stream()
                .filter(change -> change.hasTurn() && change.getIndex() < splitIndex)
                .map(change -> Turns.after(change.getTurn().getNumber()))
                .reduce(Turns.NONE, Turns::max);
    }

    private void applyBefore(TurnNumber limit, List<Read> held) throws IOException {
        var cut = new ArrayList<Read>();
        for (Read read : held) {
            var beyond = read.changes.stream()
                    .filter(change -> Turns.isBeyond(change, limit))
                    .findFirst();
            long untilIndex = beyond.map(change -> change.getIndex() - 1).orElse(0L);
            if (beyond.isEmpty()) {
                cut.add(read);
            } else if (untilIndex > copy.indexes().getOrDefault(read.partition, 0L)) {
                // Only the node can tell the fingerprint of the earlier position.
                cut.add(copy.read(read.partition, 0, untilIndex));
            }
        }
        if (!cut.isEmpty()) {
            copy.apply(cut);
        }
    }
}
