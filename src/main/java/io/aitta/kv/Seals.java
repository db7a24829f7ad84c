package io.aitta.kv;

import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Seal;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.function.LongPredicate;

/** Decides what a partition's {@link Seal} rejects. */
public final class Seals {
    private Seals() {}

    /** @param isWithdrawn whether this node knows that the seal of a topology epoch will never lead to a switch */
    public static SealLevel levelOf(Seal seal, LongPredicate isWithdrawn) {
        if (seal.getAllEpoch() != 0 && !isWithdrawn.test(seal.getAllEpoch())) {
            return SealLevel.SEAL_LEVEL_ALL;
        }
        return seal.getWritesEpoch() != 0 && !isWithdrawn.test(seal.getWritesEpoch())
                ? SealLevel.SEAL_LEVEL_WRITES
                : SealLevel.SEAL_LEVEL_NONE;
    }

    /** Whether an operation that has run must be rolled back, and rejected with {@link #rejection}. */
    public static boolean rejects(SealLevel level, List<Change> changes) {
        return level == SealLevel.SEAL_LEVEL_ALL || level == SealLevel.SEAL_LEVEL_WRITES && !changes.isEmpty();
    }

    public static Outcome rejection(SealLevel level) {
        return Rejected.outcome(ErrorReason.TABLE_PAUSED, message(level));
    }

    /**
     * Whether the message of a TABLE_PAUSED error comes from a seal that rejects only writes. Such a seal lasts for as
     * long as a merge copies the table.
     */
    public static boolean isOfWritesOnly(String message) {
        return message.endsWith(message(SealLevel.SEAL_LEVEL_WRITES));
    }

    /** What a client is told of a table whose next generation is in service. */
    public static String replaced(String table) {
        return "the table '" + table + "' was replaced by a restore, an import or a merge";
    }

    public static String message(SealLevel level) {
        return (level == SealLevel.SEAL_LEVEL_ALL
                        ? "the table is being replaced by a restore, an import or a merge"
                        : "the table serves only reads until its merge or load is complete")
                + "; try again, and see 'aitta check' if this lasts";
    }
}
