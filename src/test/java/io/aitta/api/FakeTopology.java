package io.aitta.api;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import io.aitta.redis.port.push.Subscription;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;

/** A topology that changes when a test says so. */
public final class FakeTopology implements TopologySource {
    public volatile Set<String> mayBeGone = Set.of();

    public final List<Consumer<Topology>> listeners = new CopyOnWriteArrayList<>();
    private volatile Topology current = Topology.getDefaultInstance();

    @Override
    public boolean mayBeGone(String node) {
        return mayBeGone.contains(node);
    }

    @Override
    public Topology current() {
        return current;
    }

    @Override
    public Subscription subscribe(Consumer<Topology> listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    public void publish(Topology topology) {
        current = topology;
        listeners.forEach(listener -> listener.accept(topology));
    }

    /** Publishes a topology in which a partition of the only table has given the slots from {@code first} on to a child. */
    public void splitAt(int parent, int first) {
        var next = current.toBuilder().setEpoch(current.getEpoch() + 1);
        int child = next.getPartitionsCount();
        next.addPartitions(next.getPartitions(parent).toBuilder()
                .setPartition(child)
                .setParent(parent)
                .setFirstSlot(first));
        next.getPartitionsBuilder(parent).setLastSlot(first - 1);
        next.getTablesBuilder(0)
                .setSharded(true)
                .setPartitions(child + 1)
                .setCoordinator(coordinatorLike(next.getPartitions(0)));
        publish(next.build());
    }

    /** Publishes a topology in which a partition of the only table was recovered by force. */
    public void recover() {
        var next = current.toBuilder().setEpoch(current.getEpoch() + 1);
        next.getTablesBuilder(0).setRecoveries(next.getTables(0).getRecoveries() + 1);
        publish(next.build());
    }

    /** A topology of two nodes and one table. The primaries of all partitions are on n1. */
    public static Topology of(long epoch, String table, int partitions) {
        return of(epoch, table, partitions, TableOptions.getDefaultInstance());
    }

    public static Topology of(long epoch, String table, int partitions, TableOptions options) {
        var topology = Topology.newBuilder()
                .setEpoch(epoch)
                .setClusterId("test")
                .setOrchestratorNode("n1")
                .addNodes(Node.newBuilder().setId("n1").setGrpcEndpoint("10.0.0.1:7400"))
                .addNodes(Node.newBuilder().setId("n2").setGrpcEndpoint("10.0.0.2:7400"))
                .addTables(Table.newBuilder()
                        .setName(table)
                        .setPartitions(partitions)
                        .setSharded(partitions > 1)
                        .setReplicas(2)
                        .setCreatedEpoch(1)
                        .setOptions(options));
        for (int i = 0; i < partitions; i++) {
            topology.addPartitions(Partition.newBuilder()
                    .setTable(table)
                    .setPartition(i)
                    .setFirstSlot(SlotRange.evenPart(i, partitions).first())
                    .setLastSlot(SlotRange.evenPart(i, partitions).last())
                    .setTerm(1)
                    .addReplicas(Replica.newBuilder().setNode("n2").setRole(Role.ROLE_SECONDARY))
                    .addReplicas(Replica.newBuilder().setNode("n1").setRole(Role.ROLE_PRIMARY)));
        }
        if (partitions > 1) {
            topology.getTablesBuilder(0).setCoordinator(coordinatorLike(topology.getPartitions(0)));
        }
        return topology.build();
    }

    private static Partition coordinatorLike(Partition partition) {
        return partition.toBuilder()
                .setPartition(PartitionId.COORDINATOR)
                .clearFirstSlot()
                .clearLastSlot()
                .build();
    }

    /** The table "t", whose partition 1 has the slots up to 999 and its primary on n2. Partition 0 has the others. */
    public static Topology uneven() {
        var topology = of(1, "t", 2).toBuilder();
        topology.getPartitionsBuilder(0).setFirstSlot(1_000).setLastSlot(16_383);
        topology.getPartitionsBuilder(1)
                .setFirstSlot(0)
                .setLastSlot(999)
                .removeReplicas(1)
                .getReplicasBuilder(0)
                .setRole(Role.ROLE_PRIMARY);
        topology.getNodesBuilderList().forEach(node -> node.setRedisEndpoint(node.getId() + ":6379"));
        return topology.build();
    }
}
