package io.aitta.topology.rules;

import static io.aitta.topology.rules.AdminRequests.drainNode;
import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Maps;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.space.Turns;
import io.aitta.orchestrator.PartialTransactions;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.proto.v1.TurnState;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.TopologyCommand.RegisterNode;
import io.aitta.topology.balancer.Planner;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ForcedTopologyTest {
    private static final NodeId N4 = id("n4");
    private static final SlotRange LOWER = SlotRange.evenPart(0, 2);

    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");

    /** The survivor, n4, has no replica of _meta. */
    @BeforeEach
    void createTable() {
        cluster.accept(new RegisterNode(TopologyStateTest.node("n4", 1)));
        cluster.accept(AdminRequests.createTable(
                "t", OptionalInt.of(2), OptionalInt.of(3), TableOptions.getDefaultInstance()));
    }

    @Test
    void theSurvivorAloneHoldsMetaAndThePartitionsThatItHasDataOf() {
        cluster.accept(drainNode(N4, Optional.empty()));
        Topology old = cluster.topology();
        Topology forced = force(old, Map.of(t(0), LOWER)).topology();

        assertThat(forced.clusterId()).isEqualTo("new");
        assertThat(forced.formerClusterIds()).containsExactly(old.clusterId());
        assertThat(forced.epoch().value()).isEqualTo(old.epoch().value() + ForcedTopology.SKIPPED_EPOCHS);
        assertThat(forced.nodes()).extracting(NodeInfo::id).containsExactly(ForcedTopology.LOST, N4);
        assertThat(forced.node(N4).orElseThrow().takesReplicas()).isTrue();
        assertThat(forced.partition(PartitionId.META).orElseThrow().initialVoters())
                .containsExactly(N4);
        assertThat(forced.partition(t(0)).orElseThrow())
                .matches(PartitionInfo::recovering)
                .matches(partition -> partition.voters().equals(List.of(N4)));
        assertThat(forced.hasLostAllReplicas(forced.partition(t(1)).orElseThrow()))
                .isTrue();
        assertThat(forced.table("t").orElseThrow().message().getRecoveries())
                .as("the recoveries of a table whose coordinator is replaced")
                .isEqualTo(ForcedTopology.SKIPPED_RECOVERY_EPOCHS + 2)
                .isEqualTo((int) forced.coordinatorOf("t").orElseThrow().term().recoveryEpoch());
        assertThat(PartialTransactions.of(force(old, Map.of(t(0), LOWER)))).containsEntry("t", Turns.NONE);
        assertThat(forced.removed())
                .extracting(RemovedNodeRecord::getClusterEndpoint)
                .containsExactly(cluster.node("n1").message().getClusterEndpoint(), "", "");
        assertThat(TopologyCodec.decode(TopologyCodec.encode(forced))).isEqualTo(forced);
    }

    @Test
    void theAffectedTurnsBeginAtThePartitionThatIsFurthestBehind() {
        assertThat(PartialTransactions.of(forceWithFences(turn(3, 1), turn(2, 7))))
                .containsEntry("t", turn(2, 7));
    }

    @Test
    void aCoordinatorContinuesAboveAFenceOfRecoveriesThatTheTopologyHasMissed() {
        var fence = turn(Term.firstOfRecoveryEpoch(2).value() + 5, 1);

        Topology forced = forceWithFences(turn(1, 1), fence).topology();

        assertThat(forced.coordinatorOf("t").orElseThrow().term().value()).isGreaterThan(fence.getTerm());
    }

    private static TurnNumber turn(long term, long counter) {
        return TurnNumber.newBuilder().setTerm(term).setCounter(counter).build();
    }

    private ForcedTopology forceWithFences(TurnNumber... fences) {
        var ends = new HashMap<PartitionId, ReplicaEnd>();
        for (int i = 0; i < fences.length; i++) {
            var turns = TurnState.newBuilder().setNewestTurn(fences[i]).build();
            ends.put(t(i), new ReplicaEnd(SlotRange.evenPart(i, 2), new Term(1), 1, 0, Membership.NONE, turns));
        }
        var survivors = new ForcedTopology.Survivors(cluster.topology(), Map.of(N4, ends), Set.of());
        return ForcedTopology.of(survivors, "new", 0);
    }

    @Test
    void aFormerIdJoinsAsNewAndGetsReplicasButNoneOfALostPartition() {
        Topology forced = force(cluster.topology(), Map.of(t(0), LOWER)).topology();
        var empty = NodeInfo.unregistered(id("n1"), "empty", "n1", 1, 2, 3, "z", 1);
        var recovered = forced.toBuilder()
                .update(t(0), partition -> partition.withRecovering(false))
                .build();
        Topology grown = Topologies.after(recovered, new RegisterNode(empty));
        assertThat(Planner.plan(grown, new Planner.Conditions(Set.of(N4, id("n1")), Set.of()))
                        .moves())
                .extracting(move -> move.partition())
                .containsExactly(cluster.table("default").coordinator(), t(0), t(0).coordinator());
    }

    @Test
    void aCoordinatorWithoutASurvivorIsReplacedAndOneWithASurvivorIsRecovered() {
        var coordinator = t(0).coordinator();
        var replaced = force(cluster.topology(), Map.of(t(0), LOWER))
                .topology()
                .partition(coordinator)
                .orElseThrow();
        assertThat(replaced.initialVoters()).containsExactly(N4);
        assertThat(replaced.term().recoveryEpoch()).isPositive();

        Topology forced = force(cluster.topology(), Map.of(t(0), LOWER, coordinator, SlotRange.ALL))
                .topology();
        assertThat(forced.partition(coordinator).orElseThrow().recovering()).isTrue();
        assertThat(ForcedTopology.replacedCoordinators(forced))
                .containsExactly(cluster.table("default").coordinator());
        assertThat(forced.partitionsOf("t")).hasSize(2);
    }

    @Test
    void aReplicaThatHasMissedASplitIsTheSourceOfTheChild() {
        var next = cluster.topology().toBuilder();
        next.split(t(0));
        next.split(t(2));
        var forced = force(next.build(), Map.of(t(0), LOWER));
        assertThat(Maps.transformValues(forced.sources(), ForcedTopology.Source::partition))
                .isEqualTo(Map.of(t(0), t(0), t(2), t(0), t(3), t(0)));
    }

    /** The topology and each replica stop at their own points of a random series of splits, and any replica may be missing. */
    @Test
    @Simulator(minSeeds = 200)
    void everySlotThatTheSurvivorHasIsKeptHoweverFarItsTopologyIsBehind() {
        Seeds.each(200, this::forceAfterRandomSplits);
    }

    /** In this history, a child is unknown, and each known partition has split again later. */
    @Test
    void aMissingChildIsInventedEvenIfEveryPartitionHasALaterChild() {
        forceAfterRandomSplits(527_328_522);
    }

    private void forceAfterRandomSplits(long seed) {
        var random = new Random(seed);
        var history = new ArrayList<>(List.of(cluster.topology()));
        for (int i = 0; i < 5; i++) {
            var next = history.get(i).toBuilder();
            next.split(t(random.nextInt(2 + i)));
            history.add(next.build());
        }
        var slots = new HashMap<PartitionId, SlotRange>();
        for (int number = 0; number < 7; number++) {
            var id = t(number);
            var then = history.get(random.nextInt(history.size())).partition(id);
            then.ifPresent(partition -> slots.put(id, partition.slots()));
        }

        var forced = force(history.get(random.nextInt(history.size())), slots);

        assertThat(forced.sources())
                .as("seed " + seed)
                .containsKeys(slots.keySet().toArray(PartitionId[]::new));
        forced.sources()
                .forEach((id, source) -> assertThat(slots.get(source.partition())
                                .contains(forced.topology()
                                        .partition(id)
                                        .orElseThrow()
                                        .slots()))
                        .isTrue());
    }

    @Test
    void slotsThatASnapshotHasTakenAwayAreLostAndNotEmpty() {
        var forced = force(cluster.topology(), Map.of(t(0), SplitPoints.lowerHalf(LOWER)));
        PartitionInfo child = forced.topology().partition(t(2)).orElseThrow();
        assertThat(child.slots()).isEqualTo(SplitPoints.upperHalf(LOWER));
        assertThat(forced.topology().hasLostAllReplicas(child)).isTrue();
        assertThat(forced.topology().splitting()).isEmpty();
    }

    private PartitionId t(int partition) {
        return cluster.id("t", partition);
    }

    private ForcedTopology force(Topology last, Map<PartitionId, SlotRange> slots) {
        var contacts = Set.of(cluster.node("n1").message().getClusterEndpoint());
        Map<PartitionId, ReplicaEnd> ends =
                Maps.transformValues(slots, range -> new ReplicaEnd(range, new Term(1), 1, 0, Membership.NONE, null));
        return ForcedTopology.of(new ForcedTopology.Survivors(last, Map.of(N4, ends), contacts), "new", 0);
    }
}
