package io.aitta.common;

import java.util.Optional;

/**
 * A build of Aitta, and the cluster versions at which it can run, both ends included. See {@link Feature}.
 *
 * @param name such as "0.5.0"
 */
public record Release(String name, int minVersion, int maxVersion) {
    /** This build. Its name is the version in pom.xml. */
    public static final Release CURRENT = new Release("0.7.0", 5, Feature.newestVersion());

    /** The last release that supports the cluster version below the lowest one of {@link #CURRENT}. */
    private static final String LAST_WITH_OLDER_VERSION = "0.5.0";

    public boolean supports(int clusterVersion) {
        return minVersion <= clusterVersion && clusterVersion <= maxVersion;
    }

    /** Such as "2", or "2 to 3". */
    public String versions() {
        return minVersion == maxVersion ? Integer.toString(minVersion) : minVersion + " to " + maxVersion;
    }

    /**
     * Why a node of this release must not run, and what to do; empty if it may.
     *
     * @param what names the thing that has this cluster version, such as "the cluster", for the message
     */
    public Optional<String> problemWith(String what, int clusterVersion) {
        if (supports(clusterVersion)) {
            return Optional.empty();
        }
        boolean isTooOld = clusterVersion > maxVersion;
        return Optional.of("release " + name + " is too " + (isTooOld ? "old" : "new") + " for " + what
                + ", which has cluster version " + clusterVersion + "; this release supports " + versions() + ". "
                + (isTooOld
                        ? "Start the node with a newer release: there is no downgrade after an upgrade is finalized"
                        : adviceToFinalize(clusterVersion))
                + " (see docs/operating/upgrading.md)");
    }

    /** Why a command of this release must not use a cluster; empty if it may. A cluster that is newer still serves it. */
    public Optional<String> problemAsClientOf(int clusterVersion) {
        return clusterVersion > 0 && clusterVersion < minVersion
                ? problemWith("the cluster", clusterVersion)
                : Optional.empty();
    }

    /**
     * The message for a table that the {@code aitta table merge} of release 0.4.0 has paused. Release 0.5.0 finalizes an
     * upgrade in that state, and is the last one that serves the command.
     */
    public static String unfinishedMerge(String table) {
        return "table '" + table + "' is paused for a merge that release 0.4.0 has begun. Start all nodes with release"
                + " 0.5.0, and repeat the 'aitta table merge' of release 0.4.0";
    }

    /** A node cannot tell whether the upgrade is not finalized or it has only missed the finalization, so the advice covers both. */
    private static String adviceToFinalize(int clusterVersion) {
        if (clusterVersion != CURRENT.minVersion - 1) {
            return "Start the node with an older release, and upgrade one release at a time up to "
                    + LAST_WITH_OLDER_VERSION + ", with 'aitta upgrade finalize' after each";
        }
        return "Finalize the upgrade with release " + LAST_WITH_OLDER_VERSION + " first: start all nodes with "
                + LAST_WITH_OLDER_VERSION + ", and run 'aitta wait-healthy' and then 'aitta upgrade finalize'."
                + " If it is finalized already, a node has missed that, and only needs to rejoin its cluster with "
                + LAST_WITH_OLDER_VERSION + " once";
    }
}
