package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Status;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Strong reads on three simulated nodes: what they cost, and what they return after a machine was paused. */
class ConfirmedReadsTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("key");
    private static final long TIMEOUT = SECONDS.toNanos(10);

    private ShellWorld world;
    private ShellNode primary;
    private ShellNode secondary;

    @BeforeEach
    void start(@TempDir Path directory) {
        world = new ShellWorld(1, ShellBug.NONE, directory, null);
        world.hidesSuspensions = true;
        world.checkpointInterval = Duration.ofMinutes(5);
        world.nodes().forEach(ShellNode::start);
        world.await(
                "there is a primary", SECONDS.toNanos(20), () -> world.primary().isPresent());
        world.until(world.now() + SECONDS.toNanos(2));
        primary = world.primary().orElseThrow();
        secondary = world.nodes().stream()
                .filter(node -> node != primary)
                .findFirst()
                .orElseThrow();
        set(primary, "old");
    }

    @AfterEach
    void stop() {
        world.close();
    }

    private static ShellProcess at(ShellNode node) {
        return node.process().orElseThrow();
    }

    private long set(ShellNode node, String value) {
        var reply = new CompletableFuture<WriteReply>();
        byte[] set = Operations.set(KEY, ByteString.copyFromUtf8(value), null);
        at(node).write(Write.toKeys(node.ownerOf("key"), KeySlots.of(List.of(KEY)), set), TIMEOUT, reply::complete);
        assertThat(await(reply)).isInstanceOf(WriteReply.Done.class);
        return reply.join().index();
    }

    private static CompletionStage<GetReply> get(ShellNode node, ReadLevel level, long timeoutNanos) {
        var gets = List.of(GetOperation.newBuilder().setKey(KEY).build());
        return at(node).router.getFirst(node.ownerOf("key"), gets, level, at(node).deadline(timeoutNanos));
    }

    private <T> T await(CompletionStage<T> stage) {
        var future = stage.toCompletableFuture();
        for (long end = world.now() + 2 * TIMEOUT; !future.isDone() && world.now() < end; ) {
            world.until(world.now() + MILLI / 10);
        }
        assertThat(future).isDone();
        return future.join();
    }

    /** The value, or the reason of the rejection. */
    private String resultOf(CompletionStage<GetReply> read) {
        return switch (await(read)) {
            case GetReply.Found found -> new String(found.value(0).orElseThrow().bytes(), StandardCharsets.UTF_8);
            case Rejection rejection -> rejection.reason().name();
        };
    }

    /**
     * Pauses the primary's machine, while the others elect a successor and change the key. The primary resumes
     * without a connection to them. Returns the index of the write.
     */
    private long replacePausedPrimary() {
        long pauseNanos = SECONDS.toNanos(8);
        long resumesAt = world.now() + pauseNanos;
        at(primary).suspend(pauseNanos);
        world.network.isolate(primary.id, pauseNanos + SECONDS.toNanos(1));
        world.until(world.now() + SECONDS.toNanos(4));
        long index = set(secondary, "new");
        world.until(resumesAt + 1);
        return index;
    }

    private Status statusOfPrimary() {
        return at(primary).replicas.get(primary.ownerOf("key")).status().orElseThrow();
    }

    @Test
    void aPrimaryWhoseClocksHaveStoodStillReturnsAnOldValueOnlyUnderItsLease() {
        long index = replacePausedPrimary();

        var underLease = get(primary, ReadLevel.LEASE, TIMEOUT);
        var strong = get(primary, ReadLevel.STRONG, TIMEOUT);
        var inSession = get(primary, new ReadLevel.Session(index), TIMEOUT);

        assertThat(resultOf(underLease)).isEqualTo("old");
        assertThat(resultOf(strong)).isEqualTo(ErrorReason.NO_QUORUM.name());
        assertThat(resultOf(inSession)).isEqualTo(ErrorReason.NO_QUORUM.name());
        world.until(world.now() + SECONDS.toNanos(3));
        assertThat(resultOf(get(primary, ReadLevel.STRONG, TIMEOUT))).isEqualTo("new");
    }

    @Test
    void suchAPrimaryServesNoBulkRead() {
        replacePausedPrimary();

        var query = new Query.Changes(Query.Changes.INDEX_ONLY, KeySpan.ALL, 1, false);
        var reply = await(at(primary)
                .router
                .changes(
                        primary.ownerOf("key"),
                        query,
                        ReadLevel.STRONG,
                        at(primary).deadline(TIMEOUT)));

        assertThat(reply)
                .isInstanceOfSatisfying(
                        Rejection.class,
                        rejection -> assertThat(rejection.reason()).isEqualTo(ErrorReason.NO_QUORUM));
    }

    @Test
    void concurrentReadsOfAnIdlePartitionShareProbesAndWakeNoReplica() {
        world.until(world.now() + SECONDS.toNanos(5));
        var before = statusOfPrimary();

        var reads = IntStream.range(0, 100)
                .mapToObj(i -> get(primary, ReadLevel.STRONG, TIMEOUT))
                .toList();

        assertThat(reads).allSatisfy(read -> assertThat(resultOf(read)).isEqualTo("old"));
        assertThat(world.network.probes)
                .as("one for the first read, and one for all others")
                .isEqualTo(2);
        assertThat(statusOfPrimary()).as("no append has renewed the lease").isEqualTo(before);
    }

    @Test
    void aReadThatAVoterForwardsAndAReadUnderTheLeaseNeedNoProbe() {
        assertThat(resultOf(get(secondary, ReadLevel.STRONG, TIMEOUT))).isEqualTo("old");
        assertThat(resultOf(get(primary, ReadLevel.LEASE, TIMEOUT))).isEqualTo("old");

        assertThat(world.network.probes).isZero();
    }

    @Test
    void aReadIsServedWhicheverOtherVoterIsSilent() {
        for (var silent : world.nodes()) {
            if (silent != primary) {
                at(silent).virtual.pause();
                long begun = world.now();

                assertThat(resultOf(get(primary, ReadLevel.STRONG, TIMEOUT))).isEqualTo("old");

                assertThat(world.now() - begun).isLessThan(30 * MILLI);
                at(silent).virtual.resume();
                world.until(world.now() + 50 * MILLI);
            }
        }
    }

    @Test
    void aPrimaryThatIsCutOffRejectsItsReadsByTheirDeadlineOrWhenItNotices() {
        world.network.isolate(primary.id, TIMEOUT);
        long begun = world.now();

        var hasty = get(primary, ReadLevel.STRONG, 50 * MILLI);
        var patient = get(primary, ReadLevel.STRONG, TIMEOUT);

        assertThat(resultOf(hasty)).isEqualTo(ErrorReason.NO_PRIMARY.name());
        assertThat(resultOf(patient)).isEqualTo(ErrorReason.NO_QUORUM.name());
        assertThat(world.now() - begun).isLessThan(SECONDS.toNanos(1));
    }
}
