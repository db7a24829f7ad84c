package io.aitta.common;

import java.util.Arrays;

/**
 * The features that each cluster version enables. Anything that an older release could not read or execute is a
 * feature: a command, a field of a request, a message between nodes, a format on disk. A node uses a feature only if
 * that feature {@linkplain #isEnabledAt is enabled}, and the cluster version is raised only when every node supports
 * it. Until then, old and new releases run together and can replace each other. CONTRIBUTING.md has the recipe.
 */
public enum Feature {
    /** Everything in release 0.1.0. */
    BASE(1),
    /** A lane tags its operations, so that the primary can defer those that would wait for the disk. */
    DEFERRED_WRITES(2),
    /**
     * A lane has several batches in flight, and the primary evaluates each only if it has completed the previous one. A secondary
     * may acknowledge several messages with one response.
     */
    CONDITIONAL_BATCHES(2),

    /** Redis's WATCH notices a key that was created and removed again, and writes that leave a key as it was. */
    STRICT_WATCH(2),
    /** The receiver of a snapshot has several requests in flight. */
    SNAPSHOT_WINDOW(2),
    /**
     * A node may retain more than 256 MiB of binlog, and the chunks that index the binlog's history grow with its size.
     */
    LONG_BINLOGS(2),
    /** Redis's TIME outside of scripts can run as an operation of a partition, and returns that partition's time. */
    TIME_OF_PARTITION(2),

    /** The commands, options and types that Redis 8.8 and Valkey 9.1 have beyond those of Redis 7.4. */
    REDIS_8(2),

    /** A small hash, set, sorted set or list is stored as one row. */
    PACKED_COLLECTIONS(2),

    /** The reads that an export to Redis needs: all rows of one key, and changes with the names of their commands. */
    EXPORT_TO_REDIS(2),
    /** A table that replicates a Redis server stores its replication position in the apply state, not in a key. */
    FOLLOWING_STATE(2),
    /** Backup format 5: a partition is read and stored in segments, which are compressed with LZ4. */
    BACKUP_SEGMENTS(2),
    /** {@code backup create --follow}: its log of changes, and its reports in the topology. */
    CONTINUOUS_BACKUP(2),
    /** {@code RedisQuery} in broadcasts, by which CLIENT LIST, PUBSUB CHANNELS, WAIT and others cover all nodes. */
    REDIS_QUERIES(2),
    /** The zones of voters and primaries, moves that promote a learner or demote a voter, and the failover to a region. */
    REGIONS(2),
    /** A scan may begin at a random key of a bucket, by which RANDOMKEY reaches every key of a large table. */
    RANDOM_SEEK(2),
    /** A script's KEYS or SCAN in a sharded table is rejected if its pattern can match keys of other slots. */
    COMPLETE_SCRIPT_SCANS(2),
    /** The message by which a cluster invites its absent nodes, so that one with an empty disk rejoins it. */
    INVITATIONS(2);

    private final int version;

    Feature(int version) {
        this.version = version;
    }

    static int newestVersion() {
        return Arrays.stream(values())
                .mapToInt(feature -> feature.version)
                .max()
                .orElseThrow();
    }

    /** @param clusterVersion 0 if it is unknown, which counts as the oldest one that this release supports */
    public boolean isEnabledAt(int clusterVersion) {
        return version <= Math.max(clusterVersion, Release.CURRENT.minVersion());
    }

    /**
     * The message for a request that needs this feature while it is not enabled.
     *
     * @param what the subject of the sentence, such as "the command 'x'"
     */
    public String notEnabled(String what) {
        return what + " needs cluster version " + version
                + ", and the upgrade to it is not finalized; see 'aitta upgrade" + " status'";
    }
}
