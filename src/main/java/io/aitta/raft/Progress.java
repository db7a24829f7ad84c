package io.aitta.raft;

import io.aitta.common.Backoff;
import io.aitta.common.NodeId;
import java.util.ArrayDeque;
import java.util.Optional;

/** A peer's replication progress, as its primary knows it. */
final class Progress {
    enum Mode {
        /** The primary searches for the last entry on which the logs agree, with one message at a time. */
        PROBE,
        /** The logs agree, so several messages can be in flight. */
        REPLICATE,
        /** The peer fetches a snapshot. The primary only repeats the offer periodically. */
        SNAPSHOT
    }

    /**
     * A snapshot that was offered to the peer.
     *
     * @param skipsTo the peer is sent no entries up to this one, even if the log has them
     * @param atLeast the snapshot has at least the entries up to this one, so the peer will need the later ones
     */
    record Offer(LogIndex skipsTo, LogIndex atLeast) {}

    /** A message with entries that the peer has not acknowledged. */
    private record Sent(LogIndex last, long bytes) {}

    /** A peer that is far behind may have this many messages in flight, and more while they cause no queue. */
    private static final int MIN_CATCH_UP_MESSAGES = 4;

    /** The messages in flight have at most the bytes of this many full ones: 180 MB/s at round trips of 80 ms. */
    private static final int MAX_FULL_MESSAGES = 16;

    /** A large entry gets one more retransmission timeout for so many bytes. */
    private static final long BYTES_PER_TIMEOUT = 2 << 20;

    final NodeId node;
    Mode mode = Mode.PROBE;
    /**
     * The index up to which the logs agree, confirmed by the peer in this term. It only decreases if the peer
     * {@link #forgot}.
     */
    LogIndex match = LogIndex.ZERO;
    /** The next entry to send; above {@link #match}. */
    LogIndex next;
    /** The entry to continue with if messages were lost. */
    private LogIndex resumeAt;
    /** The in-flight messages that carry entries, the oldest first. */
    private final ArrayDeque<Sent> inFlight = new ArrayDeque<>(1);

    private long inFlightBytes;
    /** Whether the peer has rejected a probe without a useful hint. The next probe then waits for the timeout. */
    private boolean isProbeDelayed;
    /** The size of an entry in flight that is larger than a message; 0 if there is none. Nothing follows it meanwhile. */
    long largeBytes;

    /** Entries for this peer are being read from the binlog. */
    boolean reading;
    /** The number of consecutive failed binlog reads. */
    int failedReads;
    /** The peer has no state for this group, so it gets a snapshot even if the log reaches back far enough. */
    boolean needsSnapshot;
    /** The id of the snapshot request from a peer with a restored disk. The offer echoes it. */
    long snapshotRequest;
    /** When the peer lost its data. Responses to earlier messages are ignored. */
    private long countsFrom = PrimaryRole.NO_ACK;
    /**
     * Null unless the peer fetches a snapshot or catches up after one. It is not offered another snapshot meanwhile just
     * because that is cheaper, or a busy partition might never stop sending them.
     */
    Offer offer;
    /** The latest send timestamp that the peer has echoed in a response. */
    long lastAckedSend = PrimaryRole.NO_ACK;

    /** The time from a message to its response, including any queue: a moving average, and the lowest so far. */
    private long latencyNanos;

    private long lowestLatencyNanos = Long.MAX_VALUE;
    private double catchUpMessages = MIN_CATCH_UP_MESSAGES;

    /** The peer has all entries that the primary had at this time. */
    private long hadAllAt = PrimaryRole.NO_ACK;
    /** The end of the primary's log at the time {@link #targetAt}. When the peer reaches it, {@link #hadAllAt} advances. */
    private LogIndex target = LogIndex.ZERO;

    private long targetAt = PrimaryRole.NO_ACK;

    long retryAt = RaftNode.NEVER;
    int retries;
    /** The highest commit index that the peer has acknowledged. */
    LogIndex commitKnown = LogIndex.ZERO;
    /** The highest commit index sent to the peer, which knows it unless a message was lost. */
    private LogIndex commitSent = LogIndex.ZERO;

    private long commitSentNanos = Long.MAX_VALUE;

    /**
     * The peer was unreachable and has not acknowledged anything since. It may have been rebuilt, so {@link #match}
     * cannot be trusted.
     */
    boolean mayHaveLostData;

    Progress(NodeId node, LogIndex next) {
        this.node = node;
        this.next = next;
        this.resumeAt = next;
    }

    /**
     * The response timeout, which backs off with each unanswered message. It includes the latency, because TCP takes a few round
     * trips to repair a lost packet, and a timeout would send everything in flight a second time.
     */
    long responseTimeout(long retransmitNanos) {
        return new Backoff(retransmitNanos + 4 * latencyNanos, 16 * retransmitNanos).delay(retries)
                + largeBytes / BYTES_PER_TIMEOUT * retransmitNanos;
    }

    /**
     * Takes the latency of a response. As in TCP Vegas, a latency near the lowest one shows that the link has no queue, so the
     * window for catching up grows, by one message in each round trip. Otherwise it shrinks.
     */
    void measured(long nanos) {
        latencyNanos += (nanos - latencyNanos) / 8;
        lowestLatencyNanos = Math.min(lowestLatencyNanos, nanos);
        if (!inFlight.isEmpty()) {
            boolean hasQueue = nanos - lowestLatencyNanos >= lowestLatencyNanos / 2;
            boolean isUsed = inFlight.size() + 1 >= (int) catchUpMessages && inFlight.size() <= MAX_FULL_MESSAGES;
            catchUpMessages += (isUsed && !hasQueue ? 1 : -1) / catchUpMessages;
            catchUpMessages = Math.max(MIN_CATCH_UP_MESSAGES, Math.min(MAX_FULL_MESSAGES, catchUpMessages));
        }
    }

    /** Whether another message with entries may be sent. */
    boolean hasCapacity(RaftConfig config) {
        return mode == Mode.PROBE
                ? inFlight.isEmpty() && !isProbeDelayed
                : inFlight.size() < config.maxInFlight()
                        && inFlightBytes < (long) MAX_FULL_MESSAGES * config.maxAppendBytes();
    }

    /** Whether a peer that is far behind may be sent another message from the binlog. */
    boolean hasCapacityToCatchUp() {
        return inFlight.size() < (int) catchUpMessages;
    }

    /** Called after each acknowledgement, with the end of the primary's log. */
    void trackLag(LogIndex lastIndex, long nowNanos) {
        if (!target.isAfter(match)) {
            hadAllAt = targetAt;
            target = lastIndex;
            targetAt = nowNanos;
        }
    }

    /**
     * Whether the peer lacks only the entries of its last few round trips, however many those are.
     *
     * @param appendedAtNanos when the primary appended its last entry
     * @param limitNanos a longer lag is too long at any distance
     */
    boolean lagsOnlyByDistance(long appendedAtNanos, long limitNanos) {
        return hadAllAt != PrimaryRole.NO_ACK
                && appendedAtNanos - hadAllAt < 4 * Math.min(lowestLatencyNanos, limitNanos / 4);
    }

    void sent(LogIndex last, long bytes, long retryAtNanos) {
        next = last.next();
        inFlight.add(new Sent(last, bytes));
        inFlightBytes += bytes;
        retryAt = retryAtNanos;
    }

    private void forgetInFlight() {
        inFlight.clear();
        inFlightBytes = 0;
        largeBytes = 0;
        isProbeDelayed = false;
    }

    /** Records that the commit index was sent in a message that covers the log up to {@code last}. */
    void commitIndexSent(LogIndex commit, LogIndex last, long nowNanos) {
        var announced = LogIndex.min(commit, last);
        if (announced.isAfter(commitSent)) {
            commitSent = announced;
            commitSentNanos = nowNanos;
        }
    }

    /** Whether the peer has not been told yet that entries up to {@code commit} are committed. */
    boolean needsCommitIndex(LogIndex commit) {
        return LogIndex.min(commit, match).isAfter(commitSent);
    }

    /** @param base the peer is sent only the entries after this one */
    void accepted(LogIndex index, long sentNanos, LogIndex base) {
        needsSnapshot = false;
        mayHaveLostData = false;
        if (sentNanos >= commitSentNanos) {
            commitKnown = LogIndex.max(commitKnown, LogIndex.min(commitSent, index));
        }
        match = LogIndex.max(match, index);
        while (!inFlight.isEmpty() && !inFlight.peek().last().isAfter(match)) {
            inFlightBytes -= inFlight.remove().bytes();
        }
        boolean reachesLog = match.compareTo(base) >= 0;
        if (mode != Mode.SNAPSHOT || reachesLog) {
            if (mode == Mode.SNAPSHOT) {
                forgetInFlight();
                next = match.next();
                resumeAt = next;
            }
            mode = Mode.REPLICATE;
            next = LogIndex.max(next, match.next());
            // The peer may have much more than it has confirmed: the first message without entries names the log's
            // base.
            resumeAt = LogIndex.max(resumeAt, match.next());
        }
        if (!next.isAfter(match.next())) {
            largeBytes = 0;
        }
    }

    /** The index after which the peer needs entries; empty if the peer has not told this primary yet. */
    Optional<LogIndex> neededAfter() {
        if (mode == Mode.SNAPSHOT) {
            return Optional.of(offer.atLeast());
        }
        return lastAckedSend == PrimaryRole.NO_ACK ? Optional.empty() : Optional.of(resumeAt.plus(-1));
    }

    /**
     * Handles a rejected append. Probes again immediately if the peer's hint moves the search back, otherwise after a
     * delay.
     */
    void rejected(LogIndex tryFrom) {
        var from = LogIndex.max(tryFrom, match.next());
        boolean makesProgress = mode == Mode.REPLICATE || resumeAt.isAfter(from);
        mode = Mode.PROBE;
        forgetInFlight();
        isProbeDelayed = !makesProgress;
        next = from;
        resumeAt = from;
    }

    /** The peer has lost entries that it had acknowledged. */
    void forgot(long request, long nowNanos) {
        resumeAt = LogIndex.ZERO.next();
        restart();
        match = LogIndex.ZERO;
        hadAllAt = PrimaryRole.NO_ACK;
        targetAt = PrimaryRole.NO_ACK;
        snapshotRequest = request;
        countsFrom = nowNanos;
    }

    boolean counts(long sentNanos) {
        return sentNanos >= countsFrom;
    }

    void retry() {
        retries++;
        restart();
    }

    /** Treats all in-flight messages as lost. */
    void restart() {
        mode = Mode.PROBE;
        forgetInFlight();
        reading = false;
        next = resumeAt;
        retryAt = RaftNode.NEVER;
    }

    /** The peer has restarted, and may have lost its commit index. */
    void announced() {
        restart();
        mayHaveLostData = true;
        // A new connection may take another route.
        latencyNanos = 0;
        lowestLatencyNanos = Long.MAX_VALUE;
        commitKnown = LogIndex.ZERO;
        commitSent = LogIndex.ZERO;
        commitSentNanos = Long.MAX_VALUE;
    }
}
