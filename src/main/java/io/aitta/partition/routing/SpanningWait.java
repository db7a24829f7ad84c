package io.aitta.partition.routing;

import io.aitta.common.Invariant;
import io.aitta.kv.Blocking;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A blocking command with keys in several partitions, as a pure state machine at the client's node. It alternates between
 * two things. It makes an <em>attempt</em>: the command as a transaction, which pops or replies nil. After a nil, it waits
 * until the <em>stand-in</em> at one of its keys is woken ({@code io.aitta.kv.WakeUps}).
 *
 * <p>No wake-up is lost, because a stand-in is woken whenever its key <em>has</em> an element, also one that arrived before
 * the stand-in did, and because a wake-up that arrives during an attempt causes another attempt. Only attempts take
 * elements, and one is in progress at a time, so the command is served at most once. Not thread-safe.
 */
final class SpanningWait {
    /** What a wait does to its surroundings. No method may call back into the wait before it has returned. */
    interface Actions {
        /** Reads whether an attempt would find nothing, and later calls {@link #onPrecheck}. */
        void precheck();

        /** Sends the command to the coordinator, and later calls {@link #onAttempt}. */
        void attempt();

        /** Withdraws the attempt if that is known to have had no effect yet. Its response is then a rejection. */
        void withdrawAttempt();

        /** Registers the stand-in at this position, and later calls {@link #onStandIn}. */
        void register(int standIn);

        /** Cancels a registered stand-in. It may still be woken. */
        void cancel(int standIn);

        /** Reports the stand-in's wake-up as used. Registering the stand-in again does so too. */
        void reportUsed(int standIn);

        /** Puts back the elements that an attempt has popped, if any. */
        void putBack(WriteReply.Done result);

        /** Called once. */
        void respond(WriteReply reply);
    }

    private enum State {
        /** The precheck or an attempt is in progress. */
        ATTEMPTING,
        /** The last attempt has found nothing, and no wake-up has arrived since it began. */
        WAITING,
        /** An attempt has met an outage. The next {@link #retry} repeats it. */
        PAUSED,
        /** No attempt is in progress or will be made. */
        ENDED
    }

    private enum StandIn {
        UNREGISTERED,
        REGISTERED,
        /** It was woken after the current attempt had begun, so that attempt may miss the element. */
        WOKEN,
        /** It was woken before the current attempt began. */
        IN_USE
    }

    private static final WriteReply.Done CANCELED =
            new WriteReply.Done(Outcome.newBuilder().setCanceled(true).build().toByteArray(), 0);

    /** The rejections that do not end a command that has blocked: an outage only prolongs the wait. */
    private static final Set<ErrorReason> OUTAGES = EnumSet.of(
            ErrorReason.NO_QUORUM,
            ErrorReason.NO_PRIMARY,
            ErrorReason.DISK_STALLED,
            ErrorReason.DEADLINE_EXCEEDED,
            ErrorReason.WRONG_PARTITION,
            ErrorReason.STOPPING);

    private final Actions actions;
    private final List<StandIn> standIns;
    private State state = State.ATTEMPTING;
    private boolean hasBlocked;
    private boolean isCanceled;
    private boolean hasResponded;

    /** Whether a result will reach no client, because the caller is gone, or was told that the outcome is unknown. */
    private boolean isAbandoned;

    /** The result that the caller got, until it is put back. */
    private WriteReply.@Nullable Done result;

    /** @param hasBlocked whether the command has already waited in one partition, before a split divided its keys */
    SpanningWait(Actions actions, int standIns, boolean hasBlocked) {
        this.actions = actions;
        this.standIns = new ArrayList<>(Collections.nCopies(standIns, StandIn.UNREGISTERED));
        this.hasBlocked = hasBlocked;
    }

    void start() {
        if (hasBlocked) {
            actions.attempt();
        } else {
            actions.precheck();
        }
    }

    boolean hasBlocked() {
        return hasBlocked;
    }

    /** Whether {@link #retry} has work to do. */
    boolean needsRetry() {
        return state == State.PAUSED || state == State.WAITING && standIns.contains(StandIn.UNREGISTERED);
    }

    /** Whether the caller has canceled the wait, and has no response yet because an attempt is in progress. */
    boolean isCanceling() {
        return isCanceled && !hasResponded;
    }

    // ---- events from the partitions and the coordinator ---------------------------------------------------------

    /** A precheck that has found nothing replaces the first attempt. */
    void onPrecheck(boolean hasFoundNothing) {
        Invariant.check(
                state == State.ATTEMPTING && !hasBlocked, "a blocked command gets the result of a second precheck");
        if (hasFoundNothing || isAbandoned) {
            onNothingTaken(false);
        } else {
            actions.attempt();
        }
    }

    void onAttempt(WriteReply reply) {
        Invariant.check(
                state == State.ATTEMPTING, "a blocked command gets the result of an attempt that it has not made");
        boolean isNil = reply instanceof WriteReply.Done done
                && done.is(Outcome.KindCase.REDIS)
                && Blocking.isNil(done.decode().getRedis());
        boolean isOutage = (hasBlocked || isAbandoned) && isOutage(reply);
        if (isNil || isOutage) {
            onNothingTaken(isOutage);
        } else {
            end(reply);
        }
    }

    private void onNothingTaken(boolean isOutage) {
        hasBlocked = true;
        if (isCanceled) {
            end(CANCELED);
        } else if (isOutage) {
            state = State.PAUSED;
        } else if (standIns.contains(StandIn.WOKEN)) {
            attempt();
        } else {
            state = State.WAITING;
            registerAll();
        }
    }

    void onStandIn(int position, WriteReply reply) {
        Invariant.check(
                standIns.get(position) == StandIn.REGISTERED, "a stand-in that is not registered gets a response");
        boolean isWoken = reply instanceof WriteReply.Done done && done.is(Outcome.KindCase.WOKEN);
        standIns.set(position, isWoken && state != State.ENDED ? StandIn.WOKEN : StandIn.UNREGISTERED);
        if (state == State.ENDED) {
            if (isWoken) {
                actions.reportUsed(position);
            }
        } else if (state == State.WAITING && isWoken) {
            attempt();
        } else if (state == State.WAITING && !isOutage(reply) && !(reply instanceof WriteReply.Unknown)) {
            // For example, the table was dropped. During an attempt, the stand-in is registered again afterwards
            // instead.
            end(reply);
        }
    }

    /** Repeats what has failed because of an outage. The caller pauses between two calls. */
    void retry() {
        if (state == State.PAUSED) {
            attempt();
        } else if (state == State.WAITING) {
            registerAll();
        }
    }

    private void attempt() {
        state = State.ATTEMPTING;
        standIns.replaceAll(standIn -> standIn == StandIn.WOKEN ? StandIn.IN_USE : standIn);
        actions.attempt();
    }

    private void registerAll() {
        for (int i = 0; i < standIns.size(); i++) {
            if (standIns.set(i, StandIn.REGISTERED) != StandIn.REGISTERED) {
                actions.register(i);
            }
        }
    }

    private static boolean isOutage(WriteReply reply) {
        if (reply instanceof WriteReply.Done done) {
            return Operations.isRejection(done.outcome())
                    && OUTAGES.contains(done.decode().getRejected().getReason());
        }
        return reply instanceof Rejection rejection && OUTAGES.contains(rejection.reason());
    }

    // ---- events from the caller ---------------------------------------------------------------------------------

    /**
     * Ends the wait, unless an attempt in progress serves the command first. The first attempt is always made, so that a
     * command with a very short timeout gets an element that is already there.
     */
    void cancel() {
        isCanceled = true;
        if (state == State.WAITING || state == State.PAUSED) {
            end(CANCELED);
        } else if (state == State.ATTEMPTING && (hasBlocked || isAbandoned)) {
            actions.withdrawAttempt();
        }
    }

    /** Like {@link #cancel}, and puts back any elements that were or will be popped. */
    void abandon() {
        isAbandoned = true;
        cancel();
        putBackResult();
    }

    /** Tells the caller of a canceled wait that the outcome is unknown, because the attempt takes too long. */
    void onCancelOverdue() {
        respond(new WriteReply.Unknown("no response from the table's coordinator before the deadline"));
        abandon();
    }

    private void end(WriteReply reply) {
        state = State.ENDED;
        for (int i = 0; i < standIns.size(); i++) {
            if (standIns.get(i) == StandIn.REGISTERED) {
                actions.cancel(i);
            } else if (standIns.set(i, StandIn.UNREGISTERED) != StandIn.UNREGISTERED) {
                actions.reportUsed(i);
            }
        }
        result = reply instanceof WriteReply.Done done ? done : null;
        if (isAbandoned) {
            putBackResult();
        }
        respond(reply);
    }

    private void putBackResult() {
        if (result != null) {
            actions.putBack(result);
            result = null;
        }
    }

    private void respond(WriteReply reply) {
        if (!hasResponded) {
            hasResponded = true;
            actions.respond(reply);
        }
    }
}
