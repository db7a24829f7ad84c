package io.aitta.api.http;

import static com.google.common.util.concurrent.Uninterruptibles.getUninterruptibly;

import com.typesafe.config.Config;
import io.aitta.api.AdmissionControl;
import io.aitta.api.RequestRecorder;
import io.aitta.api.TestCalls;
import io.aitta.platform.config.HttpSettings;
import io.aitta.platform.config.LimitSettings;
import io.aitta.platform.config.Settings;
import io.aitta.platform.security.AuditLog;
import io.aitta.redis.DataCommands;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.UnaryOperator;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.http.javadsl.server.Route;
import org.apache.pekko.http.javadsl.settings.ServerSettings;
import scala.concurrent.duration.FiniteDuration;

/** A real HTTP server with only the routes that a test needs, and a client for it. */
final class OpenHttpServer implements AutoCloseable {
    private static final LimitSettings LIMITS = new LimitSettings(1024, 512 << 10, 100, 1 << 20, 8, 64 << 20, 2, 2, 6);

    private static final Config CONFIG = Settings.of(Map.of()).config();

    final HealthChecks health = new HealthChecks();
    final ActorSystem<Void> system;
    private final List<ActorSystem<Void>> systems = new ArrayList<>();
    private final HttpClient client = HttpClient.newHttpClient();
    private final HttpServer server;

    OpenHttpServer(List<ApiRoute> routes, Route... pages) {
        this(new LoopbackGuard("127.0.0.1"), routes, pages);
    }

    OpenHttpServer(HttpGuard guard, List<ApiRoute> routes, Route... pages) {
        system = start(services(guard, routes, pages));
        server = open(system, 0, HttpServer.limits(system));
    }

    private ActorSystem<Void> start(HttpServer.Services services) {
        var started = HttpSystem.start(CONFIG, services);
        systems.add(started);
        return started;
    }

    HttpServer.Services services(HttpGuard guard, List<ApiRoute> routes, Route... pages) {
        return new HttpServer.Services(
                health,
                guard,
                new AuditLog(),
                new AdmissionControl(LIMITS),
                new RequestRecorder(TestCalls.METRICS, DataCommands.TABLE),
                routes,
                () -> Duration.ofSeconds(5),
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
        return open(
                start(services(new LoopbackGuard("127.0.0.1"), routes)),
                0,
                limits.withTimeouts(change.apply(limits.getTimeouts())));
    }

    private static FiniteDuration scala(Duration time) {
        return FiniteDuration.create(time.toMillis(), TimeUnit.MILLISECONDS);
    }

    /** Opens another server. */
    HttpServer open(int port, HttpServer.Services services) {
        return open(start(services), port, HttpServer.limits(system));
    }

    private static HttpServer open(ActorSystem<Void> system, int port, ServerSettings limits) {
        return HttpServer.open(system, "127.0.0.1", new HttpSettings(port), Optional.empty(), limits)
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
        for (var started : systems) {
            started.terminate();
            getUninterruptibly(started.getWhenTerminated().toCompletableFuture(), 20, TimeUnit.SECONDS);
        }
    }
}
