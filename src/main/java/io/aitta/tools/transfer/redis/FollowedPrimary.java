package io.aitta.tools.transfer.redis;

import static java.util.Objects.requireNonNull;

import io.aitta.tools.transfer.redis.Shards.Shard;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One replication stream of an import: that of a single Redis server, or that of one shard of a Redis Cluster, from
 * whichever node is currently the shard's primary. {@link ImportState} advances the positions. Not thread-safe.
 */
final class FollowedPrimary implements Closeable {
    /** How long no client must have written to Redis before {@code --finish} ends the import. */
    private static final Duration QUIET = Duration.ofSeconds(1);

    /**
     * A position between two transactions of the replication stream.
     *
     * @param database the Redis database that is selected at this position
     * @param changes the number of commands before this position
     * @param idleBytes how many bytes right before this position change nothing, such as PING and Sentinel's messages
     */
    record Position(long offset, int database, long changes, long idleBytes) {
        /** The offset from which the data has been as it is at this position. */
        long changedOffset() {
            return offset - idleBytes;
        }

        /**
         * The position from which to continue in a history that has forked from this one at an offset. A primary goes on
         * sending idle bytes until it learns that it was replaced. The new primary begins with a SELECT.
         */
        Position forkedAt(long fork) {
            return fork >= changedOffset() && fork < offset
                    ? new Position(fork, database, changes, fork - changedOffset())
                    : this;
        }
    }

    /**
     * What the progress file stores about one primary.
     *
     * @param slots the slots of its {@link Coverage}
     * @param outdated the outdated keys of its {@link Coverage}
     */
    record Progress(
            String slots, String replicationId, Position applied, int source, String node, List<String> outdated) {}

    /** The number under which each partition stores its position in this stream. */
    final int source;

    final Coverage coverage;

    // How far the stream has been read from Redis, sent to the tables, and applied. Invariant: applied <= sent <= read.
    Position read;
    Position sent;
    Position applied;

    /** The failed attempts to connect since the last successful one. */
    int reconnects;

    /** The time before which no attempt to connect is made. */
    long reconnectNanos;

    private final ImportHost host;
    private String replicationId;
    private String node;
    private RedisAddress address;

    // Both are null while there is no connection to the primary.
    private @Nullable ReplicationLink link;
    private @Nullable ReplicationLag lag;

    private long writtenNanos;
    private long deletedNanos;

    FollowedPrimary(ImportHost host, RedisAddress seed, Progress progress) {
        this.host = host;
        address = seed;
        source = progress.source;
        node = progress.node;
        coverage = new Coverage(
                Coverage.parse(progress.slots),
                progress.outdated.stream().map(Coverage.Key::decode).toList());
        replicationId = progress.replicationId;
        read = sent = applied = progress.applied;
        reconnectNanos = host.nanos();
    }

    Progress progress() {
        var outdated = coverage.outdated().stream().map(Coverage.Key::encode).toList();
        return new Progress(Coverage.format(coverage.slots()), replicationId, applied, source, node, outdated);
    }

    /** The address of the last connection; before the first one, the address that the user gave. */
    RedisAddress address() {
        return address;
    }

    /** The {@link Shard#node} of the last connection. */
    String node() {
        return node;
    }

    String replicationId() {
        return replicationId;
    }

    /** Continues with a link, up to whose position all changes must be applied, and closes the previous link. */
    void use(Shard shard, ReplicationLink next, Position position) throws IOException {
        close();
        read = sent = applied = position;
        address = shard.address();
        node = shard.node();
        replicationId = next.replicationId();
        link = next;
        lag = new ReplicationLag(host, address, replicationId);
        writtenNanos = deletedNanos = host.nanos();
        reconnects = 0;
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

    /** Whether the primary is connected, and all changes that it had made by this time are applied. */
    boolean hasReached(long nanos) {
        return lag != null && lag.reachedNanos().stream().anyMatch(reached -> reached - nanos >= 0);
    }

    /** Records when the stream last had a client's write, or only deletions, for {@link #haveWritersStopped}. */
    void saw(RedisTransaction transaction) {
        if (transaction.isFromWriter()) {
            writtenNanos = host.nanos();
        } else if (!transaction.commands().isEmpty()) {
            deletedNanos = host.nanos();
        }
    }

    /**
     * Whether no client has written for {@link #QUIET}, up to the time for which all changes are applied. In the
     * stream, a deletion looks the same whether a client has sent it or a key has expired. So after deletions, Redis's
     * counter of writes decides.
     */
    boolean haveWritersStopped() {
        long quiet = QUIET.toNanos();
        return hasReached(writtenNanos + quiet)
                && (hasReached(deletedNanos + quiet) || hasReached(lag().writtenNanos() + quiet));
    }

    /** Disconnects from the primary. {@link #use} may be called again afterwards. */
    @Override
    @SuppressWarnings("try")
    public void close() throws IOException {
        try (var closed = link) {
            link = null;
            lag = null;
        }
    }
}
