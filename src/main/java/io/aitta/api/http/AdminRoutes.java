package io.aitta.api.http;

import io.aitta.api.MemoryBudget.Account;
import java.util.List;
import org.apache.pekko.actor.AbstractExtensionId;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.Extension;
import org.apache.pekko.actor.ExtensionIdProvider;
import org.apache.pekko.http.javadsl.model.AttributeKey;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.server.Directives;
import org.apache.pekko.http.javadsl.server.Route;
import org.apache.pekko.management.javadsl.ManagementRouteProvider;
import org.apache.pekko.management.javadsl.ManagementRouteProviderSettings;
import org.apache.pekko.stream.Materializer;

/**
 * Provides Pekko Management with the API under {@code /aitta/v1}, and with the node's pages. It is an extension, so that
 * {@link HttpServer} can ask the same {@link ApiServer} which permission a request needs. Thread-safe.
 */
public final class AdminRoutes implements ManagementRouteProvider, Extension {
    /** On each request that the guard has admitted: the memory account of its connection. */
    static final AttributeKey<Account> ACCOUNT = AttributeKey.create("account", Account.class);

    /** On each request that the guard has admitted: its caller. */
    static final AttributeKey<HttpGuard.Verdict> VERDICT = AttributeKey.create("verdict", HttpGuard.Verdict.class);

    /** On each response of the API: the details for the audit log. */
    static final AttributeKey<ApiServer.Responded> RESPONDED =
            AttributeKey.create("responded", ApiServer.Responded.class);

    static final Id ID = new Id();

    /** Named in aitta-http.conf. */
    public static final class Id extends AbstractExtensionId<AdminRoutes> implements ExtensionIdProvider {
        @Override
        public Id lookup() {
            return ID;
        }

        @Override
        public AdminRoutes createExtension(ExtendedActorSystem system) {
            return new AdminRoutes(system);
        }
    }

    private final ApiServer api;
    private final List<Route> pages;

    private AdminRoutes(ExtendedActorSystem system) {
        var services = HttpSystem.servicesOf(system);
        api = new ApiServer(services, Materializer.matFromSystem(system));
        pages = services.pages();
    }

    ApiServer api() {
        return api;
    }

    /** Ignores {@code settings.readOnly()}, because the {@link HttpGuard} decides who may change the cluster. */
    @Override
    public Route routes(ManagementRouteProviderSettings settings) {
        Route forApi = Directives.extractRequest(
                request -> ApiServer.isForApi(request) ? handle(request) : Directives.reject());
        return Directives.concat(forApi, pages.toArray(Route[]::new));
    }

    private Route handle(HttpRequest request) {
        return Directives.completeWithFuture(
                api.handle(request, request.getAttribute(ACCOUNT).orElseThrow())
                        .thenApply(responded -> responded.response().addAttribute(RESPONDED, responded)));
    }
}
