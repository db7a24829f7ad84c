package io.aitta.api.http;

import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.StatusCodes;
import org.apache.pekko.http.javadsl.server.Directives;
import org.apache.pekko.http.javadsl.server.Route;
import org.apache.pekko.management.HealthCheckSettings;
import org.apache.pekko.management.javadsl.CheckResult;
import org.apache.pekko.management.javadsl.ManagementRouteProvider;
import org.apache.pekko.management.javadsl.ManagementRouteProviderSettings;

/**
 * Serves Pekko Management's health checks at {@code /startup}, {@code /ready} and {@code /alive}. They consist of the
 * node's {@link HealthChecks}, and those of an application that embeds the node. This provider replaces Management's
 * own, whose responses name the class of a failed check instead of the reason. Thread-safe.
 */
public final class ProbeRoutes implements ManagementRouteProvider {
    private final HealthChecks node;
    private final org.apache.pekko.management.javadsl.HealthChecks all;

    /** Called by Pekko Management. */
    public ProbeRoutes(ExtendedActorSystem system) {
        var settings =
                HealthCheckSettings.create(system.settings().config().getConfig("pekko.management.health-checks"));
        node = HttpSystem.servicesOf(system).health();
        all = new org.apache.pekko.management.javadsl.HealthChecks(system, settings);
    }

    @Override
    public Route routes(ManagementRouteProviderSettings settings) {
        return Directives.concat(
                probe("startup", all::startupResult, "not started: ", node::startupProblem),
                probe("ready", all::readyResult, "not ready: ", node::readinessProblem),
                probe("alive", all::aliveResult, "not alive: ", node::livenessProblem));
    }

    private static Route probe(
            String path,
            Supplier<CompletionStage<CheckResult>> checks,
            String prefix,
            Supplier<Optional<String>> problemOfNode) {
        Route checked = Directives.onComplete(checks, result -> {
            Optional<String> failure = result.isSuccess()
                    ? result.get().failure()
                    : Optional.of(String.valueOf(result.failed().get().getMessage()));
            return respond(failure.map(ofPekko -> prefix + problemOfNode.get().orElse(ofPekko)));
        });
        return Directives.path(path, () -> Directives.get(() -> checked));
    }

    private static Route respond(Optional<String> problem) {
        return Directives.extractRequestContext(context -> {
            context.getRequest().discardEntityBytes(context.getMaterializer());
            return Directives.complete(HttpResponse.create()
                    .withStatus(problem.isPresent() ? StatusCodes.INTERNAL_SERVER_ERROR : StatusCodes.OK)
                    .withEntity(problem.orElse("OK") + "\n"));
        });
    }
}
