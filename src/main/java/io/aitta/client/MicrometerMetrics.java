package io.aitta.client;

import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.Timer;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * Records a client's calls in a Micrometer registry. The application must depend on
 * {@code io.micrometer:micrometer-core}. Clients may share an instance; instances for one registry need different tags.
 * Thread-safe.
 *
 * <ul>
 *   <li>{@code aitta.client.calls}: a timer of completed calls, including their retries. Its tags are {@code method},
 *       {@code table} and {@code outcome}, which is {@code OK} or the {@link AittaException#reason}
 *   <li>{@code aitta.client.retries}: a counter, with the tags {@code method} and {@code table}
 *   <li>{@code aitta.client.pending}: a gauge of the calls that have not completed
 * </ul>
 *
 * <pre>{@code
 * var registry = new io.micrometer.core.instrument.simple.SimpleMeterRegistry();
 * AittaClient client = AittaClient.builder()
 *         .endpoints("127.0.0.1:7400")
 *         .metrics(new MicrometerMetrics(registry))
 *         .build();
 * }</pre>
 */
public final class MicrometerMetrics implements ClientMetrics {
    private record Series(String method, String table, String outcome) {}

    private final MeterRegistry registry;
    private final Tags tags;
    private final LongAdder pending = new LongAdder();
    private final Map<Series, Timer> timers = new ConcurrentHashMap<>();

    /** @param tags keys and values in turn, which every meter gets */
    public MicrometerMetrics(MeterRegistry registry, String... tags) {
        this.registry = registry;
        this.tags = Tags.of(tags);
        Gauge.builder("aitta.client.pending", pending, LongAdder::sum)
                .description("Calls that have not completed")
                .tags(this.tags)
                .register(registry);
    }

    @Override
    public void callStarted(String method, String table) {
        pending.increment();
    }

    @Override
    public void callRetried(String method, String table) {
        registry.counter("aitta.client.retries", tags.and("method", method, "table", table))
                .increment();
    }

    @Override
    public void callCompleted(String method, String table, long nanos, @Nullable AittaException failure) {
        pending.decrement();
        String outcome = failure == null ? "OK" : failure.reason().name();
        timers.computeIfAbsent(new Series(method, table, outcome), this::timer).record(nanos, TimeUnit.NANOSECONDS);
    }

    private Timer timer(Series series) {
        return Timer.builder("aitta.client.calls")
                .description("Completed calls, including their retries")
                .tags(tags.and("method", series.method(), "table", series.table(), "outcome", series.outcome()))
                .register(registry);
    }
}
