package io.aitta.api.http;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.ClassicActorSystemProvider;
import org.apache.pekko.actor.setup.ActorSystemSetup;
import org.apache.pekko.actor.setup.Setup;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.management.javadsl.LivenessCheckSetup;
import org.apache.pekko.management.javadsl.ReadinessCheckSetup;
import org.apache.pekko.management.javadsl.StartupCheckSetup;

/**
 * The actor system of the HTTP port. Pekko Management runs its routes and health checks on the default dispatcher of its
 * actor system, and a hung disk can block that dispatcher in the node's other systems.
 */
public final class HttpSystem {
    private static final List<String> PROVIDERS = List.of(
            "http.routes",
            "health-checks.startup-checks",
            "health-checks.readiness-checks",
            "health-checks.liveness-checks");

    /** Passes the services to the route providers, which Pekko Management creates by reflection. */
    private static final class ServicesSetup extends Setup {
        private final HttpServer.Services services;

        ServicesSetup(HttpServer.Services services) {
            this.services = services;
        }
    }

    private HttpSystem() {}

    /**
     * Starts the system, with the node's probes as Management's health checks. The caller must terminate it.
     *
     * @param config the node's configuration
     */
    public static ActorSystem<Void> start(Config config, HttpServer.Services services) {
        var health = services.health();
        var own = ConfigFactory.parseResources("aitta-http.conf")
                .withFallback(withoutProvidersOfLibraries(config))
                .resolve();
        var setup = ActorSystemSetup.create(
                BootstrapSetup.create(own),
                new ServicesSetup(services),
                StartupCheckSetup.create(system -> passUnless(health::startupProblem)),
                ReadinessCheckSetup.create(system -> passUnless(health::readinessProblem)),
                LivenessCheckSetup.create(system -> passUnless(health::livenessProblem)));
        return Adapter.toTyped(org.apache.pekko.actor.ActorSystem.create("aitta-http", setup));
    }

    /**
     * Turns off the routes and checks that libraries on the class path have registered. They expect a member of a cluster,
     * or the application's own actor system.
     */
    private static Config withoutProvidersOfLibraries(Config config) {
        var off = new HashMap<String, String>();
        for (String section : PROVIDERS) {
            for (var provider :
                    config.withOnlyPath("pekko.management." + section).entrySet()) {
                if ("reference.conf".equals(provider.getValue().origin().resource())) {
                    off.put(provider.getKey(), "");
                }
            }
        }
        return ConfigFactory.parseMap(off).withFallback(config);
    }

    private static List<Supplier<CompletionStage<Boolean>>> passUnless(Supplier<Optional<String>> problem) {
        return List.of(() -> completedFuture(problem.get().isEmpty()));
    }

    static HttpServer.Services servicesOf(ClassicActorSystemProvider system) {
        return system.classicSystem()
                .settings()
                .setup()
                .get(ServicesSetup.class)
                .orElseThrow()
                .services;
    }
}
