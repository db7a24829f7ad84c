package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.core.topology.Epoch;
import io.aitta.core.topology.NodeInfo;
import io.aitta.core.topology.PartitionInfo;
import io.aitta.core.topology.TableInfo;
import io.aitta.core.topology.Topology;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class MajorityDowningTest {
    @Test
    void ofTwoHalvesTheOneWithMostVotersOfMetaGoesOn() {
        var topology = topology(4, "n1", "n2", "n3");
        assertThat(goesOn(topology, "n2", "n3")).isTrue();
        assertThat(goesOn(topology, "n1", "n4")).isFalse();
    }

    @Test
    void aHalfOfTheMembersDoesNotGoOnIfMoreNodesMayStartOnTheOtherSide() {
        assertThat(goesOn(topology(5, "n1", "n2", "n3"), "n1", "n2")).isFalse();
    }

    @Test
    void neitherHalfGoesOnIfBothHaveAsManyVotersOfMeta() {
        assertThat(goesOn(topology(2, "n1", "n2"), "n1")).isFalse();
        assertThat(goesOn(topology(2, "n1", "n2"), "n2")).isFalse();
    }

    @Test
    void nobodyGoesOnWithoutATopology() {
        assertThat(goesOn(Topology.EMPTY, "n1")).isFalse();
    }

    private static boolean goesOn(Topology topology, String... here) {
        return MajorityDowning.isHalfWithMeta(nodes(here).collect(Collectors.toSet()), topology);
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
                        new TableInfo(PartitionId.META.table(), Epoch.ZERO, 1, 3, true),
                        List.of(PartitionInfo.founded(
                                PartitionId.META, nodes(meta).toList()))));
    }

    private static Stream<NodeId> nodes(String... ids) {
        return Stream.of(ids).map(NodeId::new);
    }
}
