package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.platform.config.ConfigException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests which certificates nodes accept. The certificates come from {@code deploy/make-test-ca}, as in docs/operating/security.md. */
class TlsTest {
    @TempDir
    private static Path dir;

    private static TestCa ours;
    private static TestCa untrustedCa;

    @BeforeAll
    static void makeCertificates() {
        ours = new TestCa(dir.resolve("ours"), "n1=127.0.0.1,localhost", "n2=127.0.0.2").expired("old=127.0.0.1");
        untrustedCa = new TestCa(dir.resolve("untrustedCa"), "n1=127.0.0.1");
    }

    @Test
    void nodesOfOneAuthorityAcceptEachOther() {
        assertThatCode(() -> meet("n2", "n1", "127.0.0.1")).doesNotThrowAnyException();
        assertThatCode(() -> meet("n2", "n1", "localhost")).doesNotThrowAnyException();
    }

    @Test
    void anUntrustedCertificateIsRejectedInBothDirections() {
        assertThatThrownBy(() -> Handshake.between(
                        untrustedCa.ofNode("n1").createClientSSLEngine("127.0.0.1", 1),
                        ours.ofNode("n1").createServerSSLEngine("127.0.0.1", 1)))
                .isInstanceOf(SSLException.class);
        assertThatThrownBy(() -> Handshake.between(
                        ours.ofNode("n1").createClientSSLEngine("127.0.0.1", 1),
                        untrustedCa.ofNode("n1").createServerSSLEngine("127.0.0.1", 1)))
                .isInstanceOf(SSLException.class);
        // This client accepts the certificate of the server, so only the server can reject the handshake.
        var trusting = new NodeTls(Tls.load(
                new TlsFiles(untrustedCa.certificate("n1"), untrustedCa.key("n1"), Optional.of(ours.authority()))));
        assertThatThrownBy(() -> Handshake.between(
                        trusting.createClientSSLEngine("127.0.0.1", 1),
                        ours.ofNode("n1").createServerSSLEngine("127.0.0.1", 1)))
                .isInstanceOf(SSLException.class);
    }

    @Test
    void aPeerWithoutACertificateIsRejectedBetweenNodes() throws Exception {
        SSLEngine client = SSLContext.getDefault().createSSLEngine();
        client.setUseClientMode(true);
        assertThatThrownBy(() -> Handshake.between(client, ours.ofNode("n1").createServerSSLEngine("127.0.0.1", 1)))
                .isInstanceOf(SSLException.class);
    }

    @Test
    void anExpiredCertificateIsRejectedInBothDirections() {
        assertThatThrownBy(() -> meet("old", "n1", "127.0.0.1")).isInstanceOf(SSLException.class);
        assertThatThrownBy(() -> meet("n1", "old", "127.0.0.1"))
                .isInstanceOf(SSLException.class)
                .hasStackTraceContaining("NotAfter");
    }

    @Test
    void aCertificateOfAnotherNodeIsRejected() {
        assertThatThrownBy(() -> meet("n1", "n2", "127.0.0.1"))
                .isInstanceOf(SSLException.class)
                .hasStackTraceContaining("127.0.0.1");
    }

    @Test
    void replacedFilesApplyToTheNextConnectionUnlessTheyAreInvalid() throws Exception {
        var certificate = copied(ours.certificate("old"), "live.crt");
        var key = copied(ours.key("old"), "live.key");
        var tls = Tls.load(new TlsFiles(certificate, key, Optional.of(ours.authority())));
        assertThat(tls.validUntil()).isBefore(Instant.now());

        copied(ours.certificate("n1"), "live.crt");
        assertThatThrownBy(() -> tls.use(Tls.load(tls.files())))
                .isInstanceOf(ConfigException.class)
                .hasMessageContainingAll("live.crt", "live.key", "the key does not belong to the certificate");
        assertThat(tls.validUntil()).isBefore(Instant.now());

        copied(ours.key("n1"), "live.key");
        tls.use(Tls.load(tls.files()));
        assertThat(tls.validUntil()).isAfter(Instant.now());
        assertThatCode(() ->
                        Handshake.between(ours.ofNode("n2").createClientSSLEngine("127.0.0.1", 1), tls.serverEngine()))
                .doesNotThrowAnyException();
    }

    @Test
    void invalidFilesAreNamed() throws Exception {
        var garbage = Files.writeString(dir.resolve("garbage"), "no PEM");
        assertThatThrownBy(() -> Tls.load(new TlsFiles(garbage, ours.key("n1"), Optional.empty())))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining(garbage.toString());
        assertThatThrownBy(() -> Tls.load(new TlsFiles(ours.certificate("n1"), garbage, Optional.empty())))
                .isInstanceOf(ConfigException.class)
                .hasMessageContainingAll(garbage.toString(), "PKCS #8");
        assertThatThrownBy(() -> Tls.load(new TlsFiles(ours.certificate("n1"), dir.resolve("none"), Optional.empty())))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining(dir.resolve("none").toString());
    }

    private static void meet(String caller, String called, String host) throws SSLException {
        Handshake.between(
                ours.ofNode(caller).createClientSSLEngine(host, 1),
                ours.ofNode(called).createServerSSLEngine(host, 1));
    }

    private static Path copied(Path from, String name) throws Exception {
        return Files.copy(from, dir.resolve(name), StandardCopyOption.REPLACE_EXISTING);
    }
}
