package io.aitta.partition.replica;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.aitta.sim.World.MILLI;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.kv.Pins;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.topology.rules.AdminRequests;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The log entries of snapshots and of transactions across partitions, on three simulated nodes. */
class TurnCostTest {
    private static final int PARTITIONS = 4;
    private static final int JOBS = 20;
    private static final long TIMEOUT = SECONDS.toNanos(10);

    /** One in each partition. */
    private static final List<String> KEYS = List.of("{a}", "{b}", "{c}", "{d}");

    @TempDir
    Path directory;

    private ShellWorld world;
    private ShellNode node;
    private int names;

    private long dataEntriesBefore;
    private long coordinatorEntriesBefore;

    private void start(long distanceNanos) {
        world = new ShellWorld(1, ShellBug.NONE, directory, null);
        world.checkpointInterval = Duration.ofMinutes(5);
        world.distanceNanos = distanceNanos;
        world.startQuietly();
        world.orchestrator.startReconciler();
        world.await(
                "there is a primary", SECONDS.toNanos(20), () -> world.primary().isPresent());
        world.orchestrator.request(AdminRequests.splitTable(ShellOrchestrator.TABLE, OptionalInt.of(PARTITIONS)));
        world.await(
                "the table is split",
                SECONDS.toNanos(60),
                () -> world.orchestrator.partitions().size() == PARTITIONS && world.orchestrator.isSettled());
        world.until(world.now() + SECONDS.toNanos(2));
        world.orchestrator.stopReconciler();
        node = world.nodes().iterator().next();
        dataEntriesBefore = entries(false);
        coordinatorEntriesBefore = entries(true);
    }

    @AfterEach
    void stop() {
        world.close();
    }

    @Test
    void aSnapshotInASeriesTakesOneEntryInEachPartitionWithTheCloseOfTheLastAndNoneAtTheCoordinator() {
        start(0);
        List<Pin> closes = List.of();
        for (int i = 0; i < JOBS; i++) {
            var taken = run(Pins.take(
                    Pin.newBuilder().setName(copyFromUtf8("s" + names++)).setLifetimeMillis(1_000),
                    SlotRange.ALL,
                    closes));
            assertThat(taken.getParts().getSlotsList()).hasSize(PARTITIONS);
            closes = List.of(Pins.closing(taken.getPinned()));
        }

        // The first turn is not part of a series yet, and the last has no successor. So their releases take entries.
        assertEntries(PARTITIONS * (JOBS + 2), 0);
        assertThat(process().replicas.pinned().size()).isEqualTo(PARTITIONS);
    }

    @Test
    void aTransactionThatOnlyReadsTakesNoEntryAtTheCoordinator() {
        start(0);
        assertThat(run(readOfTwoKeys()).getTransaction().getResultsList()).hasSize(2);
        assertEntries(4, 0);
    }

    @Test
    void aWriteSetInASeriesSharesTheEntryOfTheNextLockInItsPartition() {
        start(0);
        IntStream.range(0, JOBS).forEach(i -> setBoth(i % 2 * 2, "v"));

        assertEntries(2 * (JOBS + 3), JOBS);
    }

    @Test
    void aWriteSetDoesNotWaitWhileAReadDoes() {
        start(0);
        setBoth(0, "first");
        setBoth(2, "second");
        long committedNanos = world.now();
        var get = GetOperation.newBuilder().setKey(copyFromUtf8(KEYS.get(2))).build();

        var reply = await(process()
                .router
                .get(
                        node.ownerOf(KEYS.get(2)),
                        List.of(get),
                        ReadLevel.STRONG,
                        process().deadline(TIMEOUT))
                .toCompletableFuture());

        assertThat(((GetReply.Found) reply).value(0).orElseThrow().bytes())
                .asString()
                .isEqualTo("second");
        assertThat(world.now() - committedNanos).isLessThan(10 * MILLI);
    }

    @Test
    void overlappingReadsAtADistantCoordinatorVoidNoBatch() {
        start(20 * MILLI);
        var replies = new ArrayList<WriteReply>();
        for (var each : world.nodes()) {
            var write = Write.toKeys(each.ownerOf(KEYS.getFirst()), SlotRange.ALL, readOfTwoKeys());
            IntStream.range(0, JOBS)
                    .forEach(i -> world.time.after(
                            23 * MILLI * i, () -> each.process().orElseThrow().write(write, TIMEOUT, replies::add)));
            world.until(world.now() + SECONDS.toNanos(3));
        }

        assertThat(replies).hasSize(3 * JOBS).hasOnlyElementsOfType(WriteReply.Done.class);
        var counters = world.nodes().stream()
                .map(each -> each.process().orElseThrow().resources.counters())
                .toList();
        assertThat(counters)
                .anyMatch(each -> each.batchesOverlapped().sum() > 0)
                .allMatch(each -> each.batchesVoided().sum() == 0);
    }

    private static byte[] readOfTwoKeys() {
        var reads = TransactionRequest.newBuilder();
        KEYS.subList(0, 2)
                .forEach(key -> reads.addThenOperationsBuilder().getGetBuilder().setKey(copyFromUtf8(key)));
        return Operation.newBuilder()
                .setTransaction(reads)
                .setIsRepeatable(true)
                .build()
                .toByteArray();
    }

    private void setBoth(int firstKey, String value) {
        var sets = TransactionRequest.newBuilder();
        KEYS.subList(firstKey, firstKey + 2)
                .forEach(key -> sets.addThenOperationsBuilder()
                        .getSetBuilder()
                        .setKey(copyFromUtf8(key))
                        .setValue(ByteString.copyFromUtf8(value)));
        assertThat(run(Operations.transaction(sets.build(), null))
                        .getTransaction()
                        .getSucceeded())
                .isTrue();
    }

    private void assertEntries(int inPartitions, int atCoordinator) {
        world.until(world.now() + 200 * MILLI);
        assertThat(entries(false) - dataEntriesBefore)
                .as("the entries of the partitions")
                .isEqualTo(inPartitions);
        assertThat(entries(true) - coordinatorEntriesBefore)
                .as("the entries of the coordinator")
                .isEqualTo(atCoordinator);
    }

    private long entries(boolean ofCoordinator) {
        return process().replicas.all().stream()
                .filter(replica -> replica.id().isCoordinator() == ofCoordinator)
                .mapToLong(LocalReplica::appliedIndex)
                .sum();
    }

    private ShellProcess process() {
        return node.process().orElseThrow();
    }

    private Outcome run(byte[] operation) {
        var reply = new CompletableFuture<WriteReply>();
        process()
                .write(Write.toKeys(node.ownerOf(KEYS.getFirst()), SlotRange.ALL, operation), TIMEOUT, reply::complete);
        return ShellBank.outcomeIn(await(reply));
    }

    private <T> T await(CompletableFuture<T> future) {
        for (long end = world.now() + 2 * TIMEOUT; !future.isDone() && world.now() < end; ) {
            world.until(world.now() + MILLI / 10);
        }
        assertThat(future).isDone();
        return future.join();
    }
}
