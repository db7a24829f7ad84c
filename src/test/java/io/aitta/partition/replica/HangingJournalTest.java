package io.aitta.partition.replica;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.host.PrimaryTransfer;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.platform.health.Fault;
import io.aitta.topology.Topology;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** How soon a primary with a hanging journal is replaced, in virtual time. {@link SlowDiskTest} has the real disks. */
@Tag("slow")
class HangingJournalTest {
    /** A simulated node reports its disk after 400 ms, and its election timeout is 100 ms. */
    private static final long TAKE_OVER = MILLISECONDS.toNanos(800);

    @Test
    void aWriteDoesNotWaitUntilAFormerPrimaryHasFsyncedItsVoteOnASlowDisk(@TempDir Path directory) {
        try (var world = new ShellWorld(1, ShellBug.NONE, directory, event -> {})) {
            world.startQuietly();
            world.until(SECONDS.toNanos(3));
            var partition = world.orchestrator.anyPartition();
            var old = world.primary().orElseThrow();
            var process = old.process().orElseThrow();
            var key = ByteString.copyFromUtf8("k");

            process.health.report(new Fault(Fault.Kind.DISK_SLOW, "the disk is slow"));
            old.disk().hang(MILLISECONDS.toNanos(390));
            new PrimaryTransfer(old.id, process.replicas, process.health, () -> Topology.EMPTY).toHealthyNodes();
            world.until(world.time.nanos() + MILLISECONDS.toNanos(2));
            var write = process.router.write(
                    partition,
                    Operations.set(key, key, null),
                    Acknowledgement.QUORUM,
                    process.deadline(SECONDS.toNanos(10)));
            world.until(world.time.nanos() + MILLISECONDS.toNanos(350));

            assertThat(write).isCompleted();
        }
    }

    @Test
    void anotherPrimaryTakesOverWithinTwiceTheLimitForAHangingDisk(@TempDir Path directory) {
        try (var world = new ShellWorld(1, ShellBug.NONE, directory, event -> {})) {
            world.startQuietly();
            world.until(SECONDS.toNanos(3));
            var partition = world.orchestrator.anyPartition();
            var old = world.primary().orElseThrow();
            var process = old.process().orElseThrow();
            var key = ByteString.copyFromUtf8("k");

            old.disk().hang(SECONDS.toNanos(60));
            process.router.write(
                    partition,
                    Operations.set(key, key, null),
                    Acknowledgement.QUORUM,
                    process.deadline(SECONDS.toNanos(10)));
            world.until(world.time.nanos() + TAKE_OVER);

            assertThat(world.ids())
                    .filteredOn(id -> !id.equals(old.id))
                    .anyMatch(id -> world.node(id).process().orElseThrow().isPrimary(partition));
        }
    }
}
