package io.aitta.partition.routing;

import io.aitta.common.Invariant;
import io.aitta.kv.Deferral;
import io.aitta.partition.replica.requests.WriteReply;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * The writes that a {@link Lane} sends under one sequence number. Every attempt has the same operations in the same
 * positions, so the outcomes of whichever attempt took effect match the writes. At most one attempt is in flight.
 */
final class LaneBatch {
    private static final int MAX_OPERATIONS = 4096;

    /** The maximum size of a batch: about one log entry. The primary would leave further writes for the next batch. */
    private static final int MAX_BYTES = 500_000;

    /**
     * What the lane knows about a batch.
     *
     * <pre>
     * from                event                   to
     * Unwritten           sent                    InFlight
     * InFlight            rejected                Unwritten, and the batch leaves the window
     * InFlight, Resent    the outcome is unknown  InDoubt
     * InDoubt             sent                    Resent
     * Resent              rejected                InDoubt, because an earlier attempt may have taken effect
     * InFlight, Resent    the outcomes arrive     Evaluated
     * </pre>
     */
    sealed interface State {
        /** The batch has had no effect, and no attempt is on its way. */
        record Unwritten() implements State {}

        /** The first attempt has no response yet. */
        record InFlight() implements State {}

        /** @param why explains why the outcome of an attempt is unknown */
        record InDoubt(String why) implements State {}

        /** A batch that was {@link InDoubt} is in flight again. */
        record Resent(String why) implements State {}

        /**
         * The outcomes are known, and are kept until all earlier batches have their outcomes too.
         *
         * @param outcomes Invariant: the outcomes of a prefix of the writes, at least one
         */
        record Evaluated(List<WriteReply> outcomes) implements State {}
    }

    private static final State UNWRITTEN = new State.Unwritten();
    private static final State IN_FLIGHT = new State.InFlight();

    /**
     * How much of a batch {@code count} writes with {@code bytes} in total would fill, as a fraction; above 1 if they
     * do not fit.
     */
    static double shareOf(int count, long bytes) {
        return Math.max((double) count / MAX_OPERATIONS, (double) bytes / MAX_BYTES);
    }

    /** Collects the writes of the next batch. */
    static final class Builder {
        private final boolean isConditional;
        private final List<QueuedWrite> writes = new ArrayList<>();
        private final List<byte[]> operations = new ArrayList<>();
        private final List<Integer> tags = new ArrayList<>();
        private long bytes;
        private boolean hasScript;
        private boolean hasLeftWriteOut;

        /** @param isConditional whether the batch will be sent behind another one */
        Builder(boolean isConditional) {
            this.isConditional = isConditional;
        }

        /**
         * Whether a write may be appended. If not, the batch must end. Apart from the size limits:
         *
         * <ul>
         *   <li>Fast and quorum writes do not share a batch, and a fast batch is never conditional.
         *   <li>A write to all keys, such as FLUSHDB, ends its batch. If it is rejected as misrouted after a split, no
         *       later write may have been applied before it.
         *   <li>A call that has yielded does not join the batch of the writes that it let go first. They would share
         *       its log entry, and so still wait for it.
         * </ul>
         */
        boolean admits(QueuedWrite write) {
            if (writes.isEmpty()) {
                return !isConditional || !write.isFast();
            }
            var last = writes.get(writes.size() - 1);
            return writes.size() < MAX_OPERATIONS
                    && bytes + write.write.operation().length <= MAX_BYTES
                    && write.isFast() == last.isFast()
                    && !last.write.isDivisible()
                    && (write.call == last.call || !write.call.hasFilledEntry);
        }

        /** Records that the batch ends before a write that it does not {@linkplain #admits admit}. */
        void leaveWriteOut() {
            hasLeftWriteOut = true;
        }

        void add(QueuedWrite write) {
            write.wasSent = true;
            writes.add(write);
            operations.add(write.encode());
            tags.add(Deferral.tag(write.connection(), write.mayBeDeferred()));
            bytes += write.write.operation().length;
            hasScript |= write.write.hasScript();
        }

        boolean isEmpty() {
            return writes.isEmpty();
        }
    }

    final long sequence;

    /** Invariant: not empty. */
    final List<QueuedWrite> writes;

    /** For each operation, its connection and whether it may be deferred; see {@link Deferral#tag}. */
    final List<Integer> tags;

    /** Whether an earlier batch was outstanding when this one was first sent. */
    boolean hasOverlapped;

    /** See {@code SessionStamp.is_alone}. */
    boolean isAlone;

    /** Whether one of the writes has a script, which may keep the primary busy beyond the deadlines. */
    final boolean hasScript;

    /** Whether an earlier batch with a script was still outstanding when this batch was made. */
    final boolean isBehindScript;

    /**
     * Whether a conditional batch may be sent behind this one. False for a full batch, for example: the primary often
     * takes only a prefix of such a batch, and would then reject the conditional one.
     */
    final boolean mayBeFollowed;

    /**
     * The connections for which the primary's notice has arrived before this batch's outcomes. If the outcomes then say
     * that writes of these connections were set aside, the lane does not wait for another notice, and sends those
     * writes again at once.
     */
    final Set<Integer> earlyNotices = new HashSet<>();

    private final List<byte[]> operations;
    private State state = UNWRITTEN;

    LaneBatch(Builder built, long sequence, boolean isBehindScript) {
        Invariant.check(!built.isEmpty(), "a batch has no writes");
        this.sequence = sequence;
        this.writes = built.writes;
        this.operations = built.operations;
        this.tags = built.tags;
        this.hasScript = built.hasScript;
        this.isBehindScript = isBehindScript;
        this.mayBeFollowed = !built.hasLeftWriteOut && !isFast() && built.bytes < MAX_BYTES;
    }

    State state() {
        return state;
    }

    /**
     * Whether the batch uses {@code Acknowledgement.FAST}. Such a batch is never sent again. Suppose that the primary
     * acknowledges a prefix of it, the remaining writes join the next batch, and the prefix is then lost in a failover.
     * Another attempt at this batch could now apply those remaining writes a second time.
     */
    boolean isFast() {
        return writes.get(0).isFast();
    }

    boolean isInFlight() {
        return state instanceof State.InFlight || state instanceof State.Resent;
    }

    /** Whether the batch is in doubt, and somebody still waits for its outcomes. */
    boolean mustBeResent() {
        return state instanceof State.InDoubt && writes.stream().anyMatch(QueuedWrite::isNeeded);
    }

    /**
     * Whether the batch may be broken up, so that its writes return to the queue. That is wrong only if the batch has
     * outcomes for which a caller still waits.
     */
    boolean mayBeDissolved() {
        return !(state instanceof State.Evaluated) || writes.stream().allMatch(write -> write.isComplete);
    }

    /**
     * Begins an attempt, and returns its operations. Writes whose callers already have a response are replaced by empty
     * operations: this attempt may be the first to reach the primary, and must not apply a write long after its
     * deadline.
     */
    List<byte[]> beginAttempt() {
        if (state instanceof State.InDoubt doubt) {
            Invariant.check(!isFast(), "a fast batch is sent again");
            state = new State.Resent(doubt.why());
        } else {
            Invariant.check(state instanceof State.Unwritten, "a batch is sent that is in flight or has its outcomes");
            state = IN_FLIGHT;
        }
        var attempt = new ArrayList<>(operations);
        for (int i = 0; i < attempt.size(); i++) {
            if (!writes.get(i).isNeeded()) {
                attempt.set(i, new byte[0]);
            }
        }
        return attempt;
    }

    /** The attempt in flight has had no effect. */
    void onRejected() {
        endAttempt(state instanceof State.Resent resent ? new State.InDoubt(resent.why()) : UNWRITTEN);
    }

    void onUnknownOutcome(String why) {
        endAttempt(new State.InDoubt(why));
    }

    void onOutcomes(List<WriteReply> outcomes) {
        Invariant.check(
                !outcomes.isEmpty() && outcomes.size() <= writes.size(),
                "%d outcomes for a batch of %d writes",
                outcomes.size(),
                writes.size());
        endAttempt(new State.Evaluated(outcomes));
    }

    private void endAttempt(State next) {
        Invariant.check(isInFlight(), "a batch that is not in flight gets a response");
        state = next;
    }
}
