package io.aitta.node;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.platform.security.TestCa;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The handshake timeout and the limit on unauthenticated connections, on the ports of real nodes. */
@Tag("slow")
@Timeout(240)
class ListenersTest {
    private static final String HOST = "127.0.0.1";
    private static final Duration LIMIT = Duration.ofSeconds(60);
    /** The beginning of a TLS record of 16 KiB with a ClientHello. */
    private static final String TLS_HELLO = "\26\3\3\100\0\1\0\77\360\3\3";

    private static TestCa ca;

    private final ArrayDeque<AutoCloseable> opened = new ArrayDeque<>();

    @BeforeAll
    static void makeCertificates(@TempDir Path dir) {
        ca = new TestCa(dir, "n=" + HOST);
    }

    @AfterEach
    void close() throws Exception {
        while (!opened.isEmpty()) {
            opened.removeLast().close();
        }
    }

    @Test
    void aHandshakeThatTricklesIsEndedOnEveryPortWithAndWithoutTls() throws IOException {
        var plain = start(AittaNode.builder()).current().ports();
        var tls = start(withNodeTls()
                        .set("aitta.security.tls.certificate", ca.certificate("n"))
                        .set("aitta.security.tls.key", ca.key("n")))
                .current()
                .ports();
        var open = new HashMap<String, Socket>();
        // Each of these announces more bytes than the test sends. Without tokens and TLS, Redis has no handshake.
        open.put("cluster", begin(plain.cluster(), "AKKA\2\0\0\1\0"));
        open.put("replication", begin(plain.replication(), "AIT\3\1\0\0\1\377"));
        open.put("HTTP", begin(plain.http(), "GET /"));
        var silent = new HashMap<>(Map.of("gRPC", begin(plain.grpc(), "PRI * HTTP")));
        Map.of(
                        "cluster", tls.cluster(),
                        "replication", tls.replication(),
                        "HTTP", tls.http(),
                        "gRPC", tls.grpc(),
                        "Redis", tls.redis(),
                        "Sentinel", tls.sentinel().orElseThrow())
                .forEach((name, port) -> open.put(name + " with TLS", begin(port, TLS_HELLO)));

        Await.until(() -> "these ports close: " + open.keySet() + silent.keySet(), LIMIT, () -> {
            Await.pass(Duration.ofMillis(200));
            open.values().removeIf(socket -> isClosed(socket, "x"));
            silent.values().removeIf(socket -> isClosed(socket, ""));
            return open.isEmpty() && silent.isEmpty();
        });
    }

    @Test
    void aNodeJoinsAndReplicatesWhileBothPortsForNodesAreFlooded() throws Exception {
        var first = start(withNodeTls()).awaitReady(LIMIT);
        var client = AittaClient.builder()
                .endpoints(first.endpoint())
                .deadline(LIMIT)
                .build();
        opened.add(client);
        client.table("default").set("before", "1").await();
        var ports = first.current().ports();
        var floods = List.of(new Flood(ports.cluster()), new Flood(ports.replication()));
        floods.forEach(opened::add);
        Await.until(
                "both ports evict connections",
                LIMIT,
                () -> floods.stream().allMatch(flood -> flood.evicted.get() > 0));

        var second = start(withNodeTls().seeds(first.clusterAddress())).awaitReady(LIMIT);

        try (var other = AittaClient.builder()
                .endpoints(second.endpoint())
                .deadline(LIMIT)
                .build()) {
            other.table("default").set("after", "2").await();
            assertThat(other.table("default").get("before").await()).isPresent();
        }
    }

    private static AittaNode.Builder withNodeTls() {
        return AittaNode.builder()
                .set("aitta.security.node-tls.certificate", ca.certificate("n"))
                .set("aitta.security.node-tls.key", ca.key("n"))
                .set("aitta.security.node-tls.authorities", ca.authority());
    }

    private AittaNode start(AittaNode.Builder builder) {
        var node = builder.start();
        opened.add(node);
        return node;
    }

    private Socket begin(int port, String bytes) {
        try {
            var socket = new Socket(HOST, port);
            opened.add(socket);
            socket.getOutputStream().write(bytes.getBytes(ISO_8859_1));
            return socket;
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    /** Sends the bytes, and returns whether the node has closed the connection. */
    private static boolean isClosed(Socket socket, String bytes) {
        try {
            socket.setSoTimeout(1);
            socket.getOutputStream().write(bytes.getBytes(ISO_8859_1));
            return socket.getInputStream().read() < 0;
        } catch (SocketTimeoutException open) {
            return false;
        } catch (IOException reset) {
            return true;
        }
    }

    /** Keeps opening silent connections from another address than the nodes', and holds the newest 300. */
    private static final class Flood implements AutoCloseable {
        /** The connections that the node had closed when the flood dropped them, after about three seconds. */
        final AtomicInteger evicted = new AtomicInteger();

        private final List<Socket> held = new ArrayList<>();
        private final Thread thread;
        private volatile boolean isClosed;

        Flood(int port) {
            thread = new Thread(() -> {
                while (!isClosed) {
                    connect(port);
                    Await.pass(Duration.ofMillis(10));
                }
            });
            thread.start();
        }

        private void connect(int port) {
            try {
                var socket = new Socket();
                held.add(socket);
                socket.bind(new InetSocketAddress("127.0.0.99", 0));
                socket.connect(new InetSocketAddress(HOST, port));
                if (held.size() > 300) {
                    try (var oldest = held.remove(0)) {
                        evicted.addAndGet(ListenersTest.isClosed(oldest, "") ? 1 : 0);
                    }
                }
            } catch (IOException e) {
                throw new AssertionError(e);
            }
        }

        @Override
        public void close() throws IOException {
            isClosed = true;
            Uninterruptibles.joinUninterruptibly(thread);
            for (var socket : held) {
                socket.close();
            }
        }
    }
}
