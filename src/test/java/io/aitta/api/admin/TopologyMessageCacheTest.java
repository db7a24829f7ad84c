package io.aitta.api.admin;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.orchestrator.TestViews;
import io.aitta.platform.health.Fault;
import io.aitta.proto.v1.Node;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class TopologyMessageCacheTest {
    @Test
    void anUnhealthyNodeIsShownWithItsFault() throws Exception {
        var nodes = new FakeNodes();
        nodes.faults.put(new NodeId("n002"), new Fault(Fault.Kind.DISK_SLOW, "the disk of node n002 is slow"));
        try (var messages = new TopologyMessageCache(TestViews.of(PublicTopologyTest.cluster(3, Map.of())), nodes)) {
            assertThat(messages.current().getNodesList())
                    .extracting(Node::getFault)
                    .containsExactly("", "disk_slow", "");
            assertThat(messages.current().getNodes(1).getFaultMessage()).isEqualTo("the disk of node n002 is slow");
        }
    }

    @Test
    void aRelocatedNodeDoesNotSendClientsToTheOriginalCluster() throws Exception {
        var view = TestViews.of(PublicTopologyTest.cluster(3, Map.of("users", 3)));
        try (var messages = new TopologyMessageCache(view, new FakeNodes(), Set.of("10.0.0.2:7401", "10.0.0.3:7401"))) {
            assertThat(messages.current().getNodesList())
                    .extracting(Node::getGrpcEndpoint)
                    .containsExactly("10.0.0.1:7400", "", "");
        }
    }
}
