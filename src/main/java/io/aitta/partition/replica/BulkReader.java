package io.aitta.partition.replica;

import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import java.util.Optional;
import java.util.function.Consumer;

/** Serves the reads that take too long for a replica's thread: pages of scans, counts and changes. Thread-safe. */
public interface BulkReader {
    /** Serves no read. */
    BulkReader NONE = (replica, query, level, deadlineNanos, then) -> false;

    /**
     * Starts a read if the replica may serve it now. Does not block.
     *
     * @param then called once if the read was started, by any thread. The argument is empty if the replica has lost the
     *     right to serve the read meanwhile, so that it must be routed again
     * @return whether the read was started
     */
    boolean tryStart(
            LocalReplica replica, Query query, ReadLevel level, long deadlineNanos, Consumer<Optional<BulkReply>> then);
}
