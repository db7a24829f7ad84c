package io.aitta.partition.replica.flow;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class StallDetectorTest {
    private final AtomicLong nanos = new AtomicLong();
    private final StallDetector detector = new StallDetector(nanos::get);

    @Test
    void aCallIsAStallOnlyOnceItHasStoppedComputing() {
        detector.watch(() -> {
            // The first check loads classes, which takes CPU time too.
            isStalledAfter(Duration.ZERO);
            assertThat(isStalledAfter(Duration.ZERO)).isFalse();
            for (int i = 0; i < 3; i++) {
                compute();
                assertThat(isStalledAfter(Duration.ofSeconds(2))).isFalse();
            }
            assertThat(isStalledAfter(Duration.ofSeconds(2))).isFalse();
            assertThat(isStalledAfter(Duration.ofSeconds(1))).isTrue();
            return null;
        });
        assertThat(isStalledAfter(Duration.ZERO)).isFalse();
    }

    private boolean isStalledAfter(Duration time) {
        nanos.addAndGet(time.toNanos());
        return detector.find(new NodeId("n1"), 0, StallDetector.LIMIT).isPresent();
    }

    private static void compute() {
        var threads = ManagementFactory.getThreadMXBean();
        long end = threads.getCurrentThreadCpuTime() + Duration.ofMillis(30).toNanos();
        while (threads.getCurrentThreadCpuTime() < end) {
            Thread.onSpinWait();
        }
    }
}
