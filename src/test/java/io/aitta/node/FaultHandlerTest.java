package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.FakeHealth;
import io.aitta.platform.health.Fault;
import io.aitta.platform.health.Fault.Kind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class FaultHandlerTest {
    private static final NodeId OLDEST = new NodeId("n1");
    private static final NodeId YOUNGER = new NodeId("n2");

    private final FakeHealth health = new FakeHealth().with("n1", NodeState.UP).with("n2", NodeState.UP);
    private final List<String> restarts = new ArrayList<>();
    private int transfers;
    private boolean isIndispensable;
    private boolean isOutsideVoterZones;
    private boolean lacksShard;
    private int shardRequests;

    @Test
    void anUnhealthyNodeTransfersItsPrimariesAndStays() {
        run(unhealthy(YOUNGER, Kind.DISK_SLOW), 600);
        assertThat(transfers).isPositive();
        assertThat(restarts).isEmpty();
    }

    @Test
    void theOldestNodeRestartsOnceToMoveTheOrchestrator() {
        var handler = unhealthy(OLDEST, Kind.ISOLATED);
        run(handler, 2);
        assertThat(restarts).isEmpty();
        run(handler, 60);
        assertThat(restarts).containsExactly("the orchestrator must move to a healthy node: ISOLATED");
    }

    @Test
    void onlyADispensableOldestNodeRestartsToMoveTheOrchestratorIntoTheVoterZones() {
        isOutsideVoterZones = true;
        run(handlerOf(YOUNGER), 60);
        var handler = handlerOf(OLDEST);
        isIndispensable = true;
        run(handler, 60);
        assertThat(restarts).isEmpty();
        isIndispensable = false;
        run(handler, 60);
        assertThat(restarts).singleElement().asString().endsWith("in the zones of the cluster's voters");
    }

    @Test
    void theOldestNodeDoesNotRestartIfNoNodeIsHealthierOrItsVoteIsNeeded() {
        var handler = unhealthy(OLDEST, Kind.DISK_SLOW);
        isIndispensable = true;
        run(handler, 60);
        isIndispensable = false;
        unhealthy(YOUNGER, Kind.CORRUPT);
        run(handler, 60);
        assertThat(restarts).isEmpty();
    }

    @Test
    void aRemovedNodeKeepsVotingUntilItIsDispensable() {
        var handler = unhealthy(YOUNGER, Kind.REMOVED);
        isIndispensable = true;
        run(handler, 50);
        assertThat(restarts).isEmpty();
        isIndispensable = false;
        run(handler, 1);
        assertThat(restarts).containsExactly("rejoin");
    }

    @Test
    void aRemovedNodeDoesNotWaitForever() {
        isIndispensable = true;
        run(unhealthy(YOUNGER, Kind.REMOVED), 61);
        assertThat(restarts).containsExactly("rejoin");
    }

    @Test
    void aJoiningNodeThatReachesNoMemberStartsOver() {
        health.withJoining("n3");
        var handler = handlerOf(new NodeId("n3"));
        run(handler, 600);
        health.with("n1", NodeState.UNREACHABLE).with("n2", NodeState.UNREACHABLE);
        run(handler, 20);
        assertThat(restarts).isEmpty();
        run(handler, 60);
        assertThat(restarts).containsExactly("rejoin");
    }

    @Test
    void aMemberWithoutItsShardRestartsUnlessTheCoordinatorHasAReasonToBeSlow() {
        lacksShard = true;
        var handler = handlerOf(YOUNGER);
        health.starved.add(OLDEST);
        run(handler, 600);
        health.starved.clear();
        health.with("n3", NodeState.UNREACHABLE);
        run(handler, 600);
        health.with("n3", NodeState.UP);
        run(handler, 59);
        assertThat(shardRequests).isGreaterThan(1);
        assertThat(restarts).isEmpty();
        run(handler, 2);
        assertThat(restarts).containsExactly("it has been unable to start replicas for 60 s");
    }

    private FaultHandler unhealthy(NodeId node, Kind kind) {
        health.faults.put(node, new Fault(kind, kind.name()));
        return handlerOf(node);
    }

    private FaultHandler handlerOf(NodeId node) {
        return new FaultHandler(
                node,
                health,
                new FaultHandler.Actions(
                        () -> transfers++,
                        () -> isIndispensable,
                        () -> isOutsideVoterZones,
                        () -> lacksShard,
                        () -> shardRequests++,
                        () -> restarts.add("rejoin"),
                        restarts::add));
    }

    private static void run(FaultHandler handler, int seconds) {
        for (long i = Duration.ofSeconds(seconds).dividedBy(FaultHandler.TICK); i > 0; i--) {
            handler.tick();
        }
    }
}
