package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.RequestContext;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A command of one connection, from when it is read until its reply is written. Confined to the connection's thread.
 */
final class PendingCommand {
    /** Null for a reply that belongs to no command, such as the error for a protocol violation. */
    private final @Nullable RequestContext context;
    /** The version of the protocol in which the reply is written. */
    int protocol;
    /** The approximate heap size of the command and its outcomes. */
    long heldBytes;
    /** The fragments that are in progress; null if the command has none, or they are done. */
    Plan.@Nullable Keyed plan;

    /** Whether the command counts among the node's requests in flight. */
    boolean isInFlight;

    /** The command, for INFO commandstats; null if it was rejected before planning, or queued in a transaction. */
    @Nullable
    Command running;

    /** Whether the command was queued in a transaction. The metrics then count only its EXEC, as one request. */
    boolean isQueued;

    /** Whether the reply is suppressed, by CLIENT REPLY or by {@link #abandonPop}. */
    boolean isSilent;
    /** Whether the command has blocked. Its duration then depends on other clients, and is not recorded as latency. */
    boolean hasBlocked;

    /**
     * The waiter of a blocking pop such as BLPOP, until its reply begins to be written; otherwise null. If the
     * connection closes before then, the popped elements are put back.
     */
    @Nullable
    Waiter unsentPop;

    /** Charged for outcomes that arrive before the rest of their group of fragments: see {@link Fragment#holdOutcome}. */
    Reservation earlyOutcomes = Reservation.NONE;

    /** The callbacks to run when the reply is written, taken from {@link Request#afterReply}. */
    List<Runnable> afterReply = List.of();

    /** Whether an earlier step of a command with several steps, such as FT.DROPINDEX, may have written. */
    boolean hasWritten;

    /** {@link Client#hasClusterRules} when the command began. Its follow-up fragments must use the same queues. */
    boolean hasClusterRules;

    int fragmentsLeft;
    /** The serialized size of the outcomes that the fragments of {@link #plan} have returned so far. */
    long outcomeBytes;
    /** The reply, or the part of a large reply that is not written yet; null until the command is done. */
    @Nullable
    Reply reply;

    PendingCommand(@Nullable RequestContext context, int protocol, long bytes) {
        this.context = context;
        this.protocol = protocol;
        this.heldBytes = bytes;
    }

    RequestContext context() {
        return requireNonNull(context, "the reply belongs to no command");
    }

    /**
     * If this is a blocking pop whose reply is unsent, drops the reply, puts any popped elements back, and returns
     * true. Otherwise returns false.
     */
    boolean abandonPop() {
        if (unsentPop == null) {
            return false;
        }
        unsentPop.abandon();
        unsentPop = null;
        isSilent = true;
        reply = reply == null ? null : Reply.NONE;
        return true;
    }
}
