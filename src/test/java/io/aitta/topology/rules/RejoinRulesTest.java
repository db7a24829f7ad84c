package io.aitta.topology.rules;

import static io.aitta.topology.rules.AdminRequests.createTable;
import static io.aitta.topology.rules.AdminRequests.removeNode;
import static io.aitta.topology.rules.AdminRequests.setNodeZone;
import static io.aitta.topology.rules.TopologyDriver.byAdmin;
import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TableOptions;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.TopologyCommand.BeginMoves;
import io.aitta.topology.TopologyCommand.EndMoves;
import io.aitta.topology.TopologyCommand.MoveEnd;
import io.aitta.topology.TopologyCommand.RegisterNode;
import io.aitta.topology.balancer.Planner;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;
import org.junit.jupiter.api.Test;

class RejoinRulesTest {
    private static final NodeId N1 = id("n1");
    private static final RegisterNode FORMER = new RegisterNode(TopologyStateTest.node("n1", 1));
    private static final RegisterNode WIPED = wiped("n1");

    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");

    @Test
    void aNewDirectoryIsRegisteredOnlyAfterTheFormerReplicasAreRemoved() {
        cluster.accept(setNodeZone(N1, "west"));
        cluster.accept(WIPED);
        cluster.unchangedBy(WIPED);
        assertThat(cluster.topology().isFenced(N1, "new")).isTrue();
        assertThat(cluster.topology().isFenced(N1, "i-n1")).isFalse();
        assertThat(obstacle(WIPED, cluster.upBut("n1"))).contains("are being removed");

        repair();
        cluster.accept(WIPED);
        assertThat(cluster.topology().isFenced(N1, "i-n1")).isTrue();
        assertThat(cluster.rejected(FORMER).reason()).isEqualTo(ErrorReason.NODE_REMOVED);

        cluster.accept(WIPED);
        assertThat(cluster.node("n1")).isEqualTo(WIPED.node().withZone("west"));
        assertThat(cluster.topology().partitions())
                .allMatch(partition -> partition.initialVoters().isEmpty() && !partition.isHeldBy(N1));
        assertThat(RejoinRules.awaitedReplica(cluster.topology(), N1)).isPresent();
        assertThat(RejoinRules.awaitedReplica(cluster.topology(), id("n2"))).isEmpty();
    }

    @Test
    void aRejoinWaitsForEveryNodeThatMayStillTrustTheFormerDirectory() {
        cluster.accept(WIPED);
        repair();
        cluster.accept(new RegisterNode(TopologyStateTest.node("without-replicas", 1)));
        cluster.accept(WIPED);
        long removed = cluster.topology().epoch().value();

        var stored = Map.of(id("n2"), removed, id("n3"), removed - 1);
        var early = new RegisterNode(WIPED.node(), RejoinRules.uninformed(cluster.topology(), N1, stored));
        cluster.unchangedBy(early);
        assertThat(obstacle(early, cluster.up())).contains("[n3] must first learn");

        cluster.accept(byAdmin(removeNode(id("n3"), true), cluster.upBut("n3")));
        assertThat(RejoinRules.uninformed(cluster.topology(), N1, stored)).isEmpty();
    }

    @Test
    void theIdOfARemovedNodeIsReusedUnderTheSameCondition() {
        cluster.accept(new RegisterNode(TopologyStateTest.node("n4", 1)));
        cluster.accept(removeNode(id("n4"), false));
        var again = wiped("n4");
        cluster.unchangedBy(
                new RegisterNode(again.node(), RejoinRules.uninformed(cluster.topology(), id("n4"), Map.of())));
        cluster.accept(again);
        assertThat(cluster.node("n4")).isEqualTo(again.node());
    }

    @Test
    void theOnlyReplicaIsReportedAndKeptForTheFormerDirectory() {
        cluster.accept(byAdmin(
                createTable("single", OptionalInt.of(1), OptionalInt.of(1), TableOptions.getDefaultInstance()),
                Set.of(N1)));
        cluster.accept(WIPED);
        repair();
        cluster.unchangedBy(WIPED);
        assertThat(obstacle(WIPED, cluster.upBut("n1"))).contains("only replica of single/0", "backup");
        assertThat(cluster.topology().hasLostAllReplicas(cluster.partition("single", 0)))
                .isTrue();

        cluster.accept(FORMER);
        assertThat(cluster.node("n1")).isEqualTo(FORMER.node());
        assertThat(cluster.partition("single", 0).voters()).containsExactly(N1);
    }

    @Test
    void twoNewDirectoriesOfThreeRemoveNothingAndGetAdvice() {
        cluster.accept(WIPED);
        cluster.accept(wiped("n2"));
        var up = Set.of(id("n3"));
        assertThat(Planner.plan(cluster.topology(), new Planner.Conditions(up, Set.of()))
                        .moves())
                .isEmpty();
        assertThat(obstacle(WIPED, up)).contains("--force-new-cluster");
    }

    @Test
    void aNodeThatWasDeclaredLostIsNoLongerLostAfterItRejoins() {
        cluster.accept(byAdmin(removeNode(N1, true), cluster.upBut("n1")));
        cluster.accept(WIPED);
        repair();
        cluster.accept(WIPED);
        cluster.accept(WIPED);
        assertThat(cluster.node("n1")).isEqualTo(WIPED.node());
    }

    /** Begins and ends the moves that are planned while n1 is away. */
    private void repair() {
        var plan = Planner.plan(cluster.topology(), new Planner.Conditions(cluster.upBut("n1"), Set.of()));
        cluster.accept(new BeginMoves(cluster.topology(), plan.moves(), 0));
        var ends = cluster.topology().moves().inProgress().stream()
                .map(move -> new MoveEnd(move.id(), Move.Outcome.DONE, ""))
                .toList();
        cluster.accept(new EndMoves(ends, 0));
    }

    private String obstacle(RegisterNode register, Set<NodeId> up) {
        return RejoinRules.obstacle(cluster.topology(), register, up).orElseThrow();
    }

    private static RegisterNode wiped(String node) {
        String incarnation = node.equals("n1") ? "new" : "new-" + node;
        return new RegisterNode(NodeInfo.unregistered(id(node), incarnation, node, 1, 2, 3, "z", 1));
    }
}
