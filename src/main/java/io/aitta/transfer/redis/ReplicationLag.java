package io.aitta.transfer.redis;

import io.aitta.common.Exceptions;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.exceptions.JedisException;

/**
 * Measures how far the tables are behind Redis. It asks Redis for its replication offset on a separate connection,
 * because a replication link that is stuck looks like one that is idle. Not thread-safe.
 */
final class ReplicationLag implements AutoCloseable {
    private static final Duration INTERVAL = Duration.ofMillis(200);

    private record Sample(long nanos, long offset) {}

    private final RedisAddress address;

    /** The samples whose offset is not applied yet, oldest first. */
    private final ArrayDeque<Sample> pending = new ArrayDeque<>();

    private @Nullable RedisSource source;
    private long sampledNanos = System.nanoTime() - INTERVAL.toNanos();
    private long reachedNanos = sampledNanos;
    private long writeCounter = -1;
    private long writtenNanos = sampledNanos;
    private long behindBytes;

    /** The reason why the last sample failed; null if it succeeded. */
    private @Nullable String problem;

    ReplicationLag(RedisAddress address) {
        this.address = address;
    }

    /** Takes a new sample of Redis's offset, unless the last one is recent, so it may be called often. */
    void update(long appliedOffset) {
        long now = System.nanoTime();
        if (now - sampledNanos < INTERVAL.toNanos()) {
            return;
        }
        sampledNanos = now;
        try {
            long offset = connection().replication("master_repl_offset");
            long counter = connection().writeCounter();
            writtenNanos = counter == writeCounter ? writtenNanos : now;
            writeCounter = counter;
            pending.add(new Sample(now, offset));
            while (!pending.isEmpty() && pending.peek().offset <= appliedOffset) {
                reachedNanos = pending.remove().nanos;
            }
            behindBytes = Math.max(0, offset - appliedOffset);
            problem = null;
        } catch (IOException | JedisException e) {
            problem = Exceptions.messageOf(e);
            close();
        }
    }

    /** The {@link System#nanoTime} up to which all changes of Redis are known to be applied. */
    long reachedNanos() {
        return reachedNanos;
    }

    /** The {@link System#nanoTime} at which a client was last seen to have written, to any database. */
    long writtenNanos() {
        return writtenNanos;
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

    /** The connection for ordinary commands, which is opened when it is needed. */
    RedisSource connection() throws IOException {
        source = source == null ? new RedisSource(address) : source;
        return source;
    }

    @Override
    public void close() {
        try (var closed = source) {
            source = null;
        } catch (JedisException broken) {
            // Jedis could not send what it had buffered, and has closed the socket anyway.
            problem = Exceptions.messageOf(broken);
        }
    }
}
