package io.aitta.node.metrics;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.Predicate;

/** A bounded log of the node's most recent slow requests. Thread-safe. */
public final class SlowLog {
    private final long thresholdNanos;
    private final int most;
    private final Counter entered;
    private final Deque<SlowRequest> newestFirst = new ArrayDeque<>();

    SlowLog(MetricsSettings settings, MeterRegistry registry) {
        this.entered = Counter.builder("aitta.slow.requests")
                .description("Requests that took longer than aitta.slow-log.threshold")
                .register(registry);
        this.thresholdNanos = settings.slowThreshold().toNanos();
        this.most = settings.slowEntries();
    }

    /** Whether a request with this duration belongs in the log. */
    public boolean isSlow(long nanos) {
        return nanos >= thresholdNanos;
    }

    public long thresholdNanos() {
        return thresholdNanos;
    }

    public synchronized void add(SlowRequest request) {
        entered.increment();
        if (newestFirst.size() == most) {
            newestFirst.removeLast();
        }
        newestFirst.addFirst(request);
    }

    /** @return at most {@code limit} requests, the newest first */
    public synchronized List<SlowRequest> newest(Predicate<SlowRequest> wanted, int limit) {
        return newestFirst.stream().filter(wanted).limit(limit).toList();
    }
}
