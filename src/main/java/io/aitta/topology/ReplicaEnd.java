package io.aitta.topology;

import io.aitta.common.SlotRange;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import java.util.Comparator;

/**
 * A replica once it has applied its whole log, committed or not. A forced cluster continues from there.
 *
 * @param lastMillis the time of its last write, in Unix milliseconds; 0 if there was none
 * @param membership its group at the end of the log; {@link Membership#NONE} if that is not known
 */
public record ReplicaEnd(SlotRange slots, Term lastTerm, long lastIndex, long lastMillis, Membership membership) {
    /** As in an election, the more complete log is the greater one. */
    public static final Comparator<ReplicaEnd> BY_LOG =
            Comparator.comparing(ReplicaEnd::lastTerm).thenComparingLong(ReplicaEnd::lastIndex);
}
