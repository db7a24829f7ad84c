package io.aitta.topology.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.membership.Bootstrap.Introduction;
import io.aitta.topology.membership.Bootstrap.Verdict;
import io.aitta.topology.membership.KnownCluster.MetaMember;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class BootstrapTest {
    private static final KnownCluster ONE = cluster("one", "n1");
    private static final KnownCluster TWO = cluster("two", "n2");

    @Test
    void aNewClusterIsBootstrappedWhenNoPresentNodeRemembersOne() {
        var verdict = decide(present("n1", "n2", "n3"), 3, false, said("n1"), said("n2"), said("n3"));
        assertThat(verdict)
                .isInstanceOfSatisfying(
                        Verdict.CreateCluster.class,
                        found -> assertThat(found.meta())
                                .containsExactlyInAnyOrder(
                                        new MetaMember(new NodeId("n1"), "i-n1"),
                                        new MetaMember(new NodeId("n2"), "i-n2"),
                                        new MetaMember(new NodeId("n3"), "i-n3")));
    }

    @Test
    void noClusterIsBootstrappedWithTooFewNodesOrMissingIntroductions() {
        assertThat(decide(present("n1", "n2"), 3, true, said("n1"), said("n2"))).isEqualTo(new Verdict.Wait());
        assertThat(decide(present("n1", "n2", "n3"), 2, true, said("n1"), said("n2")))
                .isEqualTo(new Verdict.Wait());
        assertThat(decide(present(), 1, true)).isEqualTo(new Verdict.Wait());
    }

    @Test
    void noClusterIsBootstrappedBeforeAllSeedsArePresent() {
        var seeds = List.of("n1:2", "n3:2");
        var said = List.of(inZone("n1", "a"), inZone("n2", "a"));
        assertThat(Bootstrap.decide(said, present("n1", "n2"), seeds, 1, 3, true))
                .isEqualTo(new Verdict.Wait());
        var all = List.of(inZone("n1", "a"), inZone("n2", "a"), inZone("n3", "a"));
        assertThat(Bootstrap.decide(all, present("n1", "n2", "n3"), seeds, 1, 3, true))
                .isInstanceOf(Verdict.CreateCluster.class);
    }

    @Test
    void seedsAreKnownByIpv6AddressesToo() {
        var node = NodeInfo.unregistered(new NodeId("n1"), "i-n1", "fd00::1", 7400, 7401, 7402, "a", 1);
        assertThat(Bootstrap.missing(List.of("[fd00::1]:7401", "[fd00::2]:7401"), List.of(node)))
                .containsExactly("[fd00::2]:7401");
    }

    @Test
    void aSingleNodeBootstrapsAClusterIfOneIsEnough() {
        assertThat(decide(present("n1"), 1, false, said("n1"))).isInstanceOf(Verdict.CreateCluster.class);
    }

    @Test
    void metaIsKeptInDifferentZones() {
        var nodes = List.of(inZone("n1", "a"), inZone("n2", "a"), inZone("n3", "b"), inZone("n4", "c"));
        var verdict = Bootstrap.decide(nodes, present("n1", "n2", "n3", "n4"), List.of(), 4, 3, false);
        assertThat(((Verdict.CreateCluster) verdict).meta())
                .extracting(MetaMember::node)
                .hasSize(3)
                .contains(new NodeId("n3"), new NodeId("n4"));
    }

    @Test
    void aClusterThatAMajorityRemembersIsJoinedAtOnce() {
        assertThat(decide(present("n1", "n2", "n3"), 1, false, said("n1", ONE), said("n2", ONE)))
                .isEqualTo(new Verdict.Join(ONE));
    }

    @Test
    void aClusterThatAMinorityRemembersIsJoinedAfterAllIntroductionsOrATimeout() {
        assertThat(decide(present("n1", "n2", "n3"), 3, false, said("n1", ONE))).isEqualTo(new Verdict.Wait());
        assertThat(decide(present("n1", "n2", "n3"), 3, true, said("n1", ONE))).isEqualTo(new Verdict.Join(ONE));
        assertThat(decide(present("n1", "n2", "n3"), 3, false, said("n1", ONE), said("n2"), said("n3")))
                .isEqualTo(new Verdict.Join(ONE));
    }

    @Test
    void theClusterThatMoreNodesRememberIsJoinedAndTheFirstWinsATie() {
        assertThat(decide(present("n1", "n2", "n3"), 1, false, said("n1", ONE), said("n2", TWO), said("n3", TWO)))
                .isEqualTo(new Verdict.Join(TWO));
        assertThat(decide(present("n1", "n2"), 1, false, said("n1", ONE), said("n2", TWO)))
                .isEqualTo(new Verdict.Join(ONE));
    }

    private static Verdict decide(
            Set<NodeId> present, int expectNodes, boolean waitedLongEnough, Introduction... said) {
        return Bootstrap.decide(List.of(said), present, List.of(), expectNodes, 3, waitedLongEnough);
    }

    private static Set<NodeId> present(String... names) {
        return new HashSet<>(Arrays.stream(names).map(NodeId::new).toList());
    }

    private static Introduction said(String name) {
        return new Introduction(node(name), Optional.empty());
    }

    @Test
    void theNewestRememberedRecordOfAClusterWins() {
        var moved = new KnownCluster("one", new Epoch(5), List.of(new MetaMember(new NodeId("n2"), "i-n2", false)));
        var verdict = Bootstrap.decide(
                List.of(said("n1", ONE), said("n2", moved), said("n3", ONE)),
                Set.of(new NodeId("n1"), new NodeId("n2"), new NodeId("n3")),
                List.of(),
                1,
                3,
                false);
        assertThat(verdict).isEqualTo(new Verdict.Join(moved));
    }

    @Test
    void theNewestRecordWinsEvenIfItRepeatsAnOlderOne() {
        var n1 = List.of(new MetaMember(new NodeId("n1"), "i-n1", false));
        var meanwhile = new KnownCluster("one", new Epoch(5), List.of(new MetaMember(new NodeId("n2"), "i-n2", false)));
        var again = new KnownCluster("one", new Epoch(9), n1);
        var verdict = Bootstrap.decide(
                List.of(
                        said("n1", new KnownCluster("one", new Epoch(3), n1)),
                        said("n2", meanwhile),
                        said("n3", again)),
                Set.of(new NodeId("n1"), new NodeId("n2"), new NodeId("n3")),
                List.of(),
                1,
                3,
                false);
        assertThat(verdict).isEqualTo(new Verdict.Join(again));
        var inAnotherCommand = Bootstrap.decide(
                List.of(said("n3", again), said("n2", meanwhile)),
                Set.of(new NodeId("n2"), new NodeId("n3")),
                List.of(),
                1,
                3,
                false);
        assertThat(inAnotherCommand).isEqualTo(new Verdict.Join(again));
    }

    private static Introduction said(String name, KnownCluster known) {
        return new Introduction(node(name), Optional.of(known));
    }

    private static Introduction inZone(String name, String zone) {
        return new Introduction(
                NodeInfo.unregistered(new NodeId(name), "i-" + name, name, 1, 2, 3, zone, 1), Optional.empty());
    }

    private static KnownCluster cluster(String id, String member) {
        return new KnownCluster(id, List.of(new MetaMember(new NodeId(member), "i-" + member)));
    }

    private static NodeInfo node(String name) {
        return NodeInfo.unregistered(new NodeId(name), "i-" + name, name, 7400, 7401, 7402, "z", 1);
    }
}
