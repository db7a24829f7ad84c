package io.aitta.kv.rows;

import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Following;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The state of a live import ({@code import --follow}) in one partition: its position in the replication stream of
 * each Redis primary, or <em>source</em>. While the partition follows, expired keys read as missing but are
 * not removed, as on a replica of Redis, because a change that is still on its way may extend their time to live.
 *
 * <p>The position is part of the partition's apply state. So it is replicated and changes atomically with the keys, but no
 * command on keys, watch, export or backup sees it.
 */
public final class LiveImportState {
    /** The position of a source that has sent nothing yet. */
    public static final long START = Long.MIN_VALUE;

    /**
     * The maximum number of sources, which is the number of primaries that Redis Cluster is designed for. A limit is
     * needed because each log entry that moves a position repeats the positions of all sources.
     */
    public static final int MAX_SOURCES = 1_000;

    private LiveImportState() {}

    /**
     * The position that has been reached in one source; {@link #START} if none is recorded.
     *
     * @param source the index of the source, from 0
     */
    public static long positionOf(Following following, int source) {
        return source < following.getPositionsCount() ? following.getPositions(source) : START;
    }

    /** @param source the index of the source, from 0 to {@link #MAX_SOURCES} (exclusive) */
    public static Following withPosition(Following following, int source, long position) {
        var next = following.toBuilder();
        while (next.getPositionsCount() <= source) {
            next.addPositions(START);
        }
        return next.setPositions(source, position).build();
    }

    /**
     * The states of a table's partitions, by their first slots, after changes of its coordinator. A change of the state
     * names its partition by a slot.
     */
    public static NavigableMap<Integer, Following> after(
            NavigableMap<Integer, Following> before, List<Change> changes) {
        var states = new TreeMap<>(before);
        for (Change change : changes) {
            if (change.hasFollowing() && change.hasSlots()) {
                states.put(change.getSlots().getFirst(), change.getFollowing());
            } else if (RowLayout.deletesAllKeys(change)) {
                states.replaceAll((slot, state) -> Following.getDefaultInstance());
            }
        }
        return states;
    }

    /**
     * The state after a change; empty if the partition does not follow. Deleting all keys stops the following, because
     * the table is then no longer a copy of the Redis data.
     */
    public static Optional<Following> after(Optional<Following> before, Change change) {
        // With slots, the change is that of a coordinator for one of its partitions.
        if (change.hasFollowing() && !change.hasSlots()) {
            return Optional.of(change.getFollowing())
                    .filter(next -> !next.getRun().isEmpty());
        }
        return before.isPresent() && RowLayout.deletesAllKeys(change) ? Optional.empty() : before;
    }
}
