package io.aitta.api.http;

import static com.google.common.util.concurrent.Uninterruptibles.getUninterruptibly;

import com.typesafe.config.ConfigFactory;
import io.aitta.api.AdmissionControl;
import io.aitta.api.RequestRecorder;
import io.aitta.api.TestCalls;
import io.aitta.config.HttpSettings;
import io.aitta.config.LimitSettings;
import io.aitta.security.AuditLog;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.UnaryOperator;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.setup.ActorSystemSetup;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.http.javadsl.server.Route;
import org.apache.pekko.http.javadsl.settings.ServerSettings;
import scala.concurrent.duration.FiniteDuration;

/** A real HTTP server with only the routes that a test needs, and a client for it. */
final class OpenHttpServer implements AutoCloseable {
    private static final LimitSettings LIMITS = new LimitSettings(1024, 512 << 10, 100, 1 << 20, 8, 64 << 20, 2, 2, 6);

    final HealthChecks health = new HealthChecks();
    final ActorSystem<Void> system;
    private final HttpClient client = HttpClient.newHttpClient();
    private final HttpServer server;

    OpenHttpServer(List<ApiRoute> routes, Route... pages) {
        this(new LoopbackGuard("127.0.0.1"), routes, pages);
    }

    OpenHttpServer(HttpGuard guard, List<ApiRoute> routes, Route... pages) {
        var config = ConfigFactory.load(
                ConfigFactory.parseString(
                        """
                        pekko.loggers = ["org.apache.pekko.event.slf4j.Slf4jLogger"]
                        pekko.actor.provider = cluster
                        pekko.remote.artery.canonical { hostname = "127.0.0.1", port = 0 }
                        pekko.cluster.jmx.enabled = off
                        aitta.admin-dispatcher { type = Dispatcher, executor = "thread-pool-executor" }
                        aitta.admin-dispatcher.thread-pool-executor.fixed-pool-size = 2
                        pekko.coordinated-shutdown.run-by-actor-system-terminate = off
                        """));
        var setup = ActorSystemSetup.create(BootstrapSetup.create(config));
        system = ActorSystem.create(Behaviors.empty(), "admin", setup);
        server = open(0, services(guard, routes, pages));
    }

    HttpServer.Services services(HttpGuard guard, List<ApiRoute> routes, Route... pages) {
        return new HttpServer.Services(
                health,
                guard,
                new AuditLog(),
                new AdmissionControl(LIMITS),
                new RequestRecorder(TestCalls.METRICS),
                routes,
                Duration.ofSeconds(5),
                List.of(pages));
    }

    /** Opens another server, which closes connections that are idle for this time. */
    HttpServer openWithIdleTimeout(Duration idle) {
        return openWith(List.of(), timeouts -> timeouts.withIdleTimeout(scala(idle)));
    }

    /** Opens another server, which aborts requests that do not complete within this time. */
    HttpServer openWithRequestTimeout(Duration timeout, List<ApiRoute> routes) {
        return openWith(routes, timeouts -> timeouts.withRequestTimeout(scala(timeout)));
    }

    private HttpServer openWith(List<ApiRoute> routes, UnaryOperator<ServerSettings.Timeouts> change) {
        var limits = HttpServer.limits(system);
        return HttpServer.open(
                        system,
                        "127.0.0.1",
                        new HttpSettings(0),
                        Optional.empty(),
                        services(new LoopbackGuard("127.0.0.1"), routes),
                        limits.withTimeouts(change.apply(limits.getTimeouts())))
                .toCompletableFuture()
                .join();
    }

    private static FiniteDuration scala(Duration time) {
        return FiniteDuration.create(time.toMillis(), TimeUnit.MILLISECONDS);
    }

    /** Opens another server in the same actor system. */
    HttpServer open(int port, HttpServer.Services services) {
        return HttpServer.open(system, "127.0.0.1", new HttpSettings(port), Optional.empty(), services)
                .toCompletableFuture()
                .join();
    }

    int port() {
        return server.address().getPort();
    }

    HttpResponse<String> get(String path) {
        return send(request(path));
    }

    HttpResponse<String> post(String path, String json) {
        return send(request(path)
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(json)));
    }

    HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port() + path))
                .timeout(Duration.ofSeconds(20));
    }

    HttpResponse<String> send(HttpRequest.Builder request) {
        try {
            return client.send(request.build(), HttpResponse.BodyHandlers.ofString());
        } catch (IOException e) {
            throw new java.io.UncheckedIOException(e);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public void close() throws ExecutionException, TimeoutException {
        getUninterruptibly(server.close(Duration.ofMillis(200)).toCompletableFuture(), 10, TimeUnit.SECONDS);
        system.terminate();
        getUninterruptibly(system.getWhenTerminated().toCompletableFuture(), 20, TimeUnit.SECONDS);
    }
}
