package io.aitta.topology;

import io.aitta.proto.v1.Maintenance;

/** The duration of a node's {@link Maintenance}. */
public final class Maintenances {
    /** Nothing is repaired meanwhile, so a longer absence needs a drain. The alerts in deploy/prometheus rely on it. */
    public static final long MAX_MILLIS = 24 * 3_600_000L;

    private Maintenances() {}

    /**
     * For how long a maintenance must still last, as far as the topology can tell.
     *
     * @param nowMillis Unix time, only for a maintenance that was granted before cluster version 7, and has no duration
     */
    public static long longestMillis(Maintenance granted, long nowMillis) {
        return granted.getRequests() > 0
                ? granted.getLongestMillis()
                : Math.max(0, Math.min(MAX_MILLIS, granted.getEndMillis() - nowMillis));
    }
}
