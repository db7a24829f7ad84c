package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import java.util.List;

/**
 * What a node persists about its cluster, so that it can find {@code _meta} before it has a topology. A node holds a
 * replica of {@code _meta} if and only if this record says so. So the node starts or removes that replica only after
 * the record is on its disk.
 *
 * @param asOf a topology epoch in which this record was valid; a newer record replaces an older one. {@link Epoch#ZERO}
 *     if the record was written when the cluster was bootstrapped
 * @param meta the holders of {@code _meta}, including learners, in order of preference; at least one
 */
public record KnownCluster(String clusterId, Epoch asOf, List<MetaMember> meta) {
    /**
     * A holder of {@code _meta}. It is identified by its incarnation too, because a node that has lost its data
     * directory must not vote under its old name: it does not know its earlier votes.
     *
     * @param initialVoter whether the node is one of the first members of {@code _meta}, which may bootstrap the Raft
     *     group; later members learn about the group from them
     */
    public record MetaMember(NodeId node, String incarnation, boolean initialVoter) {
        /** An initial voter. */
        public MetaMember(NodeId node, String incarnation) {
            this(node, incarnation, true);
        }

        /** Whether {@code other} has this member's node id, but a different data directory. */
        public boolean isReplacedBy(NodeInfo other) {
            return node.equals(other.id()) && !incarnation.equals(other.incarnation());
        }
    }

    public KnownCluster {
        meta = List.copyOf(meta);
        if (clusterId.isEmpty() || meta.isEmpty()) {
            throw new IllegalArgumentException("cluster '" + clusterId + "' with the meta members " + meta);
        }
    }

    /** A cluster that has just been bootstrapped. */
    public KnownCluster(String clusterId, List<MetaMember> meta) {
        this(clusterId, Epoch.ZERO, meta);
    }

    /** @param topology the topology of a bootstrapped cluster */
    public static KnownCluster of(Topology topology) {
        PartitionInfo meta = topology.partition(PartitionId.META).orElseThrow();
        var members = meta.replicas().stream()
                .map(ReplicaInfo::node)
                .map(node -> new MetaMember(
                        node,
                        topology.node(node).orElseThrow().incarnation(),
                        meta.initialVoters().contains(node)))
                .toList();
        return new KnownCluster(topology.clusterId(), topology.epoch(), members);
    }

    /**
     * Whether this record is of the same cluster as {@code older}, and of a later topology epoch. A newer record must
     * be stored even if it lists the same members: another node may remember different members from an epoch in
     * between, and that record must not look like the newest.
     */
    public boolean isNewerThan(KnownCluster older) {
        return clusterId.equals(older.clusterId) && asOf.isNewerThan(older.asOf);
    }

    public List<NodeId> metaMembers() {
        return meta.stream().map(MetaMember::node).toList();
    }

    /** The first members of {@code _meta}; empty once one of them was removed. */
    public List<NodeId> initialVoters() {
        return meta.stream()
                .filter(MetaMember::initialVoter)
                .map(MetaMember::node)
                .toList();
    }
}
