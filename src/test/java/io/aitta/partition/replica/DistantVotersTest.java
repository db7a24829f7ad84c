package io.aitta.partition.replica;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.resources.ReplicaCounters;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The latency of one connection's writes to real replicas that are 30 ms apart or have slow disks, in virtual time. */
@Tag("slow")
@Tag("simulation")
class DistantVotersTest {
    private static final long ROUND_TRIP_MILLIS = 30;

    /** Two fsyncs, and the jitter of four messages. */
    private static final long OVERHEAD_MILLIS = 5;

    private static final int WRITES = 100;
    private static final byte[] SET = Operations.set(ByteString.copyFromUtf8("k"), ByteString.EMPTY, null);

    @TempDir
    Path directory;

    private ShellWorld world;

    @BeforeEach
    void createWorld() {
        world = new ShellWorld(1, ShellBug.NONE, directory, event -> {});
        world.checkpointInterval = Duration.ofMinutes(1);
    }

    private void start(long roundTripMillis) {
        world.distanceNanos = MILLISECONDS.toNanos(roundTripMillis) / 2;
        world.startQuietly();
        pass(2_000);
        assertThat(world.primary().orElseThrow().id).isEqualTo(new NodeId("n1"));
    }

    @AfterEach
    void stop() {
        world.close();
    }

    @Test
    void aWriteDoesNotWaitForTheRoundTripOfEarlierOnes() {
        start(ROUND_TRIP_MILLIS);
        assertThat(latenciesThrough("n1")).allMatch(millis -> millis <= ROUND_TRIP_MILLIS + OVERHEAD_MILLIS);
    }

    @Test
    void aForwardedWriteAddsOnlyTheRoundTripToThePrimary() {
        start(ROUND_TRIP_MILLIS);
        assertThat(latenciesThrough("n2")).allMatch(millis -> millis <= 2 * ROUND_TRIP_MILLIS + OVERHEAD_MILLIS);
        assertThat(countersOf("n2").batchesOverlapped().sum()).isGreaterThan(WRITES);
        assertThat(countersOf("n2").batchesVoided().sum()).isZero();
    }

    /** The entries arrive faster than a secondary could write them one by one. */
    @Test
    void entriesDoNotPileUpAtSecondariesWithSlowDisks() {
        startWithSlowDisks(15, "n2", "n3");
        assertThat(latenciesThrough("n1")).allMatch(millis -> millis <= 2 * (15 + OVERHEAD_MILLIS));
    }

    /** A primary that overlapped its entries would take each acknowledgement only after its next fsync. */
    @Test
    void slowDisksAreNotMistakenForDistance() {
        startWithSlowDisks(30, "n1", "n2", "n3");
        assertThat(latenciesThrough("n1")).allMatch(millis -> millis <= 2 * (30 + OVERHEAD_MILLIS));
        assertThat(countersOf("n1").batchesOverlapped().sum()).isZero();
    }

    @Test
    void busyProcessorsAreNotMistakenForDistance() {
        start(0);
        world.starvationNanos = MILLISECONDS.toNanos(1);
        latenciesThrough("n2");
        assertThat(countersOf("n2").batchesOverlapped().sum()).isZero();
    }

    private ReplicaCounters countersOf(String node) {
        var process = world.node(new NodeId(node)).process().orElseThrow();
        return process.resources.counters();
    }

    private void startWithSlowDisks(long fsyncMillis, String... nodes) {
        start(0);
        for (String node : nodes) {
            world.node(new NodeId(node)).disk().slowDown(MILLISECONDS.toNanos(fsyncMillis));
        }
    }

    /** Sends a write every 11 ms. Returns the latencies in milliseconds, except while the distance is being measured. */
    private List<Long> latenciesThrough(String node) {
        var process = world.node(new NodeId(node)).process().orElseThrow();
        var partition = world.orchestrator.anyPartition();
        var latencies = new ArrayList<Long>();
        var replies = new ArrayList<WriteReply>();
        for (int i = 0; i < 2 * WRITES; i++) {
            world.time.after(MILLISECONDS.toNanos(11L * i), () -> {
                long begun = world.time.nanos();
                process.router
                        .write(partition, SET, Acknowledgement.QUORUM, process.deadline(MILLISECONDS.toNanos(1_000)))
                        .thenAccept(reply -> {
                            replies.add(reply);
                            latencies.add(NANOSECONDS.toMillis(world.time.nanos() - begun));
                        });
            });
        }
        pass(4_000);
        assertThat(replies)
                .hasSize(2 * WRITES)
                .map(reply -> ((WriteReply.Done) reply).decode().getSet().getVersion())
                .isSorted()
                .doesNotHaveDuplicates();
        return latencies.subList(WRITES, 2 * WRITES);
    }

    private void pass(long millis) {
        world.until(world.time.nanos() + MILLISECONDS.toNanos(millis));
    }
}
