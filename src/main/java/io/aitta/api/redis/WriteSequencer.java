package io.aitta.api.redis;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.SessionStamp;
import java.security.SecureRandom;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * Assigns sequence numbers to the writes of this node's Redis clients. If the outcome of a write is unknown, the node
 * can retry it with the same number, and it is applied only once. This is transparent to clients. Each partition has
 * its own session, so that one unresponsive partition does not delay the others. Thread-safe.
 */
final class WriteSequencer {
    private static final int CLIENT_ID_BYTES = 16;
    private static final int MAX_SESSIONS = 20_000;
    /**
     * A session that retains this many outcomes gets no new writes. The partition's own limit is four times as high.
     */
    private static final int MAX_REMEMBERED = 1000;

    private final Map<PartitionId, Session> sessions = new ConcurrentHashMap<>();

    private final LongSupplier nowMillis;

    /** @param nowMillis the cluster time. Partitions reject sessions whose start time is far ahead of it */
    WriteSequencer(LongSupplier nowMillis) {
        this.nowMillis = nowMillis;
    }

    /** The session for new writes to a partition. */
    Session of(PartitionId partition) {
        var session = sessions.get(partition);
        if (session != null) {
            return session.isLong() ? renewed(partition, session) : session;
        }
        if (sessions.size() >= MAX_SESSIONS) {
            // Most idle sessions belong to dropped tables. Removing one that is still in use is harmless.
            sessions.values().removeIf(Session::isIdle);
        }
        return sessions.computeIfAbsent(partition, id -> new Session(nowMillis.getAsLong()));
    }

    /**
     * Replaces a session that the partition has forgotten.
     *
     * @param notBeforeMillis the partition accepts only sessions that started at this time or later, in Unix
     *     milliseconds
     */
    Session renewed(PartitionId partition, Session old, long notBeforeMillis) {
        return sessions.compute(
                partition,
                (id, current) -> current == null || current == old
                        ? new Session(Math.max(nowMillis.getAsLong(), notBeforeMillis))
                        : current);
    }

    /** Replaces a session that is full because one of its writes has no response yet. */
    Session renewed(PartitionId partition, Session full) {
        return renewed(partition, full, full.startedMillis);
    }

    /** Writes to one partition, numbered from 1. */
    static final class Session {
        private final ByteString clientId;
        private final long startedMillis;
        /** The sequence numbers of in-flight writes. */
        private final TreeSet<Long> open = new TreeSet<>();

        private long last;

        private Session(long startedMillis) {
            var id = new byte[CLIENT_ID_BYTES];
            new SecureRandom().nextBytes(id);
            this.clientId = ByteString.copyFrom(id);
            this.startedMillis = startedMillis;
        }

        /**
         * Allocates a sequence number. The caller must {@link #end} it, or the partition has to retain all later
         * outcomes indefinitely.
         */
        synchronized long begin() {
            open.add(++last);
            return last;
        }

        /**
         * The partition may discard the outcomes of all writes below this sequence number. Requires at least one write
         * in flight.
         */
        synchronized long acknowledgedBelow() {
            return open.first();
        }

        /**
         * A stamp for a write.
         *
         * @param number the sequence number, which stays the same across retries
         */
        SessionStamp stamp(long number, long acknowledgedBelow) {
            return SessionStamp.newBuilder()
                    .setClientId(clientId)
                    .setStartedMillis(startedMillis)
                    .setSequence(number)
                    .setAcknowledgedBelow(acknowledgedBelow)
                    .build();
        }

        /** Returns whether an outstanding write is making the partition retain too many outcomes. */
        private synchronized boolean isLong() {
            return !open.isEmpty() && last - open.first() >= MAX_REMEMBERED;
        }

        private synchronized boolean isIdle() {
            return open.isEmpty();
        }

        /** Releases the number of a write that will not be retried. */
        synchronized void end(long number) {
            open.remove(number);
        }
    }
}
