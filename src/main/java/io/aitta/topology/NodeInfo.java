package io.aitta.topology;

import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.proto.record.v1.NodeRecord;
import io.aitta.proto.v1.ExternalEndpoints;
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

    /** A node of this release as it describes itself, without a Redis port. */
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

    public String incarnation() {
        return record.getIncarnation();
    }

    /** Nodes that are likely to fail together share a zone. */
    public String zone() {
        return message().getZone();
    }

    /** Its share of replicas relative to others; 0: none. */
    public int weight() {
        return message().getWeight();
    }

    /** Whether its replicas are moved elsewhere, and it gets no new ones. */
    public boolean draining() {
        return message().getDraining();
    }

    /** Whether its replicas count as lost, because it {@link #isDeclaredLost} or {@link #hasLostDisk}. */
    public boolean lost() {
        return isDeclaredLost() || hasLostDisk();
    }

    /** Whether an administrator has declared it lost for good. It is removed when all its replicas are replaced. */
    public boolean isDeclaredLost() {
        return message().getLost();
    }

    /** Whether it has come back with another data directory than {@link #incarnation}, and waits to rejoin. */
    public boolean hasLostDisk() {
        return record.getDiskLost();
    }

    /** The node that should get its replicas, as far as the placement rules allow; only while draining. */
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

    /** The release with which it has last registered. */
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

    /** Overrides the node's own weight. */
    public NodeInfo withWeight(int weight) {
        return with(next -> next.setWeightOverridden(true).getNodeBuilder().setWeight(weight));
    }

    /** Overrides the node's own zone. */
    public NodeInfo withZone(String zone) {
        return with(next -> next.setZoneOverridden(true).getNodeBuilder().setZone(zone));
    }

    public NodeInfo drained(Optional<NodeId> replacedBy) {
        String replacement = replacedBy.map(NodeId::value).orElse("");
        return with(next -> next.getNodeBuilder().setDraining(true).setReplacedBy(replacement));
    }

    public NodeInfo undrained() {
        return with(next -> next.getNodeBuilder().clearDraining().clearLost().clearReplacedBy());
    }

    public NodeInfo declaredLost() {
        return with(next -> next.getNodeBuilder().setDraining(true).setLost(true));
    }

    /** Neither draining nor lost. */
    public NodeInfo reinstated() {
        return undrained().with(NodeRecord.Builder::clearDiskLost);
    }

    /** Whether a process can be contacted for it. A placeholder for lost nodes has none. */
    public boolean hasAddress() {
        return !message().getClusterEndpoint().isEmpty();
    }

    public NodeInfo withLostDisk() {
        return with(next -> next.setDiskLost(true));
    }

    /** With what administrators have set for {@code known}, which outlives a node's own settings. */
    public NodeInfo withOverridesOf(NodeInfo known) {
        NodeInfo node = known.record.getWeightOverridden() ? withWeight(known.weight()) : this;
        node = known.record.getZoneOverridden() ? node.withZone(known.zone()) : node;
        node = known.draining() ? node.drained(known.replacedBy()) : node;
        return known.isDeclaredLost() ? node.declaredLost() : node;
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
