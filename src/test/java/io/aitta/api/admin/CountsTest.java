package io.aitta.api.admin;

import static io.aitta.proto.v1.NodeState.NODE_STATE_DOWN;
import static io.aitta.proto.v1.NodeState.NODE_STATE_DRAINING;
import static io.aitta.proto.v1.NodeState.NODE_STATE_JOINING;
import static io.aitta.proto.v1.NodeState.NODE_STATE_UNREACHABLE;
import static io.aitta.proto.v1.NodeState.NODE_STATE_UP;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.common.counts.Counts;
import io.aitta.proto.v1.ClusterCounts;
import io.aitta.proto.v1.Maintenance;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionCount;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.Role;
import java.util.List;
import org.junit.jupiter.api.Test;

class CountsTest {
    private static final PartitionCount NONE = count(0, 0);
    private static final PartitionCount ALL = count(2, 2);
    private static final Node N1 = node("n1", NODE_STATE_UP);
    private static final Node N2 = node("n2", NODE_STATE_DRAINING);

    private static PartitionCount count(int data, int internal) {
        return PartitionCount.newBuilder().setData(data).setInternal(internal).build();
    }

    private static Node node(String id, NodeState state) {
        return Node.newBuilder().setId(id).setState(state).build();
    }

    private static Node away(String id) {
        return node(id, NODE_STATE_DOWN).toBuilder()
                .setMaintenance(Maintenance.getDefaultInstance())
                .build();
    }

    private static Partition.Builder partition(String table, int number, String... voters) {
        var partition =
                Partition.newBuilder().setTable(table).setPartition(number).setReplicasWanted(3);
        for (String voter : voters) {
            partition.addReplicasBuilder().setNode(voter).setRole(Role.ROLE_SECONDARY);
        }
        return partition;
    }

    private static ClusterCounts counts(Node... nodes) {
        String[] voters = {"n1", "n2", "n3"};
        return Counts.of(
                List.of(nodes),
                List.of(
                        partition("_meta", 0, voters).build(),
                        partition("users", 0, voters).build(),
                        partition("users", 1, voters).build(),
                        partition("users", PartitionId.COORDINATOR, voters).build()));
    }

    @Test
    void metaAndCoordinatorsAreCountedAsInternal() {
        var counts = counts(N1, N2, node("n3", NODE_STATE_UP), node("n4", NODE_STATE_JOINING));
        assertThat(List.of(counts.getNodes(), counts.getNodesUp(), counts.getNodesDown()))
                .containsExactly(4, 3, 0);
        assertThat(counts.getTotal().getPartitions()).isEqualTo(ALL);
        assertThat(counts.getTotal().getReplicas()).isEqualTo(12);
        assertThat(counts.getTotal().getUnderReplicated()).isEqualTo(NONE);
        assertThat(Counts.only(counts, "users"::equals).getTotal().getPartitions())
                .isEqualTo(count(2, 1));
    }

    @Test
    void anAbsentNodeCausesUnderReplicationUnlessItIsInMaintenance() {
        var failed = counts(N1, N2, node("n3", NODE_STATE_UNREACHABLE));
        assertThat(failed.getNodesDown()).isOne();
        assertThat(failed.getTotal().getUnderReplicated()).isEqualTo(ALL);
        assertThat(failed.getTotal().getWithoutQuorum()).isEqualTo(NONE);

        var planned = counts(N1, N2, away("n3"));
        assertThat(List.of(planned.getNodesUp(), planned.getNodesDown(), planned.getNodesInMaintenance()))
                .containsExactly(2, 0, 1);
        assertThat(planned.getTotal().getUnderReplicated()).isEqualTo(NONE);
    }

    @Test
    void maintenanceDoesNotHideTheLossOfAQuorum() {
        assertThat(counts(N1, away("n2"), away("n3")).getTotal().getWithoutQuorum())
                .isEqualTo(ALL);
    }

    @Test
    void aLearnerIsAReplicaButNoVoter() {
        var partition = partition("users", 0, "n1", "n3").setReplicasWanted(2);
        partition.addReplicasBuilder().setNode("n2").setRole(Role.ROLE_LEARNER);
        var total = Counts.of(List.of(N1, N2, node("n3", NODE_STATE_DOWN)), List.of(partition.build()))
                .getTotal();
        assertThat(total.getReplicas()).isEqualTo(3);
        assertThat(total.getUnderReplicated()).isEqualTo(count(1, 0));
        assertThat(total.getWithoutQuorum()).isEqualTo(count(1, 0));
    }

    @Test
    void aSingleNodeIsNotUnderReplicatedUntilAnotherJoins() {
        var partitions = List.of(partition("users", 0, "n1").build());
        assertThat(Counts.of(List.of(N1), partitions).getTotal().getUnderReplicated())
                .isEqualTo(NONE);
        assertThat(Counts.of(List.of(N1, node("n2", NODE_STATE_JOINING)), partitions)
                        .getTotal()
                        .getUnderReplicated())
                .isEqualTo(count(1, 0));
    }

    @Test
    void theChildOfASplitInProgressDoesNotLackAPrimary() {
        var parent = partition("users", 0, "n1").setState(PartitionState.PARTITION_STATE_NO_PRIMARY);
        var child = parent.clone().setPartition(1).setParent(0);
        assertThat(Counts.of(List.of(N1), List.of(parent.build(), child.build()))
                        .getTotal()
                        .getWithoutPrimary())
                .isEqualTo(count(1, 0));
    }
}
