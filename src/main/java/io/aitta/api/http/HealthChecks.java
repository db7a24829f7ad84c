package io.aitta.api.http;

import java.util.Optional;
import java.util.function.Supplier;

/**
 * The node's startup, readiness and liveness, for Pekko Management's health checks ({@link HttpSystem}) and for the other
 * ports. Until the node sets its checks, it counts as alive, but neither started nor ready. Thread-safe.
 */
public final class HealthChecks {
    private volatile Supplier<Optional<String>> notStarted = () -> Optional.of("the node is starting");
    private volatile Supplier<Optional<String>> notReady = () -> Optional.of("the node is starting");
    private volatile Supplier<Optional<String>> notAlive = Optional::empty;

    /**
     * @param reason returns why the node has not started yet; empty once it has. Called often: must be cheap and never
     *     block
     */
    public void startedUnless(Supplier<Optional<String>> reason) {
        this.notStarted = reason;
    }

    /**
     * @param reason returns why the node cannot serve now; empty if it can. Called often: must be cheap and never block
     */
    public void readyUnless(Supplier<Optional<String>> reason) {
        this.notReady = reason;
    }

    /**
     * @param reason returns why the node must be restarted; empty if no restart is needed. Called often: must be cheap
     *     and never block
     */
    public void aliveUnless(Supplier<Optional<String>> reason) {
        this.notAlive = reason;
    }

    /** Why the node cannot serve now; empty if it can. */
    public Optional<String> readinessProblem() {
        return notReady.get();
    }

    public boolean isStarting() {
        return notStarted.get().isPresent();
    }

    public boolean isReady() {
        return readinessProblem().isEmpty();
    }

    Optional<String> startupProblem() {
        return notStarted.get();
    }

    Optional<String> livenessProblem() {
        return notAlive.get();
    }
}
