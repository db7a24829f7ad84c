package io.aitta.orchestrator.singleton;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.ApiEnums;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.topology.Epoch;
import io.aitta.orchestrator.topology.Moves;
import io.aitta.orchestrator.topology.NodeInfo;
import io.aitta.orchestrator.topology.NodeOverrides;
import io.aitta.orchestrator.topology.PartitionInfo;
import io.aitta.orchestrator.topology.Primary;
import io.aitta.orchestrator.topology.RemovedNode;
import io.aitta.orchestrator.topology.ReplicaInfo;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.TableOptions;
import io.aitta.orchestrator.topology.TableOptions.Consistency;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.proto.record.v1.NodeOverridesRecord;
import io.aitta.proto.record.v1.NodeRecord;
import io.aitta.proto.record.v1.PartitionRecord;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.proto.record.v1.TableOptionsRecord;
import io.aitta.proto.record.v1.TableRecord;
import io.aitta.proto.record.v1.TopologyRecord;
import io.aitta.proto.record.v1.ZoneLearnersRecord;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeMap;

/**
 * Converts a whole topology to bytes and back, for {@code _meta}, Distributed Data and the disk: the record
 * {@code TopologyRecord}.
 */
public final class TopologyCodec {
    private static final int VERSION = 1;

    private TopologyCodec() {}

    /** Equal topologies give equal bytes. */
    public static byte[] encode(Topology topology) {
        var record = TopologyRecord.newBuilder()
                .setRecordVersion(VERSION)
                .setEpoch(topology.epoch().value())
                .setClusterId(topology.clusterId());
        var positions = new HashMap<NodeId, Integer>();
        for (NodeInfo node : topology.nodes()) {
            positions.put(node.id(), positions.size());
            record.addNodes(encode(node));
        }
        for (TableInfo table : topology.tables()) {
            var encoded = TableRecord.newBuilder()
                    .setName(table.name())
                    .setCreatedEpoch(table.createdEpoch().value())
                    .setReplicas(table.replicas())
                    .setProtectedSystem(table.protectedSystem());
            encode(table.options()).ifPresent(encoded::setOptions);
            table.learners().forEach((zone, count) -> encoded.addLearners(encodeLearners(zone, count)));
            encoded.setBalanceDue(table.balanceDue());
            topology.partitionsOf(table.name())
                    .forEach(partition -> encoded.addPartitions(encode(partition, positions)));
            record.addTables(encoded);
        }
        if (!topology.moves().equals(Moves.NONE)) {
            record.setMoves(MoveCodec.encode(topology.moves()));
        }
        for (RemovedNode removed : topology.removed()) {
            record.addRemovedNodes(RemovedNodeRecord.newBuilder()
                    .setNode(removed.id().value())
                    .setIncarnation(removed.incarnation())
                    .setRemovedEpoch(removed.removedEpoch().value()));
        }
        return record.build().toByteArray();
    }

    /** @throws IllegalArgumentException if the bytes are not a topology of a known version */
    public static Topology decode(byte[] bytes) {
        TopologyRecord record;
        try {
            record = TopologyRecord.parseFrom(bytes);
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException("not a topology: " + e.getMessage(), e);
        }
        checkVersion("topology", record.getRecordVersion(), VERSION);
        List<NodeInfo> nodes =
                record.getNodesList().stream().map(TopologyCodec::decode).toList();
        var tables = new HashMap<TableInfo, List<PartitionInfo>>();
        for (TableRecord table : record.getTablesList()) {
            var learners = new TreeMap<String, Integer>();
            table.getLearnersList().forEach(some -> learners.put(some.getZone(), some.getCount()));
            var info = new TableInfo(
                    table.getName(),
                    new Epoch(table.getCreatedEpoch()),
                    table.getPartitionsCount(),
                    table.getReplicas(),
                    table.getProtectedSystem(),
                    decode(table.getOptions()),
                    learners,
                    table.getBalanceDue());
            var partitions = new ArrayList<PartitionInfo>(info.partitions());
            for (int number = 0; number < info.partitions(); number++) {
                partitions.add(decode(info.partition(number), table.getPartitions(number), nodes));
            }
            tables.put(info, partitions);
        }
        List<RemovedNode> removed = record.getRemovedNodesList().stream()
                .map(node -> new RemovedNode(
                        new NodeId(node.getNode()), node.getIncarnation(), new Epoch(node.getRemovedEpoch())))
                .toList();
        return new Topology(
                new Epoch(record.getEpoch()),
                record.getClusterId(),
                nodes,
                tables,
                MoveCodec.decode(record.getMoves()),
                removed);
    }

    static void checkVersion(String what, int found, int known) {
        if (found != known) {
            throw new IllegalArgumentException(
                    "a " + what + " of record version " + found + "; this build reads version " + known);
        }
    }

    /** Returns empty if all options have their defaults. */
    static Optional<TableOptionsRecord> encode(TableOptions options) {
        if (options.equals(TableOptions.DEFAULT)) {
            return Optional.empty();
        }
        return Optional.of(TableOptionsRecord.newBuilder()
                .setDefaultTimeToLiveMillis(options.defaultTimeToLiveMillis())
                .setDefaultReadConsistency(ApiEnums.of(
                                ReadConsistency.class,
                                options.defaultConsistency().name())
                        .getNumber())
                .setMaxValueBytes(options.maxValueBytes())
                .build());
    }

    static TableOptions decode(TableOptionsRecord record) {
        return new TableOptions(
                record.getDefaultTimeToLiveMillis(),
                consistency(record.getDefaultReadConsistency()),
                record.getMaxValueBytes());
    }

    /**
     * @param number the number of a constant of {@code aitta.v1.ReadConsistency}, which has the same short names; 0:
     * STRONG
     */
    private static Consistency consistency(int number) {
        var consistency = ReadConsistency.forNumber(number);
        if (consistency == null) {
            throw new IllegalArgumentException("a table with the unknown consistency " + number);
        }
        return number == 0 ? Consistency.STRONG : Consistency.valueOf(ApiEnums.shortName(consistency));
    }

    static ZoneLearnersRecord encodeLearners(String zone, int count) {
        return ZoneLearnersRecord.newBuilder().setZone(zone).setCount(count).build();
    }

    static NodeRecord encode(NodeInfo node) {
        var record = NodeRecord.newBuilder()
                .setId(node.id().value())
                .setIncarnation(node.incarnation())
                .setHost(node.host())
                .setGrpcPort(node.grpcPort())
                .setClusterPort(node.clusterPort())
                .setHttpPort(node.httpPort())
                .setRedisPort(node.redisPort())
                .setZone(node.ownZone())
                .setWeight(node.ownWeight())
                .setRegisteredEpoch(node.registeredEpoch().value());
        if (!node.overrides().equals(NodeOverrides.NONE)) {
            record.setOverrides(encode(node.overrides()));
        }
        return record.build();
    }

    static NodeInfo decode(NodeRecord node) {
        return new NodeInfo(
                new NodeId(node.getId()),
                node.getIncarnation(),
                node.getHost(),
                node.getGrpcPort(),
                node.getClusterPort(),
                node.getHttpPort(),
                node.getRedisPort(),
                node.getZone(),
                node.getWeight(),
                new Epoch(node.getRegisteredEpoch()),
                decode(node.getOverrides()));
    }

    static NodeOverridesRecord encode(NodeOverrides overrides) {
        var record = NodeOverridesRecord.newBuilder()
                .setDraining(overrides.draining())
                .setLost(overrides.lost());
        overrides.weight().ifPresent(record::setWeight);
        overrides.zone().ifPresent(record::setZone);
        overrides.replacedBy().ifPresent(node -> record.setReplacedBy(node.value()));
        return record.build();
    }

    static NodeOverrides decode(NodeOverridesRecord overrides) {
        return new NodeOverrides(
                overrides.hasWeight() ? OptionalInt.of(overrides.getWeight()) : OptionalInt.empty(),
                overrides.hasZone() ? Optional.of(overrides.getZone()) : Optional.empty(),
                overrides.getDraining(),
                overrides.getLost(),
                MoveCodec.nodeOrNone(overrides.getReplacedBy()));
    }

    private static PartitionRecord encode(PartitionInfo partition, Map<NodeId, Integer> positions) {
        var record = PartitionRecord.newBuilder();
        for (ReplicaInfo replica : partition.replicas()) {
            record.addReplicas(
                    2 * positions.get(replica.node()) + (replica.role() == ReplicaInfo.Role.LEARNER ? 1 : 0));
        }
        if (partition.initialVoters().isEmpty()) {
            record.setNoInitialVoters(true);
        } else if (!partition.initialVoters().equals(partition.voters())) {
            partition.initialVoters().forEach(initialVoter -> record.addInitialVoters(positions.get(initialVoter)));
        }
        record.setReplicasWanted(partition.replicasWanted())
                .setRecovering(partition.recovering())
                .setKeepsLearners(partition.keepsLearners());
        partition.primary().ifPresent(primary -> record.setPrimaryTerm(
                        primary.term().value())
                .setPrimary(positions.get(primary.node())));
        if (partition.primary().isEmpty()) {
            record.setKnownTerm(partition.term().value());
        }
        return record.build();
    }

    private static PartitionInfo decode(PartitionId id, PartitionRecord record, List<NodeInfo> nodes) {
        var replicas = new ArrayList<ReplicaInfo>(record.getReplicasCount());
        for (int coded : record.getReplicasList()) {
            NodeId node = at(nodes, coded >>> 1);
            replicas.add((coded & 1) == 1 ? ReplicaInfo.learner(node) : ReplicaInfo.voter(node));
        }
        Optional<Primary> primary = record.getPrimaryTerm() == 0
                ? Optional.empty()
                : Optional.of(new Primary(new Term(record.getPrimaryTerm()), at(nodes, record.getPrimary())));
        return new PartitionInfo(
                id,
                replicas,
                initialVoters(record, replicas, nodes),
                primary,
                new Term(Math.max(record.getPrimaryTerm(), record.getKnownTerm())),
                record.getReplicasWanted(),
                record.getRecovering(),
                record.getKeepsLearners());
    }

    private static List<NodeId> initialVoters(
            PartitionRecord record, List<ReplicaInfo> replicas, List<NodeInfo> nodes) {
        if (record.getNoInitialVoters()) {
            return List.of();
        }
        return record.getInitialVotersCount() > 0
                ? record.getInitialVotersList().stream().map(i -> at(nodes, i)).toList()
                : replicas.stream()
                        .filter(replica -> replica.role() == ReplicaInfo.Role.VOTER)
                        .map(ReplicaInfo::node)
                        .toList();
    }

    private static NodeId at(List<NodeInfo> nodes, int position) {
        if (position < 0 || position >= nodes.size()) {
            throw new IllegalArgumentException("no node at position " + position + " of " + nodes.size());
        }
        return nodes.get(position).id();
    }
}
