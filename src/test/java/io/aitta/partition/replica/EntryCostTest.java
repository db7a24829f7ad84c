package io.aitta.partition.replica;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.sun.management.ThreadMXBean;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Counts what one log entry costs three simulated nodes, from the lane to the response. No count depends on a clock. If a
 * change must raise a limit, first look for a step to remove. {@code LoneRequestCostTest} counts the ports and the real threads.
 */
class EntryCostTest {
    private static final int ENTRIES = 600;
    private static final ByteString KEY = ByteString.copyFromUtf8("key");
    private static final byte[] SET = Operations.set(KEY, ByteString.copyFrom(new byte[100]), null);
    private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();

    @Test
    void aSeriesOfLoneWrites(@TempDir Path directory) {
        try (var world = new ShellWorld(1, ShellBug.NONE, directory, null)) {
            world.startQuietly();
            world.await(
                    "there is a primary",
                    SECONDS.toNanos(20),
                    () -> world.primary().isPresent());
            world.until(world.now() + SECONDS.toNanos(2));

            long tasks = costOfEntry(world, world::tasks);
            long bytes = costOfEntry(world, THREADS::getCurrentThreadAllocatedBytes);

            // The lower bounds show that the entry was counted.
            assertThat(tasks).as("tasks").isBetween(10L, 19L);
            assertThat(bytes).as("allocated bytes").isBetween(20_000L, 77_000L);
        }
    }

    /** The median, because timers and checkpoints add to the cost of some entries. */
    private static long costOfEntry(ShellWorld world, LongSupplier counter) {
        var primary = world.primary().orElseThrow();
        var write = Write.toKeys(primary.ownerOf("key"), KeySlots.of(List.of(KEY)), SET);
        long[] costs = new long[ENTRIES];
        for (int i = 0; i < ENTRIES; i++) {
            var reply = new WriteReply[1];
            long before = counter.getAsLong();
            primary.process().orElseThrow().write(write, SECONDS.toNanos(5), done -> reply[0] = done);
            while (reply[0] == null) {
                world.until(world.now() + 100_000);
            }
            costs[i] = counter.getAsLong() - before;
            assertThat(reply[0]).isInstanceOf(WriteReply.Done.class);
        }
        Arrays.sort(costs);
        return costs[ENTRIES / 2];
    }
}
