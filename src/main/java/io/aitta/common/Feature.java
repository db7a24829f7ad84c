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
    /** Everything in release 0.7.0, which is always enabled. */
    BASE(7),

    /** Pins that are renewed, or closed by a prefix of their names. A replica of release 0.7.0 would take a renewal for a close. */
    RENEWED_PINS(8),

    /** Pins that say who has taken their snapshot, and when. */
    PIN_OWNERS(8),

    /** Probes that confirm a primary for its strong reads, which a node of release 0.7.0 cannot decode. */
    CONFIRMED_READS(8),

    /** Leases and locks that are rows of their table, and are timed by its primaries instead of in {@code _meta}. */
    LEASE_TIMERS(8),

    /** Ranges of transactions that can hold no key. A primary of release 0.7.0 would read them with crossed bounds. */
    EMPTY_RANGES(8),

    /** Closes of snapshots that travel with the pin of a later one. A primary of release 0.7.0 would ignore them. */
    CARRIED_CLOSES(8);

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
