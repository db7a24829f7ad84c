package io.aitta.api.admin;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.OpenServer;
import io.aitta.proto.v1.WatchTopologyRequest;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.pekko.stream.javadsl.Sink;
import org.junit.jupiter.api.Test;

class TopologyWatchTest {
    @Test
    void anIdleStreamOfDifferencesGetsEmptyOnes() throws Exception {
        try (var open = new OpenServer()) {
            var request = WatchTopologyRequest.newBuilder().setDifferences(true).build();

            var seen = new TopologyWatch(open.topology, Duration.ofMillis(10))
                    .watchTopology(request, whole -> whole)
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

    @Test
    void aTableAppearsWhenItBecomesVisibleWithoutANewTopology() throws Exception {
        try (var open = new OpenServer()) {
            var request = WatchTopologyRequest.newBuilder().setDifferences(true).build();
            var isGranted = new AtomicBoolean();

            var seen = new TopologyWatch(open.topology, Duration.ofMillis(10))
                    .watchTopology(
                            request,
                            whole -> isGranted.getAndSet(true)
                                    ? whole
                                    : whole.toBuilder()
                                            .clearTables()
                                            .clearPartitions()
                                            .build())
                    .take(2)
                    .runWith(Sink.seq(), open.system)
                    .toCompletableFuture()
                    .get(20, TimeUnit.SECONDS);

            assertThat(seen.get(0).getTablesList()).isEmpty();
            assertThat(seen.get(1).getPartitionsList())
                    .isEqualTo(open.topology.current().getPartitionsList());
        }
    }
}
