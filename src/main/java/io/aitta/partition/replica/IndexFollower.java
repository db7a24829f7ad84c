package io.aitta.partition.replica;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.IndexesReport;

/** The indexer that follows a replica's log for its search indexes, as the replica sees it. Thread-safe; never blocks. */
public interface IndexFollower {

    /** The binlog should retain the entries after this index. */
    long neededAfter();

    IndexesReport report();

    /** Whether writes to any key must be slowed down. Cheap. */
    boolean isLagging();

    /** Whether writes to this key must be slowed down, because the indexer lags. */
    boolean isLagging(ByteString key);

    /** Runs an action, on any thread, once the indexer no longer lags, or after about a second. */
    void whenCaughtUp(Runnable action);
}
