package io.aitta.client;

import io.aitta.client.transport.Transport;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.WatchTopologyRequest;
import java.time.Duration;
import java.util.Comparator;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Watches the topology until the watch or the client is closed. Nodes send deltas, and the listener receives full
 * topologies. Thread-safe.
 */
final class TopologyWatch implements AittaClient.Watch, ResumableStream.Handler<Topology> {
    private final ResumableStream<WatchTopologyRequest, Topology> stream;
    private final Executor executor;
    private final Consumer<Topology> listener;
    /** The last topology that the listener got; an empty one at first. */
    private volatile Topology delivered = Topology.getDefaultInstance();
    /** The last topology from the current stream. Null before its first message, which is a whole topology. */
    private volatile @Nullable Topology last;

    /**
     * @param timer schedules reconnects. The watch stops once the timer is shut down
     * @param listener receives every newer topology, including those in which only the state of a node has changed, on
     *     the executor, one call at a time
     */
    TopologyWatch(
            Transport transport,
            Router router,
            ScheduledExecutorService timer,
            Executor executor,
            Consumer<Topology> listener) {
        this.executor = executor;
        this.listener = listener;
        this.stream = new ResumableStream<>(
                transport,
                router,
                timer,
                AdminGrpc.getWatchTopologyMethod(),
                this::request,
                null,
                Router.Preference.NEAREST,
                this);
    }

    private WatchTopologyRequest request() {
        // Claim to know one topology epoch less, so that the node sends the current epoch again: node states may have
        // changed while there was no stream.
        return WatchTopologyRequest.newBuilder()
                .setKnownEpoch(Math.max(0, delivered.getEpoch() - 1))
                .setDifferences(true)
                .build();
    }

    void start() {
        stream.request(1);
        stream.start();
    }

    @Override
    public void next(Topology message) {
        Topology topology = message.getBaseEpoch() == 0 ? message : apply(base(message), message);
        last = topology;
        if (topology.getEpoch() >= Math.max(1, delivered.getEpoch()) && !topology.equals(delivered)) {
            delivered = topology;
            executor.execute(() -> deliver(topology));
        } else {
            stream.request(1);
        }
    }

    private void deliver(Topology topology) {
        try {
            listener.accept(topology);
        } finally {
            stream.request(1);
        }
    }

    @Override
    public @Nullable Duration maxSilence(boolean isFirst) {
        return null; // an unchanged topology is not sent again
    }

    /**
     * Returns the topology that a delta applies to. Throws if that is not the last one received; the next stream then
     * starts with a full topology.
     */
    private Topology base(Topology changes) {
        Topology base = last;
        if (base == null || base.getEpoch() != changes.getBaseEpoch()) {
            throw new IllegalStateException("the node sent changes since epoch " + changes.getBaseEpoch()
                    + ", but its last topology was of epoch " + (base == null ? 0 : base.getEpoch()));
        }
        return base;
    }

    @Override
    public boolean shouldResume(AittaException why) {
        last = null;
        return true;
    }

    @Override
    public void closed() {}

    @Override
    public void close() {
        stream.close();
    }

    /**
     * Applies a delta to a topology.
     *
     * @param changes the delta; its {@code base_epoch} is the epoch of {@code base}
     * @return the newer topology, as a node would have sent it in full
     */
    static Topology apply(Topology base, Topology changes) {
        var nodes = new TreeMap<String, Node>();
        base.getNodesList().forEach(node -> nodes.put(node.getId(), node));
        changes.getRemovedNodesList().forEach(nodes::remove);
        changes.getNodesList().forEach(node -> nodes.put(node.getId(), node));
        var tables = new TreeMap<String, Table>();
        base.getTablesList().forEach(table -> tables.put(table.getName(), table));
        changes.getRemovedTablesList().forEach(tables::remove);
        changes.getTablesList().forEach(table -> tables.put(table.getName(), table));
        // Sorted by table name and partition number. Updated partitions are added first, so they take precedence.
        var partitions =
                new TreeSet<>(Comparator.comparing(Partition::getTable).thenComparingInt(Partition::getPartition));
        partitions.addAll(changes.getPartitionsList());
        var gone = Set.copyOf(changes.getRemovedTablesList());
        base.getPartitionsList().stream()
                .filter(partition -> !gone.contains(partition.getTable()))
                .forEach(partitions::add);
        partitions.removeIf(partition -> !tables.containsKey(partition.getTable()));
        return Topology.newBuilder()
                .setEpoch(changes.getEpoch())
                .setClusterId(changes.getClusterId())
                .addAllFormerClusterIds(changes.getFormerClusterIdsList())
                .setClusterVersion(changes.getClusterVersion())
                .setFiltered(changes.getFiltered())
                .setOrchestratorNode(changes.getOrchestratorNode())
                .setBalancingPaused(changes.getBalancingPaused())
                .addAllNodes(nodes.values())
                .addAllTables(tables.values())
                .addAllPartitions(partitions)
                .build();
    }
}
