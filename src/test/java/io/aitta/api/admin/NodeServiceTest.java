package io.aitta.api.admin;

import static io.aitta.api.admin.Responses.done;
import static io.aitta.api.admin.Responses.rejection;
import static io.aitta.api.admin.Responses.soon;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.TestViews;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.TestReports;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.proto.v1.DescribeNodeRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.PartitionName;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.RemoveNodeResponse;
import io.aitta.proto.v1.Role;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.rules.AdminRequests;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/**
 * Tests with a table of four partitions on four nodes. Each partition has three replicas, so each node lacks one
 * partition.
 */
class NodeServiceTest {
    private static final NodeId N1 = new NodeId("n001");

    private final FakeNodes nodes = new FakeNodes()
            .with("n001", NodeState.UP)
            .with("n002", NodeState.UP)
            .with("n003", NodeState.UP)
            .with("n004", NodeState.UP);
    private final TopologyView view = TestViews.of(PublicTopologyTest.cluster(4, Map.of("users", 4)));
    private final TopologyMessageCache messages = new TopologyMessageCache(view, nodes);
    private final List<Message> submitted = new ArrayList<>();
    private final LiveStateCollector live = new LiveStateCollector(nodes.agents, nodes);
    private final NodeService admin = new NodeService(
            new AdminCommandSender(view, (command, deadline) -> {
                submitted.add(command);
                return CompletableFuture.completedFuture(new OrchestratorReply.Done(13, 0));
            }),
            view,
            messages,
            live);

    @AfterEach
    void close() throws Exception {
        messages.close();
    }

    @Test
    void aNodeIsReportedWithItsLoadAndItsReplicas() {
        nodes.replica(
                "n001",
                new PartitionId("users", 1, 0),
                TestReports.replica(Role.ROLE_PRIMARY, 7, 9).build());
        nodes.report(N1, report -> report.getLoadBuilder().getStatusBuilder().setStoreBytes(1_000));
        var told = done(admin.describeNode(
                DescribeNodeRequest.newBuilder().setNode("n001").build(), soon()));
        assertThat(told.getNode().getLoad().getStoreBytes()).isEqualTo(1_000);
        assertThat(told.getNode().getState()).isEqualTo(io.aitta.proto.v1.NodeState.NODE_STATE_UP);
        assertThat(told.getPartitionsList()).hasSize(3);
        assertThat(told.getPartitions(0).getReplicas(0).getState().getLogIndex())
                .isEqualTo(9);
        assertThat(nodes.asked).as("only itself is asked").containsExactly(N1);
    }

    @Test
    void theUnmovableReplicasOfADrainedNodeAreDescribed() {
        var n1 = DescribeNodeRequest.newBuilder().setNode("n001").build();
        change(next -> next.put(view.current().node(N1).orElseThrow().drained(Optional.empty())));
        assertThat(done(admin.describeNode(n1, soon())).getStrandedList()).isEmpty();
        nodes.with("n003", NodeState.DOWN).with("n004", NodeState.DOWN);
        assertThat(done(admin.describeNode(n1, soon())).getStrandedList())
                .singleElement()
                .asString()
                .contains("cannot be moved: table 'users'")
                .contains("add a node or lower the replicas");
    }

    @Test
    void joiningDrainedAndRemovedNodesAreReportedWithTheirState() {
        nodes.with("n005", NodeState.UP).with("n003", NodeState.UNREACHABLE).with("n004", NodeState.DOWN);
        change(next ->
                next.put(view.current().node(new NodeId("n002")).orElseThrow().drained(Optional.empty())));
        assertThat(messages.current().getNodesList())
                .extracting(Node::getId, Node::getState)
                .containsExactly(
                        org.assertj.core.groups.Tuple.tuple("n001", io.aitta.proto.v1.NodeState.NODE_STATE_UP),
                        org.assertj.core.groups.Tuple.tuple("n002", io.aitta.proto.v1.NodeState.NODE_STATE_DRAINING),
                        org.assertj.core.groups.Tuple.tuple("n003", io.aitta.proto.v1.NodeState.NODE_STATE_UNREACHABLE),
                        org.assertj.core.groups.Tuple.tuple("n004", io.aitta.proto.v1.NodeState.NODE_STATE_DOWN),
                        org.assertj.core.groups.Tuple.tuple("n005", io.aitta.proto.v1.NodeState.NODE_STATE_JOINING));
        var five = PublicTopologyTest.cluster(5, Map.of());
        change(next -> next.put(five.node(new NodeId("n005")).orElseThrow()));
        change(next -> next.remove(new NodeId("n005")));
        assertThat(messages.current().getNodesCount())
                .as("it runs still, but is none of ours")
                .isEqualTo(4);
        var removed = done(admin.describeNode(
                DescribeNodeRequest.newBuilder().setNode("n005").build(), soon()));
        assertThat(removed.getNode().getState()).isEqualTo(io.aitta.proto.v1.NodeState.NODE_STATE_REMOVED);
        assertThat(removed.getPartitionsList()).isEmpty();
    }

    @Test
    void anIdIsReportedOnceHoweverOftenItsNodeWasRemovedAndCameBack() {
        var cluster = PublicTopologyTest.cluster(16, Map.of());
        for (int number = 5; number <= 16; number++) {
            comesAndGoes(cluster.node(new NodeId("n%03d".formatted(number))).orElseThrow());
        }
        var first = cluster.node(new NodeId("n005")).orElseThrow();
        comesAndGoes(new NodeInfo(
                first.record().toBuilder().setIncarnation("another directory").build()));
        assertThat(NodeService.removedNodes(view.current(), messages.current()))
                .extracting(Node::getId)
                .as("the last ten, each once")
                .containsExactly("n008", "n009", "n010", "n011", "n012", "n013", "n014", "n015", "n016", "n005");
        change(next -> next.put(first));
        assertThat(NodeService.removedNodes(view.current(), messages.current()))
                .extracting(Node::getId)
                .as("it is live again")
                .doesNotContain("n005")
                .hasSize(10);
        assertThat(view.current().removed())
                .as("its old data directories stay forbidden")
                .filteredOn(node -> node.getNode().equals(first.id().value()))
                .hasSize(2);
    }

    private void comesAndGoes(NodeInfo node) {
        change(next -> next.put(node));
        change(next -> next.remove(node.id()));
    }

    @Test
    void theConsequencesOfAForcedRemovalAreReportedFirst() {
        nodes.with("n001", NodeState.DOWN);
        var harmless = done(remove("n001", true, true));
        assertThat(harmless.getReplicasToReplace()).isEqualTo(3);
        assertThat(harmless.getWithoutMajorityList()).isEmpty();
        assertThat(harmless.getLostList()).isEmpty();
        assertThat(submitted).isEmpty();

        nodes.with("n002", NodeState.DOWN);
        assertThat(done(remove("n001", true, true)).getWithoutMajorityList())
                .extracting(PartitionName::getPartition)
                .as("those that both of them hold")
                .containsExactly(0, 3);

        change(next ->
                next.put(view.current().node(new NodeId("n002")).orElseThrow().declaredLost()));
        change(next ->
                next.put(view.current().node(new NodeId("n003")).orElseThrow().declaredLost()));
        assertThat(done(remove("n001", true, true)).getLostList())
                .extracting(PartitionName::getPartition)
                .containsExactly(0);
        var removed = done(remove("n001", true, false));
        assertThat(removed.getEpoch()).isEqualTo(13);
        assertThat(removed.getLostCount()).isEqualTo(1);
        assertThat(submitted).containsExactly(AdminRequests.removeNode(N1, true));
    }

    @Test
    void aDryRunIsRejectedAsTheRemovalWouldBe() {
        assertThat(rejection(() -> remove("n001", false, true)).reason()).isEqualTo(ErrorReason.NODE_NOT_EMPTY);
        assertThat(rejection(() -> remove("n001", true, true)).reason()).isEqualTo(ErrorReason.NODE_IS_UP);
        assertThat(rejection(() -> remove("n009", false, true)).reason()).isEqualTo(ErrorReason.NODE_NOT_FOUND);
        assertThat(submitted).isEmpty();
    }

    private CompletionStage<RemoveNodeResponse> remove(String node, boolean force, boolean dryRun) {
        return admin.removeNode(
                RemoveNodeRequest.newBuilder()
                        .setNode(node)
                        .setForce(force)
                        .setDryRun(dryRun)
                        .build(),
                soon());
    }

    private void change(UnaryOperator<TopologyBuilder> change) {
        TestViews.offer(view, change.apply(view.current().toBuilder()).build());
    }
}
