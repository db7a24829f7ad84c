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
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The log entries of snapshots and of transactions across partitions, on three simulated nodes. */
class TurnCostTest {
    private static final int PARTITIONS = 4;
    private static final int JOBS = 20;
    private static final long TIMEOUT = SECONDS.toNanos(10);

    /** One in each partition. */
    private static final List<String> KEYS = List.of("{a}", "{b}", "{c}", "{d}");

    private static ShellWorld world;
    private static ShellNode node;
    private static int names;

    private long dataEntriesBefore;
    private long coordinatorEntriesBefore;

    @BeforeAll
    static void start(@TempDir Path directory) {
        world = new ShellWorld(1, ShellBug.NONE, directory, null);
        world.checkpointInterval = Duration.ofMinutes(5);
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
    }

    @AfterAll
    static void stop() {
        world.close();
    }

    @BeforeEach
    void beginAtRest() {
        world.until(world.now() + SECONDS.toNanos(2));
        dataEntriesBefore = entries(false);
        coordinatorEntriesBefore = entries(true);
    }

    @Test
    void aSnapshotInASeriesTakesOneEntryInEachPartitionWithTheCloseOfTheLastAndNoneAtTheCoordinator() {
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
        var reads = TransactionRequest.newBuilder();
        KEYS.subList(0, 2)
                .forEach(key -> reads.addThenOperationsBuilder().getGetBuilder().setKey(copyFromUtf8(key)));

        assertThat(run(Operation.newBuilder()
                                .setTransaction(reads)
                                .setIsRepeatable(true)
                                .build()
                                .toByteArray())
                        .getTransaction()
                        .getResultsList())
                .hasSize(2);
        assertEntries(4, 0);
    }

    @Test
    void aWriteSetInASeriesSharesTheEntryOfTheNextLockInItsPartition() {
        IntStream.range(0, JOBS).forEach(i -> setBoth(i % 2 * 2, "v"));

        assertEntries(2 * (JOBS + 3), JOBS);
    }

    @Test
    void aWriteSetDoesNotWaitWhileAReadDoes() {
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

    private static void setBoth(int firstKey, String value) {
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

    private static long entries(boolean ofCoordinator) {
        return process().replicas.all().stream()
                .filter(replica -> replica.id().isCoordinator() == ofCoordinator)
                .mapToLong(LocalReplica::appliedIndex)
                .sum();
    }

    private static ShellProcess process() {
        return node.process().orElseThrow();
    }

    private static Outcome run(byte[] operation) {
        var reply = new CompletableFuture<WriteReply>();
        process()
                .write(Write.toKeys(node.ownerOf(KEYS.getFirst()), SlotRange.ALL, operation), TIMEOUT, reply::complete);
        return ShellBank.outcomeIn(await(reply));
    }

    private static <T> T await(CompletableFuture<T> future) {
        for (long end = world.now() + 2 * TIMEOUT; !future.isDone() && world.now() < end; ) {
            world.until(world.now() + MILLI / 10);
        }
        assertThat(future).isDone();
        return future.join();
    }
}
