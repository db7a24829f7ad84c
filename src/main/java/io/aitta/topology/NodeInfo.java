package io.aitta.topology;

import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.common.Zones;
import io.aitta.proto.record.v1.NodeRecord;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.proto.v1.ExternalEndpoints;
import io.aitta.proto.v1.Maintenance;
import io.aitta.proto.v1.Node;
import java.util.Optional;
import java.util.function.Consumer;

/** A node of the cluster. */
public final class NodeInfo extends RecordView<NodeRecord> {
    public static final int MAX_WEIGHT = 10_000;

    private final NodeId id;

    public NodeInfo(NodeRecord record) {
        super(record);
        id = new NodeId(message().getId());
        if (incarnation().isEmpty()) {
            throw new IllegalArgumentException("node " + id + " has no incarnation");
        }
        if (weight() < 0 || weight() > MAX_WEIGHT) {
            throw new IllegalArgumentException("weight " + weight() + " of node " + id + " is not 0 to " + MAX_WEIGHT);
        }
    }

    /** Creates the description with which a node of this release registers. It has no Redis endpoint yet. */
    public static NodeInfo unregistered(
            NodeId id,
            String incarnation,
            String host,
            int grpcPort,
            int clusterPort,
            int httpPort,
            String zone,
            int weight) {
        var node = Node.newBuilder()
                .setId(id.value())
                .setGrpcEndpoint(HostPort.of(host, grpcPort))
                .setClusterEndpoint(HostPort.of(host, clusterPort))
                .setHttpEndpoint(HostPort.of(host, httpPort))
                .setZone(zone)
                .setWeight(weight);
        return new NodeInfo(NodeRecord.newBuilder()
                        .setNode(node)
                        .setIncarnation(incarnation)
                        .build())
                .withRelease(Release.CURRENT);
    }

    public Node message() {
        return record.getNode();
    }

    public NodeId id() {
        return id;
    }

    /** The unique id of the node's data directory. It tells a node that has lost its disk from its former self. */
    public String incarnation() {
        return record.getIncarnation();
    }

    /** The node's failure domain: nodes that are likely to fail together share a zone. */
    public String zone() {
        return message().getZone();
    }

    /**
     * The node's share of replicas, relative to the weights of the other nodes. A node of weight 0 gets no replicas.
     */
    public int weight() {
        return message().getWeight();
    }

    /** Whether the node is being drained: its replicas are moved to other nodes, and it gets no new ones. */
    public boolean draining() {
        return message().getDraining();
    }

    /**
     * Whether the node has been granted a planned absence, and so may stop at any time. It gets no primaries and no new
     * replicas, but keeps its share of the replicas, and these are not rebuilt elsewhere.
     */
    public boolean inMaintenance() {
        return message().hasMaintenance();
    }

    public Optional<Maintenance> maintenance() {
        return inMaintenance() ? Optional.of(message().getMaintenance()) : Optional.empty();
    }

    /** Whether the node should give its primaries to other nodes: it is draining or in maintenance. */
    public boolean shedsPrimaries() {
        return draining() || inMaintenance();
    }

    /** Whether the node's replicas count as lost: see {@link #isDeclaredLost} and {@link #hasLostDisk}. */
    public boolean lost() {
        return isDeclaredLost() || hasLostDisk();
    }

    /**
     * Whether an administrator has declared the node permanently lost. The node is removed when all its replicas have
     * been replaced.
     */
    public boolean isDeclaredLost() {
        return message().getLost();
    }

    /**
     * Whether the node has come back with a data directory other than the one that {@link #incarnation} identifies, and
     * is waiting to rejoin.
     */
    public boolean hasLostDisk() {
        return record.getDiskLost();
    }

    /**
     * The node that should take over this draining node's replicas, as far as the placement rules allow. Empty if this
     * node is not draining, or if no replacement was named.
     */
    public Optional<NodeId> replacedBy() {
        return nodeOrNone(message().getReplacedBy());
    }

    public NodeInfo withRedisEndpoint(String endpoint) {
        return with(next -> next.getNodeBuilder().setRedisEndpoint(endpoint));
    }

    public NodeInfo withSentinelEndpoint(String endpoint) {
        return with(next -> next.getNodeBuilder().setSentinelEndpoint(endpoint));
    }

    public NodeInfo withExternal(ExternalEndpoints endpoints) {
        return with(next -> next.getNodeBuilder().setExternal(endpoints));
    }

    /** The release that the node was running when it last registered. */
    public Release release() {
        return new Release(
                message().getRelease(),
                message().getMinClusterVersion(),
                message().getMaxClusterVersion());
    }

    public NodeInfo withRelease(Release release) {
        return with(next -> next.getNodeBuilder()
                .setRelease(release.name())
                .setMinClusterVersion(release.minVersion())
                .setMaxClusterVersion(release.maxVersion()));
    }

    /** Returns a copy with a weight set by an administrator, which overrides the node's configured weight. */
    public NodeInfo withWeight(int weight) {
        return with(next -> next.setWeightOverridden(true).getNodeBuilder().setWeight(weight));
    }

    /** Returns a copy with a zone set by an administrator, which overrides the node's configured zone. */
    public NodeInfo withZone(String zone) {
        return with(next -> next.setZoneOverridden(true).getNodeBuilder().setZone(zone));
    }

    public NodeInfo drained(Optional<NodeId> replacedBy) {
        String replacement = replacedBy.map(NodeId::value).orElse("");
        return with(next -> next.getNodeBuilder().setDraining(true).setReplacedBy(replacement));
    }

    public NodeInfo withMaintenance(Optional<Maintenance> maintenance) {
        return with(next -> maintenance.ifPresentOrElse(
                next.getNodeBuilder()::setMaintenance, next.getNodeBuilder()::clearMaintenance));
    }

    public NodeInfo undrained() {
        return with(next -> next.getNodeBuilder().clearDraining().clearLost().clearReplacedBy());
    }

    public NodeInfo declaredLost() {
        return with(next -> next.getNodeBuilder().setDraining(true).setLost(true));
    }

    /** Returns a copy that is neither draining nor lost. */
    public NodeInfo reinstated() {
        return undrained().with(NodeRecord.Builder::clearDiskLost);
    }

    /**
     * Whether the node has a cluster endpoint. It has none if it is only a placeholder for the lost nodes, after
     * {@code --force-new-cluster}.
     */
    public boolean hasAddress() {
        return !message().getClusterEndpoint().isEmpty();
    }

    /** Also ends the node's maintenance, because the node must get new replicas when it has rejoined. */
    public NodeInfo withLostDisk() {
        return with(next -> next.setDiskLost(true).getNodeBuilder().clearMaintenance());
    }

    /**
     * Returns a copy with the overrides that administrators have set on {@code known}, the node's existing entry in the
     * topology: weight, zone, draining, maintenance and declared lost. They take precedence over the node's configuration when it
     * registers again.
     */
    public NodeInfo withOverridesOf(NodeInfo known) {
        NodeInfo node = known.record.getWeightOverridden() ? withWeight(known.weight()) : this;
        node = known.record.getZoneOverridden() ? node.withZone(known.zone()) : node;
        node = known.draining() ? node.drained(known.replacedBy()) : node;
        node = node.withMaintenance(known.maintenance());
        return known.isDeclaredLost() ? node.declaredLost() : node;
    }

    /**
     * Returns the record that remembers this node when a forced new cluster continues without it. The record keeps the
     * zone and the weight if an administrator has set them.
     */
    RemovedNodeRecord.Builder asRemoved() {
        var removed = RemovedNodeRecord.newBuilder().setNode(id.value()).setIncarnation(incarnation());
        if (record.getZoneOverridden()) {
            removed.setZone(zone());
        }
        return record.getWeightOverridden() ? removed.setWeight(weight()) : removed;
    }

    /**
     * Returns a copy with the weight and the zone that administrators had set for the former node with this id, before
     * a forced new cluster continued without that node. A zone in this node's configuration takes precedence, because
     * the id may now belong to a machine in another region.
     */
    public NodeInfo withOverridesOf(RemovedNodeRecord former) {
        NodeInfo node = former.hasWeight() ? withWeight(former.getWeight()) : this;
        return former.hasZone() && zone().equals(Zones.DEFAULT) ? node.withZone(former.getZone()) : node;
    }

    private NodeInfo with(Consumer<NodeRecord.Builder> change) {
        var next = record.toBuilder();
        change.accept(next);
        return new NodeInfo(next.build());
    }

    /** Whether the node's weight and overrides allow replicas to be placed on it. */
    public boolean takesReplicas() {
        return weight() > 0 && !draining() && !lost();
    }
}
