package io.aitta.api.keys;

import static io.aitta.api.Requests.utf8;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.Call;
import io.aitta.api.FakePartitions;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Requests;
import io.aitta.api.Routing;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRead;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.ReadConsistency;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A node whose topology lags behind a split. The key "a" moves to the child, and "b" stays. */
@Timeout(30)
class RedirectTest {
    private static final int HALF = 8192;

    private final FakePartitions partitions = new FakePartitions();
    private final FakeTopology topology = new FakeTopology();
    private final Routing routing = new Routing(topology);
    private final RequestValidator checks = new RequestValidator(OpenServer.LIMITS);
    private final ExpiryClock clock = new ExpiryClock(partitions);

    @BeforeEach
    void parentHasSplit() {
        topology.publish(FakeTopology.of(1, "default", 1));
        partitions.onRead = (partition, keys) ->
                partition.partition() == 0 && keys.stream().anyMatch(key -> key[0] == 'a')
                        ? completedFuture(new Rejection(ErrorReason.WRONG_PARTITION, "split"))
                        : null;
    }

    private static Call within(long millis) {
        return Call.ofOtherPort(System.nanoTime() + millis * 1_000_000);
    }

    @Test
    void batchesOfReadsAreRegroupedAfterARedirect() {
        var batches = new BatchService(partitions, routing, checks, clock, OpenServer.fakeCommands());
        partitions.apply(
                new PartitionId("default", 1, 0),
                Operation.newBuilder().setSet(Requests.set("b", "v")).build());
        var keys = MultiGetRequest.newBuilder()
                .setTable("default")
                .addKeys(utf8("a"))
                .addKeys(utf8("b"));
        var read = batches.multiGet(keys.build(), within(20_000)).toCompletableFuture();
        topology.splitAt(0, HALF);
        assertThat(read.join().getReadsList())
                .noneMatch(KeyRead::hasError)
                .extracting(KeyRead::getFound)
                .containsExactly(false, true);
    }

    @Test
    void aSessionThatHasSeenTheChildIsNotServedByALaggingParent() {
        var request = Requests.get("a").setConsistency(ReadConsistency.READ_CONSISTENCY_SESSION);
        request.getHeaderBuilder()
                .addSeenBuilder()
                .setTableEpoch(1)
                .setPartition(1)
                .setIndex(7);
        var read = new Reads(routing, checks, clock).get(request.build()).send(partitions, within(20_000));
        assertThat(partitions.reads.peek().level()).isEqualTo(ReadLevel.STRONG);
        topology.splitAt(0, HALF);
        assertThat(read.toCompletableFuture().join().getHeader().getPositions(0).getPartition())
                .isEqualTo(1);
        assertThat(partitions.lastLevel).isEqualTo(new ReadLevel.Session(7));
    }
}
