package io.aitta.topology.rules;

import static io.aitta.topology.rules.AdminRequests.recoverPartition;
import static io.aitta.topology.rules.AdminRequests.removeNode;
import static io.aitta.topology.rules.TopologyDriver.byAdmin;
import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.raft.Term;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.TopologyCommand.RegisterNode;
import io.aitta.topology.TopologyCommand.ReportPrimaries;
import io.aitta.topology.balancer.Planner;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class CoordinatorRulesTest {
    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");

    private static CreateTableRequest.Builder table(String name, int partitions) {
        return CreateTableRequest.newBuilder().setName(name).setPartitions(partitions);
    }

    private PartitionInfo coordinator(String table) {
        return cluster.topology().coordinatorOf(table).orElseThrow();
    }

    @Test
    void onlyATableWithSeveralPartitionsHasACoordinator() {
        cluster.accept(table("one", 1).build());
        cluster.accept(table("most", 256).setSinglePartition(true).build());
        Topology topology = cluster.topology();

        assertThat(topology.coordinatorOf("one")).isEmpty();
        assertThat(coordinator("most").initialVoters()).hasSize(3);
        assertThat(topology.partitionsOf("most")).hasSize(256).doesNotContain(coordinator("most"));
        assertThat(topology.partitionsOn(id("n1"))).contains(coordinator("most"));
        assertThat(TopologyCodec.decode(TopologyCodec.encode(topology))).isEqualTo(topology);

        cluster.accept(AdminRequests.dropTable("most"));
        assertThat(cluster.topology().coordinatorOf("most")).isEmpty();
    }

    @Test
    void aCoordinatorLeavesADrainingNode() {
        cluster.accept(new RegisterNode(TopologyStateTest.node("n4", 1)));
        cluster.accept(AdminRequests.drainNode(id("n1"), Optional.empty()));
        assertThat(Planner.plan(cluster.topology(), new Planner.Conditions(cluster.up(), Set.of()))
                        .moves())
                .anyMatch(
                        move -> move.partition().isCoordinator() && move.from().equals(Optional.of(id("n1"))));
    }

    @Test
    void aCoordinatorIsReplacedOnlyAfterAllItsNodesAreDeclaredLost() {
        cluster.accept(table("t", 2).setReplicas(1).build());
        NodeId holder = coordinator("t").preferredPrimary();
        var lastTerm = new Term(7).inNextRecoveryEpoch(new Term(7));
        cluster.accept(new ReportPrimaries(
                List.of(new PrimaryReport(coordinator("t").id(), new Primary(new Term(7), holder)))));
        Set<NodeId> others = cluster.upBut(holder.value());
        var recover = byAdmin(recoverPartition("t", PartitionId.COORDINATOR, List.of()), others);
        assertThat(cluster.rejected(recover).message()).contains("aitta node remove --force");

        cluster.accept(byAdmin(removeNode(holder, true), others));
        cluster.accept(recover);
        assertThat(coordinator("t").initialVoters()).hasSize(1).isSubsetOf(others);
        assertThat(coordinator("t").primary()).isEmpty();
        assertThat(coordinator("t").term())
                .as("above an unreported forced recovery")
                .isGreaterThan(lastTerm);
        assertThat(cluster.table("t").message().getRecoveries())
                .as("a replacement skips one recovery epoch")
                .isEqualTo(2);
    }
}
