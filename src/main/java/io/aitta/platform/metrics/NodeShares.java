package io.aitta.platform.metrics;

import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;

/** The gauges for how much of its capacity the node uses. Both are 0 until they are first set. Thread-safe. */
public final class NodeShares {
    private volatile double load;
    private volatile double bytes;

    NodeShares(MeterRegistry registry) {
        Gauge.builder("aitta.node.load.share", () -> load)
                .description("The share of its cores that the node uses, averaged over minutes")
                .register(registry);
        Gauge.builder("aitta.node.bytes.share", () -> bytes)
                .description("The share of the space for replicas that the node's replicas take")
                .register(registry);
    }

    public void set(double loadShare, double bytesShare) {
        load = loadShare;
        bytes = bytesShare;
    }
}
