package io.aitta.api.http;

import io.aitta.api.AdmissionControl;
import io.aitta.api.ApiException;
import io.aitta.api.RequestRecorder;
import io.aitta.api.http.HttpGuard.RequestedAction;
import io.aitta.api.http.HttpGuard.RequiredPermission;
import io.aitta.api.http.HttpGuard.Verdict;
import io.aitta.platform.config.BindFailures;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.FileDescriptorLimit;
import io.aitta.platform.config.HttpSettings;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Role;
import io.aitta.platform.security.Tls;
import io.aitta.proto.v1.ErrorReason;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.apache.pekko.Done;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.http.javadsl.model.HttpMethods;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.headers.Connection;
import org.apache.pekko.http.javadsl.server.Route;
import org.apache.pekko.http.javadsl.settings.ServerSettings;
import org.apache.pekko.management.javadsl.PekkoManagement;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.javadsl.Tcp.ServerBinding;

/**
 * The node's HTTP port. It serves the routes of Pekko Management: {@link AdminRoutes}, {@link ProbeRoutes}, and those of
 * an application that embeds the node. An {@link HttpGuard} checks every request first. The audit log gets every
 * administrative change and every rejection.
 *
 * <p>Management's own server is not started. It has no place for the guard or the limits of {@link HttpListener}, and its
 * {@code stop} does not wait for requests in progress, so their clients would get no response.
 */
public final class HttpServer {
    /** The paths that need no authentication: health checks and the dashboard page, which contains no cluster data. */
    private static final Set<String> OPEN = Set.of("/startup", "/ready", "/alive", "/");

    /** The metrics, and the routes of Pekko Management. */
    private static final Pattern MONITORING = Pattern.compile("/metrics|/cluster/(members|shards|domain-events)(/.*)?");

    private static final String OPEN_BELOW = "/" + DashboardRoutes.PARTS + "/";

    /** Requests that need one of these permissions are rejected if a browser sends them from another site. */
    private static final Set<RequiredPermission> SAME_ORIGIN_ONLY =
            Set.of(RequiredPermission.READ_DATA, RequiredPermission.WRITE_DATA, RequiredPermission.CHANGE);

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
     * @param pages further routes, such as metrics and the dashboard
     */
    public record Services(
            HealthChecks health,
            HttpGuard guard,
            AuditLog audit,
            AdmissionControl admission,
            RequestRecorder recorder,
            List<ApiRoute> routes,
            Supplier<Duration> defaultTimeout,
            List<Route> pages) {}

    /**
     * Opens the port.
     *
     * @param system see {@link HttpSystem#start}
     * @param tls empty if connections are not encrypted
     * @return the open port, or a failure with a {@link ConfigException} that says why the port cannot be opened
     */
    public static CompletionStage<HttpServer> open(
            ActorSystem<?> system, String host, HttpSettings settings, Optional<Tls> tls) {
        return open(system, host, settings, tls, limits(system));
    }

    /**
     * The server settings: the limits in aitta-http.conf, with the number of connections capped by the file descriptor
     * limit.
     */
    static ServerSettings limits(ActorSystem<?> system) {
        var settings = ServerSettings.create(system.classicSystem());
        return settings.withMaxConnections(FileDescriptorLimit.forHttp(settings.getMaxConnections()));
    }

    static CompletionStage<HttpServer> open(
            ActorSystem<?> system, String host, HttpSettings settings, Optional<Tls> tls, ServerSettings limits) {
        var services = HttpSystem.servicesOf(system);
        var listener = new HttpListener(
                Materializer.matFromSystem(system),
                (org.apache.pekko.http.scaladsl.settings.ServerSettings) limits,
                tls,
                services.admission().memory(),
                guarded(system, services));
        return listener.bind(host, settings.port()).handle((binding, failure) -> {
            if (failure != null) {
                throw BindFailures.explained(host, settings.port(), "--http-port", failure);
            }
            return new HttpServer(binding, listener);
        });
    }

    /** Creates the handler that authorizes, routes and audits each request. */
    private static HttpListener.Handler guarded(ActorSystem<?> system, Services services) {
        var api = AdminRoutes.ID.get(system).api();
        var routes = PekkoManagement.get(system).getRoutes().handler(system);
        return (request, connection) -> {
            var wanted = wanted(request, api);
            var verdict = verdict(request, wanted, services.guard());
            String from = AuditLog.from(request);
            Consumer<ApiException> audit = why -> services.audit()
                    .rejected(verdict.who(), from, action(wanted), why.reason().name(), why.message());
            if (verdict.rejection().isPresent()) {
                audit.accept(verdict.rejection().get());
                return api.reject(request, verdict.rejection().get()).thenApply(ApiServer.Responded::response);
            }
            if (wanted.need() != RequiredPermission.NOTHING
                    && !connection.authenticate(
                            verdict.who(), () -> verdict.recheck().get().isEmpty())) {
                return api.reject(request, tooManyConnections())
                        .thenApply(rejected -> rejected.response().addHeader(Connection.create("close")));
            }
            var bodies = new GuardedBodies(verdict, audit, connection);
            // Without an executor, a stage that comes from Scala continues in the JVM's common pool, which may be
            // blocked.
            var reply = routes.apply(bodies.guard(request)
                            .addAttribute(AdminRoutes.ACCOUNT, connection.account())
                            .addAttribute(AdminRoutes.VERDICT, verdict))
                    .thenApplyAsync(HttpServer::responded, system.executionContext());
            return reply.thenApply(responded -> {
                if (responded.denial().isPresent()) {
                    AccessDenied denied = responded.denial().get();
                    services.audit()
                            .rejected(
                                    verdict.who(),
                                    from,
                                    action(wanted),
                                    denied.reason().name(),
                                    denied.logged());
                } else if (wanted.need() == RequiredPermission.CHANGE) {
                    services.audit()
                            .requested(
                                    verdict.who(),
                                    from,
                                    action(wanted),
                                    responded.parsed().map(AuditLog::text).orElseGet(() -> firstLine(request)),
                                    responded.outcome());
                }
                return bodies.guard(responded.response());
            });
        };
    }

    private static ApiException tooManyConnections() {
        return ApiException.of(
                ErrorReason.OVERLOADED,
                "the HTTP port is full, and this user has its share of the connections; close unused connections, or"
                        + " use the gRPC or Redis port");
    }

    private static ApiServer.Responded responded(HttpResponse response) {
        int status = response.status().intValue();
        String outcome = status < 300 ? "done" : Integer.toString(status);
        return response.getAttribute(AdminRoutes.RESPONDED)
                .orElseGet(() -> new ApiServer.Responded(response, Optional.empty(), outcome));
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
                : new Verdict(verdict.who(), fromAnotherSite(request), verdict.recheck(), verdict.caller());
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
        // Metrics name all tables. The routes of an application that embeds the node may show their keys too.
        Role reader = MONITORING.matcher(path).matches() ? Role.MONITOR : Role.READ_ONLY;
        return new RequestedAction(need, path, caller -> caller.requireEverywhere(isRead ? reader : Role.ADMIN));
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
