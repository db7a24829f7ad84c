package io.aitta.kv;

import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Following;
import java.util.Optional;

/**
 * The state of a partition after the primary's newest entry, from which the next entry continues. The store's apply
 * state lags behind it by the {@link PendingEntries}.
 *
 * @param position the number of the newest entry. It orders waiters and published messages, and supplies the waiter
 *     epochs of {@link Waiters}. It begins at the applied log index, so it only grows from one primary to the next. The
 *     high bits hold the recovery epoch, because a forced recovery can shorten the log
 * @param revision the revision of the last write. Invariant: it never decreases from one entry to the next
 */
public record LogTail(
        SlotRange slots, long position, long revision, boolean mayHoldCollections, Optional<Following> following) {
    /** The tail of a new primary, whose store has applied the whole log. */
    public static LogTail of(ApplyStateRecord applied, long recoveryEpoch) {
        long epochStart = RecoveryEpochs.firstRevisionOf(recoveryEpoch);
        return new LogTail(
                SlotRanges.of(applied),
                epochStart + applied.getAppliedIndex(),
                Math.max(epochStart, applied.getRevision()),
                applied.getMayHoldCollections(),
                ApplyStates.followingOf(applied));
    }

    long nextPosition() {
        return position + 1;
    }
}
