package io.aitta.orchestrator;

import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.platform.config.NodeSettings;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import java.util.Collections;
import java.util.Set;
import java.util.TreeSet;

/**
 * Decides which of the cluster addresses in its data directory a starting node may contact.
 *
 * <p>A node at a new address may be a copy of another node's disk. If it contacted the nodes that it remembers, it
 * would take the original's place in the cluster. So it must either name one of them as a seed, or be told that the
 * whole cluster has been relocated. It then forgets the old addresses permanently, including those of nodes that were
 * not copied.
 *
 * <p>Addresses are HOST:PORT of cluster ports. They are compared as text, as Pekko's remoting does, so a node whose
 * host name resolves to another IP address has not moved.
 *
 * @param contacts the addresses of other nodes to contact besides the seeds
 * @param forgotten addresses in the topology that may belong to the original cluster; clients must not be sent there
 *     either
 */
public record RememberedAddresses(Set<String> contacts, Set<String> forgotten) {
    /**
     * Blocks on the disk. If this call decides to forget addresses, that decision is durable when it returns.
     *
     * @param clusterPort the port that the node has opened
     * @param topology the last topology that the node has stored; {@link Topology#EMPTY} if there is none
     * @throws ResourceUnavailableException if the node may be a copy; the message says what to do
     */
    public static RememberedAddresses load(
            NodeId self, NodeSettings settings, int clusterPort, Topology topology, ClusterFile file) {
        String address = HostPort.of(settings.host(), clusterPort);
        String previous = topology.node(self).map(RememberedAddresses::of).orElse(address);
        var all = new TreeSet<String>();
        topology.nodes().stream().filter(NodeInfo::hasAddress).forEach(node -> all.add(of(node)));
        Set<String> forgotten = file.forgottenAddresses();
        var others = new TreeSet<>(all);
        others.remove(previous);
        others.removeAll(forgotten);

        var seeds = new TreeSet<>(settings.seeds());
        seeds.remove(address);
        boolean rejoins = !settings.relocated() && !Collections.disjoint(seeds, others);
        if (previous.equals(address) || rejoins) {
            return new RememberedAddresses(others, forgotten);
        }
        if (!others.isEmpty() && !settings.relocated()) {
            throw new ResourceUnavailableException(
                    "node " + self + " last ran at " + previous + " and now starts at " + address
                            + ", and none of its seeds is a node that it remembers (" + String.join(", ", others)
                            + "). If its data directory is a copy, it would take the place of the original in that cluster. If"
                            + " only this node has moved, add one of those nodes to --seeds. If all nodes have moved, or this is a"
                            + " copy, add --relocated (aitta.node.relocated = on): it then never contacts the old addresses");
        }
        file.forgetAddresses(all);
        return new RememberedAddresses(Set.of(), all);
    }

    private static String of(NodeInfo node) {
        return node.message().getClusterEndpoint();
    }
}
