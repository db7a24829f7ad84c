package io.aitta.topology.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.DowningRule.Liveness;
import io.aitta.topology.membership.DowningRule.Suspicion;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class DowningRuleTest {
    private static final long TWO_MINUTES = 120_000;

    @Test
    void aSilentMemberStaysUntilSomethingWaitsForItOrItHasBeenAwayForLong() {
        assertThat(DowningRule.reasonToRemove(after(Liveness.SILENT, 119_000, false), false, TWO_MINUTES))
                .isEmpty();
        assertThat(DowningRule.reasonToRemove(after(Liveness.SILENT, 120_000, false), false, TWO_MINUTES))
                .contains("it has been unreachable for 120 s");
        assertThat(DowningRule.reasonToRemove(after(Liveness.SILENT, 2_000, false), true, TWO_MINUTES))
                .isEmpty();
        assertThat(DowningRule.reasonToRemove(after(Liveness.SILENT, 3_000, false), true, TWO_MINUTES))
                .isPresent();
    }

    @Test
    void anExitedMemberIsRemovedSoonAndAMemberWhoseReplicasRespondOnlyLater() {
        assertThat(DowningRule.reasonToRemove(after(Liveness.EXITED, 1_000, false), false, TWO_MINUTES))
                .contains("its process has exited");
        assertThat(DowningRule.reasonToRemove(after(Liveness.ALIVE, 14_000, false), true, TWO_MINUTES))
                .isEmpty();
        assertThat(DowningRule.reasonToRemove(after(Liveness.ALIVE, 15_000, false), true, TWO_MINUTES))
                .isPresent();
    }

    @Test
    void underStarvationAMemberThatIsHeardStaysAndASilentOneStaysLonger() {
        assertThat(DowningRule.reasonToRemove(after(Liveness.ALIVE, 3_600_000, true), true, TWO_MINUTES))
                .isEmpty();
        assertThat(DowningRule.reasonToRemove(after(Liveness.SILENT, 14_000, true), true, TWO_MINUTES))
                .isEmpty();
        assertThat(DowningRule.reasonToRemove(after(Liveness.SILENT, 15_000, true), true, TWO_MINUTES))
                .isPresent();
    }

    @Test
    void oneClosedConnectionDoesNotProveThatAProcessHasExited() {
        var suspicion = after(Liveness.SILENT, 10_000, false).after(250, Liveness.EXITED, false);
        assertThat(DowningRule.reasonToRemove(suspicion, false, TWO_MINUTES)).isEmpty();
    }

    @Test
    void knownNodesThatWaitToJoinCountAndNewOnesDoNot() {
        var topology = topology(3, "n1", "n2", "n3");
        assertThat(DowningRule.hasQuorum(set("n1", "n2"), set("n1", "n3"), topology))
                .isTrue();
        assertThat(DowningRule.hasQuorum(set("n1", "n8", "n9"), set("n1", "n2", "n3"), topology))
                .isFalse();
    }

    @Test
    void aMajorityOfTheRemainingMembersContinuesOnlyWithMostVotersOfMeta() {
        var members = set("n1", "n2", "n3");
        assertThat(DowningRule.hasQuorum(set("n1", "n2"), members, topology(5, "n1", "n2", "n3")))
                .isTrue();
        assertThat(DowningRule.hasQuorum(set("n1", "n2"), members, topology(5, "n1", "n3", "n4")))
                .isFalse();
    }

    @Test
    void beforeThereIsATopologyAMajorityOfTheMembersContinues() {
        assertThat(DowningRule.hasQuorum(set("n1", "n2"), set("n1", "n2", "n3"), Topology.EMPTY))
                .isTrue();
        assertThat(DowningRule.hasQuorum(set("n1"), set("n1", "n2"), Topology.EMPTY))
                .isFalse();
    }

    @Test
    void theHalfWithMostVotersOfMetaContinues() {
        var topology = topology(4, "n1", "n2", "n3");
        assertThat(survives(topology, "n2", "n3")).isTrue();
        assertThat(survives(topology, "n1", "n4")).isFalse();
    }

    @Test
    void aMinorityOfTheMembersDoesNotContinueEvenWithMostVotersOfMeta() {
        assertThat(survives(topology(5, "n1", "n2", "n3"), "n1", "n2")).isFalse();
    }

    @Test
    void neitherHalfContinuesIfBothHaveAsManyVotersOfMeta() {
        assertThat(survives(topology(2, "n1", "n2"), "n1")).isFalse();
        assertThat(survives(topology(2, "n1", "n2"), "n2")).isFalse();
    }

    private static Suspicion after(Liveness sign, long millis, boolean isStarved) {
        return Suspicion.of(sign).after(millis, sign, isStarved);
    }

    /** All nodes of the topology are members. */
    private static boolean survives(Topology topology, String... here) {
        return DowningRule.hasQuorum(
                set(here), topology.nodes().stream().map(NodeInfo::id).collect(Collectors.toSet()), topology);
    }

    private static Set<NodeId> set(String... ids) {
        return nodes(ids).collect(Collectors.toSet());
    }

    private static Topology topology(int nodes, String... meta) {
        return new Topology(
                new Epoch(1),
                "c",
                IntStream.rangeClosed(1, nodes)
                        .mapToObj(i ->
                                NodeInfo.unregistered(new NodeId("n" + i), "i", "host", 7400 + i, 7401, 7402, "z", 1))
                        .toList(),
                Map.of(
                        new TableInfo(PartitionId.META.table(), Epoch.ZERO, 1, 3),
                        List.of(PartitionInfo.bootstrapped(
                                PartitionId.META, nodes(meta).toList()))));
    }

    private static Stream<NodeId> nodes(String... ids) {
        return Stream.of(ids).map(NodeId::new);
    }
}
