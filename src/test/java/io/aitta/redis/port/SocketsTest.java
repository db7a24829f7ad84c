package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.aitta.Await;
import io.aitta.api.FakeTopology;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Quotas;
import io.aitta.platform.security.TestCa;
import io.aitta.platform.security.Tls;
import io.aitta.platform.security.TlsFiles;
import io.aitta.redis.port.socket.ClientSocket;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

/** The Redis port's event loops and sockets, with and without TLS. */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class SocketsTest {
    private static final String VALUE = "v".repeat(400_000);

    @TempDir
    Path dir;

    private OpenRedisServer open;
    private TestCa ca;
    private Tls tls;

    private void open(PortSecurity protection, int connections) {
        open = new OpenRedisServer(FakeTopology.of(1, "default", 1), protection, connections);
    }

    private void openWithTls(int connections, boolean needsClientCertificate) {
        ca = new TestCa(dir, "n1=127.0.0.1");
        var authorities = Optional.of(ca.authority()).filter(file -> needsClientCertificate);
        tls = Tls.load(new TlsFiles(ca.certificate("n1"), ca.key("n1"), authorities));
        open(new PortSecurity(Authorizer.OPEN, new AuditLog(), Optional.of(tls), Quotas.none()), connections);
    }

    @AfterEach
    void close() throws Exception {
        if (open != null) {
            open.close();
        }
    }

    /** A node has at most 16 loops, so each loop gets a command that blocks its thread, and a bystander. */
    @Test
    void aSlowCommandDelaysNoOtherConnectionOfItsLoop() throws Exception {
        open(PortSecurity.NONE, 100);
        var slow = Stream.generate(open::client).limit(16).toList();
        var begun = new Semaphore(0);
        var gate = new CompletableFuture<Void>();
        open.partitions.afterGet = () -> {
            begun.release();
            gate.join();
        };
        try {
            slow.forEach(client -> client.send("GET", "missing"));
            assertThat(begun.tryAcquire(slow.size(), 20, TimeUnit.SECONDS)).isTrue();
            slow.forEach(client -> client.send("PING"));
            for (int i = 0; i < 16; i++) {
                try (var bystander = open.client()) {
                    assertThat(bystander.call("INCR", "n")).isEqualTo(i + 1L);
                }
            }
        } finally {
            gate.complete(null);
        }
        for (var client : slow) {
            try (client) {
                assertThat(client.reply()).isNull();
                assertThat(client.reply()).isEqualTo("PONG");
            }
        }
    }

    @Test
    void aClientThatHalfClosesGetsMoreRepliesThanItsSocketHolds() {
        open(PortSecurity.NONE, 10);
        try (var client = open.client()) {
            client.call("SET", "large", VALUE);
            client.write("GET large\r\n".repeat(40));
            client.endRequests();
            for (int i = 0; i < 40; i++) {
                assertThat(VALUE.equals(client.reply())).isTrue();
            }
            assertThat(client.isClosed()).isTrue();
        }
    }

    @Test
    void aClientThatDoesNotReadDelaysTheShutdownOnlyUntilItsLimit() throws Exception {
        open(PortSecurity.NONE, 10);
        try (var client = open.client()) {
            client.call("SET", "large", VALUE);
            client.write("GET large\r\n".repeat(200));
            assertThat(VALUE.equals(client.reply())).isTrue();
            open.server.close(Duration.ofMillis(100)).toCompletableFuture().get();
            Await.until("the connection is closed", () -> open.server.connections() == 0);
            assertThatThrownBy(open::client).isInstanceOf(UncheckedIOException.class);
        }
    }

    @Test
    @Tag("slow")
    void withTlsAWholePipelineMayBeSentBeforeAnyReplyIsRead() throws Exception {
        openWithTls(1, false);
        try (var client = new RespClient(tlsSocket(), open.server.address())) {
            for (int i = 0; i < 25; i++) {
                client.send("ECHO", VALUE);
            }
            for (int i = 0; i < 25; i++) {
                assertThat(VALUE.equals(client.reply())).isTrue();
            }
            try (var aboveTheLimit = new RespClient(tlsSocket(), open.server.address())) {
                assertThat(aboveTheLimit.reply()).isEqualTo("-ERR max number of clients reached");
                assertThat(aboveTheLimit.isClosed()).isTrue();
            }
        }
        Await.until("the connection is closed", () -> open.server.connections() == 0);
    }

    @Test
    void newConnectionsGetAReloadedCertificateAndOpenOnesContinue() throws Exception {
        openWithTls(10, false);
        try (var earlier = new RespClient(tlsSocket(), open.server.address())) {
            assertThat(earlier.call("PING")).isEqualTo("PONG");
            ca = new TestCa(dir, "n1=127.0.0.1");
            tls.use(Tls.load(tls.files()));
            var tls12 = tlsSocket();
            tls12.setEnabledProtocols(new String[] {"TLSv1.2"});
            try (var later = new RespClient(tls12, open.server.address())) {
                assertThat(later.call("PING")).isEqualTo("PONG");
            }
            assertThat(earlier.call("PING")).isEqualTo("PONG");
        }
    }

    @Test
    void aClientWithoutTlsOrWithoutARequiredCertificateIsDisconnected() throws Exception {
        openWithTls(10, true);
        for (Socket socket : new Socket[] {new Socket(), tlsSocket()}) {
            try (var client = new RespClient(socket, open.server.address())) {
                assertThatThrownBy(() -> client.call("PING")).isInstanceOf(UncheckedIOException.class);
                Await.until("the connection is closed", () -> open.server.connections() == 0);
            }
        }
    }

    @Test
    void theTokenOfAClientWithoutTlsIsNotLogged() {
        openWithTls(10, false);
        var logger = (Logger) LoggerFactory.getLogger(ClientSocket.class);
        var log = new ListAppender<ILoggingEvent>();
        log.list = new CopyOnWriteArrayList<>();
        log.start();
        logger.addAppender(log);
        logger.setLevel(Level.DEBUG);
        try (var client = open.client()) {
            client.send("AUTH", "secret");
            Await.until("the failure is logged", () -> !log.list.isEmpty());
        } finally {
            logger.setLevel(null);
            logger.detachAppender(log);
        }
        String dump = HexFormat.of().formatHex("secret".getBytes(StandardCharsets.UTF_8));
        for (var event : log.list) {
            assertThat(event.getFormattedMessage()).doesNotContain("secret", dump);
        }
    }

    /** The node responds to each key update, and the unread replies keep these responses from being sent. */
    @Test
    @Tag("slow")
    void aClientThatUpdatesItsKeysButDoesNotReadIsDisconnected() throws Exception {
        openWithTls(10, false);
        var socket = tlsSocket();
        try (var client = new RespClient(socket, open.server.address())) {
            client.call("SET", "large", VALUE);
            client.write("GET large\r\n".repeat(200));
            assertThatThrownBy(() -> {
                        for (int i = 0; i < 200_000; i++) {
                            socket.startHandshake();
                        }
                    })
                    .isInstanceOf(IOException.class);
            Await.until("the connection is closed", () -> open.server.connections() == 0);
        }
    }

    /** An unconnected socket that trusts only the current authority. */
    private SSLSocket tlsSocket() throws Exception {
        var trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, null);
        try (var in = Files.newInputStream(ca.authority())) {
            trusted.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
        }
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(trusted);
        var context = SSLContext.getInstance("TLS");
        context.init(null, factory.getTrustManagers(), null);
        return (SSLSocket) context.getSocketFactory().createSocket();
    }
}
