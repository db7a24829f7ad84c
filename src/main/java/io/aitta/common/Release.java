package io.aitta.common;

import java.util.Optional;

/**
 * A build of Aitta, and the cluster versions at which it can run, both ends included. See {@link Feature}.
 *
 * @param name such as "0.1.0"
 */
public record Release(String name, int minVersion, int maxVersion) {
    /** This build. Its name is the version in pom.xml. */
    public static final Release CURRENT = new Release("0.2.0", 1, Feature.newestVersion());

    public boolean supports(int clusterVersion) {
        return minVersion <= clusterVersion && clusterVersion <= maxVersion;
    }

    /** Such as "1", or "1 to 2". */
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
                        : "Start the node with an older release, and upgrade one release at a time, with 'aitta upgrade"
                                + " finalize' after each")
                + " (see docs/UPGRADING.md)");
    }
}
