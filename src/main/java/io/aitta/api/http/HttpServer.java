package io.aitta.api.http;

import com.typesafe.config.ConfigFactory;
import io.aitta.api.AdmissionControl;
import io.aitta.api.ApiException;
import io.aitta.api.RequestRecorder;
import io.aitta.api.http.HttpGuard.RequestedAction;
import io.aitta.api.http.HttpGuard.RequiredPermission;
import io.aitta.api.http.HttpGuard.Verdict;
import io.aitta.config.BindFailures;
import io.aitta.config.ConfigException;
import io.aitta.config.FileDescriptorLimit;
import io.aitta.config.HttpSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.security.AuditLog;
import io.aitta.security.Tls;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.Done;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.http.javadsl.model.HttpMethods;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.server.Directives;
import org.apache.pekko.http.javadsl.server.Route;
import org.apache.pekko.http.javadsl.settings.ServerSettings;
import org.apache.pekko.management.javadsl.PekkoManagement;
import org.apache.pekko.stream.ActorMaterializer;
import org.apache.pekko.stream.ActorMaterializerSettings;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.javadsl.Tcp.ServerBinding;

/**
 * The node's HTTP port: the API under {@code /aitta/v1} ({@link ApiRoute}), the health checks, the read-only routes of
 * Pekko Management, and further pages such as the dashboard. An {@link HttpGuard} checks every request first. The audit
 * log gets every administrative change and every rejection.
 *
 * <p>Pekko Management's routes are embedded, and its own server is not started. That server runs on the default
 * dispatcher, which a hung disk can block. It also has no place for a guard in front of all routes, and its {@code stop}
 * does not wait for requests in progress, so their clients would get no response.
 */
public final class HttpServer {
    /** The paths that need no authentication: health checks and the dashboard page, which contains no cluster data. */
    private static final Set<String> OPEN = Set.of("/startup", "/ready", "/alive", "/");

    private static final String OPEN_BELOW = "/" + DashboardRoutes.PARTS + "/";

    /** Requests that need one of these permissions are rejected if a browser sends them from another site. */
    private static final Set<RequiredPermission> SAME_ORIGIN_ONLY =
            Set.of(RequiredPermission.READ_DATA, RequiredPermission.WRITE_DATA, RequiredPermission.CHANGE);

    private static final String DISPATCHER = "aitta.admin-dispatcher";

    private final ServerBinding binding;
    private final HttpListener listener;

    private HttpServer(ServerBinding binding, HttpListener listener) {
        this.binding = binding;
        this.listener = listener;
    }

    /**
     * The parts of the node that handle requests.
     *
     * @param guard checks every request first
     * @param audit receives every administrative change and every rejection
     * @param admission limits the requests for keys, together with those of the other ports
     * @param recorder counts and logs the requests for keys
     * @param defaultTimeout the timeout of API requests that do not specify one
     * @param pages further routes, such as metrics and the dashboard, which are tried last
     */
    public record Services(
            HealthChecks health,
            HttpGuard guard,
            AuditLog audit,
            AdmissionControl admission,
            RequestRecorder recorder,
            List<ApiRoute> routes,
            Duration defaultTimeout,
            List<Route> pages) {}

    /**
     * Opens the port.
     *
     * @param tls empty if connections are not encrypted
     * @return the open port, or a failure with a {@link ConfigException} that says why the port cannot be opened
     */
    public static CompletionStage<HttpServer> open(
            ActorSystem<?> system, String host, HttpSettings settings, Optional<Tls> tls, Services services) {
        return open(system, host, settings, tls, services, limits(system));
    }

    /**
     * The server settings: the limits in aitta-http.conf, with the number of connections capped by the file descriptor
     * limit.
     */
    static ServerSettings limits(ActorSystem<?> system) {
        var settings = ServerSettings.create(ConfigFactory.parseResources("aitta-http.conf")
                .withFallback(system.settings().config()));
        return settings.withMaxConnections(FileDescriptorLimit.forHttp(settings.getMaxConnections()));
    }

    static CompletionStage<HttpServer> open(
            ActorSystem<?> system,
            String host,
            HttpSettings settings,
            Optional<Tls> tls,
            Services services,
            ServerSettings limits) {
        var materializer = materializer(system);
        var api = new ApiServer(services, materializer);
        var routes = PekkoManagement.get(system).getRoutes(provider -> provider.withReadOnly(true));
        for (Route page : services.pages()) {
            routes = Directives.concat(routes, page);
        }
        var listener = new HttpListener(
                materializer,
                (org.apache.pekko.http.scaladsl.settings.ServerSettings) limits,
                tls,
                services.admission().memory(),
                guarded(routes.handler(system), api, services, materializer));
        return listener.bind(host, settings.port()).handle((binding, failure) -> {
            if (failure != null) {
                throw BindFailures.explained(host, settings.port(), "--http-port", failure);
            }
            return new HttpServer(binding, listener);
        });
    }

    /** Runs the port on dedicated threads, so that it responds even if all other threads are blocked. */
    @SuppressWarnings("deprecation") // There is no other way to set a materializer's dispatcher yet.
    private static Materializer materializer(ActorSystem<?> system) {
        var classic = system.classicSystem();
        return ActorMaterializer.create(
                ActorMaterializerSettings.create(classic).withDispatcher(DISPATCHER), classic);
    }

    /**
     * Creates the handler that authorizes, routes and audits each request. It serves health checks directly, because
     * the routes may need threads that are busy.
     */
    private static HttpListener.Handler guarded(
            org.apache.pekko.japi.function.Function<HttpRequest, CompletionStage<HttpResponse>> routes,
            ApiServer api,
            Services services,
            Materializer materializer) {
        return (request, account) -> {
            var wanted = wanted(request, api);
            var verdict = verdict(request, wanted, services.guard());
            if (verdict.rejection().isPresent()) {
                ApiException why = verdict.rejection().get();
                services.audit()
                        .rejected(
                                verdict.who(),
                                AuditLog.from(request),
                                action(wanted),
                                why.reason().name(),
                                why.message());
                return api.reject(request, why).thenApply(ApiServer.Responded::response);
            }
            if (wanted.need() != RequiredPermission.NOTHING) {
                account.authenticated();
            }
            Optional<HttpResponse> now = request.method().equals(HttpMethods.GET)
                    ? services.health().respond(request.getUri().path())
                    : Optional.empty();
            if (now.isPresent()) {
                request.discardEntityBytes(materializer);
                return CompletableFuture.completedFuture(now.get());
            }
            var reply = ApiServer.isForApi(request)
                    ? api.handle(request, account)
                    : routes.apply(request).thenApply(HttpServer::ofPage);
            return reply.thenApply(responded -> {
                if (wanted.need() == RequiredPermission.CHANGE) {
                    services.audit()
                            .requested(
                                    verdict.who(),
                                    AuditLog.from(request),
                                    action(wanted),
                                    responded.parsed().map(AuditLog::text).orElseGet(() -> firstLine(request)),
                                    responded.outcome());
                }
                return responded.response();
            });
        };
    }

    private static ApiServer.Responded ofPage(HttpResponse response) {
        int status = response.status().intValue();
        return new ApiServer.Responded(response, Optional.empty(), status < 300 ? "done" : Integer.toString(status));
    }

    /** The request line for the log, without the query, which may contain secrets. */
    private static String firstLine(HttpRequest request) {
        return request.method().value() + " " + withoutKey(request.getUri().path());
    }

    private static String action(RequestedAction wanted) {
        return "http " + withoutKey(wanted.action());
    }

    /** Keeps keys out of the audit log, even if the path is mistyped and matches no route. */
    private static String withoutKey(String path) {
        return path.replaceFirst("/keys/.+", "/keys/...");
    }

    private static Verdict verdict(HttpRequest request, RequestedAction wanted, HttpGuard guard) {
        var verdict = guard.judge(request, wanted);
        return verdict.rejection().isPresent() || !SAME_ORIGIN_ONLY.contains(wanted.need())
                ? verdict
                : new Verdict(verdict.who(), fromAnotherSite(request));
    }

    private static RequestedAction wanted(HttpRequest request, ApiServer api) {
        if (ApiServer.isForApi(request)) {
            return api.wanted(request);
        }
        String path = request.getUri().path();
        boolean isRead =
                request.method().equals(HttpMethods.GET) || request.method().equals(HttpMethods.HEAD);
        boolean isOpen = OPEN.contains(path) || path.startsWith(OPEN_BELOW);
        RequiredPermission need =
                !isRead ? RequiredPermission.CHANGE : isOpen ? RequiredPermission.NOTHING : RequiredPermission.READ;
        return new RequestedAction(need, path, Optional.empty());
    }

    /**
     * Rejects cross-site requests (CSRF). Browsers send the Origin header, except in plain GET requests such as image
     * loads. Those are detected by Sec-Fetch-Site.
     */
    private static Optional<ApiException> fromAnotherSite(HttpRequest request) {
        String host = request.getHeader("host").map(header -> header.value()).orElse("");
        boolean otherOrigin = request.getHeader("origin")
                .map(header -> header.value().replaceFirst("^[a-z]+://", ""))
                .filter(origin -> !origin.equalsIgnoreCase(host))
                .isPresent();
        boolean otherSite = request.getHeader("sec-fetch-site")
                .filter(header -> Set.of("cross-site", "same-site").contains(header.value()))
                .isPresent();
        return otherOrigin || otherSite
                ? Optional.of(ApiException.of(
                        ErrorReason.CROSS_SITE_REQUEST, "requests from pages of other sites are rejected"))
                : Optional.empty();
    }

    /** The bound address, with the actual port number if port 0 was configured. */
    public InetSocketAddress address() {
        return binding.localAddress();
    }

    /**
     * Closes the port.
     *
     * @param timeout the maximum time to wait for requests in progress. After that, their connections are closed
     */
    public CompletionStage<Done> close(Duration timeout) {
        return binding.unbind().thenCompose(unbound -> listener.closeConnections(timeout));
    }
}
