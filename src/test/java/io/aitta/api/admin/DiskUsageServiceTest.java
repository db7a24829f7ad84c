package io.aitta.api.admin;

import static io.aitta.api.admin.Responses.done;
import static io.aitta.api.admin.Responses.soon;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.aitta.common.NodeId;
import io.aitta.orchestrator.TestViews;
import io.aitta.orchestrator.TopologyView;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.proto.v1.GetDiskUsageRequest;
import io.aitta.proto.v1.GetDiskUsageResponse;
import io.aitta.proto.v1.PrefixUsage;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests with a table of four partitions on three nodes, each of which has all partitions. */
class DiskUsageServiceTest {
    private final FakeNodes nodes = new FakeNodes()
            .with("n001", NodeState.UP)
            .with("n002", NodeState.UP)
            .with("n003", NodeState.UP);
    private final TopologyView view = TestViews.of(PublicTopologyTest.cluster(3, Map.of("users", 4)));
    private final TopologyMessageCache messages = new TopologyMessageCache(view, nodes);

    @AfterEach
    void close() throws Exception {
        messages.close();
    }

    private GetDiskUsageResponse usage() {
        var service = new DiskUsageService(view, messages, new LiveStateCollector(nodes.agents, nodes));
        return done(service.getDiskUsage(GetDiskUsageRequest.getDefaultInstance(), soon()));
    }

    private void report(String node, String prefix, long bytes, int picks) {
        nodes.report(new NodeId(node), report -> {
            var sample = report.getDiskUsageBuilder().getSampleBuilder();
            sample.getTotalBuilder().setBytes(1_000);
            sample.addPrefixesBuilder()
                    .setPicks(picks)
                    .setUsage(PrefixUsage.newBuilder()
                            .setTable("users")
                            .setPrefix(prefix)
                            .setBytes(bytes));
        });
    }

    @Test
    void theNodesPrefixesAreAddedUpAndOnlyTheInformativeOnesAreListed() {
        report("n001", "app:", 1_000, 9);
        report("n001", "app:cache:", 960, 9);
        report("n001", "both:", 15, 1);
        report("n002", "both:", 15, 2);
        report("n002", "chance:", 500, 2);
        report("n002", "small:", 19, 9);

        assertThat(usage().getPrefixesList())
                .extracting(PrefixUsage::getPrefix, PrefixUsage::getBytes)
                .containsExactly(tuple("app:cache:", 960L), tuple("both:", 30L));
    }

    @Test
    void anotherReplicaIsSampledInPlaceOfANodeThatIsDown() {
        nodes.with("n001", NodeState.DOWN);
        report("n002", "a:", 1, 1);
        report("n003", "a:", 1, 1);

        assertThat(usage().getSilentNodesList()).containsExactly("n001");
        assertThat(usage().getUnsampledPartitionsMap()).isEmpty();
    }

    @Test
    void thePartitionsOfSilentNodesAndOfTheOlderReleaseAreNamed() {
        nodes.silent.add(new NodeId("n001"));

        var usage = usage();

        assertThat(usage.getExact()).isFalse();
        assertThat(usage.getSilentNodesList()).containsExactly("n001", "n002", "n003");
        assertThat(usage.getUnsampledPartitionsMap())
                .containsKeys("users/0", "users/3")
                .doesNotContainKey("_meta/0");
        assertThat(usage.getUnsampledPartitionsMap().values()).allMatch(reason -> reason.endsWith("did not respond"));
    }
}
