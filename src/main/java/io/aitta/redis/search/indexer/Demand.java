package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;

/** The searches that wait for one index. {@link Indexer#step} calls at most one of the methods that report a result. */
public interface Demand<D extends Documents> {

    /** The name or an alias of the index. */
    ByteString name();

    /** The documents that are visible now agree with the step's view. */
    void onCurrent(Index<D> index);

    /** The index is being built, or has more pending keys than one step can take. */
    void onBehind(Index<D> index);

    /** The view has no such index. */
    void onUnknown();
}
