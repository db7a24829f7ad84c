package io.aitta.platform.metrics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class LatencyTest {
    private final long[] counts = new long[Latency.CLASSES];

    private void record(Duration latency) {
        counts[Latency.bucketOf(latency.toNanos())]++;
    }

    @Test
    void eachLatencyCountsInOneBucket() {
        record(Duration.ofNanos(50_000));
        record(Duration.ofMillis(7));
        record(Duration.ofSeconds(60));
        assertThat(counts).containsExactly(1, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 1);
    }

    @Test
    void quantilesAreInterpolatedWithinTheirBucket() {
        for (int i = 0; i < 99; i++) {
            record(Duration.ofNanos(700_000));
        }
        record(Duration.ofMillis(80));
        assertThat(Latency.quantileMillis(counts, 0.5)).isBetween(0.5, 1.0);
        assertThat(Latency.quantileMillis(counts, 0.99)).isCloseTo(1, within(0.01));
        assertThat(Latency.quantileMillis(counts, 0.999)).isBetween(50.0, 100.0);
    }

    @Test
    void aQuantileAboveAllBucketsIsTheLastBound() {
        record(Duration.ofSeconds(60));
        assertThat(Latency.quantileMillis(counts, 0.99)).isEqualTo(5_000);
    }

    @Test
    void withoutRequestsThereIsNoLatency() {
        assertThat(Latency.quantileMillis(counts, 0.99)).isZero();
        assertThat(Latency.quantileMillis(new long[0], 0.5)).isZero();
    }
}
