package io.aitta.cli.tools.transfer;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Locale;
import redis.clients.jedis.exceptions.JedisException;

/**
 * Measures how far the tables are behind Redis. It asks Redis for its offset on a connection of its own, because a replication
 * link that is stuck looks like one that is idle. Not thread-safe.
 */
final class ReplicationLag implements AutoCloseable {
    private static final Duration INTERVAL = Duration.ofMillis(200);

    private record Sample(long nanos, long offset) {}

    private final RedisAddress address;

    /** The samples whose offset is not applied yet, oldest first. */
    private final ArrayDeque<Sample> pending = new ArrayDeque<>();

    private RedisSource source;
    private long sampledNanos = System.nanoTime() - INTERVAL.toNanos();
    private long reachedNanos = sampledNanos;
    private long writeCounter = -1;
    private long writtenNanos = sampledNanos;
    private String text;

    ReplicationLag(RedisAddress address) {
        this.address = address;
    }

    /** May be called often. */
    void update(long appliedOffset) {
        long now = System.nanoTime();
        if (now - sampledNanos < INTERVAL.toNanos()) {
            return;
        }
        sampledNanos = now;
        try {
            source = source == null ? new RedisSource(address) : source;
            long offset = source.replication("master_repl_offset");
            long counter = source.writeCounter();
            writtenNanos = counter == writeCounter ? writtenNanos : now;
            writeCounter = counter;
            pending.add(new Sample(now, offset));
            while (!pending.isEmpty() && pending.peek().offset <= appliedOffset) {
                reachedNanos = pending.remove().nanos;
            }
            text = pending.isEmpty()
                    ? "lag 0"
                    : String.format(
                            Locale.ROOT,
                            "lag %,d bytes, %.1f s",
                            offset - appliedOffset,
                            (now - pending.peek().nanos) / 1e9);
        } catch (IOException | JedisException e) {
            text = "lag unknown: " + e.getMessage();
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

    String text() {
        return text;
    }

    @Override
    public void close() {
        if (source != null) {
            source.close();
            source = null;
        }
    }
}
