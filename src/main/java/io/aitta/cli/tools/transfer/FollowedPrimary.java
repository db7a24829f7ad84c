package io.aitta.cli.tools.transfer;

import com.google.common.collect.ImmutableRangeSet;
import com.google.common.collect.Range;
import com.google.common.collect.RangeSet;
import io.aitta.common.SlotRange;
import io.aitta.kv.Follower;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import redis.clients.jedis.exceptions.JedisException;

/**
 * One replication stream of an import: that of a single Redis server, or of one shard of a Redis Cluster, whichever node is
 * its primary. {@link RedisFollower} moves the positions. Not thread-safe.
 */
final class FollowedPrimary implements AutoCloseable {
    /** For this long no client must have written, before the import is finished. */
    private static final Duration QUIET = Duration.ofSeconds(1);

    /**
     * A place between two transactions of the replication stream.
     *
     * @param database the one that is selected there
     * @param changes the number of keys and commands before it
     */
    record Position(long offset, int database, long changes) {}

    /** @param slots those of the shard, as {@link RedisCluster} names them; null for a single server */
    record Progress(String slots, String replicationId, Position applied) {
        static Progress start(String slots) {
            return new Progress(slots, ReplicationLink.NO_HISTORY, new Position(Follower.START, 0, 0));
        }
    }

    /** Its number among the sources of the tables. */
    final int source;

    private final String slots;
    private final RangeSet<Integer> slotSet;

    /** Null for a single server. */
    private final RedisCluster cluster;

    String replicationId;

    // applied <= sent <= read
    Position read;
    Position sent;
    Position applied;

    /** The failed attempts to connect since the last successful one. */
    int reconnects;

    /** The {@link System#nanoTime} before which no attempt to connect is made. */
    long reconnectNanos = System.nanoTime();

    private RedisAddress address;

    // Null while it is not connected.
    private ReplicationLink link;
    private ReplicationLag lag;

    private long writtenNanos;
    private long deletedNanos;

    /** @param cluster null for a single server */
    FollowedPrimary(int source, Progress progress, RedisAddress seed, RedisCluster cluster) {
        this.source = source;
        this.cluster = cluster;
        address = seed;
        slots = progress.slots;
        slotSet = cluster == null
                ? ImmutableRangeSet.of(Range.closed(SlotRange.ALL.first(), SlotRange.ALL.last()))
                : RedisCluster.parse(slots);
        replicationId = progress.replicationId;
        read = sent = applied = progress.applied;
    }

    Progress progress() {
        return new Progress(slots, replicationId, applied);
    }

    /** That of the last attempt to connect. */
    RedisAddress address() {
        return address;
    }

    boolean owns(int slot) {
        return slotSet.contains(slot);
    }

    int firstSlot() {
        return slotSet.span().lowerEndpoint();
    }

    /** Finds the primary, and opens a link that is not attached yet. */
    ReplicationLink connect(Path spoolDirectory) throws IOException {
        if (cluster != null) {
            address = cluster.primaryOf(slots);
        }
        link = new ReplicationLink(address, spoolDirectory);
        lag = new ReplicationLag(address);
        writtenNanos = deletedNanos = System.nanoTime();
        if (cluster != null) {
            checkCluster();
        }
        return link;
    }

    /** Null while it is not connected. */
    ReplicationLink link() {
        return link;
    }

    /** Null while it is not connected. */
    ReplicationLag lag() {
        return lag;
    }

    /** See {@link RedisCluster#check}. Only while it is connected to a shard. */
    List<Long> checkCluster() throws IOException {
        try {
            return cluster.check(lag.connection(), slots);
        } catch (JedisException e) {
            throw RedisRows.failure(e);
        }
    }

    /** Notes what a transaction says about the writers. */
    void saw(RedisTransaction transaction) {
        if (transaction.isFromWriter()) {
            writtenNanos = System.nanoTime();
        } else if (!transaction.commands().isEmpty()) {
            deletedNanos = System.nanoTime();
        }
    }

    /** Deletions look the same whether a client has sent them or a key has expired. Only Redis's counter tells. */
    boolean haveWritersStopped() {
        if (link == null) {
            return false;
        }
        long quietSince = lag.reachedNanos() - QUIET.toNanos();
        return writtenNanos - quietSince <= 0
                && (deletedNanos - quietSince <= 0 || lag.writtenNanos() - quietSince <= 0);
    }

    /** Disconnects. It may connect again. */
    @Override
    public void close() throws IOException {
        try (var closedLink = link;
                var closedLag = lag) {
            link = null;
            lag = null;
        }
    }
}
