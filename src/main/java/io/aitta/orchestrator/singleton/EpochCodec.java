package io.aitta.orchestrator.singleton;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.topology.Epoch;
import io.aitta.orchestrator.topology.EpochChange;
import io.aitta.orchestrator.topology.Preference;
import io.aitta.orchestrator.topology.Primary;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.TopologyCommand.PrimaryReport;
import io.aitta.orchestrator.topology.TopologyEvent;
import io.aitta.proto.record.v1.EpochRecord;
import io.aitta.proto.record.v1.PlacedRecord;
import io.aitta.proto.record.v1.PrimariesReportedRecord;
import io.aitta.proto.record.v1.ReplicasNamedRecord;
import io.aitta.proto.record.v1.TableCreatedRecord;
import io.aitta.proto.record.v1.TablePrimariesRecord;
import io.aitta.proto.record.v1.TableReplicasRecord;
import io.aitta.proto.record.v1.TopologyEventRecord;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** Converts one change of the topology to bytes and back, as the record {@code EpochRecord}. */
final class EpochCodec {
    private static final int VERSION = 1;

    private EpochCodec() {}

    static byte[] encode(EpochChange change) {
        var record = EpochRecord.newBuilder()
                .setRecordVersion(VERSION)
                .setEpoch(change.epoch().value())
                .setWallTimeMillis(change.wallTimeMillis())
                .setChangeId(change.changeId());
        change.events().forEach(event -> record.addEvents(encode(event)));
        return record.build().toByteArray();
    }

    /** @throws IllegalArgumentException if the bytes are not an epoch record of a known version */
    static EpochChange decode(byte[] bytes) {
        EpochRecord record;
        try {
            record = EpochRecord.parseFrom(bytes);
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException("not an epoch record: " + e.getMessage(), e);
        }
        TopologyCodec.checkVersion("epoch record", record.getRecordVersion(), VERSION);
        return new EpochChange(
                new Epoch(record.getEpoch()),
                record.getWallTimeMillis(),
                record.getChangeId(),
                record.getEventsList().stream().map(EpochCodec::decode).toList());
    }

    private static TopologyEventRecord encode(TopologyEvent event) {
        var record = TopologyEventRecord.newBuilder();
        if (event instanceof TopologyEvent.ClusterBootstrapped bootstrapped) {
            record.getClusterBootstrappedBuilder().setClusterId(bootstrapped.clusterId());
        } else if (event instanceof TopologyEvent.NodeRegistered registered) {
            record.setNodeRegistered(TopologyCodec.encode(registered.node()));
        } else if (event instanceof TopologyEvent.NodeChanged changed) {
            record.setNodeChanged(TopologyCodec.encode(changed.node()));
        } else if (event instanceof TopologyEvent.NodeOverridden overridden) {
            var overrides = TopologyCodec.encode(overridden.overrides());
            record.getNodeOverriddenBuilder().setNode(overridden.node().value()).setOverrides(overrides);
        } else if (event instanceof TopologyEvent.NodeRemoved removed) {
            record.getNodeRemovedBuilder().setNode(removed.node().value());
        } else if (event instanceof TopologyEvent.TableCreated created) {
            record.setTableCreated(encode(created));
        } else if (event instanceof TopologyEvent.TableAltered altered) {
            var to = record.getTableAlteredBuilder().setName(altered.name());
            TopologyCodec.encode(altered.options()).ifPresent(to::setOptions);
        } else if (event instanceof TopologyEvent.TableDropped dropped) {
            record.getTableDroppedBuilder().setName(dropped.name());
        } else if (event instanceof TopologyEvent.ReplicasSet set) {
            record.getReplicasSetBuilder().setTable(set.table()).setReplicas(set.replicas());
        } else if (event instanceof TopologyEvent.LearnersSet set) {
            var learners = TopologyCodec.encodeLearners(set.zone(), set.count());
            record.getLearnersSetBuilder().setTable(set.table()).setLearners(learners);
        } else if (event instanceof TopologyEvent.BalanceDue balance) {
            record.getBalanceDueBuilder().addAllTables(balance.tables()).setDue(balance.due());
        } else if (event instanceof TopologyEvent.BalancingPaused balancing) {
            record.getBalancingPausedBuilder().setPaused(balancing.paused());
        } else if (event instanceof TopologyEvent.MovesBegun begun) {
            record.getMovesBegunBuilder().addAllMoves(all(begun.moves(), MoveCodec::encode));
        } else if (event instanceof TopologyEvent.MoveCancelled cancelled) {
            record.getMoveCancelledBuilder().setId(cancelled.id());
        } else if (event instanceof TopologyEvent.Promoted promoted) {
            record.setPromoted(encode(promoted.promoted()));
        } else if (event instanceof TopologyEvent.MovesEnded ended) {
            var ends = all(ended.ends(), MoveCodec::encode);
            record.getMovesEndedBuilder().addAllEnds(ends).setEndedMillis(ended.endedMillis());
        } else if (event instanceof TopologyEvent.PrimariesReported reported) {
            record.setPrimariesReported(encode(reported));
        } else if (event instanceof TopologyEvent.PrimariesPreferred preferred) {
            record.setPrimariesPreferred(encode(preferred.preferences()));
        } else if (event instanceof TopologyEvent.ReplicasWanted wanted) {
            var partition = MoveCodec.encode(wanted.partition());
            record.getReplicasWantedBuilder().setPartition(partition).setReplicas(wanted.replicas());
        } else if (event instanceof TopologyEvent.PartitionRecovered recovered) {
            record.getPartitionRecoveredBuilder()
                    .setPartition(MoveCodec.encode(recovered.partition()))
                    .addAllSurvivors(all(recovered.survivors(), NodeId::value))
                    .setAtMillis(recovered.atMillis());
        } else if (event instanceof TopologyEvent.RecoveriesDone done) {
            record.getRecoveriesDoneBuilder().addAllPartitions(all(done.partitions(), MoveCodec::encode));
        } else {
            throw new IllegalArgumentException("unknown event " + event);
        }
        return record.build();
    }

    private static TopologyEvent decode(TopologyEventRecord record) {
        return switch (record.getKindCase()) {
            case CLUSTER_BOOTSTRAPPED ->
                new TopologyEvent.ClusterBootstrapped(
                        record.getClusterBootstrapped().getClusterId());
            case NODE_REGISTERED -> new TopologyEvent.NodeRegistered(TopologyCodec.decode(record.getNodeRegistered()));
            case NODE_CHANGED -> new TopologyEvent.NodeChanged(TopologyCodec.decode(record.getNodeChanged()));
            case NODE_OVERRIDDEN -> {
                var overridden = record.getNodeOverridden();
                yield new TopologyEvent.NodeOverridden(
                        new NodeId(overridden.getNode()), TopologyCodec.decode(overridden.getOverrides()));
            }
            case NODE_REMOVED ->
                new TopologyEvent.NodeRemoved(new NodeId(record.getNodeRemoved().getNode()));
            case TABLE_CREATED -> decode(record.getTableCreated());
            case TABLE_ALTERED -> {
                var altered = record.getTableAltered();
                yield new TopologyEvent.TableAltered(altered.getName(), TopologyCodec.decode(altered.getOptions()));
            }
            case TABLE_DROPPED ->
                new TopologyEvent.TableDropped(record.getTableDropped().getName());
            case REPLICAS_SET -> {
                var set = record.getReplicasSet();
                yield new TopologyEvent.ReplicasSet(set.getTable(), set.getReplicas());
            }
            case LEARNERS_SET -> {
                var learners = record.getLearnersSet().getLearners();
                yield new TopologyEvent.LearnersSet(
                        record.getLearnersSet().getTable(), learners.getZone(), learners.getCount());
            }
            case BALANCE_DUE -> {
                var balance = record.getBalanceDue();
                yield new TopologyEvent.BalanceDue(List.copyOf(balance.getTablesList()), balance.getDue());
            }
            case BALANCING_PAUSED ->
                new TopologyEvent.BalancingPaused(record.getBalancingPaused().getPaused());
            case MOVES_BEGUN ->
                new TopologyEvent.MovesBegun(all(record.getMovesBegun().getMovesList(), MoveCodec::decode));
            case MOVE_CANCELLED ->
                new TopologyEvent.MoveCancelled(record.getMoveCancelled().getId());
            case PROMOTED -> new TopologyEvent.Promoted(decode(record.getPromoted()));
            case MOVES_ENDED -> {
                var ended = record.getMovesEnded();
                yield new TopologyEvent.MovesEnded(all(ended.getEndsList(), MoveCodec::decode), ended.getEndedMillis());
            }
            case PRIMARIES_REPORTED -> decode(record.getPrimariesReported());
            case PRIMARIES_PREFERRED -> new TopologyEvent.PrimariesPreferred(decode(record.getPrimariesPreferred()));
            case REPLICAS_WANTED -> {
                var wanted = record.getReplicasWanted();
                yield new TopologyEvent.ReplicasWanted(MoveCodec.decode(wanted.getPartition()), wanted.getReplicas());
            }
            case PARTITION_RECOVERED -> {
                var recovered = record.getPartitionRecovered();
                yield new TopologyEvent.PartitionRecovered(
                        MoveCodec.decode(recovered.getPartition()),
                        all(recovered.getSurvivorsList(), NodeId::new),
                        recovered.getAtMillis());
            }
            case RECOVERIES_DONE ->
                new TopologyEvent.RecoveriesDone(
                        all(record.getRecoveriesDone().getPartitionsList(), MoveCodec::decode));
            case KIND_NOT_SET ->
                throw new IllegalArgumentException(
                        "an event that this build does not know; it was written by a newer one");
        };
    }

    private static <A, B> List<B> all(List<A> from, Function<A, B> convert) {
        return from.stream().map(convert).toList();
    }

    private static TableCreatedRecord encode(TopologyEvent.TableCreated created) {
        TableInfo table = created.table();
        var nodes = new Names();
        var record = TableCreatedRecord.newBuilder()
                .setName(table.name())
                .setCreatedEpoch(table.createdEpoch().value())
                .setReplicas(table.replicas())
                .setProtectedSystem(table.protectedSystem());
        TopologyCodec.encode(table.options()).ifPresent(record::setOptions);
        for (List<NodeId> place : created.placement()) {
            var placed = PlacedRecord.newBuilder();
            place.forEach(node -> placed.addNodes(nodes.positionOf(node)));
            record.addPlaced(placed);
        }
        return record.addAllNodes(nodes.all()).build();
    }

    private static TopologyEvent decode(TableCreatedRecord record) {
        var placement = new ArrayList<List<NodeId>>(record.getPlacedCount());
        for (PlacedRecord placed : record.getPlacedList()) {
            placement.add(placed.getNodesList().stream()
                    .map(position -> new NodeId(record.getNodes(position)))
                    .toList());
        }
        var table = new TableInfo(
                record.getName(),
                new Epoch(record.getCreatedEpoch()),
                record.getPlacedCount(),
                record.getReplicas(),
                record.getProtectedSystem(),
                TopologyCodec.decode(record.getOptions()));
        return new TopologyEvent.TableCreated(table, List.copyOf(placement));
    }

    private static PrimariesReportedRecord encode(TopologyEvent.PrimariesReported reported) {
        var nodes = new Names();
        var tables = new LinkedHashMap<String, TablePrimariesRecord.Builder>();
        for (PrimaryReport report : reported.reports()) {
            PartitionId partition = report.partition();
            tables.computeIfAbsent(partition.table(), name -> TablePrimariesRecord.newBuilder()
                            .setTable(name)
                            .setTableEpoch(partition.tableEpoch()))
                    .addPartitions(partition.partition())
                    .addTerms(report.primary().term().value())
                    .addPrimaries(nodes.positionOf(report.primary().node()));
        }
        var record = PrimariesReportedRecord.newBuilder();
        tables.values().forEach(record::addTables);
        return record.addAllNodes(nodes.all()).build();
    }

    private static TopologyEvent decode(PrimariesReportedRecord record) {
        var reports = new ArrayList<PrimaryReport>();
        for (TablePrimariesRecord table : record.getTablesList()) {
            for (int i = 0; i < table.getPartitionsCount(); i++) {
                reports.add(new PrimaryReport(
                        new PartitionId(table.getTable(), table.getTableEpoch(), table.getPartitions(i)),
                        new Primary(new Term(table.getTerms(i)), new NodeId(record.getNodes(table.getPrimaries(i))))));
            }
        }
        return new TopologyEvent.PrimariesReported(List.copyOf(reports));
    }

    private static ReplicasNamedRecord encode(List<Preference> named) {
        var nodes = new Names();
        var tables = new LinkedHashMap<PartitionId, TableReplicasRecord.Builder>();
        for (Preference preference : named) {
            PartitionId partition = preference.partition();
            var table = new PartitionId(partition.table(), partition.tableEpoch(), 0);
            tables.computeIfAbsent(table, first -> TableReplicasRecord.newBuilder()
                            .setTable(first.table())
                            .setTableEpoch(first.tableEpoch()))
                    .addPartitions(partition.partition())
                    .addReplicas(nodes.positionOf(preference.primary()));
        }
        var record = ReplicasNamedRecord.newBuilder();
        tables.values().forEach(record::addTables);
        return record.addAllNodes(nodes.all()).build();
    }

    private static List<Preference> decode(ReplicasNamedRecord record) {
        var named = new ArrayList<Preference>();
        for (TableReplicasRecord table : record.getTablesList()) {
            for (int i = 0; i < table.getPartitionsCount(); i++) {
                named.add(new Preference(
                        new PartitionId(table.getTable(), table.getTableEpoch(), table.getPartitions(i)),
                        new NodeId(record.getNodes(table.getReplicas(i)))));
            }
        }
        return List.copyOf(named);
    }

    /** Node ids in the order of their first use. */
    private static final class Names {
        private final Map<NodeId, Integer> positions = new LinkedHashMap<>();

        int positionOf(NodeId node) {
            Integer known = positions.putIfAbsent(node, positions.size());
            return known != null ? known : positions.size() - 1;
        }

        List<String> all() {
            return positions.keySet().stream().map(NodeId::value).toList();
        }
    }
}
