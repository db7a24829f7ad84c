package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.KeySpan;
import java.util.List;
import java.util.Optional;

/** The documents of one index. A change opens the index if it is closed. Not thread-safe. */
public interface Documents {

    /**
     * Verifies the last commit, and returns what was passed to {@link #commit}. If there is no intact commit for this
     * definition, it deletes the files and returns empty. The index must be closed.
     */
    Optional<BuildPosition> recover();

    /** Makes the key's document agree with the view: adds, replaces or deletes it. */
    void update(ByteString key, ReplicaView view);

    /** Like {@link #update}, for a key of which only the expiry time has changed. */
    void updateExpiry(ByteString key, ReplicaView view);

    void delete(KeySpan span);

    /** Makes all changes visible to the searches that begin from now on. Cheap if there were none. */
    void refresh();

    /** Some keys whose documents, as of the last {@link #refresh}, contain a hash field that has expired since. */
    List<ByteString> staleKeys(long nowMillis);

    /** Makes all changes durable. */
    void commit(BuildPosition position);

    /** The heap that the index takes; 0 while it is closed. */
    long heapBytes();

    /** Whether closing the index would abort work in the background. */
    boolean isMerging();

    /** Frees the memory, and discards the changes since the last commit. Running searches continue. Never throws. */
    void close();
}
