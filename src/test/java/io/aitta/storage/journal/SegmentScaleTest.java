package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.LiveHeap;
import io.aitta.Tier;
import io.aitta.storage.journal.SegmentRecord.Kind;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A large log of small entries needs little memory, is recovered in seconds, and can be read anywhere. */
@Tag("slow")
class SegmentScaleTest {
    private static final int SEGMENT_BYTES = 16 << 20;
    private static final int REPLICAS = 16;
    private static final int PAYLOAD_BYTES = Integer.getInteger("aitta.journal.payload", 160);
    private static final long BYTES =
            (long) Integer.getInteger("aitta.journal.mebibytes", Tier.amount(384, 1024)) << 20;

    @TempDir
    Path directory;

    @Test
    void aLargeLogIsRecoveredQuicklyIntoASmallIndex() throws IOException {
        long rows = fill();
        long heapBefore = LiveHeap.bytes();
        long cpuBefore = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
        long begun = System.nanoTime();
        try (var log = SegmentLog.open(Segment.Disk.REAL, directory, SEGMENT_BYTES)) {
            double seconds = (System.nanoTime() - begun) / 1e9;
            double cpuSeconds = (ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime() - cpuBefore) / 1e9;
            long heap = LiveHeap.bytes() - heapBefore;
            var random = new Random(1);
            begun = System.nanoTime();
            for (int read = 0; read < 1_000; read++) {
                long from = 1 + random.nextLong(rows - 100);
                var found = log.events(id(read % REPLICAS), from, from + 99, Long.MAX_VALUE);
                assertThat(found.size()).isEqualTo(100);
                assertThat(found.get(99).sequenceNumber()).isEqualTo(from + 99);
            }
            System.out.printf(
                    "%,d entries in %,d MiB: recovered in %.1f s (%.1f s of CPU), index of %.1f MiB, 100 old entries in %d us%n",
                    rows * REPLICAS,
                    log.bytes() >> 20,
                    seconds,
                    cpuSeconds,
                    heap / 1048576.0,
                    (System.nanoTime() - begun) / 1_000_000);
            assertThat(heap)
                    .as("only the newest segments take heap for each row")
                    .isLessThan(8 << 20);
            assertThat(cpuSeconds).isLessThan(10.0 * BYTES / (1 << 30));
        }
    }

    /** @return the number of rows of each replica */
    private long fill() throws IOException {
        var payload = new byte[PAYLOAD_BYTES];
        long row = 0;
        try (var log = SegmentLog.open(Segment.Disk.REAL, directory, SEGMENT_BYTES)) {
            while (log.bytes() < BYTES) {
                var frame = new ArrayList<SegmentRecord>();
                while (frame.size() * PAYLOAD_BYTES < 2 << 20) {
                    row++;
                    for (int replica = 0; replica < REPLICAS; replica++) {
                        frame.add(new SegmentRecord(Kind.EVENT, id(replica), Rig.row(row, payload)));
                    }
                }
                log.append(frame);
            }
        }
        return row;
    }

    private static String id(int replica) {
        return "node-1|users@3/" + replica;
    }
}
