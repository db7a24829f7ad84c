package io.aitta.raft;

import io.aitta.common.Backoff;
import io.aitta.common.NodeId;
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
    /** The number of in-flight messages that carry entries. */
    int inFlight;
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

    /** The response timeout, which backs off with each unanswered message. */
    long responseTimeout(long retransmitNanos) {
        return new Backoff(retransmitNanos, 16 * retransmitNanos).delay(retries)
                + largeBytes / BYTES_PER_TIMEOUT * retransmitNanos;
    }

    void sent(LogIndex last, long retryAtNanos) {
        next = last.next();
        inFlight++;
        retryAt = retryAtNanos;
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
        inFlight = Math.max(0, inFlight - 1);
        if (sentNanos >= commitSentNanos) {
            commitKnown = LogIndex.max(commitKnown, LogIndex.min(commitSent, index));
        }
        match = LogIndex.max(match, index);
        boolean reachesLog = match.compareTo(base) >= 0;
        if (mode != Mode.SNAPSHOT || reachesLog) {
            if (mode == Mode.SNAPSHOT) {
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
        inFlight = makesProgress ? 0 : 1;
        largeBytes = 0;
        next = from;
        resumeAt = from;
    }

    /** The peer has lost entries that it had acknowledged. */
    void forgot(long request, long nowNanos) {
        resumeAt = LogIndex.ZERO.next();
        restart();
        match = LogIndex.ZERO;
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
        inFlight = 0;
        largeBytes = 0;
        reading = false;
        next = resumeAt;
        retryAt = RaftNode.NEVER;
    }

    /** The peer has restarted, and may have lost its commit index. */
    void announced() {
        restart();
        mayHaveLostData = true;
        commitKnown = LogIndex.ZERO;
        commitSent = LogIndex.ZERO;
        commitSentNanos = Long.MAX_VALUE;
    }
}
