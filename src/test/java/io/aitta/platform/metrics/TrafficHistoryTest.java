package io.aitta.platform.metrics;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.record.v1.NodeSample;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class TrafficHistoryTest {
    @Test
    void theHistoryKeepsOneSampleEveryFiveSecondsForFifteenMinutes() {
        var history = new TrafficHistory();
        LongStream.rangeClosed(0, 3_600)
                .forEach(second -> history.sample(
                        SECONDS.toNanos(second),
                        () -> NodeSample.newBuilder().setMaxLag(second).build()));

        var samples = history.samples(SECONDS.toNanos(3_602));

        assertThat(samples).hasSize(180);
        assertThat(samples.get(0).getMaxLag()).isEqualTo(2_705);
        assertThat(samples.get(0).getAgeMillis()).isEqualTo(897_000);
        assertThat(samples.get(179).getAgeMillis()).isEqualTo(2_000);
    }
}
