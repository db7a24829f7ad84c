package io.aitta.platform.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class GcPauseTest {
    @Test
    void aPauseOfThisJvmIsReportedOnlyIfItIsLong() {
        try (var tolerant = reporting(Duration.ofHours(1));
                var strict = reporting(Duration.ofMillis(1))) {
            System.gc();
            Await.until("the JVM has announced its pause", () -> strict.longGcPauseMillis() > 0);
            assertThat(tolerant.longGcPauseMillis()).isZero();
            Await.until("the pause is an event", () -> !strict.events().events().isEmpty());
            assertThat(tolerant.events().events()).isEmpty();
        }
    }

    private static Metrics reporting(Duration longPause) {
        var second = Duration.ofSeconds(1);
        return new Metrics(new MetricsSettings(1, 1, second, longPause, second, 1, 1), Tracing.off(), "n1");
    }
}
