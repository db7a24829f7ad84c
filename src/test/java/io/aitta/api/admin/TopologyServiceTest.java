package io.aitta.api.admin;

import static io.aitta.api.admin.Responses.done;
import static io.aitta.api.admin.Responses.rejection;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.ApiException;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.OrchestratorClient.HistoryReply;
import io.aitta.orchestrator.TestViews;
import io.aitta.proto.v1.DiffTopologyRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.TopologyHistory;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyState;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class TopologyServiceTest {

    private static final NodeId N1 = new NodeId("n1");

    private static final NodeInfo NODE = NodeInfo.unregistered(N1, "x", "host-1", 7400, 7401, 7402, "west", 2);

    private static final TopologyCommand BOOTSTRAP = new TopologyCommand.BootstrapCluster(
            "c-1",
            List.of(NODE),
            List.of(N1),
            1,
            AdminRequests.createTable(
                    "users", OptionalInt.empty(), OptionalInt.empty(), TableOptions.getDefaultInstance()),
            3);

    private final List<Topology> epochs = new ArrayList<>();
    private final List<TopologyHistory> changes = new ArrayList<>();
    private final TopologySource now = new TopologyMessageCache(TestViews.of(Topology.EMPTY), new FakeNodes());
    private final TopologyService history = new TopologyService(
            now,
            epoch -> CompletableFuture.completedFuture(
                    epoch.value() < epochs.size()
                            ? new HistoryReply.Found<>(epochs.get((int) epoch.value()))
                            : new HistoryReply.Rejected<>(
                                    ErrorReason.EPOCH_NOT_FOUND, "there is no epoch " + epoch + " yet")),
            (after, to) -> CompletableFuture.completedFuture(
                    new HistoryReply.Found<>(changes.subList((int) after.value(), (int) to.value()))));

    @Test
    void aDiffContainsTheChangesAndTheirHistory() {
        epochs.add(Topology.EMPTY);
        happens(BOOTSTRAP);
        happens(new TopologyCommand.ByAdmin(AdminRequests.setNodeWeight(N1, 9), Set.of(N1)));
        happens(new TopologyCommand.ByAdmin(AdminRequests.pauseBalancing(true), Set.of(N1)));
        var diff = done(history.diffTopology(
                DiffTopologyRequest.newBuilder().setFromEpoch(1).setToEpoch(3).build()));
        assertThat(diff.getChanges().getBaseEpoch()).isEqualTo(1);
        assertThat(diff.getChanges().getEpoch()).isEqualTo(3);
        assertThat(diff.getChanges().getBalancingPaused()).isTrue();
        assertThat(diff.getChanges().getNodesList())
                .singleElement()
                .satisfies(node -> assertThat(node.getWeight()).isEqualTo(9));
        assertThat(diff.getHistoryList()).hasSize(2);
        assertThat(diff.getHistory(0).getEpoch()).isEqualTo(2);
        assertThat(diff.getHistory(0).getChangesList())
                .containsExactly("node n1: weight 9", "table 'users' is due for balancing");
        assertThat(diff.getHistory(1).getWallTimeMillis()).isEqualTo(3_000);
        var whole = done(history.diffTopology(
                DiffTopologyRequest.newBuilder().setFromEpoch(0).setToEpoch(1).build()));
        assertThat(whole.getChanges().getBaseEpoch()).isZero();
        assertThat(whole.getChanges().getNodesList()).hasSize(1);
        assertThat(whole.getHistory(0).getChangesList())
                .containsExactly(
                        "cluster c-1 was bootstrapped",
                        "node n1 (host-1:7400, zone 'west', weight 2) joined",
                        "table '_meta' was created with 1 partition of 1 replica",
                        "table 'users' was created with 1 partition of 3 replicas");
    }

    @Test
    void aPastTopologyIsShownAndAnUnknownEpochIsNotFound() {
        epochs.add(Topology.EMPTY);
        happens(BOOTSTRAP);
        assertThat(done(history.getTopology(
                                GetTopologyRequest.newBuilder().setEpoch(1).build()))
                        .getNodesList())
                .hasSize(1);
        var missing = GetTopologyRequest.newBuilder().setEpoch(9).build();
        assertThat(rejection(() -> history.getTopology(missing)))
                .isEqualTo(ApiException.of(ErrorReason.EPOCH_NOT_FOUND, "there is no epoch 9 yet"));
        var none =
                DiffTopologyRequest.newBuilder().setFromEpoch(1).setToEpoch(9).build();
        assertThat(rejection(() -> history.diffTopology(none)).reason()).isEqualTo(ErrorReason.EPOCH_NOT_FOUND);
    }

    private void happens(TopologyCommand command) {
        var changed = (Decision.Changed) TopologyState.decide(epochs.get(epochs.size() - 1), command);
        long epoch = changed.next().epoch().value();
        epochs.add(changed.next());
        changes.add(TopologyHistory.newBuilder()
                .setEpoch(epoch)
                .setWallTimeMillis(epoch * 1_000)
                .addAllChanges(changed.changes())
                .build());
    }
}
