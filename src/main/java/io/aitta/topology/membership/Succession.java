package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.topology.Topology;
import java.util.Collection;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * The rules between a cluster and the former clusters that it has replaced, by a forced recovery or a failover. A node
 * of a former cluster must learn that its cluster was replaced, and then stops. The exception is a <em>survivor</em>:
 * a node that a failover has included in the new cluster, but that has missed the failover's message. A survivor is
 * sent the new topology before that news, and moves to the new cluster.
 *
 * @param topology the topology of the new cluster
 */
public record Succession(Topology topology) {
    boolean hasReplaced(String cluster) {
        return topology.formerClusterIds().contains(cluster);
    }

    /** Whether a node of {@code cluster} may be a survivor. Only that node can tell, by {@link #admits}. */
    boolean mayAdmit(NodeId node, String cluster) {
        return hasReplaced(cluster) && topology.node(node).isPresent();
    }

    /**
     * Whether a node of {@code cluster} is a survivor, and so may move to the new cluster with its data.
     *
     * @param incarnation the id of the node's data directory
     */
    public boolean admits(NodeId node, String incarnation, String cluster) {
        return hasReplaced(cluster)
                && topology.node(node)
                        .filter(listed -> listed.incarnation().equals(incarnation))
                        .isPresent();
    }

    /**
     * The addresses of the new cluster's nodes at which a survivor may run.
     *
     * @param lastSeen the addresses that this node may contact besides its seeds
     */
    Set<String> survivorAddresses(Collection<String> lastSeen) {
        return topology.formerClusterIds().isEmpty()
                ? Set.of()
                : topology.nodes().stream()
                        .map(listed -> listed.message().getClusterEndpoint())
                        .filter(lastSeen::contains)
                        .collect(Collectors.toSet());
    }

    /**
     * The addresses at which nodes of a former cluster may still run. The new cluster must contact them, because nodes
     * that have the majority of their own cluster do not look for another one.
     *
     * @param lastSeen see {@link #survivorAddresses}
     */
    Set<String> formerAddresses(Collection<String> lastSeen, Members members) {
        var addresses = topology.removed().stream()
                .map(RemovedNodeRecord::getClusterEndpoint)
                .filter(address -> !address.isEmpty())
                .collect(Collectors.toCollection(TreeSet::new));
        addresses.addAll(survivorAddresses(lastSeen));
        addresses.removeAll(members.addresses());
        return addresses;
    }
}
