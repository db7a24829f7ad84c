package io.aitta.partition.watch;

import io.aitta.common.NodeId;
import io.aitta.kv.KeySpan;
import java.util.function.Consumer;

/** Reads a partition's changes for a {@link ChangeTail}. Calls and callbacks run on the tail's thread only. */
interface ChangeSource {
    /** The node with the replica. */
    NodeId node();

    /** Whether new changes would come from this source, as far as is known here. */
    boolean isLive();

    /**
     * Reads the changes that exist now, without waiting for more. Responds with {@link ChangeAccess.Response.Changed},
     * possibly without entries, or {@link ChangeAccess.Response.Kept} if the changes are no longer kept. If the
     * binlog cannot be read, the response is {@link ChangeAccess.Response.Rejected}.
     *
     * @param after the log index after which to read; {@link ChangeRequest#INDEX_ONLY}: read no changes, and respond
     *     with the replica's current index, in {@link ChangeAccess.Response.Kept}
     */
    void look(long after, KeySpan span, int maxBytes, Consumer<ChangeAccess.Response> then);

    /** Tells the tail once when there are changes after an index. A new call replaces the one before. */
    void follow(long after);

    /** Closes the source. It sends nothing more. */
    void close();
}
