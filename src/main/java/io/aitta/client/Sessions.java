package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Session;
import java.security.SecureRandom;
import java.util.Set;
import java.util.TreeSet;

/**
 * Manages a client's write session. Nodes retain a write session for a limited time, with a limited number of outcomes.
 * When a node stops accepting writes in the current session, later writes use a new session. Start times always come
 * from the cluster, so the local wall clock does not matter. Thread-safe.
 */
final class Sessions {
    private static final Set<ErrorReason> REJECTED = Set.of(ErrorReason.SESSION_EXPIRED, ErrorReason.SESSION_AHEAD);

    @GuardedBy("this")
    private WriteSession current = new WriteSession(0);

    /** Returns a sequence number for a new write. */
    synchronized Ticket begin() {
        return new Ticket(current);
    }

    private synchronized void replace(WriteSession old, long startMillis) {
        if (current == old) {
            current = new WriteSession(startMillis);
        }
    }

    /** The sequence number of one write. Not thread-safe: it belongs to one call. */
    final class Ticket {
        private WriteSession session;
        private long sequence;
        /** The lowest sequence number that was in flight in the write session when this write was last sent. */
        private long acknowledgedBelow;

        private boolean renewed;

        private Ticket(WriteSession session) {
            this.session = session;
            this.sequence = session.begin();
        }

        SessionStart start() {
            return session.start;
        }

        /**
         * Returns the write session stamp for the next attempt. The session's {@link #start} time must be known by now.
         */
        Session stamp() {
            Session stamp = session.stamp(sequence);
            acknowledgedBelow = stamp.getAcknowledgedBelow();
            return stamp;
        }

        /** Releases the number. Call this when the write will not be retried. */
        void end() {
            session.end(sequence);
        }

        /**
         * Returns whether this error means that the write session is no longer usable, and if so starts a new one for
         * later writes. A session is unusable if it has expired, if its start time came from a node with a fast clock,
         * or if it stays full because its oldest write is still outstanding.
         */
        boolean isSessionUnusable(AittaException error) {
            // After a partially applied write, the rejection is wrapped in an OutcomeUnknown.
            Throwable rejection = error instanceof OutcomeUnknown ? error.getCause() : error;
            if (rejection instanceof Rejected rejected && REJECTED.contains(rejected.reason())) {
                replace(session, rejected.sessionsFromMillis());
                return true;
            }
            boolean staysFull =
                    !renewed && error.reason() == ErrorReason.SESSION_FULL && session.oldest() == acknowledgedBelow;
            if (staysFull) {
                replace(session, 0);
            }
            return staysFull;
        }

        /**
         * Moves this write to the current write session, with a new sequence number. The write must not have been
         * applied. Returns false, and does nothing, if the write was moved before.
         */
        boolean renew() {
            if (renewed) {
                return false;
            }
            renewed = true;
            session.end(sequence);
            synchronized (Sessions.this) {
                session = current;
            }
            sequence = session.begin();
            return true;
        }
    }

    /** A client id and its write sequence numbers, which nodes use to deduplicate retries. Thread-safe. */
    private static final class WriteSession {
        private static final int CLIENT_ID_BYTES = 16;

        private final ByteString clientId;
        private final SessionStart start;
        /** The sequence numbers in flight. */
        @GuardedBy("this")
        private final TreeSet<Long> open = new TreeSet<>();

        @GuardedBy("this")
        private long last;

        /**
         * @param startMillis the session's start time in Unix milliseconds, as reported by a node; 0 if it must be
         *     fetched
         */
        WriteSession(long startMillis) {
            var id = new byte[CLIENT_ID_BYTES];
            new SecureRandom().nextBytes(id);
            this.clientId = ByteString.copyFrom(id);
            this.start = new SessionStart(startMillis);
        }

        /**
         * Allocates a sequence number. The caller must {@link #end} it, because nodes retain all outcomes from the
         * oldest in-flight number onward.
         */
        synchronized long begin() {
            open.add(++last);
            return last;
        }

        /** Releases a number whose write will not be retried. */
        synchronized void end(long sequence) {
            open.remove(sequence);
        }

        /** Returns the oldest number in flight. There must be one. */
        synchronized long oldest() {
            return open.first();
        }

        /**
         * Returns the stamp that identifies a write to the nodes.
         *
         * @param sequence a sequence number that is in flight
         */
        synchronized Session stamp(long sequence) {
            return Session.newBuilder()
                    .setClientId(clientId)
                    .setStartedMillis(start.millis())
                    .setSequence(sequence)
                    .setAcknowledgedBelow(open.first())
                    .build();
        }
    }
}
