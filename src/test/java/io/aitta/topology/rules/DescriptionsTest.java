package io.aitta.topology.rules;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_DRAIN;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.Term;
import io.aitta.topology.Move;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.Primary;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.MoveEnd;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The sentences that users read in the history. */
class DescriptionsTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private final TopologyDriver cluster = new TopologyDriver("n1");
    private final PartitionId partition = cluster.id("default", 3);

    @BeforeEach
    void addANode() {
        says(
                new TopologyCommand.RegisterNode(TopologyStateTest.node("n2", 1)),
                "node n2 (n2:7400, zone 'z', weight 1) joined",
                "table 'default' is due for balancing");
    }

    @Test
    void nodeChangesAreDescribed() {
        says(
                new TopologyCommand.RegisterNode(TopologyStateTest.node("n2", 2)),
                "node n2 (n2:7400, zone 'z', weight 2) changed its address, zone or weight");
        says(AdminRequests.drainNode(N2, Optional.of(N1)), "node n2: drained to node n1");
        says(AdminRequests.undrainNode(N2), "node n2: all overrides removed");
        says(AdminRequests.setNodeWeight(N2, 9), "node n2: weight 9");
        says(AdminRequests.setNodeZone(N2, "east"), "node n2: weight 9, zone 'east'");
        says(AdminRequests.removeNode(N2, false), "node n2 was removed");
    }

    @Test
    void tableChangesAreDescribed() {
        says(
                AdminRequests.alterTable(
                        "default",
                        TableOptions.newBuilder().setDefaultTimeToLiveMillis(5).build()),
                "table 'default' has new options");
        says(AdminRequests.setReplicas("default", 2), "table 'default' wants 2 replicas of each partition");
        says(
                AdminRequests.setLearners("default", "z", 1),
                "table 'default' wants 1 learner of each partition in zone 'z'");
        says(
                new TopologyCommand.ReportBalanced(cluster.topology().epoch(), List.of("default")),
                "table 'default' is balanced");
        says(AdminRequests.pauseBalancing(true), "balancing was paused");
        says(AdminRequests.dropTable("default"), "table 'default' was dropped");
    }

    @Test
    void aFailedMoveIsDescribed() {
        cluster.accept(AdminRequests.setReplicas("default", 1));
        says(
                AdminRequests.moveReplica("default", 3, Optional.empty(), Optional.of(N2), false, OptionalLong.empty()),
                "migration 1 begins: a replica of default/3 comes to node n2 (manual)",
                "default/3 wants 2 replicas");
        says(
                AdminRequests.cancelMove(1),
                "migration 1 is being cancelled",
                "default/3 wants as many replicas as its table");
        says(
                new TopologyCommand.EndMoves(List.of(new MoveEnd(1, Move.Outcome.FAILED, "n2 is 100% full")), 1),
                "migration 1 failed: n2 is 100% full");
    }

    @Test
    void primaryChangesAndRecoveriesAreDescribed() {
        says(
                new TopologyCommand.BeginMoves(
                        cluster.topology(), List.of(PlannedMove.replace(partition, N1, N2, MOVE_CAUSE_DRAIN)), 1),
                "migration 1 begins: a replica of default/3 moves from node n1 to node n2 (its node is drained)");
        says(
                new TopologyCommand.ReportPromoted(List.of(new Preference(partition, N2))),
                "the replica of default/3 on node n2 became a voter");
        says(AdminRequests.preferPrimary("default", 3, N2), "default/3 prefers node n2 as its primary");
        says(
                new TopologyCommand.ReportPrimaries(
                        List.of(new PrimaryReport(partition, new Primary(new Term(4), N2)))),
                "node n2 is primary of default/3 in term 4");
        says(
                TopologyDriver.byAdmin(AdminRequests.recoverPartition("default", 3, List.of(N1)), Set.of(N1)),
                "default/3 continues with node n1 alone: data that only its other replicas had is lost");
        says(new TopologyCommand.ReportRecovered(List.of(partition)), "default/3 has recovered");
    }

    private void says(Message command, String... sentences) {
        says(TopologyDriver.byAdmin(command, cluster.up()), sentences);
    }

    private void says(TopologyCommand command, String... sentences) {
        assertThat(cluster.changes(command)).containsExactly(sentences);
        cluster.accept(command);
    }
}
