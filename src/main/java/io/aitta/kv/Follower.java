package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Following;
import java.util.Optional;

/**
 * Whether a table follows a Redis server, and how far it has come. While it follows, expired keys read as missing but are not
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

    private Follower() {}

    /** The state after a change. Deleting all keys ends the following, because the table is then no copy of Redis. */
    static Optional<Following> after(Optional<Following> before, Change change) {
        if (change.hasFollowing()) {
            return Optional.of(change.getFollowing())
                    .filter(next -> !next.getRun().isEmpty());
        }
        return before.isPresent() && RowLayout.deletesAllKeys(change) ? Optional.empty() : before;
    }
}
