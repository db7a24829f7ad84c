package io.aitta.topology;

/**
 * Limits how often the orchestrator writes a new topology epoch on its own initiative. Each epoch sends the whole
 * topology to every node, so its cost is proportional to the number of nodes times the number of partitions. A large
 * cluster therefore collects more changes in each epoch. The limit applies separately to the reports of new primaries
 * and to the reconciler, so that neither can starve the other. Admin commands and node registrations do not wait.
 */
public final class EpochPacing {
    public static final long BYTES_PER_SECOND = 16 << 20;

    /** Writing an epoch to {@code _meta} takes about this long, so a shorter interval needs no timer. */
    private static final long MIN_INTERVAL_NANOS = 10_000_000;

    private EpochPacing() {}

    /**
     * The minimum time between two epochs, in nanoseconds: the time to send this topology to every node at
     * {@link #BYTES_PER_SECOND}. 0 in a small cluster.
     */
    public static long intervalNanos(Topology topology) {
        long bytes =
                (long) TopologyCodec.encode(topology).length * topology.nodes().size();
        long nanos = bytes * 1_000_000_000L / BYTES_PER_SECOND;
        return nanos < MIN_INTERVAL_NANOS ? 0 : nanos;
    }
}
