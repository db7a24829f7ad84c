package io.aitta.raft;

import io.aitta.common.SizeLimits;

/**
 * The protocol's settings. All times in nanoseconds.
 *
 * @param leaseNanos how long a primary may serve reads after a majority has acknowledged it
 * @param driftNanos how much longer a voter keeps its promise than the primary relies on it
 * @param staggerNanos delay between the elections of one voter and the next, in the order of preference
 * @param electionRetryNanos delay before a failed election is retried, or votes are requested again; it doubles with
 *     each attempt, up to 8 times this value
 * @param retransmitNanos delay before an unacknowledged message is resent, in addition to four times the peer's latency;
 *     the sum doubles with each retry, up to 16 times this value
 * @param commitNoticeNanos how long the primary waits for another append to carry the commit index, before it sends the
 *     index in an empty message
 * @param transferNanos timeout for a primary transfer
 * @param maxAppendBytes maximum bytes of entries in a message, at most {@link SizeLimits#APPEND}; a larger entry is
 *     sent alone
 * @param maxInFlight maximum number of in-flight messages to a peer; fewer if they are large
 * @param maxUncommitted maximum number of uncommitted entries
 */
public record RaftConfig(
        long leaseNanos,
        long driftNanos,
        long staggerNanos,
        long electionRetryNanos,
        long retransmitNanos,
        long commitNoticeNanos,
        long transferNanos,
        int maxAppendBytes,
        int maxInFlight,
        int maxUncommitted) {
    public RaftConfig {
        if (leaseNanos <= 0 || driftNanos <= 0 || retransmitNanos <= 0 || maxInFlight < 1 || maxUncommitted < 1) {
            throw new IllegalArgumentException("lease, drift, retransmit and windows must be above 0");
        }
        if (maxAppendBytes > SizeLimits.APPEND) {
            throw new IllegalArgumentException(
                    "messages of " + maxAppendBytes + " bytes are too large; at most " + SizeLimits.APPEND);
        }
    }
}
