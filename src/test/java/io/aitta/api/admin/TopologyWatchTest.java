package io.aitta.api.admin;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.OpenServer;
import io.aitta.proto.v1.WatchTopologyRequest;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.stream.javadsl.Sink;
import org.junit.jupiter.api.Test;

class TopologyWatchTest {
    @Test
    void anIdleStreamOfDifferencesGetsEmptyOnes() throws Exception {
        try (var open = new OpenServer()) {
            var request = WatchTopologyRequest.newBuilder().setDifferences(true).build();

            var seen = new TopologyWatch(open.topology, Duration.ofMillis(10))
                    .watchTopology(request)
                    .take(3)
                    .runWith(Sink.seq(), open.system)
                    .toCompletableFuture()
                    .get(20, TimeUnit.SECONDS);

            var whole = open.topology.current();
            assertThat(seen.get(0)).isEqualTo(whole);
            assertThat(seen.subList(1, 3)).allSatisfy(empty -> {
                assertThat(empty.getBaseEpoch()).isEqualTo(empty.getEpoch()).isEqualTo(whole.getEpoch());
                assertThat(empty.getNodesList()).isEmpty();
                assertThat(empty.getPartitionsList()).isEmpty();
            });
        }
    }
}
