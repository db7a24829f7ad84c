package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.membership.KnownCluster.MetaMember;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.TopologyDriver;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

/** Where {@code _meta} is, by what a node remembers. */
class TopologyPlacementsTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final KnownCluster BOOTSTRAPPED = new KnownCluster("c", List.of(new MetaMember(N1, "i1")));
    private static final KnownCluster GROWN = new KnownCluster(
            "c", new Epoch(5), List.of(new MetaMember(N1, "i1", true), new MetaMember(N2, "i2", false)));
    private static final KnownCluster MOVED =
            new KnownCluster("c", new Epoch(9), List.of(new MetaMember(N2, "i2", false)));

    @Test
    void anInitialVoterHoldsMetaAndMayBootstrapIt() {
        var placements = placements("i1", BOOTSTRAPPED);
        assertThat(placements.heldBy(N1)).containsExactly(PartitionId.META);
        assertThat(placements.initialVotersOf(PartitionId.META, N1)).contains(Membership.ofVoters(N1));
        assertThat(placements("another", BOOTSTRAPPED).isHeldBy(N1, PartitionId.META))
                .as("with another data directory")
                .isFalse();
    }

    @Test
    void aLaterMemberHoldsMetaButNeverBootstrapsIt() {
        var placements = placements("i2", BOOTSTRAPPED);
        assertThat(placements.isHeldBy(N2, PartitionId.META)).isFalse();
        placements.clusterChanged(GROWN);
        assertThat(placements.isHeldBy(N2, PartitionId.META)).isTrue();
        assertThat(placements.initialVotersOf(PartitionId.META, N2)).isEmpty();
        assertThat(placements.holdersOf(PartitionId.META)).containsExactly(N1, N2);
    }

    @Test
    void aReplacedMemberNoLongerHoldsMeta() {
        var placements = placements("i1", GROWN);
        placements.clusterChanged(MOVED);
        assertThat(placements.heldBy(N1)).isEmpty();
        assertThat(placements.isHeldBy(N1, PartitionId.META)).isFalse();
        assertThat(placements.initialVotersOf(PartitionId.META, N1)).isEmpty();
    }

    @Test
    void anInitialVoterThatHasDiscardedItsReplicaJoinsInTheConfirmedTerm() {
        var placements = new TopologyPlacements(
                () -> Topology.EMPTY,
                () -> Topology.EMPTY,
                "i1",
                Optional.of(BOOTSTRAPPED),
                Map.of(PartitionId.META, new Term(7)));
        assertThat(placements.isHeldBy(N1, PartitionId.META)).isTrue();
        assertThat(placements.initialVotersOf(PartitionId.META, N1)).isEmpty();
        assertThat(placements.termOf(PartitionId.META)).isEqualTo(new Term(7));
    }

    @Test
    void aNodeThatOnceDiscardedACoordinatorBootstrapsItsReplacement() {
        var cluster = new TopologyDriver("n1");
        cluster.accept(AdminRequests.createTable(
                "t", OptionalInt.of(2), OptionalInt.of(1), TableOptions.getDefaultInstance()));
        var table = cluster.table("t").afterReplacedCoordinator();
        var replaced = cluster.topology().toBuilder()
                .put(table)
                .update(table.coordinator(), lost -> lost.replacedOn(List.of(N1), table))
                .build();
        Function<Term, Optional<Membership>> ifDiscardedIn = term -> new TopologyPlacements(
                        () -> replaced,
                        () -> replaced,
                        cluster.node("n1").incarnation(),
                        Optional.of(BOOTSTRAPPED),
                        Map.of(table.coordinator(), term))
                .initialVotersOf(table.coordinator(), N1);

        assertThat(ifDiscardedIn.apply(new Term(7))).contains(Membership.ofVoters(N1));
        assertThat(ifDiscardedIn.apply(replaced.coordinatorOf("t").orElseThrow().term()))
                .as("it has discarded a replica of the replacement")
                .isEmpty();
    }

    private static TopologyPlacements placements(String incarnation, KnownCluster known) {
        return new TopologyPlacements(
                () -> Topology.EMPTY, () -> Topology.EMPTY, incarnation, Optional.of(known), Map.of());
    }
}
