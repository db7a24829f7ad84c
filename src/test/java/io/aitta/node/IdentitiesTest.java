package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.api.Eventually;
import io.aitta.client.AittaClient;
import io.aitta.client.WatchTarget;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TestCa;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests client certificates, tokens that expire and the limits of TLS 1.2 on the ports of a real node. */
@Tag("slow")
@Timeout(180)
class IdentitiesTest {
    private static final Duration LIMIT = Duration.ofSeconds(60);
    private static final String ROOT = Tokens.create();

    @TempDir
    private static Path dir;

    private static TestCa nodes;
    private static TestCa clients;
    private static AittaNode node;

    @BeforeAll
    static void start() throws IOException {
        nodes = new TestCa(dir.resolve("nodes"), "n=127.0.0.1");
        clients = new TestCa(dir.resolve("clients"));
        Files.writeString(dir.resolve("root"), ROOT);
        Files.write(dir.resolve("tokens"), List.of(TokenFile.line("root", ROOT, Grant.parse("admin"))));
        node = AittaNode.builder()
                .set("aitta.security.token-file", dir.resolve("tokens").toString())
                .set("aitta.security.tls.certificate", nodes.certificate("n").toString())
                .set("aitta.security.tls.key", nodes.key("n").toString())
                .set(
                        "aitta.security.tls.client-authorities",
                        clients.authority().toString())
                .set(
                        "aitta.security.node-tls.certificate",
                        nodes.certificate("n").toString())
                .set("aitta.security.node-tls.key", nodes.key("n").toString())
                .set("aitta.security.node-tls.authorities", nodes.authority().toString())
                .set("aitta.security.reload-interval", "100ms")
                .start()
                .awaitReady(LIMIT);
    }

    @AfterAll
    static void stop() {
        node.close();
    }

    @Test
    void aCertificateHasTheGrantsOfItsUserOnEveryPortUntilTheUserChanges() throws Exception {
        String id = "spiffe://example.org/cart";
        var tls = clients.client("cart", "CN=root", id).ofClient("cart", nodes);
        try (var redis = redis(tls);
                var java = java("cart")) {
            var table = java.table("default");
            assertThat(redis.call("GET", "k"))
                    .asString()
                    .contains("NOAUTH no user has the certificate identity '" + id);
            assertThat(as("cart").run("get", "k").err()).contains("UNKNOWN_CERTIFICATE", id);

            root("user create cart read-write --certificate " + id);
            Eventually.holds(() -> assertThat(redis.call("SET", "k", "1")).isEqualTo("OK"));
            table.set("k", "2").await();
            assertThat(http(tls, "PUT", "/aitta/v1/tables/default/keys/k").statusCode())
                    .isBetween(200, 204);
            assertThat(as("cart").run("user", "list").err()).contains("the user 'cart' lacks the grant 'admin'");
            assertThat(as("cart").withInput("ping\n").prompt().out()).contains("PONG");
            assertThat(root("user list")).containsPattern("cart .* " + id);

            root("user alter cart read-only");
            Eventually.holds(
                    () -> assertThat(redis.call("SET", "k", "3")).asString().contains("NOPERM"));
            assertThatThrownBy(() -> table.set("k", "3").await()).hasMessageContaining("lacks the grant");
            assertThat(http(tls, "PUT", "/aitta/v1/tables/default/keys/k").statusCode())
                    .isEqualTo(403);

            root("user revoke cart");
            assertThat(redis.isClosed()).isTrue();
            assertThatThrownBy(() -> table.get("k").await()).hasMessageContaining("no user has the certificate");
            assertThat(http(tls, "GET", "/aitta/v1/tables/default/keys/k").statusCode())
                    .isEqualTo(401);
        }
    }

    @Test
    void authReplacesTheUserOfACertificateUntilReset() throws Exception {
        try (var redis = redis(user("ann"))) {
            assertThat(redis.call("HELLO", "2")).isInstanceOf(List.class);
            assertThat(redis.call("AUTH", "wrong")).asString().contains("WRONGPASS");
            assertThat(redis.call("ACL", "WHOAMI")).isEqualTo("ann");
            redis.call("AUTH", ROOT);
            assertThat(redis.call("ACL", "WHOAMI")).isEqualTo("root");
            redis.call("RESET");
            assertThat(redis.call("ACL", "WHOAMI")).isEqualTo("ann");
        }
        try (var without = redis(nodes.trusting())) {
            assertThat(without.call("GET", "k")).asString().contains("NOAUTH Authentication required");
        }
    }

    @Test
    void theFirstRedisCommandAfterEachHandshakeIsAuthenticated() throws Exception {
        var tls = user("dan");
        String tooLargeBeforeAuth = "x".repeat(100_000);
        for (int i = 0; i < 50; i++) {
            try (var redis = redis(tls)) {
                assertThat(redis.call("SET", "large", tooLargeBeforeAuth)).isEqualTo("OK");
            }
        }
    }

    @Test
    void anotherSiteCannotUseTheCertificateOfABrowser() throws Exception {
        var tls = user("bea");
        String key = "/aitta/v1/tables/default/keys/b";
        assertThat(http(tls, "PUT", key, "Origin", "https://evil.example").body())
                .contains("CROSS_SITE_REQUEST");
        assertThat(http(tls, "GET", key, "Sec-Fetch-Site", "cross-site").body()).contains("CROSS_SITE_REQUEST");
        assertThat(http(tls, "PUT", key, "Authorization", "Basic !").statusCode())
                .isEqualTo(401);
        assertThat(http(nodes.trusting(), "GET", "/ready").statusCode()).isEqualTo(200);
        try (var redis = redis(tls)) {
            redis.write("POST / HTTP/1.1\r\nHost: n\r\n\r\nSET b planted\r\n");
            assertThat(redis.isClosed()).isTrue();
        }
        assertThat(http(tls, "GET", key).statusCode()).isEqualTo(404);
    }

    @Test
    void connectionsEndWithTheirCertificateAndTheJavaClientTakesTheNewOne() throws Exception {
        root("user create short read-write --certificate CN=short");
        // On a slow machine, the certificate can expire before all have connected.
        for (var life = Duration.ofSeconds(3); !outlivesACertificate(life); life = life.multipliedBy(2)) {
            assertThat(life).isLessThan(LIMIT);
        }
    }

    private boolean outlivesACertificate(Duration life) throws Exception {
        Instant end = Instant.now().plus(life);
        var tls = clients.client("short", "CN=short", end).ofClient("short", nodes);
        boolean hasConnected = false;
        try (var redis = redis(tls);
                var java = java("short", life);
                var feed = java.table("default").watch(WatchTarget.prefix("renewed"))) {
            redis.call("PING");
            feed.standing().toCompletableFuture().get(life.toSeconds(), TimeUnit.SECONDS);
            var table = java.table("default").withDeadline(LIMIT);
            table.set("count", "0").await();
            clients.client("short", "CN=short");
            hasConnected = true;

            long increments = 0;
            while (Instant.now().isBefore(end.plusSeconds(2))) {
                assertThat(table.increment("count", 1).await().value()).isEqualTo(++increments);
            }
            assertThat(redis.isClosed()).isTrue();
            table.set("renewed", "yes").await();
            assertThat(feed.poll(LIMIT)).isPresent();
            return true;
        } catch (Exception failure) {
            if (hasConnected || Instant.now().isBefore(end.minusSeconds(1))) {
                throw failure;
            }
            return false;
        }
    }

    @Test
    void aCertificateOfAnotherAuthorityGetsAnErrorThatSaysSo() {
        var foreign = new TestCa(dir.resolve("foreign")).client("ann", "CN=ann");
        Eventually.holds(() -> assertThat(
                        as(foreign, "ann").run("--timeout", "1s", "get", "k").err())
                .contains("it rejects the client certificate"));
        shellOfRoot()
                .withEnvironment(Map.of("AITTA_CLIENT_CERT", "a.crt"))
                .run("get", "k")
                .fails(2, "AITTA_CLIENT_KEY)\n");
    }

    @Test
    void anExpiryIsAnnouncedAndThenEndsTheConnectionsOfItsToken() throws Exception {
        root("user create later read-only --expires 90d");
        assertThat(check()).doesNotContain("later");
        Instant soon = Instant.ofEpochSecond(Instant.now().getEpochSecond() + 3600);
        root("user rotate later --overlap 0 --expires " + soon);
        Eventually.holds(() -> assertThat(check()).contains("the token of 'later' expires at " + soon));
        String metric = http(nodes.trusting(), "GET", "/metrics")
                .body()
                .lines()
                .filter(line -> line.startsWith("aitta_token_expiry_timestamp_seconds "))
                .findAny()
                .orElseThrow();
        assertThat(Double.parseDouble(metric.split(" ")[1])).isEqualTo(soon.getEpochSecond());
        assertThat(shellOfRoot()
                        .run("user", "rotate", "later", "--overlap", "0")
                        .err())
                .contains("never expires");

        var created = shellOfRoot()
                .run("-o", "json", "token", "create", "temp", "read-only", "--expires", "1h")
                .json();
        String token = created.get("token").asText();
        String lines =
                Files.readString(dir.resolve("tokens")) + created.get("line").asText();
        Files.writeString(dir.resolve("tokens"), lines);
        try (var redis = redis(nodes.trusting());
                var late = redis(nodes.trusting())) {
            Eventually.holds(() -> assertThat(redis.call("AUTH", token)).isEqualTo("OK"));
            Files.writeString(
                    dir.resolve("tokens"), lines.replaceAll("expires=.*", "expires=2020-01-01T00:00:00.000Z"));

            assertThat(redis.isClosed()).isTrue();
            assertThat(late.call("AUTH", token))
                    .asString()
                    .contains("WRONGPASS this token of 'temp' has expired, at 2020");
            Eventually.holds(() -> assertThat(check())
                    .contains("the token of 'temp' expired at 2020-01-01T00:00:00Z. In the token file"));
        }
    }

    @Test
    void noPortOffersWeakCiphersOrLetsAClientRenegotiate() throws Exception {
        var asClient = user("cat");
        var asNode = nodes.ofClient("n", nodes);
        for (var port : List.of(
                Map.entry(address(node.endpoint()), asClient),
                Map.entry(node.redisAddress(), asClient),
                Map.entry(node.httpAddress(), asClient),
                Map.entry(address(node.clusterAddress()), asNode))) {
            try (var weak = socket(port.getValue(), port.getKey());
                    var strong = socket(port.getValue(), port.getKey())) {
                weak.setEnabledProtocols(new String[] {"TLSv1.2"});
                weak.setEnabledCipherSuites(Stream.of(weak.getSupportedCipherSuites())
                        .filter(suite -> suite.contains("_CBC_") || !suite.contains("DHE_"))
                        .toArray(String[]::new));
                assertThatThrownBy(weak::startHandshake).as("" + port.getKey()).isInstanceOf(IOException.class);

                strong.setEnabledProtocols(new String[] {"TLSv1.2"});
                strong.startHandshake();
                assertThat(renegotiates(strong)).as("" + port.getKey()).isFalse();
            }
        }
    }

    /** A second handshake proceeds only while the client reads. */
    private static boolean renegotiates(SSLSocket socket) {
        var completed = new Semaphore(0);
        socket.addHandshakeCompletedListener(event -> completed.release());
        try {
            socket.startHandshake();
            socket.getInputStream().readAllBytes();
        } catch (IOException closed) {
            // A node also closes a silent connection after a successful handshake, so only the listener tells.
        }
        return completed.availablePermits() > 0;
    }

    /** Creates a writer whose certificate has its name. */
    private static SSLContext user(String name) {
        root("user create " + name + " read-write --certificate CN=" + name);
        clients.client(name, "CN=" + name);
        Eventually.holds(
                () -> assertThat(as(name).run("table", "list").status()).isZero());
        return clients.ofClient(name, nodes);
    }

    private static String root(String line) {
        var result = shellOfRoot().run((line + " --timeout 60s").split(" "));
        assertThat(result.status()).as(result.out() + result.err()).isZero();
        return result.out();
    }

    private static String check() {
        return shellOfRoot().run("check").out();
    }

    private static Shell shellOfRoot() {
        return new Shell(node.endpoint())
                .withEnvironment(
                        Map.of("AITTA_CA", "" + nodes.authority(), "AITTA_TOKEN_FILE", "" + dir.resolve("root")));
    }

    private static Shell as(String name) {
        return as(clients, name);
    }

    private static Shell as(TestCa issuer, String name) {
        return new Shell(node.endpoint())
                .withEnvironment(Map.of(
                        "AITTA_CA", "" + nodes.authority(),
                        "AITTA_CLIENT_CERT", "" + issuer.certificate(name),
                        "AITTA_CLIENT_KEY", "" + issuer.key(name)));
    }

    private static AittaClient java(String name) {
        return java(name, LIMIT);
    }

    private static AittaClient java(String name, Duration deadline) {
        return AittaClient.builder()
                .endpoints(node.endpoint())
                .clientCertificate(clients.certificate(name), clients.key(name))
                .tls(nodes.authority())
                .deadline(deadline)
                .build();
    }

    private static RespClient redis(SSLContext tls) throws IOException {
        return new RespClient(tls.getSocketFactory().createSocket(), node.redisAddress());
    }

    private static SSLSocket socket(SSLContext tls, InetSocketAddress address) throws IOException {
        var socket = (SSLSocket) tls.getSocketFactory().createSocket(address.getAddress(), address.getPort());
        socket.setSoTimeout((int) LIMIT.toMillis());
        return socket;
    }

    private static InetSocketAddress address(String hostAndPort) {
        return new InetSocketAddress("127.0.0.1", Integer.parseInt(hostAndPort.replaceAll(".*:", "")));
    }

    private static HttpResponse<String> http(SSLContext tls, String method, String path, String... header)
            throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(
                        URI.create("https://127.0.0.1:" + node.httpAddress().getPort() + path))
                .method(method, HttpRequest.BodyPublishers.ofString(method.equals("PUT") ? "v" : ""));
        return HttpClient.newBuilder()
                .sslContext(tls)
                .build()
                .send(
                        (header.length == 0 ? request : request.headers(header)).build(),
                        HttpResponse.BodyHandlers.ofString());
    }
}
