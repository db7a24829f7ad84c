package io.aitta.platform.internals;

import com.typesafe.config.Config;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.event.EventStream;
import org.apache.pekko.remote.FailureDetector;
import org.apache.pekko.remote.FailureDetectorWithAddress;
import org.apache.pekko.remote.PhiAccrualFailureDetector;

/**
 * Pekko's failure detector, with a grace period that the node can change at any time. No node can join while any member is
 * marked unreachable, so with fixed timeouts a starved cluster never forms. Pekko creates an instance for each monitored
 * member ({@code pekko.cluster.failure-detector.implementation-class}). Thread-safe.
 */
public final class LenientFailureDetector implements FailureDetector, FailureDetectorWithAddress {
    /** The event stream is all that a detector is told about its actor system. */
    private static final Map<EventStream, Function<String, Duration>> GRACE_PERIODS = new ConcurrentHashMap<>();

    private final PhiAccrualFailureDetector strict;
    private final EventStream events;
    private volatile String address = "";
    private volatile long heardAtNanos = System.nanoTime();

    /** Pekko calls this constructor by reflection. */
    public LenientFailureDetector(Config config, EventStream events) {
        this.events = events;
        strict = new PhiAccrualFailureDetector(config, events);
    }

    /**
     * Sets the grace periods, until the actor system terminates. Without this call, there are none.
     *
     * @param ofAddress for how long the member with an address may now be silent in any case; must not block
     */
    public static void setGracePeriods(ActorSystem<?> system, Function<String, Duration> ofAddress) {
        var events = system.classicSystem().eventStream();
        GRACE_PERIODS.put(events, ofAddress);
        system.getWhenTerminated().thenRun(() -> GRACE_PERIODS.remove(events));
    }

    @Override
    public void setAddress(String monitored) {
        address = monitored;
        strict.setAddress(monitored);
    }

    @Override
    public void heartbeat() {
        strict.heartbeat();
        heardAtNanos = System.nanoTime();
    }

    @Override
    public boolean isMonitoring() {
        return strict.isMonitoring();
    }

    @Override
    public boolean isAvailable() {
        if (strict.isAvailable()) {
            return true;
        }
        var grace = GRACE_PERIODS.getOrDefault(events, any -> Duration.ZERO).apply(address);
        return System.nanoTime() - heardAtNanos < grace.toNanos();
    }
}
