package io.aitta.common;

import java.util.Optional;

/**
 * A build of Aitta, and the cluster versions at which it can run, both ends included. See {@link Feature}. The stored data of a lower
 * version is converted to {@code minVersion}, so that version limits only which releases may run together.
 *
 * @param name such as "0.7.0"
 */
public record Release(String name, int minVersion, int maxVersion) {
    /** This build. Its name is the version in pom.xml. */
    public static final Release CURRENT = new Release("0.8.0", 7, Feature.newestVersion());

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
                        : "There is no rolling upgrade from that version: stop all nodes of the cluster, and then start each with release "
                                + name + ", which converts its data")
                + " (see docs/operating/upgrading.md)");
    }

    /** Why a command of this release must not use a cluster; empty if it may. A cluster that is newer still serves it. */
    public Optional<String> problemAsClientOf(int clusterVersion) {
        return clusterVersion > 0 && clusterVersion < minVersion
                ? problemWith("the cluster", clusterVersion)
                : Optional.empty();
    }
}
