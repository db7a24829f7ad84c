package io.aitta.partition.replica.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import java.util.Comparator;
import java.util.TreeSet;

/**
 * Limits the elections that the replicas of a node run at the same time. When a node with thousands of primaries fails,
 * their elections are all due at once. If they all ran together, each would wait behind all others at every step, and
 * so would the requests to the partitions that still have a primary. If only a few run at a time, they complete one
 * after the other.
 *
 * <p>An election counts as running while its replica waits for the other voters, so the slower they are, the fewer
 * elections start. That also limits the work of the voters, which respond without a queue of their own. An election
 * that is rejected, or gets no response to several attempts, goes back into the queue behind the elections with fewer
 * attempts. So groups that cannot elect a primary do not hold up groups that can. {@code _meta} never waits, and
 * neither does a primary transfer.
 *
 * <p>The queue only delays a timer of {@link io.aitta.raft.RaftNode}, so neither Raft's safety nor that of the lease
 * depends on it. Thread-safe.
 */
public final class ElectionQueue {
    /**
     * An election takes three round trips and three fsyncs in a row. If that is 20 ms, the limit allows 1,600 elections a
     * second, which is about what one core can handle.
     */
    static final int MAX_RUNNING = 32;

    /**
     * Once an election has made this many attempts, which take 4.5 to 9 s by default, it returns to the queue at each
     * timeout if other elections are waiting. Further attempts do not lower its priority, so that no election starves.
     */
    static final int MAX_COUNTED_ATTEMPTS = 4;

    private enum State {
        IDLE,
        WAITING,
        /** The election counts as running, but its replica has not started it yet. */
        ADMITTED,
        RUNNING
    }

    @GuardedBy("this")
    private final TreeSet<Ticket> waiting = new TreeSet<>(
            Comparator.<Ticket>comparingInt(ticket -> ticket.attempts).thenComparingLong(ticket -> ticket.arrival));

    @GuardedBy("this")
    private long arrivals;

    @GuardedBy("this")
    private int running;

    public Ticket newTicket(PartitionId partition) {
        return new Ticket(partition.equals(PartitionId.META));
    }

    /** The number of elections that are due, but wait for a running election to complete. */
    public synchronized int waiting() {
        return waiting.size();
    }

    private synchronized boolean tryStart(Ticket ticket, int attempts, Runnable onAdmitted) {
        if (ticket.state == State.WAITING) {
            return false;
        }
        if (ticket.state == State.RUNNING && attempts >= MAX_COUNTED_ATTEMPTS) {
            move(ticket, State.IDLE);
        }
        if (ticket.state != State.IDLE || ticket.isUrgent || running < MAX_RUNNING) {
            move(ticket, State.RUNNING);
            return true;
        }
        ticket.attempts = Math.min(attempts, MAX_COUNTED_ATTEMPTS);
        ticket.arrival = arrivals++;
        ticket.onAdmitted = onAdmitted;
        move(ticket, State.WAITING);
        return false;
    }

    /** Changes the state of a ticket. Afterwards, elections wait only if the limit is reached. */
    private synchronized void move(Ticket ticket, State next) {
        setState(ticket, next);
        while (running < MAX_RUNNING && !waiting.isEmpty()) {
            var first = waiting.first();
            setState(first, State.ADMITTED);
            first.onAdmitted.run();
        }
    }

    @GuardedBy("this")
    private void setState(Ticket ticket, State next) {
        if (ticket.state == State.WAITING) {
            waiting.remove(ticket);
        } else if (ticket.state != State.IDLE) {
            running--;
        }
        ticket.state = next;
        if (next == State.WAITING) {
            waiting.add(ticket);
        } else if (next != State.IDLE) {
            running++;
        }
    }

    /** The place of one replica in the queue. Its methods are called by one thread at a time. */
    public final class Ticket {
        private final boolean isUrgent;
        /** Written under the queue's lock. */
        private volatile State state = State.IDLE;

        // Guarded by the queue.
        private int attempts;
        private long arrival;
        private Runnable onAdmitted = () -> {};

        private Ticket(boolean isUrgent) {
            this.isUrgent = isUrgent;
        }

        /**
         * Asks to start or repeat the replica's election, and queues it if it must wait.
         *
         * @param attempts the number of earlier attempts
         * @param onAdmitted called on any thread when a queued election may start; must not block. The replica must then
         *     call this method again, or {@link #setRunning}
         * @return whether the election may start now
         */
        public boolean tryStart(int attempts, Runnable onAdmitted) {
            return ElectionQueue.this.tryStart(this, attempts, onAdmitted);
        }

        /** Whether {@link #tryStart} has queued the election, and the replica has not started it since. */
        public boolean isQueued() {
            var now = state;
            return now == State.WAITING || now == State.ADMITTED;
        }

        /**
         * Removes this ticket from the queue, and records whether the replica's election is in progress. Such an
         * election counts as running even above {@link ElectionQueue#MAX_RUNNING}, because a late pre-vote response or
         * a primary transfer starts an election without {@link #tryStart}.
         */
        public void setRunning(boolean isRunning) {
            var next = isRunning ? State.RUNNING : State.IDLE;
            if (state != next) {
                move(this, next);
            }
        }
    }
}
