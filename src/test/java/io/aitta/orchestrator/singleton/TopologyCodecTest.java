package io.aitta.orchestrator.singleton;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.balancer.Placement;
import io.aitta.orchestrator.topology.Epoch;
import io.aitta.orchestrator.topology.FinishedMove;
import io.aitta.orchestrator.topology.FinishedMove.Outcome;
import io.aitta.orchestrator.topology.Move;
import io.aitta.orchestrator.topology.Moves;
import io.aitta.orchestrator.topology.NodeInfo;
import io.aitta.orchestrator.topology.NodeOverrides;
import io.aitta.orchestrator.topology.PartitionInfo;
import io.aitta.orchestrator.topology.Primary;
import io.aitta.orchestrator.topology.RemovedNode;
import io.aitta.orchestrator.topology.ReplicaInfo;
import io.aitta.orchestrator.topology.ReplicaInfo.Role;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.TableOptions;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.rules.TopologyState;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;

class TopologyCodecTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final TableInfo TABLE = new TableInfo("t", new Epoch(5), 2, 2, false);

    @Test
    void aTopologyHasTheseBytes() {
        Topology topology = topology();
        assertThat(HexFormat.of().formatHex(TopologyCodec.encode(topology)))
                .isEqualTo(
                        "080110091a026331221d0a026e311204692d6e311a016820e83928e93930ea393a017a40014803221d0a026e32120469"
                                + "2d6e321a016820e83928e93930ea393a017a400748032a100a055f6d657461180120012a030a01002a1a0a0174100518"
                                + "022a040a0202002a0b0a0200031202000118ac02");
        assertThat(TopologyCodec.decode(TopologyCodec.encode(topology))).isEqualTo(topology);
    }

    @Test
    void aTopologyInWhichThingsWereMovedHasTheseBytes() {
        Topology topology = movedTopology();
        assertThat(HexFormat.of().formatHex(TopologyCodec.encode(topology)))
                .isEqualTo(
                        "080110091a02633122240a026e311204692d6e311a016820e83928e93930ea393a017a40014803520508001201792227"
                                + "0a026e321204692d6e321a016820e83928e93930ea393a017a400748035208180120012a026e312a2f0a017410051802"
                                + "2a070a0100280138012a0d0a0200031202000118ac0230043a050a017810013a050a01791002400132490804121e0804"
                                + "12070a0174100518011a026e3222026e31300238014080d095ffbc311a230a180803120a0a04676f6e65100218012202"
                                + "6e3028013005402810031a03776879203220013a0c0a026e301204692d6e301808");
        assertThat(TopologyCodec.decode(TopologyCodec.encode(topology))).isEqualTo(topology);
    }

    @Test
    void aPartitionThatMustNotBeBootstrappedAgainStaysOne() {
        var lost = PartitionInfo.bootstrapped(PartitionId.META, List.of(N1, N2)).without(N2);
        assertThat(lost.initialVoters()).isEmpty();
        var meta = new TableInfo("_meta", Epoch.ZERO, 1, 3, true);
        var topology = new Topology(new Epoch(1), "c", List.of(node("n1", 1)), Map.of(meta, List.of(lost)));
        assertThat(TopologyCodec.decode(TopologyCodec.encode(topology))
                        .partition(PartitionId.META)
                        .orElseThrow()
                        .initialVoters())
                .isEmpty();
    }

    @Test
    void everyCauseAndOutcomeOfAMoveSurvives() {
        for (Move.Cause cause : Move.Cause.values()) {
            for (Outcome outcome : Outcome.values()) {
                var move = new Move(1, PartitionId.META, Optional.empty(), Optional.of(N1), Role.VOTER, cause, true, 5);
                var moves = new Moves(1, List.of(), List.of(new FinishedMove(move, outcome, "why", 6)), true);
                assertThat(MoveCodec.decode(MoveCodec.encode(moves))).isEqualTo(moves);
            }
        }
    }

    @Test
    void whatAnAdministratorHasChosenForAPartitionSurvives() {
        Topology plain = topology();
        var table = plain.table("t").orElseThrow();
        var partitions = List.of(
                plain.partitionsOf("t").get(0), plain.partitionsOf("t").get(1).withKeepsLearners(true));
        var move = moveToN2().withReplicasBefore(OptionalInt.of(0));
        var moves = new Moves(4, List.of(move), List.of(), false);
        var topology = new Topology(new Epoch(9), "c1", plain.nodes(), Map.of(table, partitions), moves, List.of());
        byte[] bytes = TopologyCodec.encode(topology);
        assertThat(HexFormat.of().formatHex(bytes)).contains("2a0d0a0200031202000118ac024801");
        assertThat(HexFormat.of().formatHex(MoveCodec.encode(move).toByteArray()))
                .endsWith("3801" + "4080d095ffbc31" + "4800");
        assertThat(TopologyCodec.decode(bytes)).isEqualTo(topology);
    }

    @Test
    void aLargeTopologyIsSmall() {
        Topology topology = largeTopology();
        byte[] whole = TopologyCodec.encode(topology);
        System.out.println("10,000 partitions of 3 replicas on 50 nodes, 10 moves in progress and 100 remembered: "
                + whole.length + " bytes");
        assertThat(whole).hasSizeLessThan(200_000);
        assertThat(TopologyCodec.decode(whole)).isEqualTo(topology);
    }

    private static Topology largeTopology() {
        var nodes = new ArrayList<NodeInfo>();
        for (int number = 0; number < 50; number++) {
            nodes.add(NodeInfo.unregistered(
                    new NodeId("node-" + number),
                    "6fd52a45-3f8c-4a30-9d31-0c8c2b1d7c" + (10 + number),
                    "node-" + number + ".example.org",
                    7400,
                    7401,
                    7402,
                    "zone-" + number % 3,
                    100));
        }
        // The last node has just joined, and the first moves to it begin.
        var candidates = nodes.subList(0, 49).stream()
                .map(node -> new Placement.Candidate(node.id(), node.zone(), node.weight(), 0, 0))
                .toList();
        var tables = new HashMap<TableInfo, List<PartitionInfo>>();
        for (int number = 0; number < 5; number++) {
            var table = new TableInfo("table-" + number, new Epoch(2 + number), 2_000, 3, false).withBalanceDue(true);
            var partitions = new ArrayList<PartitionInfo>();
            for (List<NodeId> place : Placement.place(candidates, 3, 2_000).orElseThrow()) {
                partitions.add(PartitionInfo.bootstrapped(table.partition(partitions.size()), place)
                        .withPrimary(new Primary(new Term(200), place.get(0))));
            }
            tables.put(table, partitions);
        }
        var to = new NodeId("node-49");
        var inProgress = new ArrayList<Move>();
        var ended = new ArrayList<FinishedMove>();
        for (List<PartitionInfo> partitions : tables.values()) {
            for (int i = 10; i < 32; i++) {
                PartitionInfo partition = partitions.get(i);
                var move = new Move(
                        inProgress.size() + ended.size() + 1,
                        partition.id(),
                        Optional.of(to),
                        Optional.of(partition.preferredPrimary()),
                        Role.VOTER,
                        Move.Cause.BALANCE,
                        false,
                        1_700_000_000_000L);
                if (i < 12) {
                    inProgress.add(move);
                    partitions.set(i, partition.with(ReplicaInfo.learner(to)));
                } else {
                    ended.add(new FinishedMove(move, Outcome.DONE, "", 1_700_000_030_000L));
                }
            }
        }
        return new Topology(
                new Epoch(5_000),
                "6fd52a45-3f8c-4a30-9d31-0c8c2b1d7c11",
                nodes,
                tables,
                new Moves(2_000, inProgress, ended, false),
                List.of());
    }

    @Test
    void theOptionsOfATableSurvive() {
        for (var consistency : TableOptions.Consistency.values()) {
            var options = new TableOptions(5, consistency, 6);
            var topology =
                    topology().toBuilder().put(TABLE.withOptions(options)).build();
            assertThat(TopologyCodec.decode(TopologyCodec.encode(topology))).isEqualTo(topology);
        }
    }

    @Test
    void theLargestTopologyFitsIntoOneRecord() {
        List<NodeInfo> nodes = new ArrayList<>();
        for (int node = 0; node < 300; node++) {
            nodes.add(node("node-" + node, 1));
        }
        var tables = new HashMap<TableInfo, List<PartitionInfo>>();
        for (int number = 0; number < TopologyState.MAX_PARTITIONS_OF_CLUSTER / 4096; number++) {
            var table = new TableInfo("table-" + number, new Epoch(9), 4096, 4, false);
            var partitions = new ArrayList<PartitionInfo>();
            for (int partition = 0; partition < 4096; partition++) {
                int at = 100 + partition % 190;
                List<NodeId> ids = List.of(
                        nodes.get(at).id(),
                        nodes.get(at + 1).id(),
                        nodes.get(at + 2).id(),
                        nodes.get(at + 3).id());
                partitions.add(PartitionInfo.bootstrapped(table.partition(partition), ids)
                        .withPrimary(new Primary(new Term(2_000_000), ids.get(1))));
            }
            tables.put(table, partitions);
        }
        assertThat(TopologyCodec.encode(new Topology(new Epoch(9), "c", nodes, tables)))
                .hasSizeLessThan(700_000);
    }

    @Test
    void theTermOfAPrimaryThatIsNoneAnyMoreIsKept() {
        Topology plain = topology();
        var left = plain.partitionsOf("t")
                .get(1)
                .withPrimary(new Primary(new Term(301), N2))
                .without(N2);
        assertThat(left.primary()).isEmpty();
        var tables = Map.of(TABLE, List.of(plain.partitionsOf("t").get(0), left));
        var topology = new Topology(plain.epoch(), plain.clusterId(), plain.nodes(), tables);
        assertThat(TopologyCodec.decode(TopologyCodec.encode(topology))).isEqualTo(topology);
    }

    @Test
    void whatIsNoTopologyOrOfAnotherVersionIsRejected() {
        assertThatThrownBy(() -> TopologyCodec.decode(new byte[] {1, 2, 3}))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("not a topology");
        assertThatThrownBy(() -> TopologyCodec.decode(new byte[] {8, 2}))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("record version 2");
    }

    private static Topology topology() {
        var bootstrapped = PartitionInfo.bootstrapped(TABLE.partition(0), List.of(N2, N1));
        var moved = new PartitionInfo(
                TABLE.partition(1),
                List.of(ReplicaInfo.voter(N1), ReplicaInfo.learner(N2)),
                List.of(N1, N2),
                Optional.of(new Primary(new Term(300), N1)),
                0);
        var meta = new TableInfo("_meta", Epoch.ZERO, 1, 1, true);
        return new Topology(
                new Epoch(9),
                "c1",
                List.of(node("n1", 1), node("n2", 7)),
                Map.of(
                        TABLE,
                        List.of(bootstrapped, moved),
                        meta,
                        List.of(PartitionInfo.bootstrapped(PartitionId.META, List.of(N1)))));
    }

    /** Returns a topology with everything that older topologies do not have. */
    private static Topology movedTopology() {
        Topology plain = topology();
        var table = plain.table("t").orElseThrow();
        var done = new Move(
                3,
                new PartitionId("gone", 2, 1),
                Optional.empty(),
                Optional.of(new NodeId("n0")),
                Role.LEARNER,
                Move.Cause.EXCESS,
                false,
                40);
        var partitions = List.of(
                new PartitionInfo(TABLE.partition(0), List.of(ReplicaInfo.voter(N1)), List.of(), Optional.empty(), 0)
                        .withRecovering(true),
                plain.partitionsOf("t").get(1).withReplicasWanted(4));
        return new Topology(
                new Epoch(9),
                "c1",
                List.of(
                        node("n1", 1)
                                .withOverrides(NodeOverrides.NONE.withWeight(0).withZone("y")),
                        node("n2", 7)
                                .withOverrides(NodeOverrides.NONE.declaredLost().drained(Optional.of(N1)))),
                Map.of(table.withLearners("y", 2).withLearners("x", 1).withBalanceDue(true), partitions),
                new Moves(4, List.of(moveToN2()), List.of(new FinishedMove(done, Outcome.FAILED, "why", 50)), true),
                List.of(new RemovedNode(new NodeId("n0"), "i-n0", new Epoch(8))));
    }

    private static Move moveToN2() {
        return new Move(
                4,
                TABLE.partition(1),
                Optional.of(N2),
                Optional.of(N1),
                Role.VOTER,
                Move.Cause.MANUAL,
                true,
                1_700_000_000_000L);
    }

    private static NodeInfo node(String id, int weight) {
        return NodeInfo.unregistered(new NodeId(id), "i-" + id, "h", 7400, 7401, 7402, "z", weight)
                .withRegisteredEpoch(new Epoch(3));
    }
}
