package io.aitta.client;

import io.aitta.proto.v1.ReadConsistency;
import java.time.Duration;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** The consistency level of a read: which writes it must see, and therefore which replicas can serve it. Immutable. */
public final class Consistency {
    /** The table's default, which is STRONG unless configured otherwise. */
    public static final Consistency TABLE_DEFAULT = new Consistency(ReadConsistency.READ_CONSISTENCY_UNSPECIFIED, 0);
    /** Sees every write that was acknowledged before the read started. The primary serves it. */
    public static final Consistency STRONG = new Consistency(ReadConsistency.READ_CONSISTENCY_STRONG, 0);
    /**
     * Like {@link #STRONG}, but the primary trusts its lease, which saves a round trip to a majority. It can miss acknowledged
     * writes if the primary's clocks have stood still, as in a paused virtual machine.
     */
    public static final Consistency LEASE = new Consistency(ReadConsistency.READ_CONSISTENCY_LEASE, 0);
    /**
     * Sees everything that this client has written or read before, so that it never goes back in time. The nearest
     * replica serves it, as soon as it has these writes.
     */
    public static final Consistency SESSION = new Consistency(ReadConsistency.READ_CONSISTENCY_SESSION, 0);

    private static final Consistency EVENTUAL = new Consistency(ReadConsistency.READ_CONSISTENCY_EVENTUAL, 0);

    private final ReadConsistency level;
    private final long maxStalenessMillis;

    private Consistency(ReadConsistency level, long maxStalenessMillis) {
        this.level = level;
        this.maxStalenessMillis = maxStalenessMillis;
    }

    /** Reads from the nearest replica, with unbounded staleness. This works without a majority. */
    public static Consistency eventual() {
        return EVENTUAL;
    }

    /**
     * Like {@link #eventual()}, but sees every write that was acknowledged more than {@code maxStaleness} ago.
     *
     * @param maxStaleness must be positive; rounded up to milliseconds
     * @throws IllegalArgumentException if it is not positive
     */
    public static Consistency eventual(Duration maxStaleness) {
        return new Consistency(
                ReadConsistency.READ_CONSISTENCY_EVENTUAL, Millis.of("the greatest staleness", maxStaleness));
    }

    ReadConsistency level() {
        return level;
    }

    /** The staleness bound of an eventual read, in milliseconds; 0 for no bound. */
    long maxStalenessMillis() {
        return maxStalenessMillis;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Consistency that
                && level == that.level
                && maxStalenessMillis == that.maxStalenessMillis;
    }

    @Override
    public int hashCode() {
        return Objects.hash(level, maxStalenessMillis);
    }

    @Override
    public String toString() {
        if (level == ReadConsistency.READ_CONSISTENCY_UNSPECIFIED) {
            return "TABLE_DEFAULT";
        }
        String name = level.name().substring("READ_CONSISTENCY_".length());
        return maxStalenessMillis == 0 ? name : name + " of at most " + maxStalenessMillis + " ms";
    }
}
