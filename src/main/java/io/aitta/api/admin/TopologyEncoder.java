package io.aitta.api.admin;

import io.aitta.common.ApiEnums;
import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.topology.Move;
import io.aitta.orchestrator.topology.NodeInfo;
import io.aitta.orchestrator.topology.PartitionInfo;
import io.aitta.orchestrator.topology.Primary;
import io.aitta.orchestrator.topology.ReplicaInfo;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.TableOptions;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import java.util.ArrayList;
import java.util.Collection;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * Converts the topology to the API's message. Parts that have not changed since the last call are the same objects
 * again. So a change of one partition among thousands costs little, and is quickly found by {@link TopologyDiff}.
 * Not thread-safe.
 */
final class TopologyEncoder {
    /** The last encoded message of a table, with the objects from which it was made. */
    private record EncodedTable(Table message, List<PartitionInfo> infos, List<Partition> partitions) {}

    private Map<String, EncodedTable> tables = Map.of();
    private Map<String, Node> nodes = Map.of();
    private Topology counted = Topology.EMPTY;
    /** The number of replicas on each node, by role. */
    private Map<NodeId, Map<Role, Integer>> loads = Map.of();

    /** Like the other method, for nodes of which only the state is known. */
    io.aitta.proto.v1.Topology encode(
            Topology topology, Function<NodeInfo, NodeState> state, Collection<Node> joining, String orchestrator) {
        return encode(topology, state, UnaryOperator.identity(), joining, orchestrator);
    }

    /**
     * @param amend applies to each node of the topology what else the responding node knows about it
     * @param joining nodes that are not in the topology yet
     * @param orchestrator the id of its node; empty: unknown
     */
    io.aitta.proto.v1.Topology encode(
            Topology topology,
            Function<NodeInfo, NodeState> state,
            UnaryOperator<Node> amend,
            Collection<Node> joining,
            String orchestrator) {
        var message = io.aitta.proto.v1.Topology.newBuilder()
                .setEpoch(topology.epoch().value())
                .setClusterId(topology.clusterId())
                .setOrchestratorNode(orchestrator)
                .setBalancingPaused(topology.moves().balancingPaused());
        if (topology != counted) {
            loads = count(topology);
            counted = topology;
        }
        message.addAllNodes(encodeNodes(topology, state, amend, joining));
        Map<PartitionId, Move> moves = topology.moves().byPartition();
        var encoded = new HashMap<String, EncodedTable>();
        for (TableInfo table : topology.tables()) {
            var encodedTable = encode(table, topology.partitionsOf(table.name()), moves, tables.get(table.name()));
            encoded.put(table.name(), encodedTable);
            message.addTables(encodedTable.message()).addAllPartitions(encodedTable.partitions());
        }
        tables = encoded;
        return message.build();
    }

    private Collection<Node> encodeNodes(
            Topology topology,
            Function<NodeInfo, NodeState> state,
            UnaryOperator<Node> amend,
            Collection<Node> joining) {
        var encoded = new TreeMap<String, Node>();
        joining.forEach(node -> encoded.put(node.getId(), same(node)));
        for (NodeInfo node : topology.nodes()) {
            var load = loads.getOrDefault(node.id(), Map.of());
            encoded.put(node.id().value(), same(amend.apply(encode(node, state.apply(node), load))));
        }
        nodes = encoded;
        return encoded.values();
    }

    /** Returns the node's last message if it is equal, so that unchanged nodes keep the same object. */
    private Node same(Node node) {
        Node before = nodes.get(node.getId());
        return node.equals(before) ? before : node;
    }

    private static Map<NodeId, Map<Role, Integer>> count(Topology topology) {
        var loads = new HashMap<NodeId, Map<Role, Integer>>();
        for (TableInfo table : topology.tables()) {
            for (PartitionInfo partition : topology.partitionsOf(table.name())) {
                NodeId primary = partition.primary().map(Primary::node).orElse(null);
                for (ReplicaInfo replica : partition.replicas()) {
                    loads.computeIfAbsent(replica.node(), node -> new EnumMap<>(Role.class))
                            .merge(role(replica, primary), 1, Integer::sum);
                }
            }
        }
        return loads;
    }

    /** @param primary null: none is known */
    private static Role role(ReplicaInfo replica, NodeId primary) {
        if (replica.role() == ReplicaInfo.Role.LEARNER) {
            return Role.ROLE_LEARNER;
        }
        return replica.node().equals(primary) ? Role.ROLE_PRIMARY : Role.ROLE_SECONDARY;
    }

    private static Node encode(NodeInfo node, NodeState state, Map<Role, Integer> load) {
        var message = Node.newBuilder()
                .setId(node.id().value())
                .setGrpcEndpoint(HostPort.of(node.host(), node.grpcPort()))
                .setClusterEndpoint(HostPort.of(node.host(), node.clusterPort()))
                .setHttpEndpoint(HostPort.of(node.host(), node.httpPort()))
                .setZone(node.zone())
                .setWeight(node.weight())
                .setState(state)
                .setPrimaries(load.getOrDefault(Role.ROLE_PRIMARY, 0))
                .setSecondaries(load.getOrDefault(Role.ROLE_SECONDARY, 0))
                .setLearners(load.getOrDefault(Role.ROLE_LEARNER, 0))
                .setDraining(node.overrides().draining())
                .setLost(node.overrides().lost());
        if (node.redisPort() != 0) {
            message.setRedisEndpoint(HostPort.of(node.host(), node.redisPort()));
        }
        node.overrides().replacedBy().ifPresent(replacement -> message.setReplacedBy(replacement.value()));
        return message.build();
    }

    private static EncodedTable encode(
            TableInfo table, List<PartitionInfo> infos, Map<PartitionId, Move> moves, EncodedTable before) {
        var partitions = new ArrayList<Partition>(infos.size());
        int underReplicated = 0;
        for (int i = 0; i < infos.size(); i++) {
            PartitionInfo info = infos.get(i);
            int wanted = table.replicasWantedOf(info);
            Move move = moves.isEmpty() ? null : moves.get(info.id());
            long migration = move == null ? 0 : move.id();
            Partition known = before == null || before.infos().size() != infos.size()
                    ? null
                    : before.partitions().get(i);
            boolean same = known != null
                    && known.getReplicasWanted() == wanted
                    && known.getMigration() == migration
                    && (before.infos().get(i) == info || before.infos().get(i).equals(info));
            partitions.add(same ? known : encode(info, wanted, migration));
            underReplicated += voters(info) < wanted ? 1 : 0;
        }
        Table message = encode(table, underReplicated);
        return new EncodedTable(
                before != null && before.message().equals(message) ? before.message() : message, infos, partitions);
    }

    private static int voters(PartitionInfo partition) {
        int voters = 0;
        for (ReplicaInfo replica : partition.replicas()) {
            voters += replica.role() == ReplicaInfo.Role.VOTER ? 1 : 0;
        }
        return voters;
    }

    private static Table encode(TableInfo table, int underReplicated) {
        return Table.newBuilder()
                .setName(table.name())
                .setPartitions(table.partitions())
                .setReplicas(table.replicas())
                .setCreatedEpoch(table.createdEpoch().value())
                .setOptions(encode(table.options()))
                .putAllLearners(table.learners())
                .setUnderReplicated(underReplicated)
                .build();
    }

    private static io.aitta.proto.v1.TableOptions encode(TableOptions options) {
        return io.aitta.proto.v1.TableOptions.newBuilder()
                .setDefaultTimeToLiveMillis(options.defaultTimeToLiveMillis())
                .setDefaultReadConsistency(ApiEnums.of(
                        ReadConsistency.class, options.defaultConsistency().name()))
                .setMaxValueBytes(options.maxValueBytes())
                .build();
    }

    /** @param migration the move in progress; 0: none */
    static Partition encode(PartitionInfo partition, int wanted, long migration) {
        var message = Partition.newBuilder()
                .setTable(partition.id().table())
                .setPartition(partition.id().partition())
                .setReplicasWanted(wanted)
                .setMigration(migration)
                .setTerm(partition
                        .primary()
                        .map(primary -> primary.term().value())
                        .orElse(0L));
        NodeId primary = partition.primary().map(Primary::node).orElse(null);
        for (ReplicaInfo replica : partition.replicas()) {
            message.addReplicas(
                    Replica.newBuilder().setNode(replica.node().value()).setRole(role(replica, primary)));
        }
        return message.build();
    }
}
