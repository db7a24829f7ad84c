package io.aitta.topology.membership;

import io.aitta.common.Release;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.SeedElection.Announcement;
import java.util.List;
import java.util.Optional;

/**
 * A message between the {@link Joiner}s of two nodes. The response to a request is a greeting with {@code request}
 * unset.
 *
 * @param replicationPort the sender's replication port
 * @param clusterVersion the cluster version that the sender knows; 0 if it knows none
 * @param maxVersion the highest cluster version that the sender's release supports
 * @param hasData see {@link JoinerView#hasData}
 * @param formerClusters see {@link Topology#formerClusterIds}
 * @param abstains whether the sender does not vouch for its cluster ({@link RegionFence})
 */
public record JoinerGreeting(
        Announcement announcement,
        boolean request,
        int replicationPort,
        int clusterVersion,
        int maxVersion,
        boolean hasData,
        List<String> formerClusters,
        boolean abstains) {
    /**
     * Why the receiver's release cannot run with the sender; empty if it can. Checked before joining, because as a
     * member the receiver would serve requests, and could become the orchestrator.
     *
     * @param remembered the id of the cluster in the receiver's data directory; empty if there is none
     * @param topology the newest topology that the receiver knows
     */
    Optional<String> versionProblem(String remembered, Topology topology) {
        if (!remembered.isEmpty() && !remembered.equals(announcement.cluster())) {
            return Optional.empty();
        }
        if (announcement.cluster().isEmpty()) {
            // A new cluster gets the highest version that all of its first nodes support.
            int version = Math.min(maxVersion, Release.CURRENT.maxVersion());
            return Release.CURRENT.problemWith("a new cluster with node " + announcement.node(), version);
        }
        if (clusterVersion == 0 && maxVersion >= Release.CURRENT.minVersion()) {
            return Optional.empty();
        }
        // The sender's topology may be older than the receiver's, but no node runs above the versions of its release.
        boolean knowsCluster = topology.knownClusterVersion() > 0;
        int known = Math.max(clusterVersion, knowsCluster ? topology.storedClusterVersion() : 0);
        int version = known == 0 ? maxVersion : Math.min(maxVersion, known);
        if (version >= Release.CURRENT.minVersion()) {
            return Release.CURRENT.problemWith("the cluster", version);
        }
        // An old node that has not joined yet exits when it gets the receiver's response, which has the converted
        // version.
        return announcement.members() == 0 && knowsCluster
                ? Optional.empty()
                : Release.CURRENT.problemWith(
                        "the running node " + announcement.node() + " (" + announcement.address() + ")", version);
    }
}
