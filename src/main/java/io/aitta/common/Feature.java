package io.aitta.common;

import java.util.Arrays;

/**
 * The features that each cluster version enables. Anything that an older release could not read or execute is a
 * feature: a command, a field of a request, a message between nodes, a format on disk. A node uses a feature only if
 * that feature {@linkplain #isEnabledAt is enabled}, and the cluster version is raised only when every node supports
 * it. Until then, old and new releases run together and can replace each other.
 * docs/internals/extending.md has the recipe.
 */
public enum Feature {
    /** Everything in release 0.4.0, which is always enabled. */
    BASE(4),

    /** An entry of MultiSet may be a collection. */
    COLLECTIONS_IN_MULTI_SET(5),

    /** The journal's segments are named {@code *.seg}. Release 0.4.0 finds only those named {@code *.log}. */
    SEGMENT_SUFFIX(5),

    /** A script or transaction can be sent to a replica as a read: {@code GetOperation.attempt}. */
    READ_ATTEMPTS(5),

    /** The log omits what a transaction or script writes and then discards: see {@code Change.is_superseded}. */
    NET_EFFECTS(5),

    /** HSCAN returns a page in scripts and over gRPC too, and a replica decides whether a hash is read in one page. */
    HASH_PAGES(5),

    /** A table can be replaced by a load: the service {@code Loads}, with its log entries, seals and topology records. */
    LOADS(5),

    /** The topology has settings: {@code aitta config set}. */
    CLUSTER_SETTINGS(5),

    /** A list that was edited in the middle stores the runs of its positions, in its metadata and in further rows. */
    LIST_RUNS(5),

    /** A bitmap may exceed the size limit of values. Its header says so, and RESTOREPART writes a string in parts. */
    LARGE_BITMAPS(5),

    /** A value may take more than a quarter of a request, and a request may exceed 256 MiB. */
    LARGE_VALUES(5),

    /**
     * Redis commands behave as in Redis 7.4 in some rare cases: the empty key is missing instead of invalid, scripts may
     * call SELECT and XREAD with BLOCK, COPY may name its own database, a blocked pop ignores a key of another type, and arguments are checked in Redis's order.
     */
    REDIS_EDGE_CASES(5),

    /** FT._SEAL names the topology epoch of its split, so that the seal ends if that split never begins. */
    SPLIT_SEAL_EPOCHS(6),

    /** Nodes send heartbeats for loads, so the orchestrator may cancel a silent one. This changes no format, and needs no finalization. */
    SUPERVISED_LOADS(6);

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
