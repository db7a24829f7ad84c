package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.Eventually;
import io.aitta.platform.config.TestSettings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.KeyPairGenerator;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests that a node keeps its working files, and reports replacements that nodes or clients would reject. */
class UnusableFilesTest {
    private final Instant yesterday = Instant.now().minus(Duration.ofDays(1));
    private final Instant tomorrow = Instant.now().plus(Duration.ofDays(1));

    @TempDir
    private Path dir;

    private TestCa ca;
    private TestCa otherCa;
    private Security security;

    @BeforeEach
    void installFiles() throws IOException {
        ca = new TestCa(dir.resolve("ca"), "good=127.0.0.1", "renewed=127.0.0.1", "elsewhere=lb.example.com")
                .expired("expired=127.0.0.1")
                .node("early=127.0.0.1", tomorrow, tomorrow.plusSeconds(60))
                .node("server=127.0.0.1", yesterday, tomorrow, KeyPurposeId.id_kp_serverAuth)
                .node("client=127.0.0.1", yesterday, tomorrow, KeyPurposeId.id_kp_clientAuth);
        otherCa = new TestCa(dir.resolve("other"), "good=127.0.0.1");
        install("ca.crt", ca.authority());
        install(ca, "good");
    }

    @AfterEach
    void close() {
        security.close();
    }

    @Test
    void aCertificateThatNodesWouldRejectIsNotUsedOnAnyPort() throws IOException {
        openWithNodeTls();
        assertRejected(ca, "server", "lacks the extended key usage clientAuth");
        assertCommonFaultsAreRejected();
        assertTaken(ca, "renewed");
    }

    @Test
    void aCertificateThatClientsWouldRejectIsNotUsed() throws IOException {
        open(Map.of("tls.issuers", "ca.crt"));
        assertCommonFaultsAreRejected();
        assertTaken(ca, "server");
    }

    @Test
    void aKeyThatTheJavaClientDoesNotSupportIsNotUsed() throws Exception {
        open(Map.of());
        var p521 = KeyPairGenerator.getInstance("EC");
        p521.initialize(521);
        for (var keys : List.of(p521, KeyPairGenerator.getInstance("Ed25519"))) {
            ca.node(keys.getAlgorithm() + "=127.0.0.1", keys.generateKeyPair(), yesterday, tomorrow);
            assertRejected(ca, keys.getAlgorithm(), "use RSA, or EC with P-256 or P-384");
        }
    }

    @Test
    void aCertificateThatIsItselfTrustedWorksWithoutTheUsageClientAuth() throws IOException {
        install(ca, "server");
        install("ca.crt", ca.certificate("server"), ca.authority());
        openWithNodeTls();
        assertThat(reload()).isEmpty();
    }

    private void assertCommonFaultsAreRejected() throws IOException {
        assertRejected(ca, "client", "lacks the extended key usage serverAuth");
        assertRejected(ca, "expired", "expired at");
        assertRejected(ca, "early", "is not valid before");
        assertRejected(ca, "elsewhere", "lacks the subject alternative name 127.0.0.1");
        assertRejected(otherCa, "good", "has no valid chain to an authority in " + file("ca.crt"));
    }

    @Test
    void aCertificateOnlyForALoadBalancerIsRenewedByAnyAuthority() throws IOException {
        install(ca, "elsewhere");
        open(Map.of());
        assertTaken(otherCa.node("lb=lb.example.com", yesterday, tomorrow), "lb");
    }

    @Test
    void anAuthorityIsRotatedButNotRemovedWhileItIsNeeded() throws IOException {
        openWithNodeTls();
        var before = security.report();
        install("ca.crt", otherCa.authority());
        assertThat(reload()).hasSize(1);
        assertThat(security.report().getTrustedKeysList()).isEqualTo(before.getTrustedKeysList());

        install("ca.crt", ca.authority(), otherCa.authority());
        assertThat(reload()).isEmpty();
        assertThat(security.report().getTrustedKeysList()).containsAnyElementsOf(before.getChainKeysList());
        assertTaken(otherCa, "good");
        assertThat(security.report().getChainKeysList()).doesNotContainAnyElementsOf(before.getTrustedKeysList());
        install("ca.crt", otherCa.authority());
        assertThat(reload()).isEmpty();
        assertThat(security.report().getTrustedKeysList()).hasSize(1);
    }

    @Test
    void aCertificateIsTakenOnceItIsValid() throws IOException {
        openWithNodeTls();
        install(ca.node("soon=127.0.0.1", Instant.now().plusSeconds(2), tomorrow), "soon");
        Eventually.holds(() -> assertThat(reload()).isEmpty());
        security.protection()
                .tls()
                .orElseThrow()
                .chain()
                .forEach(used -> assertThat(used.getNotBefore()).isInThePast());
        assertInUse(ca, "soon");
    }

    @Test
    void aNodeThatStartsWithAnUnusableCertificateReportsItUntilItIsReplaced() throws IOException {
        install(ca, "server");
        openWithNodeTls();
        assertThat(security.report().getUnusableFilesList())
                .singleElement()
                .asString()
                .contains("clientAuth");
        assertTaken(ca, "good");
    }

    @Test
    void anInvalidTokenFileIsReportedWithoutItsContentUntilTheOldOneIsBack() throws IOException {
        write("tokens", TokenFile.line("app", Tokens.create(), Grant.parse("admin")));
        open(Map.of("token-file", "tokens"));
        var saved = Files.move(dir.resolve("tokens"), dir.resolve("saved"));
        write("tokens", "app admin s3cret");
        assertThat(reload()).containsExactly(file("tokens") + " is invalid, and the node's log says why");
        Files.move(saved, dir.resolve("tokens"), StandardCopyOption.ATOMIC_MOVE);
        assertThat(reload()).isEmpty();
    }

    private void assertRejected(TestCa issuer, String name, String why) throws IOException {
        install(issuer, name);
        assertThat(reload()).singleElement().asString().contains(file("n.crt"), why);
        assertInUse(ca, "good");
    }

    private void assertTaken(TestCa issuer, String name) throws IOException {
        install(issuer, name);
        assertThat(reload()).isEmpty();
        assertInUse(issuer, name);
    }

    private void assertInUse(TestCa issuer, String name) throws IOException {
        assertThat(security.protection().tls().orElseThrow().chain())
                .isEqualTo(Pem.certificates(issuer.certificate(name)));
        if (security.nodeTls().isPresent()) {
            Handshake.between(
                    security.nodeTls().get().createClientSSLEngine("127.0.0.1", 1),
                    issuer.ofNode("good").createServerSSLEngine("127.0.0.1", 1));
        }
    }

    private List<String> reload() {
        security.reloadChangedFiles();
        return security.report().getUnusableFilesList();
    }

    private void openWithNodeTls() {
        open(Map.of("node-tls.certificate", "n.crt", "node-tls.key", "n.key", "node-tls.authorities", "ca.crt"));
    }

    private void open(Map<String, String> files) {
        var settings = new HashMap<>(Map.of(
                "aitta.security.tls.certificate",
                file("n.crt"),
                "aitta.security.tls.key",
                file("n.key"),
                "aitta.security.reload-interval",
                "1h"));
        files.forEach((key, name) -> settings.put("aitta.security." + key, file(name)));
        security = Security.open(TestSettings.with(Map.copyOf(settings)), System::currentTimeMillis);
    }

    private void install(TestCa issuer, String name) throws IOException {
        install("n.crt", issuer.certificate(name));
        install("n.key", issuer.key(name));
    }

    private void install(String name, Path... parts) throws IOException {
        var text = new StringBuilder();
        for (Path part : parts) {
            text.append(Files.readString(part));
        }
        write(name, text.toString());
    }

    private void write(String name, String text) throws IOException {
        Files.move(Files.writeString(dir.resolve("new"), text), dir.resolve(name), StandardCopyOption.ATOMIC_MOVE);
    }

    private String file(String name) {
        return dir.resolve(name).toString();
    }
}
