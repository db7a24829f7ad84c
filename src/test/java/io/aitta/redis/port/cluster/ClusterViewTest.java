package io.aitta.redis.port.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.FakeTopology;
import io.aitta.api.RoutingTable;
import org.junit.jupiter.api.Test;

class ClusterViewTest {
    @Test
    void theSlotMapAndTheRoutingOfKeysFollowTheRangesInTheTopology() {
        var topology = FakeTopology.uneven();
        var routing = new RoutingTable(topology);

        assertThat(new ClusterView(topology, routing, "t", false).ranges())
                .extracting(range -> range.first() + "-" + range.last() + " "
                        + range.master().id())
                .containsExactly("0-999 n2", "1000-16383 n1");
        assertThat(routing.table("t").idOf(ByteString.copyFromUtf8("hello")).partition())
                .as("slot 866")
                .isEqualTo(1);
        assertThat(routing.table("t").idOf(ByteString.copyFromUtf8("foo")).partition())
                .as("slot 12182")
                .isZero();
    }
}
