package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.FakeTopology;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.common.KeyHash;
import java.util.Random;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RoutingEvidenceTest {
    private static final TableRoutes THIRD = routes(partition -> partition % 3 == 0);

    private final RoutingEvidence evidence = new RoutingEvidence();
    private final Random random = new Random(1);

    @Test
    void aClientThatSendsOnlyThisNodesKeysIsRecognizedUntilItSendsAnother() {
        assertThat(concludes(THIRD, ownSlots(THIRD).limit(50))).isTrue();
        assertThat(concludes(THIRD, IntStream.of(THIRD.slotsOf(1).first()))).isFalse();
    }

    @Test
    void aPlainClientIsNeverRecognized() {
        assertThat(concludes(THIRD, slots().limit(1_000_000))).isFalse();
        assertThat(concludes(routes(partition -> partition > 0), slots().limit(1_000_000)))
                .isFalse();
    }

    @Test
    void aClientThatCorrectsItsStaleTopologyIsRecognizedHoweverOftenItWasWrong() {
        assertThat(concludes(THIRD, slots().limit(1_000_000))).isFalse();
        assertThat(concludes(THIRD, ownSlots(THIRD).limit(200))).isTrue();
    }

    @Test
    void aFewKeysOrKeysInTheOrderOfAScanAreNoEvidence() {
        int queue = THIRD.slotsOf(3).first();
        var half = routes(partition -> partition < 6);
        assertThat(concludes(THIRD, IntStream.range(0, 1_000).map(i -> i % 2 * queue)))
                .isFalse();
        assertThat(concludes(half, IntStream.range(0, KeyHash.SLOTS).flatMap(slot -> IntStream.of(slot, queue))))
                .isFalse();
    }

    @Test
    void keysFromTheTimeWhenThisNodeHadAllPrimariesAreNoEvidence() {
        assertThat(concludes(routes(partition -> true), slots().limit(200))).isFalse();
        assertThat(concludes(THIRD, slots().limit(1_000))).isFalse();
    }

    @Test
    void aRecognizedClientStaysSoWhenAPrimaryMovesAway() {
        assertThat(concludes(THIRD, ownSlots(THIRD).limit(2_000))).isTrue();
        var moved = routes(partition -> partition == 0);
        ownSlots(THIRD)
                .limit(100)
                .forEach(
                        slot -> assertThat(concludes(moved, IntStream.of(slot))).isTrue());
    }

    /** Whether the evidence is conclusive after any of these slots. */
    private boolean concludes(TableRoutes table, IntStream slots) {
        boolean wasConclusive = false;
        for (int slot : slots.toArray()) {
            evidence.observe(table, slot, "n1");
            wasConclusive |= evidence.isConclusive();
        }
        return wasConclusive;
    }

    private IntStream slots() {
        return random.ints(0, KeyHash.SLOTS);
    }

    private IntStream ownSlots(TableRoutes table) {
        return slots().filter(slot ->
                table.primaryOf(table.slots().partitionOfSlot(slot)).equals("n1"));
    }

    /** A table of 12 partitions, whose primaries are on n1 or else on n2. */
    private static TableRoutes routes(IntPredicate isOnFirstNode) {
        var topology = FakeTopology.of(1, "t", 12).toBuilder();
        for (var partition : topology.getPartitionsBuilderList()) {
            if (!isOnFirstNode.test(partition.getPartition())) {
                partition.getReplicasBuilder(0).setNode("n1");
                partition.getReplicasBuilder(1).setNode("n2");
            }
        }
        return new RoutingTable(topology.build()).table("t");
    }
}
