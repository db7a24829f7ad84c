package io.aitta.topology.rules;

import static io.aitta.topology.rules.TopologyDriver.NOW_MILLIS;
import static io.aitta.topology.rules.TopologyDriver.byAdmin;
import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.MaintenanceCommand;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.StopObstacle;
import io.aitta.proto.v1.TableOptions;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.TopologyCommand.ExpireMaintenance;
import io.aitta.topology.TopologyCommand.RegisterNode;
import io.aitta.topology.balancer.Planner;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class MaintenanceRulesTest {
    private static final Duration MINUTE = Duration.ofMinutes(1);

    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");

    private MaintenanceCommand begin(Duration duration, boolean untilRestart, String... nodes) {
        var ids = Stream.of(nodes).map(NodeId::new).toList();
        return AdminRequests.beginMaintenance(cluster.topology(), ids, duration, untilRestart);
    }

    private static CreateTableRequest table(int replicas) {
        return AdminRequests.createTable(
                "t", OptionalInt.of(1), OptionalInt.of(replicas), TableOptions.getDefaultInstance());
    }

    /** The obstacles to a stop of one node, while the replicas on another lag. */
    private List<String> obstacles(String stopping, String lagging, boolean allowDowntime) {
        return new StopRules(cluster.topology(), cluster.up(), (partition, node) -> !node.equals(id(lagging)))
                .obstacles(Set.of(id(stopping)), allowDowntime).stream()
                        .map(StopObstacle::getMessage)
                        .toList();
    }

    @Test
    void aVoterThatLagsIsDownOrIsInMaintenanceDoesNotCountForTheMajority() {
        assertThat(obstacles("n1", "n1", false)).isEmpty();
        assertThat(obstacles("n1", "n2", false))
                .contains("default/0 would have 1 of 3 voters: n1 would stop, n2 has not caught up");
        assertThat(cluster.rejected(byAdmin(begin(MINUTE, false, "n1"), cluster.upBut("n3")))
                        .message())
                .contains("n3 is down");

        cluster.accept(begin(MINUTE, false, "n2"));
        var rejection = cluster.rejected(begin(MINUTE, false, "n1"));
        assertThat(rejection.reason()).isEqualTo(ErrorReason.QUORUM_AT_RISK);
        assertThat(rejection.message()).contains("n1 would stop, n2 is in maintenance");
    }

    @Test
    void aRequestThatWasCheckedBeforeAnotherGrantMustBeCheckedAgain() {
        var concurrent = begin(MINUTE, false, "n1");
        cluster.accept(begin(MINUTE, false, "n2"));
        assertThat(cluster.rejected(concurrent).reason()).isEqualTo(ErrorReason.STALE_EPOCH);
    }

    @Test
    void aTableWithOneReplicaForbidsAStopUnlessDowntimeIsAllowed() {
        cluster.accept(table(1));
        String holder = cluster.partition("t", 0).preferredPrimary().value();
        assertThat(obstacles(holder, holder, false))
                .containsExactly("t/0 would have 0 of 1 voters: " + holder + " would stop");
        assertThat(obstacles(holder, holder, true)).isEmpty();
    }

    @Test
    void aMajorityOfTheNodesMustStayEvenIfNoPartitionNeedsIt() {
        Stream.of("n4", "n5", "n6").forEach(name -> cluster.accept(new RegisterNode(TopologyStateTest.node(name, 1))));
        cluster.accept(begin(MINUTE, false, "n4", "n5"));
        assertThat(obstacles("n6", "n6", false))
                .containsExactly("only 3 of 6 nodes would be left, which is no majority");
    }

    @Test
    void aMaintenanceThatWasRenewedIsNotEndedByItsEarlierTimer() {
        cluster.accept(begin(MINUTE.multipliedBy(2), false, "n1"));
        var first = cluster.node("n1").maintenance().orElseThrow();
        assertThat(cluster.rejected(begin(Duration.ofHours(25), false, "n1")).message())
                .contains("1 second to 24 hours");
        cluster.accept(begin(MINUTE, true, "n1"));
        var renewed = cluster.node("n1").maintenance().orElseThrow();
        assertThat(renewed.getEndMillis()).isEqualTo(NOW_MILLIS + 120_000);
        assertThat(renewed.getLongestMillis()).isEqualTo(120_000);
        assertThat(renewed.getUntilRestart()).isFalse();

        cluster.unchangedBy(new ExpireMaintenance(Map.of(id("n1"), first)));
        cluster.accept(new ExpireMaintenance(Map.of(id("n1"), renewed)));
        assertThat(cluster.node("n1").inMaintenance()).isFalse();
    }

    @Test
    void onlyARestartAfterTheGrantEndsMaintenanceUntilRestart() {
        NodeInfo startedBefore = cluster.node("n1");
        cluster.accept(begin(MINUTE, true, "n1"));
        cluster.unchangedBy(new RegisterNode(startedBefore));
        NodeInfo restarted = cluster.node("n1");
        cluster.accept(new RegisterNode(restarted));
        assertThat(cluster.node("n1").inMaintenance()).isFalse();
        cluster.unchangedBy(new RegisterNode(restarted));

        cluster.accept(begin(MINUTE, true, "n1"));
        cluster.unchangedBy(new RegisterNode(restarted));
        cluster.accept(begin(MINUTE, false, "n1"));
        cluster.unchangedBy(new RegisterNode(cluster.node("n1")));
    }

    @Test
    void aNodeInMaintenanceGetsNoReplicaAndNoPrimary() {
        cluster.accept(new RegisterNode(TopologyStateTest.node("n4", 1)));
        cluster.accept(begin(MINUTE, false, "n4"));
        assertThat(Planner.plan(cluster.topology(), new Planner.Conditions(cluster.up(), Set.of()))
                        .moves())
                .noneMatch(move -> move.to().equals(Optional.of(id("n4"))));
        assertThat(cluster.rejected(table(4)).message()).contains("nodes in maintenance do not count");
        var move = AdminRequests.moveReplica(
                "default", 0, Optional.of(id("n1")), Optional.of(id("n4")), false, OptionalLong.empty());
        assertThat(cluster.rejected(move).message()).contains("aitta node end-maintenance n4");
        cluster.accept(AdminRequests.endMaintenance(id("n4")));

        cluster.accept(begin(MINUTE, false, "n1"));
        assertThat(cluster.rejected(AdminRequests.preferPrimary("default", 0, id("n1")))
                        .message())
                .contains("n1 is in maintenance");
    }

    @Test
    void aVoterThatTheMajorityNeedsDuringMaintenanceCannotBeRemoved() {
        cluster.accept(begin(MINUTE, false, "n1"));
        var removal = AdminRequests.moveReplica(
                "default", 0, Optional.of(id("n2")), Optional.empty(), false, OptionalLong.empty());
        assertThat(cluster.rejected(removal).reason()).isEqualTo(ErrorReason.QUORUM_AT_RISK);
    }
}
