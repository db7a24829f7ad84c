package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.ApplyStateRecordOrBuilder;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Following;
import java.util.Optional;

/**
 * Computes how the {@link Effects} of a log entry change a replica's apply state. The caller sets the index and the
 * term.
 */
public final class ApplyStates {
    private ApplyStates() {}

    /**
     * The revision that a read sees. A partition that has had no write in its recovery epoch, such as that of a table that was dropped
     * and created again, has not stored that epoch's first revision yet. WATCH must see it, or the first EXEC would be aborted.
     */
    public static long revisionOf(ApplyStateRecord state) {
        return Math.max(
                state.getRevision(), RecoveryEpochs.firstRevisionOf(RecoveryEpochs.ofTerm(state.getAppliedTerm())));
    }

    public static Optional<Following> followingOf(ApplyStateRecordOrBuilder state) {
        return state.hasFollowing() ? Optional.of(state.getFollowing()) : Optional.empty();
    }

    /**
     * Updates {@code state} in place for one log entry, and returns it.
     *
     * @throws IllegalArgumentException if the entry splits off anything but the highest of the owned buckets
     */
    public static ApplyStateRecord.Builder advance(ApplyStateRecord.Builder state, Effects effects) {
        var following = followingOf(state);
        for (Change change : effects.getChangesList()) {
            following = LiveImportState.after(following, change);
            if (change.hasIndex() && !change.getIndex().getRow().equals(IndexRows.SEAL)) {
                state.setIndexesRevision(change.getIndex().getLeavesNone() ? 0 : effects.getRevision());
            } else if (RowLayout.deletesAllKeys(change)) {
                state.clearIndexesRevision();
            }
            if (change.getFieldCount() > 0 || RowLayout.deletesAllKeys(change)) {
                state.setMayHoldCollections(change.getFieldCount() > 0);
            }
            if (change.getFieldCount() > 0 && LeaseKeys.contains(change.getKey())) {
                state.setMayHoldLeases(true);
            }
        }
        following.ifPresentOrElse(state::setFollowing, state::clearFollowing);
        if (effects.hasLocks()) {
            // A copy: the keys are views of the whole entry.
            state.setLocks(effects.getLocks().toBuilder()
                    .clearKeys()
                    .addAllKeys(effects.getLocks().getKeysList().stream()
                            .map(key -> ByteString.copyFrom(key.asReadOnlyByteBuffer()))
                            .toList()));
        }
        advanceLoad(state, effects);
        var windows = RequestRows.after(state.getRequestWindows(), effects);
        if (RequestRows.isEmpty(windows)) {
            state.clearRequestWindows();
        } else {
            state.setRequestWindows(windows);
        }
        if (effects.hasSplit()) {
            var owned = SlotRanges.of(state);
            var departing = SlotRanges.decode(effects.getSplit().getSlots());
            if (departing.last() != owned.last() || departing.first() % KeyHash.SLOTS_PER_BUCKET != 0) {
                throw new IllegalArgumentException("cannot split " + departing + " off " + owned);
            }
            state.setSlots(SlotRanges.encode(new SlotRange(owned.first(), departing.first() - 1)))
                    .clearOrderedIndex();
        }
        return state.setTimestampMillis(effects.getTimestampMillis())
                .setRevision(effects.getRevision())
                .setSessionFloorMillis(effects.getSessionFloorMillis());
    }

    private static void advanceLoad(ApplyStateRecord.Builder state, Effects effects) {
        if (effects.hasSeal()) {
            state.setSeal(effects.getSeal());
        }
        if (effects.hasLoad()) {
            state.setLoad(effects.getLoad());
        }
        if (!effects.getRun().isEmpty()) {
            state.setLastRunIndex(state.getAppliedIndex())
                    .setMayHoldCollections(effects.getLoad().getHasCollections())
                    .setMayHoldLeases(effects.getLoad().getHasCollections());
        }
    }

    /** Whether a replica has applied some runs of a load, but not the last one. */
    public static boolean isLoading(ApplyStateRecordOrBuilder state) {
        return state.hasLoad() && !state.getLoad().getProgress().getIsComplete();
    }
}
