package io.aitta.api.admin;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Role;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.MoveEnd;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.rules.Topologies;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class PublicTopologyTest {
    private static final PartitionId MOVED = new PartitionId("users", 1, 7);

    @Test
    void aMoveChangesOnlyItsPartition() {
        Topology before = cluster(4, Map.of("orders", 8, "users", 16));
        var first = encode(before);
        Topology after = before.toBuilder().begin(move(before)).build();
        var second = encode(after);
        int same = 0;
        for (int i = 0; i < first.getPartitionsCount(); i++) {
            same += first.getPartitions(i).equals(second.getPartitions(i)) ? 1 : 0;
        }
        assertThat(same).isEqualTo(23);
        var moved = second.getPartitionsList().stream()
                .filter(partition -> partition.getMigration() != 0)
                .toList();
        assertThat(moved).singleElement().satisfies(partition -> {
            assertThat(partition.getTable()).isEqualTo("users");
            assertThat(partition.getPartition()).isEqualTo(7);
            assertThat(partition.getMigration()).isEqualTo(1);
            assertThat(partition.getReplicasWanted()).isEqualTo(3);
            assertThat(partition.getReplicas(3).getRole()).isEqualTo(Role.ROLE_LEARNER);
        });
        assertThat(second.getNodesList().stream().mapToInt(Node::getLearners).sum())
                .isEqualTo(1);
    }

    @Test
    void nodeOverridesAndUnderReplicatedPartitionsAreReported() {
        Topology before = cluster(4, Map.of("users", 16));
        Topology after = before.toBuilder()
                .put(before.node(new NodeId("n002")).orElseThrow().drained(Optional.of(new NodeId("n003"))))
                .put(before.table("users").orElseThrow().withReplicas(4))
                .build();
        var message = encode(after);
        var drained = message.getNodes(1);
        assertThat(drained.getDraining()).isTrue();
        assertThat(drained.getLost()).isFalse();
        assertThat(drained.getReplacedBy()).isEqualTo("n003");
        assertThat(message.getTables(0).getReplicas()).isEqualTo(4);
        assertThat(message.getTables(0).getUnderReplicated()).isEqualTo(16);
        assertThat(message.getPartitions(0).getReplicasWanted()).isEqualTo(4);
    }

    /** 10,000 partitions over 50 nodes: each step of a move is below 1 KiB. */
    @Test
    void aStepOfOnePartitionAmongThousandsIsASmallMessage() {
        var tables = new TreeMap<>(Map.of("users", 250));
        while (tables.size() < 40) {
            tables.put("t" + tables.size(), 250);
        }
        Topology topology = cluster(50, tables);
        var told = encode(topology);
        int whole = told.getSerializedSize();
        System.out.printf("10,000 partitions over 50 nodes: the whole topology is %,d bytes%n", whole);
        assertThat(whole).isBetween(200_000, 1_500_000);
        Move move = move(topology);
        NodeId to = move.to().orElseThrow();
        var steps = List.<TopologyCommand>of(
                new TopologyCommand.BeginMoves(
                        topology, List.of(PlannedMove.replace(MOVED, move.from().orElseThrow(), to, move.cause())), 1),
                new TopologyCommand.ReportPromoted(List.of(new Preference(MOVED, to))),
                new TopologyCommand.ReportPrimaries(List.of(new PrimaryReport(MOVED, new Primary(new Term(9), to)))),
                new TopologyCommand.EndMoves(List.of(new MoveEnd(1, Move.Outcome.DONE, "")), 5));
        for (var step : steps) {
            topology = Topologies.after(topology, step);
            long begun = System.nanoTime();
            var next = encode(topology);
            long encoded = System.nanoTime();
            var changes = TopologyDiff.between(told, next);
            long compared = System.nanoTime();
            System.out.printf(
                    "  %s: %d bytes; encoded in %,d us, compared in %,d us%n",
                    step.getClass().getSimpleName(),
                    changes.getSerializedSize(),
                    (encoded - begun) / 1_000,
                    (compared - encoded) / 1_000);
            assertThat(changes.getSerializedSize()).isLessThan(1_024);
            assertThat(changes.getPartitionsList()).hasSize(1);
            told = next;
        }
    }

    private io.aitta.proto.v1.Topology encode(Topology topology) {
        return PublicTopology.of(topology).build();
    }

    private static Move move(Topology topology) {
        PartitionInfo partition = topology.partition(MOVED).orElseThrow();
        NodeId to = topology.nodes().stream()
                .map(NodeInfo::id)
                .filter(node -> !partition.isHeldBy(node))
                .findFirst()
                .orElseThrow();
        return Move.begun(
                1,
                new PlannedMove(
                        MOVED,
                        Optional.of(to),
                        Optional.of(partition.preferredPrimary()),
                        ReplicaInfo.Role.VOTER,
                        MOVE_CAUSE_BALANCE),
                1);
    }

    /** Each node in a zone of its own; three replicas of each partition, the first of them primary. */
    static Topology cluster(int nodes, Map<String, Integer> tables) {
        var infos = new ArrayList<NodeInfo>();
        for (int i = 1; i <= nodes; i++) {
            var id = new NodeId(String.format("n%03d", i));
            infos.add(NodeInfo.unregistered(id, "incarnation-" + i, "10.0.0." + i, 7400, 7401, 7402, "z" + i, 1));
        }
        var placed = new HashMap<TableInfo, List<PartitionInfo>>();
        tables.forEach((name, partitions) -> {
            var table = new TableInfo(name, new Epoch(1), partitions, 3);
            var held = new ArrayList<PartitionInfo>();
            for (int i = 0; i < partitions; i++) {
                var voters = List.of(
                        infos.get(i % nodes).id(),
                        infos.get((i + 1) % nodes).id(),
                        infos.get((i + 2) % nodes).id());
                held.add(table.newPartition(i, voters).withPrimary(new Primary(new Term(3), voters.get(0))));
            }
            placed.put(table, held);
        });
        return new Topology(new Epoch(12), "a-cluster", infos, placed);
    }
}
