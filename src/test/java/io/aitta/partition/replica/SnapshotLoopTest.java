package io.aitta.partition.replica;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.CatchUpReport;
import io.aitta.sim.MemoryDirectory;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Real replicas in virtual time. During a snapshot transfer, a client wants to write twice as much as the binlog may retain. */
@Tag("slow")
@Tag("simulation")
class SnapshotLoopTest {
    private static final int BINLOG_BYTES = 4 << 20;
    private static final int VALUE_BYTES = 50_000;
    private static final int KEYS = 100;

    @TempDir(factory = MemoryDirectory.class)
    Path directory;

    private final List<String> trace = new ArrayList<>();
    private ShellWorld world;
    private PartitionId partition;
    private ShellProcess primary;
    private ShellNode receiver;
    private int writes;

    @BeforeEach
    void startATransferThatSlowsTheWrites() {
        world = new ShellWorld(1, ShellBug.NONE, directory, trace::add);
        world.binlogBytes = BINLOG_BYTES;
        world.checkpointInterval = Duration.ofSeconds(1);
        world.startQuietly();
        passUntil("a primary", 5, () -> world.primary().isPresent());
        pass(1_000);
        partition = world.orchestrator.anyPartition();
        primary = world.primary().orElseThrow().process().orElseThrow();
        receiver = world.node(new NodeId("n3"));
        receiver.kill();
        write();
        passUntil("all keys are written", 10, () -> writes > KEYS + 50);
        receiver.start();
        passUntil("writes are slowed", 5, () -> !catchUps().isEmpty());
        assertThat(catchUps().get(0).getWriteLimit()).isBetween(256L << 10, 1L << 20);
    }

    @AfterEach
    void stop() {
        world.close();
    }

    @Test
    void theReplicaCatchesUpAfterOneSnapshot() {
        passUntil("caught up", 20, () -> lagOfReceiver() < 3);
        assertWritesHaveTheirFullRate();
        assertThat(trace)
                .filteredOn(line -> line.contains("installs a snapshot"))
                .hasSize(1);
    }

    @Test
    void aReceiverThatDiesSlowsTheWritesOnlyBriefly() {
        receiver.kill();
        passUntil("writes are not slowed", 31, () -> catchUps().stream().allMatch(each -> each.getWriteLimit() == 0));
        assertWritesHaveTheirFullRate();
        assertThat(primary.retention.lastReport().getRetainedBytes()).isLessThanOrEqualTo(BINLOG_BYTES);
    }

    private void assertWritesHaveTheirFullRate() {
        pass(500);
        int before = writes;
        pass(2_000);
        assertThat(writes - before).isGreaterThan(70);
    }

    private List<CatchUpReport> catchUps() {
        return primary.retention.lastReport().getCatchUpsList();
    }

    private long lagOfReceiver() {
        return primary.replicas.get(partition).appliedIndex()
                - receiver.process().orElseThrow().replicas.get(partition).appliedIndex();
    }

    /** Writes about 2 MB a second, one value at a time. */
    private void write() {
        byte[] value = new byte[VALUE_BYTES];
        world.random.nextBytes(value);
        byte[] set = Operations.set(ByteString.copyFromUtf8("k" + writes % KEYS), ByteString.copyFrom(value), null);
        primary.router
                .write(partition, set, Acknowledgement.QUORUM, primary.deadline(SECONDS.toNanos(2)))
                .thenAccept(reply -> {
                    if (!(reply instanceof WriteReply.Done)) {
                        world.failed("a write has failed: " + reply);
                    }
                    writes++;
                    world.time.after(MILLISECONDS.toNanos(22), this::write);
                });
    }

    private void passUntil(String what, int seconds, BooleanSupplier condition) {
        for (int i = 0; i < 10 * seconds && !condition.getAsBoolean(); i++) {
            pass(100);
        }
        assertThat(condition.getAsBoolean()).as(what + ": " + trace).isTrue();
    }

    private void pass(long millis) {
        world.until(world.time.nanos() + MILLISECONDS.toNanos(millis));
    }
}
