package io.aitta.api.http;

import java.util.Optional;
import java.util.function.Supplier;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.StatusCodes;

/**
 * Serves {@code /startup}, {@code /ready} and {@code /alive}, and gives the gRPC health service its status. Pekko
 * Management's own checks are not used, because a hung disk can block all threads of their dispatcher. Until the node
 * sets its checks, it counts as alive, but neither started nor ready. Thread-safe.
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

    /**
     * Returns the response for {@code /startup}, {@code /ready} or {@code /alive}; empty for any other path. Never
     * blocks.
     */
    Optional<HttpResponse> respond(String path) {
        return switch (path) {
            case "/startup" -> Optional.of(respond("not started: ", notStarted.get()));
            case "/ready" -> Optional.of(respond("not ready: ", notReady.get()));
            case "/alive" -> Optional.of(respond("not alive: ", notAlive.get()));
            default -> Optional.empty();
        };
    }

    private static HttpResponse respond(String what, Optional<String> reason) {
        return HttpResponse.create()
                .withStatus(reason.isPresent() ? StatusCodes.INTERNAL_SERVER_ERROR : StatusCodes.OK)
                .withEntity(reason.map(why -> what + why).orElse("OK") + "\n");
    }
}
