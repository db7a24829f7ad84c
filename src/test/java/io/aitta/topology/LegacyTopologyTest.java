package io.aitta.topology;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.topology.TopologyCommand.RegisterNode;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyDriver;
import io.aitta.topology.rules.TopologyState;
import org.junit.jupiter.api.Test;

class LegacyTopologyTest {
    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");
    private final RegisterNode registration = new RegisterNode(cluster.node("n1"));

    /** A topology of the given version, with a table "t" of two partitions that has no coordinator. */
    private TopologyBuilder oldTopology(int version) {
        cluster.accept(
                CreateTableRequest.newBuilder().setName("t").setPartitions(2).build());
        return cluster.topology().toBuilder()
                .setClusterVersion(version)
                .put(cluster.table("t"), cluster.topology().partitionsOf("t"));
    }

    private Topology converted(TopologyBuilder old) {
        return ((Decision.Changed) TopologyState.decide(old.build(), registration)).next();
    }

    private TableInfo merging(String table, String backup) {
        var record = cluster.table(table).record.toBuilder();
        record.getTableBuilder().getMergeBuilder().setId(7).setBackup(backup);
        return new TableInfo(record.build());
    }

    @Test
    void theFirstRegistrationConvertsTheTopologyInOneEpoch() {
        Topology converted = converted(oldTopology(1));

        assertThat(converted.storedClusterVersion()).isEqualTo(Release.CURRENT.minVersion());
        assertThat(converted.coordinatorOf("t").orElseThrow().voters()).hasSize(3);
        assertThat(converted.coordinatorOf("_meta")).isEmpty();
        assertThat(TopologyState.decide(converted, registration)).isInstanceOf(Decision.Unchanged.class);
    }

    @Test
    void aNewCoordinatorHasNoVoterOnALostNode() {
        Topology converted = converted(oldTopology(2).put(cluster.node("n3").declaredLost()));

        assertThat(converted.coordinatorOf("t").orElseThrow().voters())
                .containsExactlyInAnyOrder(new NodeId("n1"), new NodeId("n2"));
    }

    @Test
    void aMergeIsCancelledOnlyIfItsTableStillHasItsKeys() {
        Topology converted =
                converted(oldTopology(4).put(merging("t", "")).put(merging("default", "000012-0123456789ab")));

        assertThat(converted.table("t").orElseThrow().message().hasMerge()).isFalse();
        assertThat(converted.table("default").orElseThrow().message().hasMerge())
                .isTrue();
    }
}
