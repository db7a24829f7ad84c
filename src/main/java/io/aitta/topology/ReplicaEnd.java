package io.aitta.topology;

import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.TurnState;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import java.util.Comparator;
import org.jspecify.annotations.Nullable;

/**
 * The state of a replica after it has applied its whole log, including uncommitted entries. A cluster that is forced
 * from surviving nodes ({@code --force-new-cluster} or a failover) continues from this state.
 *
 * @param lastMillis the time of the replica's last write, in Unix milliseconds; 0 if there was none
 * @param membership the members of the Raft group at the end of the log; {@link Membership#NONE} if they are not known
 * @param turns how far the replica has followed its table's coordinator; null if that is unknown
 */
public record ReplicaEnd(
        SlotRange slots,
        Term lastTerm,
        long lastIndex,
        long lastMillis,
        Membership membership,
        @Nullable TurnState turns) {
    /** Orders replicas by how up to date their logs are, as a Raft election does: by last term, then by last index. */
    public static final Comparator<ReplicaEnd> BY_LOG =
            Comparator.comparing(ReplicaEnd::lastTerm).thenComparingLong(ReplicaEnd::lastIndex);

    /** The newest recovery epoch that the replica has seen, in its own group or in its table's coordinator. */
    public long newestRecoveryEpoch() {
        long coordinatorTerm = turns == null ? 0 : turns.getNewestTurn().getTerm();
        return RecoveryEpochs.ofTerm(Math.max(lastTerm.value(), coordinatorTerm));
    }
}
