package io.aitta.platform.health;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth.Member;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.Fault.Kind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Three monitors exchange heartbeats over links that the tests break. Node 1 is the oldest. */
class HealthMonitorTest {
    private final List<Node> nodes =
            IntStream.rangeClosed(1, 3).mapToObj(Node::new).toList();
    private final Node n1 = nodes.get(0);
    private final Node n2 = nodes.get(1);
    private final Node n3 = nodes.get(2);
    private final Set<Set<Node>> replicationCut = new HashSet<>();
    private final Set<Set<Node>> clusterCut = new HashSet<>();
    private long nanos;

    private final class Node {
        final int number;
        final NodeId id;
        final HealthMonitor health;
        final Set<Node> removed = new HashSet<>();
        final List<String> reconnects = new ArrayList<>();
        Optional<Fault> disk = Optional.empty();
        int fsyncMillis = 1;
        boolean hasJoined = true;
        int delayMillis;

        Node(int number) {
            this.number = number;
            id = new NodeId("n" + number);
            var disks = new HealthMonitor.Disks(() -> disk, () -> fsyncMillis, () -> Duration.ofMillis(100));
            health = new HealthMonitor(id, number, disks, reconnects::add, () -> nanos);
        }

        Member asSeenBy(Node other) {
            var state =
                    other != this && clusterCut.contains(Set.of(this, other)) ? NodeState.UNREACHABLE : NodeState.UP;
            return new Member(id, number, FakeHealth.addressOf(id.value()), 7404, state, number, hasJoined);
        }

        Optional<Kind> faultOf(Node node) {
            return health.faultOf(node.id).map(Fault::kind);
        }
    }

    @Test
    void nodesThatHearEachOtherAreHealthy() {
        pass(5);
        nodes.forEach(node -> assertThat(nodes).allMatch(other -> node.health.isHealthy(other.id)));
        assertThat(n1.reconnects).isEmpty();
    }

    @Test
    void aSilentNodeIsUnreachableAndNoNodeIsBlamed() {
        pass(1);
        cut(n3, replicationCut);
        cut(n3, clusterCut);
        pass(5);
        assertThat(n1.health.of(n3.id)).isEqualTo(NodeState.UNREACHABLE);
        assertThat(n1.health.isConnected(n3.id)).isFalse();
        nodes.forEach(
                node -> assertThat(nodes).allMatch(other -> node.faultOf(other).isEmpty()));
    }

    /** Their connections close at once, and Pekko's failure detector notices seconds later. */
    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void killedNodesAreNeverMistakenForRunningNodesThatAreCutOff(int killed) {
        pass(1);
        var dead = nodes.subList(3 - killed, 3);
        dead.forEach(node -> cut(node, replicationCut));
        for (int second = 0; second < 10; second++) {
            if (second == 4) {
                dead.forEach(node -> cut(node, clusterCut));
            }
            pass(1);
            assertThat(nodes).allSatisfy(node -> assertThat(n1.faultOf(node)).isEmpty());
            assertThat(n1.health.of(n3.id)).isEqualTo(NodeState.UNREACHABLE);
        }
    }

    @Test
    void aBlockedReplicationPortIsNamedOnBothSidesOnceItHasLasted() {
        pass(1);
        cut(n1, replicationCut);
        pass(1);
        assertThat(n2.health.isConnected(n1.id)).isFalse();
        assertThat(n1.faultOf(n1)).isEmpty();
        pass(5);
        for (var node : nodes) {
            assertThat(node.health.faultOf(n1.id).orElseThrow().message())
                    .contains("node n1 is cut off from [n2, n3]", "replication port");
        }
        assertThat(n2.health.isHealthy(n3.id)).isTrue();
    }

    @Test
    void aNodeWhoseClusterPortIsBlockedGetsRequestsAndCanTransferItsPrimaries() {
        pass(1);
        cut(n2, clusterCut);
        pass(3);
        assertThat(n1.health.isConnected(n2.id)).isTrue();
        assertThat(n1.health.isReachable(n2.id)).isTrue();
        assertThat(n1.health.isReachableOnBothPorts(n2.id)).isFalse();
        assertThat(nodes).filteredOn(node -> n2.health.isHealthy(node.id)).containsExactly(n1, n3);
        assertThat(n1.health.faultOf(n2.id).orElseThrow().message()).contains("cluster port");
    }

    @Test
    void oneBrokenLinkIsBlamedOnTheYoungerNode() {
        pass(1);
        replicationCut.add(Set.of(n1, n2));
        clusterCut.add(Set.of(n1, n2));
        pass(3);
        for (var node : nodes) {
            assertThat(node.faultOf(n2)).contains(Kind.ISOLATED);
            assertThat(node.faultOf(n1)).isEmpty();
        }
    }

    @Test
    void aNodeThatIsStillJoiningNeitherVotesNorCausesBlame() {
        n3.hasJoined = false;
        pass(5);
        assertThat(n1.health.isConnected(n3.id)).isFalse();
        nodes.forEach(
                node -> assertThat(nodes).allMatch(other -> node.faultOf(other).isEmpty()));
    }

    /** Such a node gets no topology, so it may accept revoked tokens for as long as it cannot join. */
    @Test
    void aNodeThatHasNotJoinedAClusterSendsNoRequests() {
        n3.hasJoined = false;
        n3.removed.addAll(nodes);
        pass(1);
        assertThat(n3.health.isConnected(n1.id)).isTrue();
        assertThat(n3.health.isReachable(n1.id)).isFalse();
    }

    @Test
    void aRemovedNodeVotesAndLearnsThatItMustRejoin() {
        pass(1);
        cut(n1, clusterCut);
        n2.removed.add(n1);
        n3.removed.add(n1);
        pass(3);
        assertThat(n2.health.of(n1.id)).isEqualTo(NodeState.DOWN);
        assertThat(n2.health.isConnected(n1.id)).isTrue();
        assertThat(n1.faultOf(n1)).contains(Kind.REMOVED);
        assertThat(n2.faultOf(n1)).contains(Kind.REMOVED);
        assertThat(n2.health.isHealthy(n2.id) && n2.health.isHealthy(n3.id)).isTrue();
    }

    @Test
    void aNodeThatLeavesIsNotCalledRemovedBecauseOthersKnowItFirst() {
        pass(1);
        n2.removed.add(n1);
        n3.removed.add(n1);
        pass(1);
        assertThat(n1.faultOf(n1)).isEmpty();
    }

    @Test
    void aSingleNodeCannotMakeTheMajorityRejoin() {
        pass(1);
        cut(n1, clusterCut);
        n1.removed.addAll(Set.of(n2, n3));
        pass(3);
        assertThat(n2.faultOf(n2)).isEmpty();
        assertThat(n3.faultOf(n3)).isEmpty();
        n2.removed.add(n1);
        n3.removed.add(n1);
        pass(3);
        assertThat(nodes).filteredOn(node -> node.faultOf(node).isPresent()).containsExactly(n1);
    }

    @Test
    void oneOfTwoEqualSidesThatHaveRemovedEachOtherRejoins() {
        pass(1);
        cut(n3, replicationCut);
        nodes.forEach(node -> cut(node, clusterCut));
        n1.removed.add(n2);
        n2.removed.add(n1);
        pass(3);
        assertThat(n1.faultOf(n1)).isEmpty();
        assertThat(n2.faultOf(n2)).contains(Kind.REMOVED);
    }

    @Test
    void aDiskIsSlowOnlyIfItIsSlowerThanThoseOfMostPeers() {
        n3.fsyncMillis = 99;
        pass(6);
        assertThat(n1.faultOf(n3)).isEmpty();
        n3.fsyncMillis = 300;
        pass(6);
        assertThat(n1.faultOf(n3)).contains(Kind.DISK_SLOW);
        assertThat(n1.health.isReachable(n3.id)).isTrue();
        n2.fsyncMillis = 200;
        pass(6);
        assertThat(nodes).allMatch(node -> n1.health.isHealthy(node.id));
    }

    @Test
    void theLastOfThreeSlowDisksToRecoverIsNotBlamed() {
        nodes.forEach(node -> node.fsyncMillis = 700);
        pass(20);
        for (var recovered : nodes) {
            recovered.fsyncMillis = 1;
            pass(2);
            assertThat(nodes).allMatch(node -> n1.health.isHealthy(node.id));
        }
    }

    @Test
    void peersThatHaveNotMeasuredTheirDisksYetMakeNoDiskSlow() {
        n1.fsyncMillis = 300;
        n2.fsyncMillis = 0;
        n3.fsyncMillis = 0;
        pass(6);
        assertThat(n1.faultOf(n1)).isEmpty();
    }

    @Test
    void aStoppingNodeGetsNoPrimariesAndThenNoRequests() {
        pass(1);
        n2.health.announceStop();
        pass(5);
        assertThat(nodes).allMatch(node -> node.health.isStopping(n2.id) && !node.health.isHealthy(n2.id));
        assertThat(n1.health.isReachable(n2.id)).isTrue();

        n2.health.announceLeave();
        pass(5);
        assertThat(n1.health.of(n2.id)).isEqualTo(NodeState.DOWN);
        assertThat(n1.health.isConnected(n2.id)).isFalse();
        assertThat(List.of(n1, n3)).allMatch(node -> node.health.isHealthy(n1.id) && node.health.isHealthy(n3.id));
    }

    @Test
    void aNodeWhoseDiskHangsIsUpButDoesNotVote() {
        n2.disk = Optional.of(new Fault(Kind.DISK_HUNG, "it hangs"));
        pass(3);
        assertThat(n1.health.of(n2.id)).isEqualTo(NodeState.UP);
        assertThat(n1.health.isConnected(n2.id)).isFalse();
        assertThat(n1.health.faultOf(n2.id)).isEqualTo(n2.disk);
    }

    @Test
    void pekkoReconnectsWhenALinkIsBackAndAgainWhileItStaysStuck() {
        pass(1);
        cut(n3, replicationCut);
        cut(n3, clusterCut);
        pass(10);
        assertThat(n1.reconnects).isEmpty();
        replicationCut.clear();
        pass(1);
        assertThat(n1.reconnects).containsExactly(FakeHealth.addressOf("n3"));
        pass(5);
        assertThat(n1.reconnects).hasSize(2);
        clusterCut.clear();
        pass(10);
        assertThat(n1.reconnects).hasSize(2);
    }

    @Test
    void theSymptomsOfAStarvedNodeAreNoFaultsUntilItHasRecovered() {
        n1.delayMillis = 300;
        pass(2);
        n1.fsyncMillis = 400;
        cut(n1, clusterCut);
        pass(60);
        assertThat(nodes).allMatch(node -> node.health.isStarved(n1.id) && node.health.isAnyStarved());
        nodes.forEach(
                node -> assertThat(nodes).allMatch(other -> node.faultOf(other).isEmpty()));

        n1.delayMillis = 10;
        pass(12);
        assertThat(nodes).noneMatch(node -> node.health.isAnyStarved());
        assertThat(n2.faultOf(n1)).contains(Kind.ISOLATED);
    }

    @Test
    void aLinkThatBreaksWhileItsNodesAreStarvedIsBlamedAfterTheyHaveRecovered() {
        nodes.forEach(node -> node.delayMillis = 300);
        pass(2);
        replicationCut.add(Set.of(n2, n3));
        pass(2);
        nodes.forEach(node -> node.delayMillis = 10);
        pass(20);
        assertThat(n3.faultOf(n3)).isEmpty();

        pass(20);
        assertThat(nodes).allSatisfy(node -> assertThat(node.faultOf(n3)).contains(Kind.ISOLATED));
        assertThat(n2.faultOf(n2)).isEmpty();
    }

    @Test
    void onePauseIsNotStarvation() {
        n1.health.delayed(Duration.ofMinutes(1).toNanos());
        assertThat(n1.health.isStarved(n1.id)).isFalse();
    }

    @Test
    void pekkoWaitsLongerOnlyOnASlowLinkToAProcessThatWasNotKilled() {
        n1.delayMillis = 300;
        pass(3);
        String first = FakeHealth.addressOf("n1");
        String third = FakeHealth.addressOf("n3");
        assertThat(n2.health.gracePeriodOf(third)).isZero();
        assertThat(n1.health.gracePeriodOf(third)).hasSeconds(60);
        assertThat(n2.health.gracePeriodOf(first)).hasSeconds(60);
        n2.health.lost(n1.id);
        assertThat(n2.health.gracePeriodOf(first)).hasSeconds(10);
        n3.health.connectionClosed(n1.id);
        assertThat(n3.health.gracePeriodOf(first)).isZero();
    }

    private void cut(Node node, Set<Set<Node>> links) {
        nodes.stream().filter(other -> other != node).forEach(other -> links.add(Set.of(node, other)));
    }

    private void pass(int seconds) {
        for (int i = 0; i < 4 * seconds; i++) {
            nanos += Duration.ofMillis(250).toNanos();
            nodes.forEach(this::update);
        }
    }

    private void update(Node node) {
        node.health.membersChanged(nodes.stream()
                .filter(other -> !node.removed.contains(other))
                .map(other -> other.asSeenBy(node))
                .toList());
        for (var other : nodes) {
            if (other == node || replicationCut.contains(Set.of(node, other))) {
                node.health.lost(other.id);
            } else {
                node.health.heard(other.id, other.number, other.health.heartbeatFor(node.id));
            }
        }
        node.health.delayed(Duration.ofMillis(node.delayMillis).toNanos());
        node.health.tick();
    }
}
