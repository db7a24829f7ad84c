package io.aitta.raft;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Backoff;
import io.aitta.common.NodeId;
import java.util.ArrayDeque;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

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
     * @param skipsTo the peer is sent no entries up to this index, even if the log has them
     * @param atLeast the snapshot covers the log at least up to this index, so the peer needs at most the entries after
     *     it
     */
    record Offer(LogIndex skipsTo, LogIndex atLeast) {}

    /** A message with entries that the peer has not acknowledged. */
    private record Sent(LogIndex last, long bytes, long atNanos) {}

    /** The minimum of {@link #catchUpMessages}. */
    private static final int MIN_CATCH_UP_MESSAGES = 4;

    /**
     * Limits the bytes in flight to a peer to this many messages of the maximum size. That allows 180 MB/s at a
     * round-trip time of 80 ms.
     */
    private static final int MAX_FULL_MESSAGES = 16;

    /** The response timeout of a large entry grows by one retransmission timeout for each multiple of this size. */
    private static final long BYTES_PER_TIMEOUT = 2 << 20;

    final NodeId node;
    Mode mode = Mode.PROBE;
    /**
     * The index up to which the logs agree, confirmed by the peer in this term. It only decreases if the peer
     * {@link #onDataLost}.
     */
    LogIndex match = LogIndex.ZERO;
    /** The index of the next entry to send. It is greater than {@link #match}. */
    LogIndex next;
    /** The index to which {@link #next} is reset if the messages in flight are considered lost. */
    private LogIndex resumeAt;
    /** The in-flight messages that carry entries, the oldest first. */
    private final ArrayDeque<Sent> inFlight = new ArrayDeque<>(1);

    private long inFlightBytes;
    /** Whether the peer has rejected a probe without a useful hint. The next probe then waits for the timeout. */
    private boolean isProbeDelayed;
    /**
     * The size in bytes of an in-flight entry that exceeds the normal message size; 0 if there is no such entry. No
     * further entries are sent to the peer until it has acknowledged that entry.
     */
    long largeBytes;

    /** Whether entries for this peer are being read from the binlog. */
    boolean reading;
    /** The number of consecutive failed binlog reads. */
    int failedReads;
    /**
     * Whether the peer has asked for a snapshot, because it has no data or cannot trust its log. It then gets a
     * snapshot even if the primary's log reaches back far enough.
     */
    boolean needsSnapshot;
    /** The id of the snapshot request from a peer with a restored disk. The offer echoes it. */
    long snapshotRequest;
    /**
     * The time at which the primary learned that the peer had lost its data. Responses to messages that were sent
     * earlier are ignored.
     */
    private long dataLostAt = PrimaryRole.NO_ACK;
    /**
     * The snapshot that the peer is fetching, or after which it is still catching up; otherwise null. Meanwhile, the
     * peer is not offered a second snapshot merely because that would be cheaper than entries. Otherwise a busy
     * partition might send snapshots forever.
     */
    @Nullable
    Offer offer;
    /** The latest send timestamp that the peer has echoed in a response. */
    long lastAckedSend = PrimaryRole.NO_ACK;

    /** A moving average of the time from sending a message to receiving its response, including any queueing. */
    private long latencyNanos;

    private long lowestLatencyNanos = Long.MAX_VALUE;

    /**
     * The window for a peer that is far behind: how many messages with entries from the binlog may be in flight. It
     * grows while the latency shows no queueing on the link.
     */
    private double catchUpMessages = MIN_CATCH_UP_MESSAGES;

    /**
     * The latest time at which the primary's log is known to have had no entry that the peer lacks now;
     * {@link PrimaryRole#NO_ACK} if no such time is known.
     */
    private long caughtUpAsOf = PrimaryRole.NO_ACK;
    /**
     * The primary's last index at the time {@link #targetAt}. When the peer has acknowledged this index,
     * {@link #caughtUpAsOf} advances to that time.
     */
    private LogIndex target = LogIndex.ZERO;

    private long targetAt = PrimaryRole.NO_ACK;

    long retryAt = RaftNode.NEVER;
    int retries;
    /** The highest commit index that the peer has acknowledged. */
    LogIndex commitKnown = LogIndex.ZERO;
    /** The highest commit index that was sent to the peer. The peer knows it unless a message was lost. */
    private LogIndex commitSent = LogIndex.ZERO;

    private long commitSentNanos = Long.MAX_VALUE;

    /**
     * Whether the peer has reconnected and not acknowledged anything since. It may have been rebuilt from an empty disk
     * meanwhile, so {@link #match} cannot be trusted.
     */
    boolean mayHaveLostData;

    Progress(NodeId node, LogIndex next) {
        this.node = node;
        this.next = next;
        this.resumeAt = next;
    }

    /** Whether the peer has acknowledged entries in this term, and has done so since it last reconnected. */
    boolean hasAcknowledged() {
        return match.isAfter(LogIndex.ZERO) && !mayHaveLostData;
    }

    /**
     * The response timeout in nanoseconds, which backs off with each unanswered message. It includes the latency,
     * because TCP takes a few round trips to repair a lost packet, and a timeout would send everything in flight a
     * second time.
     */
    long responseTimeout(long retransmitNanos) {
        return new Backoff(retransmitNanos + 4 * latencyNanos, 16 * retransmitNanos).delay(retries)
                + largeBytes / BYTES_PER_TIMEOUT * retransmitNanos;
    }

    /**
     * Records the latency of a response. As in TCP Vegas, a latency near the lowest so far shows that the link has no
     * queue, so the window for catching up grows, by one message in each round trip. Otherwise it shrinks.
     */
    void recordLatency(long nanos) {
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

    /** Whether the peer is sent no entries until {@link #retryAt}, which must then be set even if it lacks none yet. */
    boolean isProbeDelayed() {
        return isProbeDelayed;
    }

    /** Whether a peer that is far behind may be sent another message from the binlog. */
    boolean hasCapacityToCatchUp() {
        return inFlight.size() < (int) catchUpMessages;
    }

    /** Updates {@link #caughtUpAsOf}. Called after each acknowledgement, with the primary's last index. */
    void trackLag(LogIndex lastIndex, long nowNanos) {
        if (!target.isAfter(match)) {
            caughtUpAsOf = targetAt;
            target = lastIndex;
            targetAt = nowNanos;
        }
    }

    /**
     * Whether the peer lags only because of network latency: all entries that it lacks were appended within about four
     * round trips, however many entries that is.
     *
     * @param appendedAtNanos when the primary appended its last entry
     * @param limitNanos the maximum lag to accept, however long a round trip takes
     */
    boolean lagsOnlyByDistance(long appendedAtNanos, long limitNanos) {
        return caughtUpAsOf != PrimaryRole.NO_ACK
                && appendedAtNanos - caughtUpAsOf < 4 * Math.min(lowestLatencyNanos, limitNanos / 4);
    }

    void sent(LogIndex last, long bytes, long nowNanos, long retryAtNanos) {
        next = last.next();
        inFlight.add(new Sent(last, bytes, nowNanos));
        inFlightBytes += bytes;
        retryAt = retryAtNanos;
    }

    /**
     * Whether the peer has accepted a message that was sent after entries which it still lacks, so that they are probably lost.
     * Not so for a large entry, which may still be on its way.
     */
    boolean hasSkippedEntries(PeerMessage.AppendReply reply) {
        return reply.accepted()
                && !reply.index().isAfter(match)
                && largeBytes == 0
                && !inFlight.isEmpty()
                && reply.sentNanos() > inFlight.peek().atNanos();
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

    /**
     * Records that the peer has acknowledged the log up to {@code index}.
     *
     * @param base the peer is sent only the entries after this index; see {@code PrimaryRole.baseFor}
     */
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
            // Never move resumeAt back. The peer may have many more entries than it has confirmed, because the first
            // empty append only asks about the log's base.
            resumeAt = LogIndex.max(resumeAt, match.next());
        }
        if (!next.isAfter(match.next())) {
            largeBytes = 0;
        }
    }

    /** The index after which the peer needs entries; empty if the peer has not told this primary yet. */
    Optional<LogIndex> neededAfter() {
        if (mode == Mode.SNAPSHOT) {
            return Optional.of(requireNonNull(offer).atLeast());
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

    /** Resets the progress, because the peer has lost entries that it had acknowledged. */
    void onDataLost(long request, long nowNanos) {
        resumeAt = LogIndex.ZERO.next();
        restart();
        match = LogIndex.ZERO;
        caughtUpAsOf = PrimaryRole.NO_ACK;
        targetAt = PrimaryRole.NO_ACK;
        snapshotRequest = request;
        dataLostAt = nowNanos;
    }

    boolean acceptsResponseTo(long sentNanos) {
        return sentNanos >= dataLostAt;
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

    /**
     * Called when the peer has reconnected or does not know this primary. It may have restarted, and so lost its commit
     * index or even its data.
     */
    void onReconnected() {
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
