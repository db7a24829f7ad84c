package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import java.util.Set;

/**
 * The members of the running cluster, as one node sees them at one point in time. Addresses are HOST:PORT of cluster
 * ports.
 *
 * @param hasSelf whether this node is joining or up. It is not before it has joined, nor while it leaves
 * @param addresses the addresses of all members, whatever their status
 * @param unreachable those of the addresses that the failure detector has marked unreachable, and whose
 *     heartbeats do not arrive on the replication port either
 * @param nodes the ids of the members that are nodes of Aitta
 * @param oldest the address of the oldest member; empty if there are no members
 */
public record Members(
        boolean hasSelf, Set<String> addresses, Set<String> unreachable, Set<NodeId> nodes, String oldest) {
    /** The view of a node that has not joined a cluster. */
    public static final Members NONE = new Members(false, Set.of(), Set.of(), Set.of(), "");

    public int count() {
        return addresses.size();
    }
}
