package io.aitta.tools.transfer.redis;

import io.aitta.common.Exceptions;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Locale;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/**
 * Measures how far the tables are behind Redis. It asks Redis for its replication offset on a separate connection,
 * because a replication link that is stuck looks like one that is idle. Times are from {@link ImportHost#nanos}. Not
 * thread-safe.
 */
final class ReplicationLag {
    private static final Duration INTERVAL = Duration.ofMillis(200);

    /** The limit for a chain of replicas, which may be a circle during a failover. */
    private static final int MAX_HOPS = 8;

    private record Sample(long nanos, long offset) {}

    private final ImportHost host;
    private final RedisAddress address;
    private final String replicationId;

    /** The samples whose offset is not applied yet, oldest first. */
    private final ArrayDeque<Sample> pending = new ArrayDeque<>();

    private long sampledNanos;
    private OptionalLong reachedNanos = OptionalLong.empty();
    private long writeCounter = -1;
    private long writtenNanos;
    private long behindBytes;

    /** The last offset of a server that is shutting down; otherwise beyond every offset. */
    private long finalOffset = Long.MAX_VALUE;

    /** The reason why the last sample failed; null if it succeeded. */
    private @Nullable String problem;

    /** @param replicationId the history that the applied offsets refer to */
    ReplicationLag(ImportHost host, RedisAddress address, String replicationId) {
        this.host = host;
        this.address = address;
        this.replicationId = replicationId;
        sampledNanos = host.nanos() - INTERVAL.toNanos();
        writtenNanos = sampledNanos;
    }

    /**
     * Takes a new sample of Redis's offset, unless the last one is recent, so it may be called often.
     *
     * @param asksPrimary whether to measure against the primary if the server is a replica, which may itself be behind
     */
    void update(long appliedOffset, boolean asksPrimary) {
        long now = host.nanos();
        if (now - sampledNanos < INTERVAL.toNanos()) {
            return;
        }
        sampledNanos = now;
        try {
            var info = RedisInfo.of(host, address);
            finalOffset = info.has("shutdown_in_milliseconds") ? info.number("master_repl_offset") : Long.MAX_VALUE;
            info = asksPrimary ? infoOfPrimary(info) : info;
            if (!info.replicationId().equals(replicationId)) {
                throw new IOException("the replication history of " + address + " or its primary has changed");
            }
            long offset = info.number("master_repl_offset");
            // This counter changes when a client writes, but not when keys expire or are evicted.
            long counter = info.number("rdb_changes_since_last_save");
            writtenNanos = counter == writeCounter ? writtenNanos : host.nanos();
            writeCounter = counter;
            pending.add(new Sample(now, offset));
            while (!pending.isEmpty() && pending.peek().offset <= appliedOffset) {
                reachedNanos = OptionalLong.of(pending.remove().nanos);
            }
            behindBytes = Math.max(0, offset - appliedOffset);
            problem = null;
        } catch (IOException e) {
            problem = Exceptions.messageOf(e);
        }
    }

    private RedisInfo infoOfPrimary(RedisInfo first) throws IOException {
        var info = first;
        for (int hops = 0; info.isReplica(); hops++) {
            if (hops == MAX_HOPS) {
                throw new IOException(address + " is a replica that has no primary");
            }
            var primary = info.primary(address);
            try {
                info = RedisInfo.of(host, primary);
            } catch (IOException e) {
                throw new IOException(address + " is a replica, and --finish must ask its primary " + primary + ": "
                        + Exceptions.messageOf(e));
            }
        }
        return info;
    }

    /** The time up to which all changes of Redis are known to be applied; empty before the first such time. */
    OptionalLong reachedNanos() {
        return reachedNanos;
    }

    /** When a client was last seen to have written, to any database. */
    long writtenNanos() {
        return writtenNanos;
    }

    /** Whether the server is shutting down, and has sent nothing beyond this offset. */
    boolean endsAt(long offset) {
        return finalOffset <= offset;
    }

    /** Describes the lag of all primaries for the user: the sum of the bytes, and the longest time. */
    static String describe(List<ReplicationLag> all) {
        long bytes = 0;
        long nanos = 0;
        for (var lag : all) {
            if (lag.problem != null) {
                return "lag unknown: " + lag.problem;
            }
            bytes += lag.behindBytes;
            nanos = Math.max(nanos, lag.pending.isEmpty() ? 0 : lag.sampledNanos - lag.pending.peek().nanos);
        }
        return bytes == 0 ? "lag 0" : String.format(Locale.ROOT, "lag %,d bytes, %.1f s", bytes, nanos / 1e9);
    }
}
