package io.aitta.api;

import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.MetricsSettings;
import io.aitta.platform.metrics.RequestMetrics.Kind;
import io.aitta.platform.metrics.Tracing;
import java.time.Duration;

/** Creates the {@link Call} that the server would pass, for tests that call a service directly. */
public final class TestCalls {
    public static final MetricsSettings SETTINGS =
            new MetricsSettings(3, 3, Duration.ofSeconds(1), Duration.ofSeconds(1), Duration.ofMillis(100), 10, 1_000);

    /** For tests that read no metrics. Each instance listens to every garbage collection until it is closed. */
    public static final Metrics METRICS = new Metrics(SETTINGS, Tracing.off(), "test");

    private TestCalls() {}

    public static Call within(Duration time) {
        long now = System.nanoTime();
        var operation = METRICS.requests().operation("test", Kind.OTHER);
        return new Call(now + time.toNanos(), new RequestContext(operation, RequestIds.UNKNOWN, now));
    }
}
