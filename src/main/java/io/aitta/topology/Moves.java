package io.aitta.topology;

import io.aitta.common.PartitionId;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * All moves of a topology. Immutable.
 *
 * @param begun number of moves that have begun so far, which is also the id of the last one
 * @param inProgress the moves in progress, by id
 * @param ended the last finished moves, at most {@link #ENDED_KEPT}, the newest last
 * @param balancingPaused whether moves for balancing are paused; repairs and manual moves continue
 */
public record Moves(long begun, List<Move> inProgress, List<Move> ended, boolean balancingPaused) {
    public static final Moves NONE = new Moves(0, List.of(), List.of(), false);
    /** How many finished moves are remembered. */
    public static final int ENDED_KEPT = 100;

    public Moves {
        inProgress = List.copyOf(inProgress);
        ended = List.copyOf(ended.size() > ENDED_KEPT ? ended.subList(ended.size() - ENDED_KEPT, ended.size()) : ended);
    }

    public Optional<Move> inProgress(long id) {
        return inProgress.stream().filter(move -> move.id() == id).findFirst();
    }

    public Optional<Move> ended(long id) {
        return ended.stream().filter(finished -> finished.id() == id).findFirst();
    }

    /** The moves in progress. A partition has at most one. */
    public Map<PartitionId, Move> byPartition() {
        var all = new HashMap<PartitionId, Move>();
        inProgress.forEach(move -> all.put(move.partition(), move));
        return all;
    }
}
