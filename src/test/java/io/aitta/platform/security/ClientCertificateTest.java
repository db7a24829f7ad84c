package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.TestSettings;
import io.aitta.proto.v1.User;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.cert.CertificateException;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.GeneralSubtree;
import org.bouncycastle.asn1.x509.KeyUsage;
import org.bouncycastle.asn1.x509.NameConstraints;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests whom a client certificate identifies, and that it never counts as a node's, with handshakes in memory. */
class ClientCertificateTest {
    private static final String CART = "spiffe://example.org/cart";

    private final String rootToken = Tokens.create();

    @TempDir
    private Path dir;

    private TestCa nodes;
    private TestCa clients;
    private Security security;

    @BeforeEach
    void installFiles() throws IOException {
        nodes = new TestCa(dir.resolve("nodes"), "n=127.0.0.1");
        clients = new TestCa(dir.resolve("clients")).client("alice", "O=Shop,CN=alice");
        Files.writeString(dir.resolve("tokens"), TokenFile.line("root", rootToken, Grant.parse("admin")));
        install("node-ca", nodes.authority());
        install("client-ca", clients.authority());
    }

    @AfterEach
    void close() {
        if (security != null) {
            security.close();
        }
    }

    @Test
    void aCertificateHasOneIdentityAndNeverThatOfATokenUser() throws IOException {
        open();
        assertThat(userOf("O=Shop,CN=alice")).isEqualTo("alice");
        assertThat(userOf("CN=alice", "https://example.org")).isEqualTo("alice");
        assertThat(userOf("CN=alice", CART)).isEqualTo("cart");
        assertThat(userOf("CN=alice", CART + "2")).startsWith("no user has the certificate identity '" + CART + "2'");
        for (String name : List.of("root", "bob", "Alice", CART)) {
            assertThat(userOf("CN=" + name)).startsWith("no user has the certificate identity 'CN=" + name + "'");
        }
        for (String subject : List.of("O=Shop", "CN=alice,CN=bob", "CN=alice+CN=bob", "O=x\\,CN\\=alice")) {
            assertThat(userOf(subject)).as(subject).contains("must have one SPIFFE id, or else one common name");
        }
        assertThat(userOf("CN=alice", CART, CART + "2")).contains("must have one SPIFFE id");
    }

    @Test
    void aSpiffeIdCountsOnlyAsTheOneUriOfALeafCertificate() throws IOException {
        open();
        assertThat(userOf("CN=alice", CART, "https://example.org")).contains("no other URI");
        assertThat(userOf("CN=alice", "spiffe://example.org")).contains("has a path");
        for (var signing : List.of(
                Extension.create(Extension.basicConstraints, true, new BasicConstraints(true)),
                usage(KeyUsage.keyCertSign),
                usage(KeyUsage.cRLSign))) {
            assertThat(userOf(clients.adding(signing), "CN=alice", CART)).contains("cannot sign");
        }
        assertThat(userOf(clients.adding(usage(0)), "CN=alice", CART)).isEqualTo("cart");
    }

    @Test
    void aTrustDomainAndItsAuthoritiesAreBoundToEachOther() throws IOException {
        var own = authorityOf("own", "spiffe://example.org");
        var renewed = authorityOf("renewed", "spiffe://example.org");
        var partner = authorityOf("partner", "spiffe://example.org.partner");
        install("client-ca", clients.authority(), partner.authority());
        open();
        var before = connect(clients.client("cart", "CN=cart", CART).ofClient("cart", nodes), "TLSv1.3");
        assertRejected(partner, "CN=cart", CART);
        assertRejected(partner, "CN=alice");

        install("client-ca", clients.authority(), partner.authority(), own.authority(), renewed.authority());
        assertThat(reload()).isEmpty();
        assertThat(before.isStale()).isTrue();
        assertRejected(clients, "CN=cart", CART);
        assertThat(userOf(own, "CN=any", CART)).isEqualTo("cart");
        assertThat(userOf(renewed, "CN=any", CART)).isEqualTo("cart");
        assertThat(userOf("CN=alice")).isEqualTo("alice");
    }

    @Test
    void theNameConstraintsOfARootAuthorityApply() throws IOException {
        // The long name makes the extension longer than 127 bytes, for which DER has another form of length.
        var domains = subtrees(GeneralName.uniformResourceIdentifier, "example.org", "long.".repeat(30) + "org");
        var inside = constrained("inside", new NameConstraints(domains, null));
        var outside = constrained("outside", new NameConstraints(null, domains));
        var shop = constrained("shop", new NameConstraints(subtrees(GeneralName.directoryName, "O=Shop"), null));
        install("client-ca", inside.authority(), outside.authority(), shop.authority());
        open();

        assertThat(userOf(inside, "CN=cart", CART)).isEqualTo("cart");
        assertRejected(inside, "CN=cart", "spiffe://other.org/cart");
        assertRejected(inside, "CN=cart", "spiffe://no_host_name/cart");
        assertRejected(outside, "CN=cart", CART);
        assertThat(userOf(shop, "O=Shop,CN=alice")).isEqualTo("alice");
        assertRejected(shop, "O=Partner,CN=alice");
    }

    private static Extension usage(int besidesSignatures) throws IOException {
        return Extension.create(Extension.keyUsage, true, new KeyUsage(KeyUsage.digitalSignature | besidesSignatures));
    }

    private TestCa authorityOf(String name, String trustDomain) throws IOException {
        var names = new GeneralNames(new GeneralName(GeneralName.uniformResourceIdentifier, trustDomain));
        return TestCa.root(dir.resolve(name), Extension.create(Extension.subjectAlternativeName, false, names));
    }

    private TestCa constrained(String name, NameConstraints constraints) throws IOException {
        return TestCa.root(dir.resolve(name), Extension.create(Extension.nameConstraints, true, constraints));
    }

    private static GeneralSubtree[] subtrees(int type, String... names) {
        return Stream.of(names)
                .map(name -> new GeneralSubtree(new GeneralName(type, name)))
                .toArray(GeneralSubtree[]::new);
    }

    private void assertRejected(TestCa authority, String subject, String... uris) {
        assertThatThrownBy(() -> userOf(authority, subject, uris))
                .isInstanceOf(SSLException.class)
                .hasCauseInstanceOf(CertificateException.class);
    }

    @Test
    void aTokenTakesPrecedenceEvenIfItIsWrong() throws IOException {
        open();
        var connection = connect(clients.ofClient("alice", nodes), "TLSv1.3");
        assertThat(access().caller("Bearer " + rootToken, connection).name()).isEqualTo("root");
        for (String wrong : List.of("Bearer wrong", "Bearer CN=alice", "")) {
            assertThatThrownBy(() -> access().caller(wrong, connection)).isInstanceOf(AccessDenied.class);
        }
        assertThatThrownBy(() -> access().caller(null, connect(nodes.trusting(), "TLSv1.3")))
                .hasMessageContaining("requires a token");
    }

    @Test
    void aForeignOrExpiredCertificateOrThatOfANodeFailsTheHandshake() {
        open();
        clients.client("old", "CN=alice", Instant.now().minusSeconds(60));
        var foreign = new TestCa(dir.resolve("foreign")).client("alice", "CN=alice");
        for (var client :
                List.of(clients.ofClient("old", nodes), foreign.ofClient("alice", nodes), nodes.ofClient("n", nodes))) {
            assertThatThrownBy(() -> connect(client, "TLSv1.3")).isInstanceOf(SSLException.class);
        }
    }

    @Test
    void aCertificateWithoutItsKeyNeverCountsThoughTheSessionShowsIt() throws IOException {
        open();
        install("clients/alice.key", nodes.key("n"));
        var connection = security.protection().tls().orElseThrow().accept();
        var impostor = Tls.clientEngine(clients.ofClient("alice", nodes), "127.0.0.1", 1);

        assertThatThrownBy(() -> Handshake.between(impostor, connection.engine()))
                .isInstanceOf(SSLException.class);
        assertThat(connection.hasCertificate()).isFalse();
    }

    @Test
    void removingAnAuthorityAppliesToOpenConnectionsAndAddingOneDoesNot() throws IOException {
        open();
        var connection = connect(clients.ofClient("alice", nodes), "TLSv1.3");
        var alice = access().caller(null, connection);
        var next = new TestCa(dir.resolve("next"));

        install("client-ca", clients.authority(), next.authority());
        assertThat(reload()).isEmpty();
        assertThat(connection.isStale()).isFalse();

        install("client-ca", next.authority());
        assertThat(reload()).isEmpty();
        assertThat(connection.isStale()).isTrue();
        assertThatThrownBy(alice::requireKnown).hasMessageContaining("no longer trusted");
    }

    @Test
    void noSessionIsResumedOnAnyPort() throws IOException {
        open();
        for (String protocol : List.of("TLSv1.2", "TLSv1.3")) {
            var client = clients.client("renewed", "CN=alice").ofClient("renewed", nodes);
            connect(client, protocol);
            assertThatThrownBy(() -> join(client)).isInstanceOf(SSLException.class);

            connect(client, protocol);
            clients.client("renewed", "CN=cart", CART);
            assertThat(access().caller(null, connect(client, protocol)).name()).isEqualTo("cart");
        }
    }

    @Test
    void authoritiesThatOverlapAreRejectedAtTheStartAndAtAReload() throws IOException {
        var belowNodes = nodes.intermediate(dir.resolve("below-nodes"));
        var belowClients = clients.intermediate(dir.resolve("below-clients"));
        for (var overlapping : List.of(nodes, belowNodes)) {
            install("client-ca", clients.authority(), overlapping.authority());
            assertThatThrownBy(this::open).isInstanceOf(ConfigException.class).hasMessageContaining("overlap");
        }
        install("client-ca", clients.authority());
        open();

        install("client-ca", clients.authority(), nodes.authority());
        assertThat(reload()).singleElement().asString().contains("overlap");
        assertThatThrownBy(() -> connect(nodes.ofClient("n", nodes), "TLSv1.3")).isInstanceOf(SSLException.class);

        install("client-ca", clients.authority());
        for (var overlapping : List.of(clients, belowClients)) {
            install("node-ca", nodes.authority(), overlapping.authority());
            assertThat(reload()).singleElement().asString().contains("overlap");
            assertThatThrownBy(() -> join(clients.ofClient("alice", nodes))).isInstanceOf(SSLException.class);
        }
    }

    @Test
    void aClientCannotJoinThroughAnIntermediateThatNeitherFileHas() throws IOException {
        var hidden = nodes.intermediate(dir.resolve("hidden"));
        var below = hidden.intermediate(dir.resolve("below")).client("eve", "CN=eve");
        install("below/eve.crt", below.certificate("eve"), below.authority(), hidden.authority());
        install("client-ca", below.authority());
        open();

        join(nodes.ofClient("n", nodes));
        assertThatThrownBy(() -> join(below.ofClient("eve", nodes))).hasMessageContaining("certificate of a client");
    }

    @Test
    void nodesStillCheckTheHostNamesOfEachOther() throws IOException {
        open();
        var tls = security.nodeTls().orElseThrow();
        Handshake.between(tls.createClientSSLEngine("127.0.0.1", 1), tls.createServerSSLEngine("", 0));
        assertThatThrownBy(() ->
                        Handshake.between(tls.createClientSSLEngine("127.0.0.2", 1), tls.createServerSSLEngine("", 0)))
                .hasMessageContaining("127.0.0.2");
    }

    @Test
    void clientAuthoritiesWithoutATokenFileAreRejected() {
        var settings = settings();
        settings.remove("aitta.security.token-file");
        assertThatThrownBy(() -> Security.open(TestSettings.with(Map.copyOf(settings)), System::currentTimeMillis))
                .hasMessageContaining("client-authorities needs tls.certificate, and a token-file");
    }

    /** The name of the user, or else why there is none. */
    private String userOf(String subject, String... uris) throws SSLException {
        return userOf(clients, subject, uris);
    }

    private String userOf(TestCa authority, String subject, String... uris) throws SSLException {
        var connection = connect(authority.client("any", subject, uris).ofClient("any", nodes), "TLSv1.3");
        try {
            return access().caller(null, connection).name();
        } catch (AccessDenied denied) {
            return denied.getMessage();
        }
    }

    /** All connections name the same address, so that the client offers its last session. */
    private TlsConnection connect(SSLContext client, String protocol) throws SSLException {
        var connection = security.protection().tls().orElseThrow().accept();
        var engine = Tls.clientEngine(client, "127.0.0.1", 1);
        engine.setEnabledProtocols(new String[] {protocol});
        Handshake.between(engine, connection.engine());
        connection.handshakeDone();
        return connection;
    }

    private void join(SSLContext client) throws SSLException {
        Handshake.between(
                Tls.clientEngine(client, "127.0.0.1", 1),
                security.nodeTls().orElseThrow().createServerSSLEngine("", 0));
    }

    private Authorizer access() {
        return security.protection().access();
    }

    private void open() {
        security = Security.open(TestSettings.with(Map.copyOf(settings())), System::currentTimeMillis);
        var reader = User.newBuilder().addGrants("read-only");
        security.replaceUsers(List.of(
                reader.clone().setName("alice").setCertificate("CN=alice").build(),
                reader.clone().setName("bob").setTokenHash(Tokens.hashed("b")).build(),
                reader.clone().setName("cart").setCertificate(CART).build()));
    }

    private Map<String, String> settings() {
        var settings = new HashMap<>(Map.of("aitta.security.reload-interval", "1h"));
        Map.of(
                        "token-file", dir.resolve("tokens"),
                        "tls.certificate", nodes.certificate("n"),
                        "tls.key", nodes.key("n"),
                        "tls.client-authorities", dir.resolve("client-ca"),
                        "node-tls.certificate", nodes.certificate("n"),
                        "node-tls.key", nodes.key("n"),
                        "node-tls.authorities", dir.resolve("node-ca"))
                .forEach((key, file) -> settings.put("aitta.security." + key, file.toString()));
        return settings;
    }

    private List<String> reload() {
        security.reloadChangedFiles();
        return security.report().getUnusableFilesList();
    }

    private void install(String name, Path... parts) throws IOException {
        var text = new StringBuilder();
        for (Path part : parts) {
            text.append(Files.readString(part));
        }
        Files.move(Files.writeString(dir.resolve("new"), text), dir.resolve(name), StandardCopyOption.ATOMIC_MOVE);
    }
}
