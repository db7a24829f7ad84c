package io.aitta.api;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.BytesValue;
import io.aitta.Await;
import io.aitta.api.keys.RequestValidator;
import io.aitta.api.watch.OpenWatches;
import io.aitta.api.watch.WatchService;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.redis.codec.ElementCodec;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.function.BooleanSupplier;
import org.apache.pekko.Done;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Source;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What is read for a connection's streams must be charged even while the connection's actor has no time for it. */
@Timeout(120)
class BusyConnectionTest {
    private static final int VALUE_BYTES = 500_000;
    private static final ByteString VALUE = ByteString.copyFrom(new byte[VALUE_BYTES]);

    private final MemoryBudget budget = new MemoryBudget(32 << 20);
    private final MemoryBudget.Reservation memory = budget.open("a test", 0).reserve();

    @Test
    void theChangesOfAWatchAreChargedUntilTheyAreEmitted() throws Exception {
        var topology = new FakeTopology();
        topology.publish(FakeTopology.of(3, "default", 1));
        var changes = new FakeChanges(topology);
        var partitions = new FakePartitions();
        partitions.logs = changes;
        var watch = new WatchService(
                        partitions,
                        changes,
                        new Routing(topology),
                        new RequestValidator(OpenServer.LIMITS),
                        ElementCodec.ALL_TYPES,
                        new OpenWatches(changes, partitions::nowMillis))
                .watch(
                        WatchRequest.newBuilder().setTable("default").build(),
                        TestCalls.within(Duration.ofMinutes(1)).chargedTo(memory))
                .filter(response -> response.getEventsCount() > 0);

        assertChargedUntilEmitted(
                watch, () -> changes.waiting() == 1, () -> changes.set(new PartitionId("default", 1, 0), "k", VALUE));
    }

    @Test
    void aPageIsChargedUntilItIsEmitted() throws Exception {
        var page = new CompletableFuture<Optional<BytesValue>>();
        var reads = List.of(page, new CompletableFuture<Optional<BytesValue>>());
        var pages = PageSource.of(reads::iterator, Iterator::next, reader -> {}, memory);

        assertChargedUntilEmitted(
                pages, () -> page.getNumberOfDependents() > 0, () -> page.complete(Optional.of(BytesValue.of(VALUE))));
    }

    private <T> void assertChargedUntilEmitted(
            Source<T, NotUsed> stream, BooleanSupplier isReading, Runnable completeRead) throws Exception {
        var block = new CompletableFuture<Done>();
        var blocked = new CountDownLatch(1);
        var resume = new CountDownLatch(1);
        Source<T, NotUsed> neighbor = Source.completionStage(block).mapConcat(done -> {
            blocked.countDown();
            resume.await();
            return List.of();
        });
        var first = stream.merge(neighbor).runWith(Sink.<T>head(), OpenServer.SHARED_SYSTEM.get());
        try {
            Await.until("the stream reads", isReading::getAsBoolean);
            block.complete(Done.getInstance());
            blocked.await();
            completeRead.run();
            assertThat(budget.used()).isGreaterThan(VALUE_BYTES);
        } finally {
            resume.countDown();
        }
        first.toCompletableFuture().get();
        assertThat(budget.used()).isBetween(0L, 1_000L);
    }
}
