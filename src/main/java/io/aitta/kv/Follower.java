package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Following;
import java.util.Optional;

/**
 * Whether a partition follows a Redis server or cluster, and how far it has come. While it follows, expired keys read as missing but are not
 * removed, as on a replica of Redis, because a change that is still on its way may give them more time.
 *
 * <p>The position is part of the partition's apply state. So it is replicated and changes atomically with the keys, but no
 * command on keys, watch, export or backup sees it.
 */
public final class Follower {
    /**
     * Where release 0.1.0 keeps the position, as the run and a number. Its nodes may be primary until cluster version 2, so
     * until then all nodes obey this key. Afterwards it is an ordinary key.
     */
    public static final ByteString LEGACY_KEY = ByteString.copyFromUtf8("aitta:following");

    /** The position of a source that has sent nothing yet. */
    public static final long START = Long.MIN_VALUE;

    /** The number of primaries that Redis Cluster is designed for. Each log entry of a follower has all positions. */
    public static final int MAX_SOURCES = 1_000;

    private Follower() {}

    /** @param source from 0 */
    public static long positionOf(Following following, int source) {
        return source < following.getPositionsCount() ? following.getPositions(source) : START;
    }

    /** @param source from 0 to {@link #MAX_SOURCES}, exclusive */
    public static Following withPosition(Following following, int source, long position) {
        var next = following.toBuilder();
        while (next.getPositionsCount() <= source) {
            next.addPositions(START);
        }
        return next.setPositions(source, position).build();
    }

    /** The state after a change. Deleting all keys ends the following, because the table is then no copy of Redis. */
    static Optional<Following> after(Optional<Following> before, Change change) {
        if (change.hasFollowing()) {
            return Optional.of(change.getFollowing())
                    .filter(next -> !next.getRun().isEmpty());
        }
        return before.isPresent() && RowLayout.deletesAllKeys(change) ? Optional.empty() : before;
    }
}
