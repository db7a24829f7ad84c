package io.aitta.api.watch;

import static io.aitta.api.Rejections.rejected;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.Eventually;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Rejections;
import io.aitta.api.StreamReader;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.WatchTopologyRequest;
import io.grpc.Status.Code;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class WatchTest {
    private final OpenServer open = new OpenServer();

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void aWatcherSeesTheCurrentTopologyAndEveryChange() {
        var watcher = watch(0, Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(watcher.epochs()).containsExactly(3L));
        open.topology.publish(FakeTopology.of(4, "default", 16));
        Eventually.holds(() -> assertThat(watcher.epochs()).containsExactly(3L, 4L));
        Topology lostNode = FakeTopology.of(4, "default", 16).toBuilder()
                .setOrchestratorNode("n2")
                .build();
        open.topology.publish(lostNode);
        Eventually.holds(() -> assertThat(watcher.epochs()).containsExactly(3L, 4L, 4L));
        open.topology.publish(lostNode);
        open.topology.publish(FakeTopology.of(2, "default", 16));
        open.topology.publish(FakeTopology.of(5, "default", 16));
        Eventually.holds(() -> assertThat(watcher.epochs()).containsExactly(3L, 4L, 4L, 5L));
    }

    @Test
    void aWatcherThatKnowsTheEpochGetsNothingUntilAChange() {
        var watcher = watch(3, Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(open.topology.listeners).hasSize(1));
        open.topology.publish(FakeTopology.of(4, "default", 16));
        Eventually.holds(() -> assertThat(watcher.epochs()).containsExactly(4L));
    }

    @Test
    void aSlowWatcherGetsOnlyTheNewestTopology() {
        var watcher = watch(0, 1);
        Eventually.holds(() -> assertThat(watcher.epochs()).containsExactly(3L));
        // The topologies are so large that the connection's window and buffers hold only a few of them.
        for (long epoch = 4; epoch <= 300; epoch++) {
            open.topology.publish(FakeTopology.of(epoch, "t".repeat(256), 256));
        }
        watcher.request(1_000);
        Eventually.holds(() -> assertThat(watcher.epochs()).endsWith(300L));
        assertThat(watcher.epochs()).hasSizeLessThan(100).isSorted();
    }

    @Test
    void aWatcherOfDiffsGetsTheFullTopologyOnceAndThenTheChanges() {
        var watcher = watch(0, Integer.MAX_VALUE, true);
        Eventually.holds(() -> assertThat(watcher.epochs()).containsExactly(3L));
        assertThat(watcher.seen.get(0)).isEqualTo(open.topology.current());
        open.topology.publish(moved(4, 7));
        Eventually.holds(() -> assertThat(watcher.epochs()).containsExactly(3L, 4L));
        Topology change = watcher.seen.get(1);
        assertThat(change.getBaseEpoch()).isEqualTo(3);
        assertThat(change.getNodesList()).isEmpty();
        assertThat(change.getTablesList()).isEmpty();
        assertThat(change.getPartitionsList()).singleElement().satisfies(partition -> {
            assertThat(partition.getPartition()).isEqualTo(7);
            assertThat(partition.getTerm()).isEqualTo(4);
        });
    }

    @Test
    void aSlowWatcherOfDiffsGetsThemMergedWithoutLoss() {
        var watcher = watch(0, 1, true);
        Eventually.holds(() -> assertThat(watcher.epochs()).containsExactly(3L));
        Topology topology = open.topology.current();
        for (int epoch = 4; epoch <= 2_000; epoch++) {
            var next = topology.toBuilder().setEpoch(epoch);
            next.getPartitionsBuilder(epoch % 16).setTerm(epoch);
            topology = next.build();
            open.topology.publish(topology);
        }
        watcher.request(10_000);
        Eventually.holds(() -> assertThat(watcher.epochs()).endsWith(2_000L));
        long at = 3;
        var terms = new long[16];
        for (Topology change : watcher.seen.subList(1, watcher.seen.size())) {
            assertThat(change.getBaseEpoch()).as("there is no gap").isEqualTo(at);
            at = change.getEpoch();
            change.getPartitionsList().forEach(partition -> terms[partition.getPartition()] = partition.getTerm());
        }
        for (var partition : topology.getPartitionsList()) {
            assertThat(terms[partition.getPartition()]).isEqualTo(partition.getTerm());
        }
        assertThat(watcher.epochs()).hasSizeLessThan(1_900);
    }

    /** Measures the time from a topology change on the node to the listener of a client, with 10,000 partitions. */
    @Test
    @Tag("slow")
    @SuppressWarnings("try")
    void aChangeIsPushedToClientsAtOnce() throws Exception {
        var large = FakeTopology.of(4, "default", 250).toBuilder();
        for (int i = 1; i < 40; i++) {
            var other = FakeTopology.of(4, "t" + i, 250);
            large.addAllTables(other.getTablesList()).addAllPartitions(other.getPartitionsList());
        }
        var topology = large.build();
        open.topology.publish(topology);
        var seen = new LinkedBlockingQueue<Long>();
        var address = open.server.address();
        try (var client = AittaClient.builder()
                        .endpoints("127.0.0.1:" + address.getPort())
                        .build();
                var watch = client.watchTopology(told -> seen.add(told.getEpoch()))) {
            assertThat(seen.poll(20, TimeUnit.SECONDS)).isEqualTo(4);
            var micros = new ArrayList<Long>();
            for (long epoch = 5; epoch < 25; epoch++) {
                var next = topology.toBuilder().setEpoch(epoch);
                next.getPartitionsBuilder((int) epoch).setTerm(epoch);
                topology = next.build();
                long begun = System.nanoTime();
                open.topology.publish(topology);
                assertThat(seen.poll(20, TimeUnit.SECONDS)).isEqualTo(epoch);
                micros.add((System.nanoTime() - begun) / 1_000);
            }
            Collections.sort(micros);
            System.out.printf(
                    "push of a change to a client, 10,000 partitions: p50 %,d us, max %,d us%n",
                    micros.get(10), micros.get(19));
            assertThat(micros.get(10))
                    .as("microseconds, on a machine that does other things too")
                    .isLessThan(500_000);
        }
    }

    @Test
    @SuppressWarnings("try")
    void clientsLearnOfAnUnreachableNodeWithoutANewEpoch() throws Exception {
        var topology = FakeTopology.of(4, "default", 1).toBuilder();
        open.topology.publish(topology.build());
        var seen = new LinkedBlockingQueue<Topology>();
        try (var client = AittaClient.builder()
                        .endpoints("127.0.0.1:" + open.server.address().getPort())
                        .build();
                var watch = client.watchTopology(seen::add)) {
            assertThat(seen.poll(20, TimeUnit.SECONDS).getEpoch()).isEqualTo(4);
            topology.getNodesBuilder(0).setState(NodeState.NODE_STATE_UNREACHABLE);
            open.topology.publish(topology.build());
            assertThat(seen.poll(20, TimeUnit.SECONDS).getNodes(0).getState())
                    .isEqualTo(NodeState.NODE_STATE_UNREACHABLE);
        }
    }

    private static Topology moved(long epoch, int partition) {
        var topology = FakeTopology.of(epoch, "default", 16).toBuilder();
        topology.getPartitionsBuilder(partition).setTerm(epoch);
        return topology.build();
    }

    @Test
    void aDisconnectedWatcherIsRemoved() {
        var watcher = watch(0, 1);
        Eventually.holds(() -> assertThat(watcher.epochs()).hasSize(1));
        watcher.cancel();
        Eventually.holds(() -> assertThat(open.topology.listeners).isEmpty());
    }

    @Test
    void watchersAboveTheLimitAreRejectedUntilCapacityIsFree() {
        var first = watch(0, 1);
        var second = watch(0, 1);
        Eventually.holds(() -> assertThat(open.topology.listeners).hasSize(2));
        var third = watch(0, 1);
        Eventually.holds(() -> assertThat(third.failure).isNotNull());
        new Rejections(third.failure)
                .with(Code.RESOURCE_EXHAUSTED, "OVERLOADED")
                .saying("aitta.limits.watch-streams");
        first.cancel();
        Eventually.holds(() -> assertThat(open.topology.listeners).hasSize(1));
        var fourth = watch(0, 1);
        Eventually.holds(() -> assertThat(fourth.epochs()).containsExactly(3L));
        assertThat(second.failure).isNull();
        assertThat(second.completed).isFalse();
    }

    @Test
    void aClosingPortTellsWatchersToUseAnotherNode() throws Exception {
        var watcher = watch(0, 1);
        Eventually.holds(() -> assertThat(watcher.epochs()).hasSize(1));
        open.server.close(Duration.ofSeconds(20)).toCompletableFuture().get(10, TimeUnit.SECONDS);
        Eventually.holds(() -> assertThat(watcher.failure).isNotNull());
        new Rejections(watcher.failure).with(Code.UNAVAILABLE, "STOPPING");
        assertThat(open.topology.listeners).isEmpty();
    }

    @Test
    void theHealthServiceReportsTheHealthOfTheNode() {
        var health = HealthGrpc.newBlockingStub(open.channel);
        for (String service : List.of("", "aitta.v1.Kv", "aitta.v1.Admin")) {
            var request = HealthCheckRequest.newBuilder().setService(service).build();
            open.ready.set(true);
            assertThat(health.check(request).getStatus()).isEqualTo(ServingStatus.SERVING);
            open.ready.set(false);
            assertThat(health.check(request).getStatus()).isEqualTo(ServingStatus.NOT_SERVING);
        }
        rejected(() -> health.check(
                        HealthCheckRequest.newBuilder().setService("nope").build()))
                .with(Code.NOT_FOUND, "SERVICE_NOT_FOUND");
    }

    @Test
    void aHealthWatcherIsNotifiedOnlyOfChanges() {
        var watcher = new StreamReader<HealthCheckResponse>(Integer.MAX_VALUE);
        HealthGrpc.newStub(open.channel).watch(HealthCheckRequest.getDefaultInstance(), watcher);
        Eventually.holds(() -> assertThat(watcher.seen).hasSize(1));
        open.ready.set(false);
        Eventually.holds(() -> assertThat(watcher.seen)
                .extracting(HealthCheckResponse::getStatus)
                .containsExactly(ServingStatus.SERVING, ServingStatus.NOT_SERVING));
    }

    @Test
    void aWatcherOfAnUnknownServiceIsKept() {
        var watcher = new StreamReader<HealthCheckResponse>(Integer.MAX_VALUE);
        HealthGrpc.newStub(open.channel)
                .watch(HealthCheckRequest.newBuilder().setService("nope").build(), watcher);
        Eventually.holds(() -> assertThat(watcher.seen)
                .extracting(HealthCheckResponse::getStatus)
                .containsExactly(ServingStatus.SERVICE_UNKNOWN));
        assertThat(watcher.failure).isNull();
        assertThat(watcher.completed).isFalse();
    }

    private TopologyWatcher watch(long knownEpoch, int wanted) {
        return watch(knownEpoch, wanted, false);
    }

    private TopologyWatcher watch(long knownEpoch, int wanted, boolean differences) {
        var watcher = new TopologyWatcher(wanted);
        AdminGrpc.newStub(open.channel)
                .watchTopology(
                        WatchTopologyRequest.newBuilder()
                                .setKnownEpoch(knownEpoch)
                                .setDifferences(differences)
                                .build(),
                        watcher);
        return watcher;
    }

    private static final class TopologyWatcher extends StreamReader<Topology> {
        TopologyWatcher(int wanted) {
            super(wanted);
        }

        /** Drops the empty differences that a stream gets if the test stalls. */
        @Override
        public void onNext(Topology message) {
            if (message.getBaseEpoch() == message.getEpoch()) {
                request(1);
            } else {
                super.onNext(message);
            }
        }

        List<Long> epochs() {
            return seen.stream().map(Topology::getEpoch).toList();
        }
    }
}
