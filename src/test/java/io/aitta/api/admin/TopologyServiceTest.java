package io.aitta.api.admin;

import static io.aitta.api.admin.Responses.done;
import static io.aitta.api.admin.Responses.rejection;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.ApiException;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.singleton.OrchestratorClient.HistoryReply;
import io.aitta.orchestrator.singleton.TestViews;
import io.aitta.orchestrator.topology.Epoch;
import io.aitta.orchestrator.topology.EpochChange;
import io.aitta.orchestrator.topology.FinishedMove;
import io.aitta.orchestrator.topology.Move;
import io.aitta.orchestrator.topology.NodeInfo;
import io.aitta.orchestrator.topology.NodeOverrides;
import io.aitta.orchestrator.topology.Preference;
import io.aitta.orchestrator.topology.Primary;
import io.aitta.orchestrator.topology.ReplicaInfo;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.TableOptions;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.TopologyCommand.MoveEnd;
import io.aitta.orchestrator.topology.TopologyCommand.PrimaryReport;
import io.aitta.orchestrator.topology.TopologyEvent;
import io.aitta.orchestrator.topology.rules.TopologyState;
import io.aitta.proto.v1.DiffTopologyRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class TopologyServiceTest {
    private static final PartitionId USERS = new PartitionId("users", 1, 3);
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeInfo NODE = NodeInfo.unregistered(N1, "x", "host-1", 7400, 7401, 7402, "west", 2);

    /** Topology events, each with the sentence that describes it. */
    private static final Map<TopologyEvent, String> WORDS = new LinkedHashMap<>();

    static {
        WORDS.put(new TopologyEvent.ClusterBootstrapped("c-1"), "cluster c-1 was bootstrapped");
        WORDS.put(new TopologyEvent.NodeRegistered(NODE), "node n1 (host-1:7400, zone 'west', weight 2) joined");
        WORDS.put(
                new TopologyEvent.NodeChanged(NODE),
                "node n1 (host-1:7400, zone 'west', weight 2) changed its address, zone or weight");
        WORDS.put(
                new TopologyEvent.TableCreated(new TableInfo("users", new Epoch(1), 1, 3, false), List.of(List.of(N1))),
                "table 'users' was created with 1 partition of 3 replicas");
        WORDS.put(new TopologyEvent.TableAltered("users", TableOptions.DEFAULT), "table 'users' has new options");
        WORDS.put(new TopologyEvent.TableDropped("users"), "table 'users' was dropped");
        WORDS.put(
                new TopologyEvent.PrimariesReported(List.of(new PrimaryReport(USERS, new Primary(new Term(4), N1)))),
                "node n1 is primary of users/3 in term 4");
        WORDS.put(
                new TopologyEvent.NodeOverridden(
                        N1, NodeOverrides.NONE.withWeight(9).withZone("east").drained(Optional.of(N2))),
                "node n1: drained to node n2, weight 9, zone 'east'");
        WORDS.put(new TopologyEvent.NodeRemoved(N1), "node n1 was removed");
        WORDS.put(new TopologyEvent.ReplicasSet("users", 5), "table 'users' wants 5 replicas of each partition");
        WORDS.put(
                new TopologyEvent.LearnersSet("users", "east", 1),
                "table 'users' wants 1 learner of each partition in zone 'east'");
        WORDS.put(
                new TopologyEvent.MovesBegun(List.of(new Move(
                        12,
                        USERS,
                        Optional.of(N2),
                        Optional.of(N1),
                        ReplicaInfo.Role.VOTER,
                        Move.Cause.DRAIN,
                        false,
                        1))),
                "migration 12 begins: a replica of users/3 moves from node n1 to node n2 (its node is drained)");
        WORDS.put(new TopologyEvent.ReplicasWanted(USERS, 0), "users/3 wants as many replicas as its table");
        WORDS.put(new TopologyEvent.MoveCancelled(12), "migration 12 is being cancelled");
        WORDS.put(
                new TopologyEvent.Promoted(List.of(new Preference(USERS, N2))),
                "the replica of users/3 on node n2 became a voter");
        WORDS.put(
                new TopologyEvent.MovesEnded(List.of(new MoveEnd(12, FinishedMove.Outcome.FAILED, "n2 was away")), 1),
                "migration 12 failed: n2 was away");
        WORDS.put(
                new TopologyEvent.PrimariesPreferred(List.of(new Preference(USERS, N2))),
                "users/3 prefers node n2 as its primary");
        WORDS.put(new TopologyEvent.BalanceDue(List.of("users"), true), "table 'users' is due for balancing");
        WORDS.put(new TopologyEvent.BalancingPaused(true), "balancing was paused");
        WORDS.put(
                new TopologyEvent.PartitionRecovered(USERS, List.of(N1), 1),
                "users/3 continues with node n1 alone: data that only its other replicas had is lost");
        WORDS.put(new TopologyEvent.RecoveriesDone(List.of(USERS)), "users/3 has recovered");
    }

    @Test
    void every_event_has_its_sentence() {
        WORDS.forEach(
                (event, sentence) -> assertThat(EventDescriptions.of(event)).containsExactly(sentence));
        assertThat(WORDS.keySet().stream().<Class<?>>map(TopologyEvent::getClass))
                .containsExactlyInAnyOrderElementsOf(
                        Stream.of(TopologyEvent.class.getPermittedSubclasses()).toList());
    }

    // ---- history ------------------------------------------------------------------------------------------------

    private final List<Topology> epochs = new ArrayList<>();
    private final List<EpochChange> changes = new ArrayList<>();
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
    void a_difference_holds_what_changed_and_how_it_came() {
        epochs.add(Topology.EMPTY);
        happens(new TopologyEvent.ClusterBootstrapped("c-1"), new TopologyEvent.NodeRegistered(NODE));
        happens(new TopologyEvent.NodeOverridden(N1, NodeOverrides.NONE.withWeight(9)));
        happens(new TopologyEvent.BalancingPaused(true));
        var diff = done(history.diffTopology(
                DiffTopologyRequest.newBuilder().setFromEpoch(1).setToEpoch(3).build()));
        assertThat(diff.getChanges().getBaseEpoch()).isEqualTo(1);
        assertThat(diff.getChanges().getEpoch()).isEqualTo(3);
        assertThat(diff.getChanges().getBalancingPaused()).isTrue();
        assertThat(diff.getChanges().getNodesList()).singleElement().satisfies(node -> assertThat(node.getWeight())
                .isEqualTo(9));
        assertThat(diff.getHistoryList()).hasSize(2);
        assertThat(diff.getHistory(0).getEpoch()).isEqualTo(2);
        assertThat(diff.getHistory(0).getChangesList()).containsExactly("node n1: weight 9");
        assertThat(diff.getHistory(1).getWallTimeMillis()).isEqualTo(3_000);
        var whole = done(history.diffTopology(
                DiffTopologyRequest.newBuilder().setFromEpoch(0).setToEpoch(1).build()));
        assertThat(whole.getChanges().getBaseEpoch()).isZero();
        assertThat(whole.getChanges().getNodesList()).hasSize(1);
        assertThat(whole.getHistory(0).getChangesList()).hasSize(2);
    }

    @Test
    void a_past_topology_is_shown_and_one_that_never_was_is_not_found() {
        epochs.add(Topology.EMPTY);
        happens(new TopologyEvent.ClusterBootstrapped("c-1"), new TopologyEvent.NodeRegistered(NODE));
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

    private void happens(TopologyEvent... events) {
        Topology next = TopologyState.evolve(epochs.get(epochs.size() - 1), List.of(events));
        epochs.add(next);
        changes.add(new EpochChange(next.epoch(), next.epoch().value() * 1_000, "change", List.of(events)));
    }
}
