package io.aitta.api.redis;

import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.RequestContext;
import java.util.List;

/**
 * A command of one connection, from when it is read until its reply is written. Confined to the connection's thread.
 */
final class PendingCommand {
    final RequestContext context;
    /** The version of the protocol in which the reply is written. */
    final int protocol;
    /** The approximate heap size of the command and its outcomes. */
    long heldBytes;
    /** The steps that are in progress; null if the command has none, or they are done. */
    Plan.Keyed plan;

    /** Whether the command counts among the node's requests in flight. */
    boolean isInFlight;

    /** The command, if it has passed the checks and was not queued; otherwise null. */
    Command running;

    /** Whether CLIENT REPLY has turned its reply off. */
    boolean isSilent;
    /** Whether it has blocked, so that its duration says nothing about the node. */
    boolean hasBlocked;

    /** The command if it is a blocking pop, until its reply begins to be written; otherwise null. */
    Waiter unsentPop;

    /** See {@link Step#holdOutcome}. */
    Reservation earlyOutcomes = Reservation.NONE;

    /** See {@link Request#afterReply}. */
    List<Runnable> afterReply = List.of();

    int stepsLeft;
    /** Bytes of the outcomes of {@link #plan} so far. */
    long outcomeBytes;
    /** Null until the command is done. */
    Reply reply;

    PendingCommand(RequestContext context, int protocol, long bytes) {
        this.context = context;
        this.protocol = protocol;
        this.heldBytes = bytes;
    }

    /** If this is a blocking pop whose reply is unsent, drops the reply and puts the elements back. Returns whether it is. */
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
