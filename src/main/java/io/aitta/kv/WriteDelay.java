package io.aitta.kv;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import org.jspecify.annotations.Nullable;

/**
 * Every reason why a write waits or is sent again, between its lane (the sending node's queue of writes for a
 * partition) and the log.
 *
 * <p>The code that delays a write only names the reason. The lane and the primary's queue then act on the reason's
 * {@link Resumer}, so a new reason with an existing resumer needs no new path. A delay is never sent to another node:
 * the primary and the lane both derive it from the response, by {@link #ofOutcome} and {@link #ofRejection}.
 */
public enum WriteDelay {
    // ---- decided by the lane before it sends ----------------------------------------------------------------------

    /** The lane has a batch in flight, and may not send another batch behind it. */
    BATCH_IN_FLIGHT(Resumer.NEXT_BATCH),

    /** The write's call has filled a log entry, and lets the writes of other clients go first. */
    YIELDED(Resumer.LATER_BATCH),

    // ---- decided by the replica's queue ---------------------------------------------------------------------------

    /** The replica is not a primary that takes writes, and cannot forward the batch to such a primary yet. */
    NO_PRIMARY(Resumer.LOG_PROGRESS),

    /** Earlier entries must first be written or committed. A new primary, and a split, must also apply them. */
    LOG_BUSY(Resumer.LOG_PROGRESS),

    /** The partition's write sessions, which every batch needs, are being prefetched from a slow disk. */
    COLD_SESSIONS(Resumer.LOG_PROGRESS),

    /** The primary has not compared its clock with the clocks of the other nodes yet. */
    CLOCK_UNSURE(Resumer.LEASE_RENEWAL),

    /** The node's store has a backlog of flushes or compactions. */
    STORE_BACKLOG(Resumer.TIMER),

    /** The primary is throttled so that the entries which the receiver of a snapshot needs fit into the binlog. */
    BINLOG_BUDGET(Resumer.TIMER),

    /** The primary is throttled so that a learner can catch up. */
    LEARNER_BEHIND(Resumer.TIMER),

    // ---- decided by the evaluator ---------------------------------------------------------------------------------

    /** The entry has reached a limit, or has no capacity for a waiter that must be served before the write. */
    ENTRY_FULL(Resumer.NEXT_ENTRY),

    /**
     * The write sets expiry times, and the primary must first remove expired keys, to keep up with the expiry times
     * that earlier writes have set: see {@link ExpiryDebt}.
     */
    EXPIRY_DEBT(Resumer.NEXT_ENTRY),

    /**
     * The write cannot claim its {@link WorkMemory} now. If the write is the first of its batch, the primary rejects
     * the batch as {@code OVERLOADED}. Otherwise the batch is {@linkplain #BATCH_CUT cut}.
     */
    NO_WORK_MEMORY(Resumer.SWEEP),

    /** The rows of the write, or of an earlier write of its connection, are not in memory, or a search index of its keys lags: see {@link Deferral}. */
    COLD_ROWS(Resumer.NOTICE),
    /** The write, or an earlier write of its connection, needs a locked key: see {@link PartitionLocks}. */
    KEY_LOCKED(Resumer.NOTICE),

    /** A split has moved the write's slots to another partition. */
    MISROUTED(Resumer.NEXT_BATCH),

    /** The write is in a conditional batch, and an earlier write of its lane may have to be sent again. */
    OUT_OF_ORDER(Resumer.NEXT_BATCH),

    /** A blocking command has found no element, or its element is held until its node has shown that it is alive. */
    BLOCKED(Resumer.DELIVERY),

    /**
     * The primary no longer has a blocked command, which must register again: after a failover or a split, or because
     * the lane's mailbox or the node's memory was full.
     */
    WAITER_DROPPED(Resumer.LATER_BATCH),

    // ---- decided by the lane from the response --------------------------------------------------------------------

    /** The entry has ended within the batch, before this write. The response does not say why. */
    BATCH_CUT(Resumer.NEXT_BATCH),

    /** The write is {@link #MISROUTED}, and this node's topology does not show the split yet. */
    SPLIT_UNKNOWN(Resumer.SWEEP),

    /** The partition has forgotten the lane's write session. The lane begins a new session. */
    SESSION_LOST(Resumer.NEXT_BATCH),

    /** The attempt was not begun before its deadline, which is usually that of the most urgent write in the batch. */
    ATTEMPT_LATE(Resumer.NEXT_BATCH),

    /** The attempt was rejected for a temporary reason, such as an election or a full queue. */
    UNAVAILABLE(Resumer.SWEEP),

    /**
     * This node reaches no majority, a disk hangs, or the partition is unknown. Depending on its write policy, a write
     * fails at once or waits for the outage to end.
     */
    OUTAGE(Resumer.SWEEP),

    /** The outcome of an attempt is unknown. The batch is sent again unchanged, and is deduplicated by the primary. */
    IN_DOUBT(Resumer.NEXT_BATCH),

    /** A batch that was {@link #IN_DOUBT} has been sent again, and its outcome is still unknown. */
    STILL_IN_DOUBT(Resumer.SWEEP);

    /** What ends a delay. The resumer also determines where the write waits. */
    public enum Resumer {
        /** The write waits at the front of its lane, and is sent as soon as the lane may send a batch. */
        NEXT_BATCH,

        /** The write goes to the back of its lane. */
        LATER_BATCH,

        /** The write waits at the front of its lane, and the whole lane pauses until the router's next sweep. */
        SWEEP,

        /**
         * The write waits in its lane with the later writes of its connection, while other connections proceed. The
         * primary sends a notice when the cause has ended. The notice may be lost, so the lane also has a timeout.
         */
        NOTICE,

        /** The batch waits in the replica's queue until the replica's next message, at the latest the queue's tick. */
        LOG_PROGRESS,

        /** The batch waits in the primary's queue, and the primary renews its lease. */
        LEASE_RENEWAL,

        /** The batch waits in the primary's queue until a known time. */
        TIMER,

        /**
         * The entry ends before the write. If the write is the first of its batch, the batch returns to the primary's
         * queue for the next entry. Otherwise the batch is {@linkplain WriteDelay#BATCH_CUT cut}.
         */
        NEXT_ENTRY,

        /** The command waits among the primary's {@link Waiters}, and the lane's poll brings its result. */
        DELIVERY
    }

    private final Resumer resumer;

    WriteDelay(Resumer resumer) {
        this.resumer = resumer;
    }

    public Resumer resumer() {
        return resumer;
    }

    /**
     * Whether the lane returns an operation with this serialized {@code Outcome} to the front of its queue. The
     * primary must then reject the conditional batches behind the operation, or their writes would overtake it.
     */
    public static boolean mustBeSentAgain(byte[] outcome) {
        var delay = ofOutcome(outcome);
        return delay != null && delay.resumer != Resumer.DELIVERY;
    }

    /** Whether a serialized {@code Outcome} says that its operation has not run, and waits for a notice. */
    public static boolean isSetAside(byte[] outcome) {
        var kind = Operations.kindOf(outcome);
        return kind == Outcome.KindCase.DEFERRED || kind == Outcome.KindCase.LOCKED;
    }

    /** The delay that the serialized {@code Outcome} of one operation stands for; null if the outcome is final. */
    public static @Nullable WriteDelay ofOutcome(byte[] outcome) {
        var kind = Operations.kindOf(outcome);
        if (kind == Outcome.KindCase.DEFERRED) {
            return COLD_ROWS;
        }
        if (kind == Outcome.KindCase.LOCKED) {
            return KEY_LOCKED;
        }
        if (kind == Outcome.KindCase.WAITING) {
            return BLOCKED;
        }
        return kind == Outcome.KindCase.REJECTED && reasonOf(outcome) == ErrorReason.WRONG_PARTITION ? MISROUTED : null;
    }

    /** The delay that the rejection of a whole attempt stands for; null if the rejection is final. */
    public static @Nullable WriteDelay ofRejection(ErrorReason reason) {
        return switch (reason) {
            case DISK_FULL -> null;
            case DEADLINE_EXCEEDED -> ATTEMPT_LATE;
            case NO_QUORUM, DISK_STALLED, PARTITION_NOT_FOUND -> OUTAGE;
            default -> UNAVAILABLE;
        };
    }

    private static ErrorReason reasonOf(byte[] rejection) {
        try {
            return Outcome.parseFrom(rejection).getRejected().getReason();
        } catch (InvalidProtocolBufferException corrupt) {
            throw new IllegalStateException("an outcome does not decode", corrupt);
        }
    }
}
