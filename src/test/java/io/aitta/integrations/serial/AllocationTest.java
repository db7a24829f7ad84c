package io.aitta.integrations.serial;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Guards the bytes that a partition's thread allocates for a request. Unlike time, they do not depend on the machine. The
 * limits are a tenth above what was measured without escape analysis, which the tests' C1 does not have.
 */
@Tag("slow")
class AllocationTest {
    private static final int KEYS = 2_000;
    private static final int BATCHES = 50;

    @ParameterizedTest(name = "{0}")
    @CsvSource({"SET, 3050", "HSET, 4700", "ZADD, 12600", "XADD, 7900", "SESSION, 11300"})
    void aRequestAllocatesNoMoreThanItDid(Workload workload, long maxBytes, @TempDir Path directory) {
        var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        try (var partition = new SerialPartition(directory)) {
            var batches = workload.prepare(partition, KEYS, 2 * BATCHES);
            batches.subList(0, BATCHES).forEach(partition::writeChecked);

            long before = threads.getCurrentThreadAllocatedBytes();
            batches.subList(BATCHES, 2 * BATCHES).forEach(partition::write);
            long bytes = (threads.getCurrentThreadAllocatedBytes() - before) / (BATCHES * Workload.BATCH);

            System.out.println(workload + " allocates " + bytes + " bytes");
            assertThat(bytes).isPositive().isLessThanOrEqualTo(maxBytes);
        }
    }
}
