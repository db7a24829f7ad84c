package io.aitta.topology.rules;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.Epoch;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Admin commands for single partitions, which name the partition by its table and number. */
class AdminCommandRulesTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeId N3 = new NodeId("n3");
    private static final Set<NodeId> UP = Set.of(N1, N2);
    private static final TableInfo TABLE = new TableInfo("t", new Epoch(1), 2, 2);
    private static final PartitionId PARTITION = TABLE.partition(1);
    private static final Topology TOPOLOGY = new Topology(
            new Epoch(7),
            "c",
            List.of(TopologyStateTest.node("n1", 1), TopologyStateTest.node("n2", 1), TopologyStateTest.node("n3", 1)),
            Map.of(TABLE, List.of(TABLE.newPartition(0, List.of(N1, N3)), TABLE.newPartition(1, List.of(N1, N2)))));

    @Test
    void aCommandForAPartitionResolvesItsPermanentId() {
        assertThat(decide(AdminRequests.preferPrimary("t", 1, N2)))
                .isInstanceOfSatisfying(
                        Decision.Changed.class,
                        changed -> assertThat(
                                        changed.next().partition(PARTITION).map(PartitionInfo::preferredPrimary))
                                .contains(N2));
    }

    @Test
    void anUnknownTablePartitionOrReplicaIsNamed() {
        assertRejected(AdminRequests.preferPrimary("u", 0, N1), ErrorReason.TABLE_NOT_FOUND, "'u'");
        assertRejected(AdminRequests.preferPrimary("t", 2, N1), ErrorReason.PARTITION_NOT_FOUND, "0 to 1, not 2");
        assertRejected(
                AdminRequests.recoverPartition("t", -1, List.of(N1)),
                ErrorReason.PARTITION_NOT_FOUND,
                "no partition 4294967295");
        assertRejected(AdminRequests.preferPrimary("t", 1, N3), ErrorReason.NOT_A_REPLICA, "n3");
        assertRejected(AdminRequests.preferPrimary("t", 0, N3), ErrorReason.NODE_NOT_UP, "n3");
    }

    @Test
    void aCommandForAnotherEpochAndAnEmptyMoveAreRejected() {
        assertRejected(
                AdminRequests.rebalance(Optional.empty(), OptionalLong.of(6)), ErrorReason.STALE_EPOCH, "epoch 7");
        assertRejected(move(Optional.of(N1), Optional.of(N3), OptionalLong.of(-1)), ErrorReason.STALE_EPOCH, "epoch 7");
        assertRejected(
                move(Optional.empty(), Optional.empty(), OptionalLong.empty()),
                ErrorReason.NODE_NOT_FOUND,
                "no node is named");
        assertRejected(
                move(Optional.of(N1), Optional.of(N1), OptionalLong.empty()),
                ErrorReason.ALREADY_A_REPLICA,
                "another target");
    }

    private static Message move(Optional<NodeId> from, Optional<NodeId> to, OptionalLong expected) {
        return AdminRequests.moveReplica("t", 1, from, to, false, expected);
    }

    private static Decision decide(Message command) {
        return TopologyState.decide(TOPOLOGY, TopologyDriver.byAdmin(command, UP));
    }

    private static void assertRejected(Message command, ErrorReason reason, String said) {
        var rejection = ((Decision.Rejected) decide(command)).rejection();
        assertThat(rejection.reason()).isEqualTo(reason);
        assertThat(rejection.message()).contains(said);
    }
}
