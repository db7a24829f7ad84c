package io.aitta.redis.search.indexer;

import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.raft.Term;
import java.util.List;
import java.util.Optional;

/** A replica as of one applied log entry: its rows, and the log up to that entry. */
public interface ReplicaView {

    /** The changes of one log entry. */
    record Entry(long index, List<Change> changes) {}

    /** @param through the index up to which the log was read; entries without changes are left out */
    record Page(List<Entry> entries, long through) {}

    ApplyStateRecord applied();

    RowReader rows();

    /** The time that decides what has expired, in Unix milliseconds. It does not advance. */
    long nowMillis();

    /** Some of the entries after an index, at least one; empty if the next entry is no longer retained. */
    Optional<Page> logAfter(long index);

    /** False while the disk is so full that no build may continue. */
    boolean hasDiskSpace();

    default long index() {
        return applied().getAppliedIndex();
    }

    default long recoveryEpoch() {
        return new Term(applied().getAppliedTerm()).recoveryEpoch();
    }
}
