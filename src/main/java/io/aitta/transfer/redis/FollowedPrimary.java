package io.aitta.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.ImmutableRangeSet;
import com.google.common.collect.Range;
import com.google.common.collect.RangeSet;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.LiveImportState;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.exceptions.JedisException;

/**
 * One replication stream of an import: that of a single Redis server, or that of one shard of a Redis Cluster, from
 * whichever node is currently the shard's primary. {@link LiveImport} advances the positions. Not thread-safe.
 */
final class FollowedPrimary implements AutoCloseable {
    /** How long no client must have written to Redis before {@code --finish} ends the import. */
    private static final Duration QUIET = Duration.ofSeconds(1);

    /**
     * A position between two transactions of the replication stream.
     *
     * @param database the Redis database that is selected at this position
     * @param changes the number of snapshot keys and commands before this position
     */
    record Position(long offset, int database, long changes) {}

    /**
     * What the progress file stores about one primary.
     *
     * @param slots the slots of the shard, in the notation of {@link RedisCluster}; null for a single server
     */
    record Progress(@Nullable String slots, String replicationId, Position applied) {
        static Progress start(@Nullable String slots) {
            return new Progress(slots, ReplicationLink.NO_HISTORY, new Position(LiveImportState.START, 0, 0));
        }
    }

    /** The index of this primary among the import's sources. Each partition stores one position for each source. */
    final int source;

    private final @Nullable String slots;
    private final RangeSet<Integer> slotSet;

    /** The Redis Cluster that the shard belongs to; null for a single server. */
    private final @Nullable RedisCluster cluster;

    String replicationId;

    // How far the stream has been read from Redis, sent to the tables, and applied. Invariant: applied <= sent <= read.
    Position read;
    Position sent;
    Position applied;

    /** The failed attempts to connect since the last successful one. */
    int reconnects;

    /** The {@link System#nanoTime} before which no attempt to connect is made. */
    long reconnectNanos = System.nanoTime();

    private RedisAddress address;

    // Both are null while there is no connection to the primary.
    private @Nullable ReplicationLink link;
    private @Nullable ReplicationLag lag;

    private long writtenNanos;
    private long deletedNanos;

    /** @param cluster null for a single server */
    FollowedPrimary(int source, Progress progress, RedisAddress seed, @Nullable RedisCluster cluster) {
        this.source = source;
        this.cluster = cluster;
        address = seed;
        slots = progress.slots;
        slotSet = slots == null
                ? ImmutableRangeSet.of(Range.closed(SlotRange.ALL.first(), SlotRange.ALL.last()))
                : RedisCluster.parse(slots);
        replicationId = progress.replicationId;
        read = sent = applied = progress.applied;
    }

    Progress progress() {
        return new Progress(slots, replicationId, applied);
    }

    /** The address of the last attempt to connect; before the first attempt, the address that the user gave. */
    RedisAddress address() {
        return address;
    }

    boolean owns(int slot) {
        return slotSet.contains(slot);
    }

    int firstSlot() {
        return slotSet.span().lowerEndpoint();
    }

    /** Finds the current primary, and opens a replication link to it. The caller must then {@code attach} the link. */
    ReplicationLink connect(Path spoolDirectory) throws IOException {
        if (cluster != null) {
            address = cluster.primaryOf(requireNonNull(slots));
        }
        link = new ReplicationLink(address, spoolDirectory);
        lag = new ReplicationLag(address);
        writtenNanos = deletedNanos = System.nanoTime();
        if (cluster != null) {
            checkCluster();
        }
        return link;
    }

    /** The replication link; null while there is no connection to the primary. */
    @Nullable
    ReplicationLink link() {
        return link;
    }

    /** The measurement of this primary's lag. Must only be called while connected. */
    ReplicationLag lag() {
        return requireNonNull(lag, "there is no connection to the primary");
    }

    /** Runs {@link RedisCluster#check} on this primary. Must only be called while connected to a shard of a cluster. */
    List<Long> checkCluster() throws IOException {
        try {
            return requireNonNull(cluster).check(lag().connection(), requireNonNull(slots));
        } catch (JedisException e) {
            throw RedisRows.failure(e);
        }
    }

    /** Records when the stream last had a client's write, or only deletions, for {@link #haveWritersStopped}. */
    void saw(RedisTransaction transaction) {
        if (transaction.isFromWriter()) {
            writtenNanos = System.nanoTime();
        } else if (!transaction.commands().isEmpty()) {
            deletedNanos = System.nanoTime();
        }
    }

    /**
     * Whether no client has written for {@link #QUIET}, up to the time for which all changes are applied. In the
     * stream, a deletion looks the same whether a client has sent it or a key has expired. So after deletions, Redis's
     * counter of writes decides.
     */
    boolean haveWritersStopped() {
        if (link == null) {
            return false;
        }
        long quietSince = lag().reachedNanos() - QUIET.toNanos();
        return writtenNanos - quietSince <= 0
                && (deletedNanos - quietSince <= 0 || lag().writtenNanos() - quietSince <= 0);
    }

    /** Disconnects from the primary. {@link #connect} may be called again afterwards. */
    @Override
    public void close() throws IOException {
        try (var closedLink = link;
                var closedLag = lag) {
            link = null;
            lag = null;
        }
    }
}
