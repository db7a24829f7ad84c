package io.aitta.node;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.Await;
import io.aitta.platform.security.Tokens;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.function.Supplier;
import org.apache.pekko.actor.AbstractExtensionId;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.Extension;
import org.apache.pekko.http.javadsl.server.Directives;
import org.apache.pekko.http.javadsl.server.Route;
import org.apache.pekko.management.javadsl.ManagementRouteProvider;
import org.apache.pekko.management.javadsl.ManagementRouteProviderSettings;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The HTTP port of an embedded node, to which the application has added routes and a check, as docs/building/testing.md says. */
@Tag("slow")
@Timeout(180)
class ManagementTest {
    private static final String ADMIN = Tokens.create();
    private static final String READER = Tokens.create();
    private static final HttpClient HTTP = HttpClient.newHttpClient();
    private static final Map<String, ActorSystem> SYSTEMS = new ConcurrentHashMap<>();
    private static volatile CompletionStage<Boolean> cacheIsWarm = completedFuture(true);
    private static AittaNode node;

    public static final class ShopRoutes implements ManagementRouteProvider {
        @Override
        public Route routes(ManagementRouteProviderSettings settings) {
            return Directives.path("shop", () -> Directives.complete("open"));
        }
    }

    public static final class CacheIsWarm implements Supplier<CompletionStage<Boolean>> {
        @Override
        public CompletionStage<Boolean> get() {
            return cacheIsWarm;
        }
    }

    /** Gives the test the node's actor systems. */
    public static final class SystemCollector extends AbstractExtensionId<Extension> {
        @Override
        public Extension createExtension(ExtendedActorSystem system) {
            SYSTEMS.put(system.name(), system);
            return new Extension() {};
        }
    }

    @BeforeAll
    static void start(@TempDir Path dir) throws IOException {
        var tokens = List.of("ops " + Tokens.hashed(ADMIN) + " admin", "app " + Tokens.hashed(READER) + " read-only");
        node = AittaNode.builder()
                .set("aitta.security.token-file", Files.write(dir.resolve("tokens"), tokens))
                .set("pekko.management.http.routes.shop", ShopRoutes.class.getName())
                .set("pekko.management.health-checks.readiness-checks.cache", CacheIsWarm.class.getName())
                .set("pekko.extensions", SystemCollector.class.getName())
                .start()
                .awaitReady(Duration.ofMinutes(1));
    }

    @AfterAll
    static void stop() {
        SYSTEMS.clear();
        node.close();
    }

    @Test
    void theRoutesOfTheApplicationAreBehindTheGuard() {
        assertThat(send("GET", "/shop", READER)).isEqualTo("200 open");
        assertThat(send("POST", "/shop", Tokens.create())).startsWith("401 ");
        assertThat(send("POST", "/shop", READER)).startsWith("403 ");
        assertThat(send("POST", "/shop", ADMIN)).isEqualTo("200 open");
    }

    @Test
    void aCheckOfTheApplicationFailsOnlyItsProbe() {
        try {
            cacheIsWarm = completedFuture(false);
            awaitProbe("/ready", "500 not ready: Check .* not ok");
            cacheIsWarm = CompletableFuture.failedFuture(new IllegalStateException("the cache is cold"));
            awaitProbe("/ready", "500 not ready: .* the cache is cold");
            cacheIsWarm = new CompletableFuture<>();
            awaitProbe("/ready", "500 not ready: .* timed out .*");
            awaitProbe("/alive", "200 OK");
        } finally {
            cacheIsWarm = completedFuture(true);
        }
        awaitProbe("/ready", "200 OK");
    }

    @Test
    void probesRespondWhileTheOtherDispatchersAreBlocked() {
        var ofNode = SYSTEMS.get("aitta");
        List<Executor> pools = List.of(
                ofNode.dispatcher(),
                ofNode.dispatchers().lookup("pekko.actor.internal-dispatcher"),
                ofNode.dispatchers().lookup("aitta.bulk-dispatcher"),
                ForkJoinPool.commonPool());
        var released = new CountDownLatch(1);
        try {
            for (int i = 0; i < 200; i++) {
                pools.forEach(pool -> pool.execute(() -> Uninterruptibles.awaitUninterruptibly(released)));
            }
            awaitProbe("/startup", "200 OK");
            awaitProbe("/alive", "200 OK");
            awaitProbe("/ready", "200 OK|500 not ready: (?!Check).*");
        } finally {
            released.countDown();
        }
    }

    @Test
    void membersCanBeReadAndNotChanged() {
        String member = "/cluster/members/aitta@" + node.clusterAddress();
        assertThat(send("GET", member, ADMIN)).startsWith("200 ").contains(node.clusterAddress());
        assertThat(send("PUT", member, ADMIN)).startsWith("405 ");
        assertThat(send("DELETE", member, ADMIN)).startsWith("405 ");
    }

    private static void awaitProbe(String path, String pattern) {
        Await.until(
                path + " responds with " + pattern,
                () -> send("GET", path, "none").matches(pattern));
    }

    /** Returns the status and the body of the response. */
    private static String send(String method, String path, String token) {
        var request = HttpRequest.newBuilder(
                        URI.create("http://127.0.0.1:" + node.httpAddress().getPort() + path))
                .method(method, HttpRequest.BodyPublishers.noBody())
                .header("Authorization", "Bearer " + token)
                .timeout(Duration.ofSeconds(30));
        var response = assertDoesNotThrow(() -> HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString()));
        return response.statusCode() + " " + response.body().strip();
    }
}
