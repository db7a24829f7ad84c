package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.common.UserSyntax;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TestCa;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.Node;
import io.aitta.tools.cli.Shell;
import java.io.InputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.exceptions.JedisConnectionException;

/** A real cluster with TLS on all its ports and with tokens, set up as docs/operating/security.md describes. */
@Timeout(360)
class SecuredIT {
    private static final String HOST = "127.0.0.1";
    private static final ByteString KEY = ByteString.copyFromUtf8("greeting");

    @TempDir
    private Path dir;

    private final List<ClusterNode> nodes = new ArrayList<>();
    private final String admin = Tokens.create();
    private final String reader = Tokens.create();

    @AfterEach
    void endNodes() {
        nodes.forEach(ClusterNode::close);
    }

    @Test
    void onlyNodesAndClientsWithCredentialsAreAdmitted() throws Exception {
        Prerequisites.require(Programs.find("curl").isPresent(), "curl, for the health check of the image");
        var ca = TestCa.byScript(dir.resolve("ca"), "n1=" + HOST, "n2=" + HOST, "n3=" + HOST);
        var untrustedCa = new TestCa(dir.resolve("untrustedCa"), "s=" + HOST);
        var tokens = writeTokens(line("ops", admin, "admin"), line("reader", reader, "read-only:default"));
        var n1 = node("n1");
        var n2 = node("n2");
        var n3 = node("n3");
        var seeds = List.of(n1.clusterAddress(), n2.clusterAddress(), n3.clusterAddress());
        n1.begin(Optional.empty(), seeds, settings(ca, "n1", tokens, ca));
        n2.begin(Optional.empty(), seeds, settings(ca, "n2", tokens, ca));
        n3.begin(Optional.empty(), seeds, settings(ca, "n3", tokens, ca));

        try (var ops = client(ca, n1, admin);
                var reading = client(ca, n2, reader);
                var plaintext = inTheClear(n1)) {
            Await.until("the cluster serves", Cluster.READY_LIMIT, () -> {
                assertThat(nodes)
                        .allSatisfy(node ->
                                assertThat(node.isAlive()).as(node.logTail()).isTrue());
                return serves(ops);
            });
            assertThat(ops.table("default").get(KEY).await()).isPresent();
            assertThat(reading.table("default").get(KEY).await()).isPresent();
            assertThat(reasonOf(() -> reading.table("default").set(KEY, KEY).await()))
                    .isEqualTo("PERMISSION_DENIED");
            assertThat(catchThrowable(() -> plaintext.admin().listNodes(ListNodesRequest.getDefaultInstance())))
                    .isInstanceOf(AittaException.class);
            assertHttp(ca, n1);
            assertRedis(ca, n1);
            assertNoHandshakeFails(ca, n1.ports().redis());
            assertNoHandshakeFails(ca, n1.ports().grpc());
            assertNoHandshakeFails(ca, n1.ports().http());
            assertHealthCheck(ca, untrustedCa, n1);
            assertUsers(ca, n1, n2, n3);

            // The untrusted node trusts the nodes of the cluster, but they do not trust the untrusted node.
            var untrusted = node("s");
            untrusted.begin(Optional.empty(), List.of(n1.clusterAddress()), settings(untrustedCa, "s", tokens, ca));
            Await.until("the untrusted node is rejected", Cluster.READY_LIMIT, () -> isRejected(untrusted));
            assertThat(ops.admin()
                            .listNodes(ListNodesRequest.getDefaultInstance())
                            .getNodesList())
                    .extracting(Node::getId)
                    .containsExactlyInAnyOrder("n1", "n2", "n3");

            writeTokens(line("ops", admin, "admin"));
            Await.until(
                    "a token that was taken back is not taken any more",
                    Duration.ofSeconds(20),
                    () -> "UNKNOWN_TOKEN"
                            .equals(reasonOf(
                                    () -> reading.table("default").get(KEY).await())));
        }
        for (var node : nodes) {
            assertThat(node.log()).doesNotContain(UserSyntax.TOKEN_PREFIX, UserSyntax.HASH_PREFIX);
        }
        // The node with the primary rejected the write, and any node may have had the primary.
        assertThat(nodes)
                .anySatisfy(node ->
                        assertThat(node.log()).contains("rejected: who=reader from=127.0.0.1:", "PERMISSION_DENIED"));
    }

    /** Whether the TLS handshake has failed because the cluster does not accept the untrusted node's certificate. */
    private static boolean isRejected(ClusterNode untrusted) {
        return untrusted.log().contains("certificate_unknown");
    }

    /**
     * Everyone may read the health, and clients on this machine may read the topology. Only administrators may change
     * anything or read the slow log. Nothing is served without TLS.
     */
    private void assertHttp(TestCa ca, ClusterNode node) throws Exception {
        var http = HttpClient.newBuilder().sslContext(trusting(ca.authority())).build();
        String at = "https://" + HOST + ":" + node.ports().http();
        assertThat(status(http, HttpRequest.newBuilder(URI.create(at + "/ready"))))
                .isEqualTo(200);
        assertThat(status(http, HttpRequest.newBuilder(URI.create(at + "/aitta/v1/topology"))))
                .isEqualTo(200);
        assertThat(http.send(
                                HttpRequest.newBuilder(URI.create(at + "/metrics"))
                                        .build(),
                                HttpResponse.BodyHandlers.ofString())
                        .body())
                .contains(
                        "aitta_certificate_expiry_timestamp_seconds{use=\"tls\"}",
                        "aitta_certificate_expiry_timestamp_seconds{use=\"node-tls\"}",
                        "aitta_certificate_renewal_due{use=\"node-ca\"} 0");
        var drain = HttpRequest.newBuilder(URI.create(at + "/aitta/v1/nodes/none/drain"))
                .POST(HttpRequest.BodyPublishers.noBody());
        assertThat(status(http, drain)).isEqualTo(401);
        assertThat(status(http, drain.copy().header("Authorization", "Bearer " + reader)))
                .isEqualTo(403);
        assertThat(status(http, drain.copy().header("Authorization", "Bearer " + admin)))
                .isEqualTo(404);
        var slowLog = HttpRequest.newBuilder(URI.create(at + "/aitta/v1/slow-log"));
        assertThat(status(http, slowLog)).isEqualTo(401);
        assertThat(status(http, slowLog.copy().header("Authorization", "Bearer " + reader)))
                .isEqualTo(403);
        assertThat(status(http, slowLog.copy().header("Authorization", "Bearer " + admin)))
                .isEqualTo(200);
        assertThat(catchThrowable(() -> status(
                        http,
                        HttpRequest.newBuilder(
                                URI.create("http://" + HOST + ":" + node.ports().http() + "/ready")))))
                .isNotNull();
    }

    /** The token is the password, and nothing is served without TLS. */
    private void assertRedis(TestCa ca, ClusterNode node) throws Exception {
        var config = DefaultJedisClientConfig.builder()
                .ssl(true)
                .sslSocketFactory(trusting(ca.authority()).getSocketFactory());
        try (var redis = new Jedis(HOST, node.ports().redis(), config.build())) {
            assertThat(catchThrowable(() -> redis.get("greeting"))).hasMessageStartingWith("NOAUTH ");
            assertThat(redis.auth("reader", reader)).isEqualTo("OK");
            assertThat(redis.get("greeting")).isEqualTo("greeting");
            assertThat(catchThrowable(() -> redis.set("greeting", "bye"))).hasMessageStartingWith("NOPERM ");
            assertThat(catchThrowable(() -> redis.sentinelFailover("mymaster"))).hasMessageStartingWith("NOPERM ");
        }
        // A builder keeps the credentials of its first build.
        var withToken = DefaultJedisClientConfig.builder()
                .ssl(true)
                .sslSocketFactory(trusting(ca.authority()).getSocketFactory())
                .password(reader)
                .build();
        try (var redis = RedisSentinelClient.builder()
                .masterName("mymaster")
                .sentinels(Set.of(new HostAndPort(HOST, node.ports().sentinel())))
                .sentinelClientConfig(withToken)
                .clientConfig(withToken)
                .build()) {
            assertThat(redis.get("greeting")).isEqualTo("greeting");
        }
        try (var clear = new Jedis(HOST, node.ports().redis())) {
            assertThat(catchThrowable(clear::ping)).isInstanceOf(JedisConnectionException.class);
        }
    }

    /** A quick client answers the first record of the server's handshake while the server is still sending the others. */
    private static void assertNoHandshakeFails(TestCa ca, int port) throws Exception {
        var sockets = trusting(ca.authority()).getSocketFactory();
        Callable<Void> handshake = () -> {
            try (var socket = (SSLSocket) sockets.createSocket(HOST, port)) {
                socket.setTcpNoDelay(true);
                socket.setSoTimeout(30_000);
                socket.startHandshake();
            }
            return null;
        };
        var threads = Executors.newFixedThreadPool(4);
        try {
            for (var done : threads.invokeAll(Collections.nCopies(300, handshake))) {
                assertThatCode(done::get).as("a handshake on port " + port).doesNotThrowAnyException();
            }
        } finally {
            threads.shutdownNow();
        }
    }

    /** A user is created, changed and revoked through two nodes, and uses the third. */
    private void assertUsers(TestCa ca, ClusterNode n1, ClusterNode n2, ClusterNode n3) throws Exception {
        var http = HttpClient.newBuilder().sslContext(trusting(ca.authority())).build();
        String first = user(ca, n1, "create app read-only").strip();
        String greeting = "/tables/default/keys/greeting";
        Await.until(
                "n3 knows the user",
                Cluster.READY_LIMIT,
                () -> get(http, n3, greeting, first).statusCode() == 200);
        assertHashesAreHidden(http, n3, first);

        String second = user(ca, n2, "rotate app --overlap 1h").strip();
        Await.until(
                "n3 knows the new token",
                Cluster.READY_LIMIT,
                () -> get(http, n3, greeting, second).statusCode() == 200);
        assertThat(user(ca, n2, "list"))
                .containsPattern("ops +token file")
                .containsPattern("app +cluster +yes +no +token +\\d{4}-\\S+Z +read-only");
        try (var old = redis(ca, n3, first)) {
            assertThat(old.aclWhoAmI()).isEqualTo("app");
            user(ca, n1, "alter app read-write:default --end-overlap");
            assertThat(catchThrowable(() -> old.getConnection().getOne())).hasMessageContaining("end of stream");
        }
        assertRevocationEndsConnections(ca, n1, n3, second);

        assertThat(get(http, n3, greeting, second).statusCode()).isEqualTo(401);
        Await.until(
                "the audit log has the revocation",
                Cluster.READY_LIMIT,
                () -> nodes.stream()
                        .anyMatch(node -> node.log().contains("Admin/RevokeUser\" outcome=done detail=\"name: 'app'")));
    }

    /** @param token of a user who may read all tables */
    private void assertHashesAreHidden(HttpClient http, ClusterNode node, String token) {
        for (String path : List.of("/users", "/tables/_meta/keys/head", "/scan?table=_meta")) {
            assertThat(get(http, node, path, token).statusCode()).as(path).isEqualTo(403);
        }
        assertThat(get(http, node, "/topology", token).body())
                .contains("cluster_id")
                .doesNotContain("sha256");
        assertThat(get(http, node, "/topology/diff?from_epoch=1", token).body())
                .contains("user 'app' was created")
                .doesNotContain("sha256");
        assertThat(get(http, node, "/users?hashes=true", admin).body()).contains(Tokens.hashed(token));
    }

    private void assertRevocationEndsConnections(TestCa ca, ClusterNode revoking, ClusterNode other, String token)
            throws Exception {
        var threads = Executors.newCachedThreadPool();
        try (var blocked = redis(ca, other, token);
                var subscribed = redis(ca, other, token);
                var observer = redis(ca, other, admin)) {
            assertThat(observer.aclUsers()).containsExactly("app", "ops", "reader");
            var ends = List.of(
                    threads.submit(() -> catchThrowable(() -> blocked.blpop(0, "nothing"))),
                    threads.submit(() -> catchThrowable(() -> subscribed.subscribe(new JedisPubSub() {}, "news"))));
            Await.until("both clients wait", Cluster.READY_LIMIT, () -> {
                String clients = observer.clientList();
                return clients.contains("flags=b") && clients.contains("flags=P");
            });

            long begun = System.nanoTime();
            user(ca, revoking, "revoke app");
            for (var end : ends) {
                // The blocked command may get its error just before the connection is closed.
                assertThat(end.get(30, TimeUnit.SECONDS)).hasMessageFindingMatch("end of stream|WRONGPASS");
            }
            System.out.println("From 'aitta user revoke' to closed connections on another node: "
                    + TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - begun) + " ms");
            assertThat(catchThrowable(() -> blocked.getConnection().getOne()))
                    .isInstanceOf(JedisConnectionException.class);
            Await.until(
                    "the node has no connection of the user",
                    Cluster.READY_LIMIT,
                    () -> !observer.clientList().contains("user=app"));
        } finally {
            threads.shutdownNow();
        }
    }

    /** Runs {@code aitta user} as the administrator, and returns its output. */
    private String user(TestCa ca, ClusterNode node, String words) throws Exception {
        var token = Files.writeString(dir.resolve("admin.token"), admin);
        var line = new ArrayList<>(List.of(
                "--ca", ca.authority().toString(), "--token-file", token.toString(), "--timeout", "60s", "user"));
        line.addAll(List.of(words.split(" ")));
        var result = new Shell(HOST + ":" + node.ports().grpc()).run(line.toArray(String[]::new));
        assertThat(result.status()).as(result.err()).isZero();
        return result.out();
    }

    private static Jedis redis(TestCa ca, ClusterNode node, String token) throws Exception {
        var config = DefaultJedisClientConfig.builder()
                .ssl(true)
                .sslSocketFactory(trusting(ca.authority()).getSocketFactory())
                .timeoutMillis(30_000)
                .password(token);
        return new Jedis(HOST, node.ports().redis(), config.build());
    }

    private static HttpResponse<String> get(HttpClient http, ClusterNode node, String path, String token) {
        var request = HttpRequest.newBuilder(
                        URI.create("https://" + HOST + ":" + node.ports().http() + "/aitta/v1" + path))
                .header("Authorization", "Bearer " + token)
                .timeout(Duration.ofSeconds(30));
        return http.sendAsync(request.build(), BodyHandlers.ofString()).join();
    }

    /** Runs the health check of the Docker image, which uses TLS if it is given a certificate authority. */
    private static void assertHealthCheck(TestCa ca, TestCa untrustedCa, ClusterNode node) throws Exception {
        assertThat(healthCheck(ca, node)).isZero();
        assertThat(healthCheck(untrustedCa, node)).isEqualTo(1);
    }

    private static int healthCheck(TestCa trusted, ClusterNode node) throws Exception {
        var builder = new ProcessBuilder(
                        Path.of("deploy/docker/healthcheck").toAbsolutePath().toString(), "/ready")
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD);
        builder.environment()
                .putAll(Map.of(
                        "AITTA_HOST", HOST,
                        "AITTA_HTTP_PORT", Integer.toString(node.ports().http()),
                        "AITTA_CA", trusted.authority().toString()));
        var process = builder.start();
        assertThat(process.waitFor(20, TimeUnit.SECONDS)).isTrue();
        return process.exitValue();
    }

    private static int status(HttpClient http, HttpRequest.Builder request) throws Exception {
        return http.send(request.timeout(Duration.ofSeconds(20)).build(), BodyHandlers.ofString())
                .statusCode();
    }

    private boolean serves(AittaClient client) {
        try {
            client.table("default").set(KEY, KEY).await();
            return client.admin()
                            .listNodes(ListNodesRequest.getDefaultInstance())
                            .getNodesCount()
                    == 3;
        } catch (AittaException notYet) {
            return false;
        }
    }

    private static String reasonOf(ThrowingCallable call) {
        return catchThrowable(call) instanceof AittaException failure
                ? failure.reason().name()
                : null;
    }

    private static AittaClient client(TestCa ca, ClusterNode node, String token) {
        return AittaClient.builder()
                .endpoints(List.of(node.endpoint()))
                .tls(ca.authority())
                .token(token)
                .build();
    }

    private AittaClient inTheClear(ClusterNode node) {
        return AittaClient.builder()
                .endpoints(List.of(node.endpoint()))
                .token(admin)
                .deadline(Duration.ofSeconds(2))
                .build();
    }

    private static SSLContext trusting(Path authority) throws Exception {
        var trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, null);
        try (InputStream in = Files.newInputStream(authority)) {
            trusted.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
        }
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(trusted);
        var context = SSLContext.getInstance("TLS");
        context.init(null, factory.getTrustManagers(), null);
        return context;
    }

    private static List<String> settings(TestCa ca, String node, Path tokens, TestCa trusted) {
        return List.of(
                "aitta.meta.replicas=1",
                "aitta.table.default-partitions=2",
                "aitta.security.reload-interval=200ms",
                "aitta.security.token-file=" + tokens,
                "aitta.security.tls.certificate=" + ca.certificate(node),
                "aitta.security.tls.key=" + ca.key(node),
                "aitta.security.node-tls.certificate=" + ca.certificate(node),
                "aitta.security.node-tls.key=" + ca.key(node),
                "aitta.security.node-tls.authorities=" + trusted.authority());
    }

    private ClusterNode node(String id) throws Exception {
        var node = new ClusterNode(id, HOST, dir.resolve(id), dir.resolve(id + ".log"));
        nodes.add(node);
        return node;
    }

    private static String line(String name, String token, String roles) {
        return TokenFile.line(name, token, Grant.parse(roles));
    }

    private Path writeTokens(String... lines) throws Exception {
        return Files.write(dir.resolve("tokens"), List.of(lines));
    }
}
