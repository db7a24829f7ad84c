package io.aitta.platform.health;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.Evidence.Peer;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class EvidenceTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N4 = new NodeId("n4");
    private static final NodeId N5 = new NodeId("n5");

    @Test
    void aRemovedMinorityRejoinsEvenIfFewerNodesAreLeftOnTheOtherSide() {
        var outdated = new FakeHealth()
                .with("n1", NodeState.UNREACHABLE)
                .with("n2", NodeState.UNREACHABLE)
                .with("n3", NodeState.UNREACHABLE)
                .with("n4", NodeState.UP)
                .with("n5", NodeState.UP);
        var evidence = new Evidence(
                N5,
                1,
                List.copyOf(outdated.members()),
                Map.of(N1, peer(true, Set.of(N1)), N4, peer(false, Set.of(N4, N5))));
        assertThat(evidence.removal(Set.of()).map(Fault::kind)).contains(Fault.Kind.REMOVED);
    }

    @Test
    void aLargerRegionOfLearnersRejoinsAfterTheVotersHaveRemovedIt() {
        var n2 = new NodeId("n2");
        var n3 = new NodeId("n3");
        var outdated = new FakeHealth()
                .with("n1", NodeState.UP)
                .with("n2", NodeState.UP)
                .with("n3", NodeState.UP)
                .with("n4", NodeState.UNREACHABLE)
                .with("n5", NodeState.UNREACHABLE);
        var learners = Set.of(N1, n2, n3);
        var evidence = new Evidence(
                N1,
                1,
                List.copyOf(outdated.members()),
                Map.of(n2, peer(false, learners), n3, peer(false, learners), N4, peer(true, Set.of(N4, N5))));
        assertThat(evidence.removal(Set.of())).isEmpty();
        assertThat(evidence.removal(learners).map(Fault::kind)).contains(Fault.Kind.REMOVED);
    }

    private static Peer peer(boolean excludesYou, Set<NodeId> reachable) {
        return new Peer(1, new Heartbeat(true, true, excludesYou, reachable, Optional.empty(), 1, false));
    }
}
