package io.aitta.kv;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * The client connections whose writes a primary has set aside at a lock. The writes themselves wait in their lanes. When the
 * locks are released, each connection is <em>recalled</em> by a notice to its lane, and {@link PartitionLocks} takes no new
 * locks until the recalled connections have returned.
 *
 * <p>This is soft state. A connection that is forgotten, for example with its primary, sends its writes again after a
 * second. Not thread-safe.
 */
public final class LockWaits {
    /** Bounds the heap, to about 1 MB, while a lock stays and ever new connections meet it. */
    private static final int MAX_CONNECTIONS = 10_000;

    /**
     * @param lane the id of the write session of the connection's lane
     * @param number see {@link Deferral#connectionOf}
     */
    public record Connection(ByteString lane, int number) {}

    private final Set<Connection> waiting = new LinkedHashSet<>();
    private final Set<Connection> recalled = new LinkedHashSet<>();
    private final List<Connection> notices = new ArrayList<>(0);

    LockWaits() {}

    /** Records that an operation with this {@link Deferral#tag} has an outcome. */
    void onOutcome(ByteString lane, int tag, boolean isLocked) {
        if (isLocked || !recalled.isEmpty()) {
            var connection = new Connection(lane, Deferral.connectionOf(tag));
            recalled.remove(connection);
            if (isLocked && waiting.size() < MAX_CONNECTIONS) {
                waiting.add(connection);
            }
        }
    }

    /** Recalls all waiting connections, because the locks have been released. */
    void recall() {
        recalled.addAll(waiting);
        notices.addAll(waiting);
        waiting.clear();
    }

    boolean hasRecalled() {
        return !recalled.isEmpty();
    }

    /** Stops waiting for the recalled connections, whose writes may have timed out, or whose node may have died. */
    void forgetRecalled() {
        recalled.clear();
    }

    /** The connections that were recalled since the last call. */
    List<Connection> takeNotices() {
        var taken = List.copyOf(notices);
        notices.clear();
        return taken;
    }
}
