package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.SessionStamp;
import java.util.Collection;
import java.util.List;

/**
 * Keeps the results of each lane's waiters until the lane has received them. A mailbox is a session of the
 * {@link SessionTable} whose sequence numbers the primary assigns. So a result is replicated in the same log entry as
 * the pop that produced it, and survives a failover.
 *
 * <p>A mailbox is not evicted to free space while it holds results, so a missing mailbox is equivalent to an empty one.
 * Mailboxes have a size limit of their own. Otherwise the undelivered results of a node that has died would evict all
 * other sessions for a day. Not thread-safe.
 */
final class Mailboxes {
    private final SessionTable sessions;

    Mailboxes(SessionTable sessions) {
        this.sessions = sessions;
    }

    /**
     * Puts the result of a waiter into its lane's mailbox.
     *
     * @param leastSequence the lowest sequence number to assign, so that the numbering continues if the mailbox was
     *     evicted
     */
    void deliver(ByteString lane, long leastSequence, int waiter, byte[] outcome, long timestampMillis) {
        var mailbox = sessions.find(lane);
        if (mailbox == null) {
            mailbox = sessions.create(lane, true);
        }
        var stamp = SessionStamp.newBuilder()
                .setSequence(Math.max(mailbox.nextSequence(), leastSequence))
                .setItem(waiter);
        sessions.remember(mailbox, stamp.build(), 0, outcome, timestampMillis);
    }

    boolean isFull(ByteString lane) {
        var mailbox = sessions.find(lane);
        return mailbox != null && mailbox.bytes() >= sessions.limits().bytes();
    }

    /** A view of the deliveries in a lane's mailbox from a sequence number on, in order. See {@link #withBytes}. */
    Collection<RememberedOutcome> deliveries(ByteString lane, long from) {
        var mailbox = sessions.find(lane);
        return mailbox == null ? List.of() : mailbox.outcomesFrom(from);
    }

    /** Returns one of the {@link #deliveries} with its bytes, which may have to be read from the store. */
    RememberedOutcome withBytes(ByteString lane, RememberedOutcome delivery) {
        return sessions.withBytes(lane, delivery);
    }

    /** Drops the deliveries that the lane has received. */
    void acknowledge(ByteString lane, long below, long timestampMillis) {
        var mailbox = sessions.find(lane);
        if (mailbox != null && below > mailbox.acknowledgedBelow()) {
            var stamp = SessionStamp.newBuilder().setAcknowledgedBelow(below).build();
            sessions.use(mailbox, stamp, timestampMillis);
        }
    }
}
