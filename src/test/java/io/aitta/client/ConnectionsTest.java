package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.client.transport.Credentials;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.platform.security.TestCa;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.Topology;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Endpoints that are down, encrypted connections, and tokens. */
@Timeout(60)
@Tag("slow")
class ConnectionsTest extends SingleNodeFixture {
    private static final ByteString KEY = ByteString.copyFromUtf8("a");

    @TempDir
    private Path dir;

    private final List<AutoCloseable> open = new ArrayList<>();
    /** The authorization headers of all calls; "" for a call without one. */
    private final List<String> tokens = new CopyOnWriteArrayList<>();

    @AfterEach
    void close() throws Exception {
        for (var closeable : open) {
            closeable.close();
        }
    }

    @Test
    void theFirstCallIsHardlyDelayedIfThreeOfFiveEndpointsAreDown() throws Exception {
        var proxy = proxy(2);
        var millis = new ArrayList<Long>();
        for (int round = 0; round < 20; round++) {
            String down = "127.0.0.1:" + freePort() + ",127.0.0.1:" + freePort() + ",127.0.0.1:" + freePort();
            try (var client = AittaClient.builder()
                    .endpoints(down + "," + proxy.endpoints())
                    .build()) {
                long began = System.nanoTime();
                client.table("default").set(KEY, KEY).await();
                millis.add(millisSince(began));
            }
        }
        // About twelve of the calls begin with an endpoint that is down. Each would wait for a second
        // if the client paused before it tried the next one. A busy machine delays only a few.
        assertThat(millis).filteredOn(took -> took >= 1_000).hasSizeLessThanOrEqualTo(4);
    }

    @Test
    void theFirstCallSucceedsIfThreeOfFiveEndpointsAreSilent() throws Exception {
        var proxy = proxy(2);
        var endpoints = new ArrayList<Endpoint>();
        for (int i = 0; i < 3; i++) {
            endpoints.add(silent());
        }
        endpoints.add(proxy.endpoint(0));
        endpoints.add(proxy.endpoint(1));
        for (int round = 0; round < 3; round++) {
            // A client that waited for a silent endpoint until the deadline would fail, however long that is.
            try (var client = AittaClient.builder()
                    .endpoints(endpoints)
                    .deadline(Duration.ofSeconds(20))
                    .build()) {
                client.table("default").set(KEY, KEY).await();
            }
        }
    }

    /** A node accepts 1,024 streams on a connection. A further stream waits, without an error. */
    @Test
    void newWatchesBeginWhileOldOnesEnd() {
        try (var client = AittaClient.builder().endpoints(endpoints()).build()) {
            var watches = new ArrayDeque<AittaClient.Watch>();
            for (int i = 0; i < 3_000; i++) {
                var begun = new CompletableFuture<Topology>();
                watches.add(client.watchTopology(begun::complete));
                assertThat(begun).as("watch %d", i).succeedsWithin(Duration.ofSeconds(10));
                if (watches.size() > 1_200) {
                    watches.remove().close();
                }
            }
        }
    }

    @Test
    void aTokenIsSentWithEveryCallAndNeverPrinted() {
        var proxy = proxy(1);
        var builder = AittaClient.builder().endpoints(proxy.endpoints()).token("s3cret");
        try (var client = builder.build()) {
            client.table("default").get(KEY).await();
            client.admin().listTables(ListTablesRequest.getDefaultInstance());
            assertThat(tokens).hasSizeGreaterThanOrEqualTo(2).containsOnly("Bearer s3cret");
            assertThat(builder.toString() + client + Credentials.NONE.withToken("s3cret"))
                    .doesNotContain("s3cret");
            proxy.kill(0);
            var hasty = client.table("default").withDeadline(Duration.ofMillis(300));
            // The server may still respond while it shuts down.
            Eventually.holds(
                    () -> assertThatThrownBy(() -> hasty.get(KEY).await()).hasMessageNotContaining("s3cret"));
        }
        assertThatThrownBy(() -> AittaClient.builder().token("s3cret\n"))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageNotContaining("s3cret");
    }

    @Test
    void noTokenIsSentIfNoneIsConfigured() {
        var proxy = proxy(1);
        try (var client = AittaClient.builder().endpoints(proxy.endpoints()).build()) {
            client.table("default").get(KEY).await();
        }
        assertThat(tokens).containsOnly("");
    }

    @Test
    void tlsConnectsToANodeWithATrustedCertificate() throws Exception {
        restartVersions();
        var proxy = encrypted();
        try (var client = AittaClient.builder()
                .endpoints(proxy.endpoints())
                .tls(dir.resolve("ca.crt"))
                .token("s3cret")
                .build()) {
            assertThat(client.table("default").set(KEY, KEY).await()).isEqualTo(version(1));
            assertThat(tokens).containsOnly("Bearer s3cret");
        }
    }

    @Test
    void aNodeWithAnUntrustedCertificateIsRejected() throws Exception {
        var proxy = encrypted();
        try (var client = AittaClient.builder()
                .endpoints(proxy.endpoints())
                .tls()
                .deadline(Duration.ofSeconds(2))
                .build()) {
            assertThatThrownBy(() -> client.table("default").set(KEY, KEY).await())
                    .isInstanceOf(Unavailable.class)
                    .hasMessageContaining("certification path");
        }
        assertThat(proxy.received()).isEmpty();
    }

    @Test
    void anInvalidTrustStoreIsRejectedAtOnce() throws Exception {
        Path nothing = Files.writeString(dir.resolve("nothing.pem"), "nothing");
        for (Path wrong : List.of(nothing, dir.resolve("missing.pem"))) {
            assertThatThrownBy(() -> AittaClient.builder().tls(wrong))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining(wrong.toString());
        }
    }

    private GrpcProxy proxy(int ports) {
        return proxy(ports, server -> {});
    }

    private GrpcProxy proxy(int ports, Consumer<NettyServerBuilder> configure) {
        var proxy = new GrpcProxy(
                aitta.endpoint(), ports, configure.andThen(server -> server.intercept(new TokenRecorder())));
        open.add(proxy);
        return proxy;
    }

    private final class TokenRecorder implements ServerInterceptor {
        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            String token = headers.get(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER));
            tokens.add(token == null ? "" : token);
            return next.startCall(call, headers);
        }
    }

    /** A proxy whose certificate authority is in ca.crt. */
    private GrpcProxy encrypted() throws Exception {
        var ca = new TestCa(dir, "node=127.0.0.1");
        SslContext tls = GrpcSslContexts.forServer(
                        ca.certificate("node").toFile(), ca.key("node").toFile())
                .build();
        return proxy(1, server -> server.sslContext(tls));
    }

    /** Returns an endpoint that accepts connections but never reads or responds, like a paused node. */
    private Endpoint silent() throws Exception {
        var socket = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        open.add(socket);
        return new Endpoint("127.0.0.1", socket.getLocalPort());
    }

    private static long millisSince(long began) {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began);
    }

    private static int freePort() throws Exception {
        try (var socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }
}
