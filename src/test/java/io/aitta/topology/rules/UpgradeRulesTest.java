package io.aitta.topology.rules;

import static io.aitta.topology.rules.AdminRequests.finalizeUpgrade;
import static io.aitta.topology.rules.AdminRequests.removeNode;
import static io.aitta.topology.rules.TopologyDriver.byAdmin;
import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.Release;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.TableOptions;
import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.BootstrapCluster;
import io.aitta.topology.TopologyCommand.RegisterNode;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class UpgradeRulesTest {
    private static final int NOW = Release.CURRENT.maxVersion();
    private static final int NEXT = NOW + 1;
    private static final Release OLD = Release.CURRENT;
    private static final Release NEW = new Release("new", NOW, NEXT);

    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");

    private RegisterNode start(String node, Release release) {
        return new RegisterNode(cluster.node(node).withRelease(release));
    }

    private void upgrade(String... nodes) {
        Stream.of(nodes).forEach(node -> cluster.accept(start(node, NEW)));
    }

    @Test
    void aNewClusterGetsTheHighestVersionThatAllItsNodesSupport() {
        var nodes = List.of(
                start("n1", new Release("a", 1, 9)).node(),
                start("n2", new Release("b", 2, 7)).node());
        var bootstrap =
                new BootstrapCluster("c", nodes, List.of(id("n1")), 1, CreateTableRequest.getDefaultInstance(), 1);
        var first = (Decision.Changed) TopologyState.decide(Topology.EMPTY, bootstrap);
        assertThat(first.next().clusterVersion()).isEqualTo(7);
    }

    @Test
    void aTableChoosesLeaseReadsOnlyAtClusterVersion8() {
        var options = TableOptions.newBuilder().setDefaultReadConsistency(ReadConsistency.READ_CONSISTENCY_LEASE);
        var alter = TopologyDriver.byAdmin(AdminRequests.alterTable("default", options.build()), Set.of());
        var before = cluster.topology().toBuilder().setClusterVersion(7).build();

        assertThat(((Decision.Rejected) TopologyState.decide(before, alter))
                        .rejection()
                        .message())
                .contains("needs cluster version 8");
        assertThat(TopologyState.decide(cluster.topology(), alter)).isInstanceOf(Decision.Changed.class);
    }

    @Test
    void onlyFinalizingRaisesTheVersion() {
        assertThat(cluster.changes(start("n1", NEW))).containsExactly("node n1 runs release new");
        upgrade("n1", "n2", "n3");
        assertThat(cluster.topology().clusterVersion()).isEqualTo(NOW);
        cluster.accept(finalizeUpgrade(NEXT));
        assertThat(cluster.topology().clusterVersion()).isEqualTo(NEXT);
        cluster.unchangedBy(finalizeUpgrade(NEXT));
        assertThat(cluster.rejected(finalizeUpgrade(NOW)).message()).contains("cannot be lowered");
    }

    @Test
    void finalizingNamesTheNodesThatAreNotUpgraded() {
        upgrade("n2");
        assertThat(cluster.rejected(finalizeUpgrade(NEXT)))
                .isEqualTo(new Rejection(
                        ErrorReason.UNSUPPORTED_VERSION,
                        "cluster version " + NEXT + " is not supported by release " + OLD.name()
                                + " on n1, n3; upgrade these nodes first"));
    }

    @Test
    void aDowngradeThatRegistersFirstStopsTheFinalization() {
        upgrade("n1", "n2", "n3");
        cluster.accept(start("n3", OLD));
        assertThat(cluster.rejected(finalizeUpgrade(NEXT)).message()).contains(OLD.name() + " on n3;");
    }

    @Test
    void aDowngradeThatRegistersSecondIsRejected() {
        upgrade("n1", "n2", "n3");
        cluster.accept(finalizeUpgrade(NEXT));
        var rejection = cluster.rejected(start("n3", OLD));
        assertThat(rejection.reason()).isEqualTo(ErrorReason.UNSUPPORTED_VERSION);
        assertThat(rejection.message()).contains("too old for the cluster", "no downgrade");
    }

    @Test
    void aNodeThatIsDownStopsTheFinalizationBecauseItMayBeBeingDowngraded() {
        upgrade("n1", "n2", "n3");
        var rejection = cluster.rejected(byAdmin(finalizeUpgrade(NEXT), cluster.upBut("n3")));
        assertThat(rejection.reason()).isEqualTo(ErrorReason.NODE_NOT_UP);
        assertThat(rejection.message()).contains("start n3");
    }

    @Test
    void aLostNodeDoesNotCount() {
        upgrade("n1", "n2");
        cluster.accept(byAdmin(removeNode(id("n3"), true), cluster.upBut("n3")));
        cluster.accept(byAdmin(finalizeUpgrade(NEXT), cluster.upBut("n3")));
        assertThat(cluster.topology().clusterVersion()).isEqualTo(NEXT);
    }

    @Test
    void aRollingUpgradeCannotSkipARelease() {
        assertThat(cluster.rejected(start("n1", new Release("later", NEXT, NEXT + 1)))
                        .message())
                .startsWith("release later is too new for the cluster, which has cluster version " + NOW)
                .contains("stop all nodes of the cluster, and then start each with release later");
    }
}
