package io.aitta.redis.search.indexer;

import java.util.Optional;
import java.util.Set;

/**
 * The files of one replica's indexes. Any method, also of {@link Documents}, may throw an unchecked exception. The
 * {@link Indexer} must then be discarded, and a new one continues from what is durable, as after a crash.
 *
 * @param <D> the implementation of an index
 */
public interface IndexFiles<D extends Documents> {

    /** Empty if there is none, or if it is corrupt. */
    Optional<Checkpoint> readCheckpoint();

    /** Durable when it returns. */
    void writeCheckpoint(Checkpoint checkpoint);

    /** Durably deletes the checkpoint, and then all indexes. None may be open. */
    void deleteAll();

    /** Deletes the indexes that do not have one of these ids. None of them may be open. */
    void deleteAllBut(Set<Long> ids);

    /** A handle for an index, which does not touch the disk yet. */
    D documentsOf(Definition definition);
}
