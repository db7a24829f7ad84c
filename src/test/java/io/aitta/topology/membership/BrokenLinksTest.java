package io.aitta.topology.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class BrokenLinksTest {
    private static final Comparator<Integer> AGE = Comparator.naturalOrder();

    @Test
    void withoutBrokenLinksNoNodeIsRemoved() {
        assertThat(BrokenLinks.<Integer>none().nodesToRemove(List.of(1, 2, 3), AGE))
                .isEmpty();
    }

    @Test
    void aNodeThatNoOtherReachesIsRemoved() {
        assertThat(links(1, 3, 2, 3).nodesToRemove(List.of(1, 2, 3), AGE)).containsExactly(3);
    }

    @Test
    void theYoungerOfTwoNodesThatCannotReachEachOtherIsRemoved() {
        assertThat(links(2, 3, 3, 2).nodesToRemove(List.of(1, 2, 3), AGE)).containsExactly(3);
        assertThat(links(1, 3, 3, 1).nodesToRemove(List.of(1, 2, 3), AGE)).containsExactly(3);
        assertThat(links(1, 2, 2, 1).nodesToRemove(List.of(1, 2, 3), AGE)).containsExactly(2);
    }

    @Test
    void observationsOfARemovedNodeDoNotCount() {
        // Node 1 was paused. Since then it cannot reach the others, and they cannot reach it.
        assertThat(links(1, 2, 1, 3, 2, 1, 3, 1).nodesToRemove(List.of(1, 2, 3), AGE))
                .containsExactly(1);
        // 4 has been removed.
        assertThat(links(4, 2).nodesToRemove(List.of(1, 2, 3), AGE)).isEmpty();
    }

    @Test
    void anIsolatedNodeReachesNoOther() {
        assertThat(links(1, 2, 1, 3).nodesToRemove(List.of(1, 2, 3), AGE)).containsExactlyInAnyOrder(2, 3);
    }

    @Test
    void theMinoritySideOfANetworkPartitionIsRemoved() {
        var majority = links(1, 4, 1, 5, 2, 4, 2, 5, 3, 4, 3, 5);
        assertThat(majority.nodesToRemove(List.of(1, 2, 3, 4, 5), AGE)).containsExactlyInAnyOrder(4, 5);
    }

    /**
     * Random broken links between up to nine nodes: the remaining nodes reach each other, and all nodes choose the same
     * ones.
     */
    @Test
    void theRemainingNodesReachEachOther() {
        Seeds.each(2_000, seed -> {
            var random = new Random(seed);
            int count = 1 + random.nextInt(9);
            var members = new ArrayList<>(IntStream.range(0, count).boxed().toList());
            var builder = new BrokenLinks.Builder<Integer>();
            for (int i = random.nextInt(12); i > 0; i--) {
                int observer = random.nextInt(count);
                int subject = random.nextInt(count);
                if (observer != subject) {
                    builder.add(observer, subject);
                }
            }
            var links = builder.build();
            var without = links.nodesToRemove(members, AGE);
            for (int node : members) {
                if (!without.contains(node)) {
                    var missedBy = new ArrayList<>(links.observers().getOrDefault(node, Set.of()));
                    assertThat(without).as("seed %d, node %d", seed, node).containsAll(missedBy);
                }
            }
            Collections.shuffle(members, random);
            assertThat(links.nodesToRemove(members, AGE)).as("seed %d", seed).isEqualTo(without);
        });
    }

    @Test
    void aNodeThatMonitorsAllMembersTrustsOnlyItsOwnObservations() {
        var links = links(1, 2, 2, 1);
        var members = List.of(1, 2, 3);
        assertThat(links.areCut(1, 2, members, 9)).isTrue();
        assertThat(links.areCut(3, 2, members, 9)).as("the third reaches both").isFalse();
        assertThat(links.areCut(3, 1, members, 9)).isFalse();
    }

    @Test
    void noNodeIsCutOffFromItselfWhateverOtherNodesObserve() {
        assertThat(links(2, 1, 3, 1).areCut(1, 1, List.of(1, 2, 3), 9)).isFalse();
        assertThat(links(2, 1, 3, 1).areCut(1, 1, List.of(1, 2, 3), 2)).isFalse();
    }

    @Test
    void aNodeThatDoesNotMonitorAllMembersTrustsTheMajorityOfObservers() {
        var members = IntStream.rangeClosed(1, 12).boxed().toList();
        assertThat(links(2, 9, 3, 9, 4, 9, 5, 9).areCut(1, 9, members, 9)).isFalse();
        assertThat(links(2, 9, 3, 9, 4, 9, 5, 9, 6, 9).areCut(1, 9, members, 9)).isTrue();
    }

    /** Six of eleven nodes die at once. Node 1 was the only one that did not watch node 11. */
    @Test
    void unreachableObserversAreNotWaitedFor() {
        var members = IntStream.rangeClosed(1, 11).boxed().toList();
        var builder = new BrokenLinks.Builder<Integer>();
        for (int alive = 2; alive <= 5; alive++) {
            for (int dead = 6; dead <= 11; dead++) {
                builder.add(alive, dead);
            }
        }
        assertThat(builder.build().areCut(1, 11, members, 9)).isTrue();
        assertThat(builder.build().areCut(1, 2, members, 9)).isFalse();
    }

    @Test
    void observationsOfFormerMembersDoNotCount() {
        var members = IntStream.rangeClosed(1, 11).boxed().toList();
        assertThat(links(21, 9, 22, 9, 23, 9, 24, 9, 25, 9).areCut(1, 9, members, 9))
                .isFalse();
    }

    /** @param pairs for each broken link, the observer and the node that it cannot reach */
    private static BrokenLinks<Integer> links(int... pairs) {
        var builder = new BrokenLinks.Builder<Integer>();
        for (int i = 0; i < pairs.length; i += 2) {
            builder.add(pairs[i], pairs[i + 1]);
        }
        return builder.build();
    }
}
