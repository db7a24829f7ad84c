package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.RemovalHistory.Removal;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;

/**
 * The revisions at which a replica has removed keys, by which {@link WatermarkCheck} judges a missing key. The evaluator's
 * history does not suffice: it has the version of each removed value, which may be far below the revision of the removal.
 *
 * <p>Keys are recorded only in a term in which the replica has issued a watermark. So secondaries, and tables without reads
 * across partitions, take nothing of the node's {@link RemovalHistory}. One thread applies, and any thread asks.
 */
public final class AppliedRemovals {
    private final RemovalHistory.OfPartition history;

    private volatile long recordedTerm = -1;

    /** The highest revision of a removal that is not in the history. */
    private volatile long unrecorded;

    /** The highest revision of any removal. It saves most reads the lock of the history. */
    private volatile long newest;

    /** @param revision the replica's applied revision */
    public AppliedRemovals(RemovalHistory ofNode, long revision) {
        history = ofNode.begin(0);
        unrecorded = revision;
        newest = revision;
    }

    /** Must be called before the store applies an entry, so that no read finds a key missing without its removal. */
    public void beforeApply(long term, Effects effects) {
        for (int i = 0; i < effects.getChangesCount(); i++) {
            var change = effects.getChanges(i);
            switch (change.getKind()) {
                case DELETE, EXPIRED, RANGE_DELETED -> add(term, change);
                default -> {}
            }
        }
    }

    private void add(long term, Change change) {
        long revision = change.getVersion();
        newest = Math.max(newest, revision);
        if (term != recordedTerm || RowLayout.deletesAllKeys(change)) {
            unrecorded = Math.max(unrecorded, revision);
        } else if (change.getKind() == Change.Kind.RANGE_DELETED) {
            change.getDroppedKeysList().forEach(key -> history.add(Removal.ofKey(key, revision)));
            change.getDroppedBucketsList().forEach(bucket -> history.add(Removal.ofBucket(bucket, revision)));
        } else {
            history.add(Removal.ofKey(change.getKey(), revision));
        }
    }

    /** Records the removed keys for the rest of a term. */
    void recordIn(long term) {
        if (recordedTerm != term) {
            recordedTerm = term;
        }
    }

    /** False positives are possible, but false negatives are not. */
    boolean mayHaveRemoved(ByteString key, long afterRevision) {
        return newest > afterRevision && (unrecorded > afterRevision || history.mayHaveRemoved(key, afterRevision));
    }
}
