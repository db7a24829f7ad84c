package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.KeyFiles;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Date;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import org.bouncycastle.asn1.ASN1Encodable;
import org.bouncycastle.asn1.ASN1ObjectIdentifier;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.ExtendedKeyUsage;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;
import org.bouncycastle.util.IPAddress;

/** A certificate authority in a directory, with the files that {@code deploy/make-test-ca} makes. */
public final class TestCa {
    private static final String NAME = "CN=Aitta test CA";

    private final Path dir;
    private String name = NAME;
    /** Null if the script has made the files. */
    private final KeyPair keys;

    /** Further extensions of the certificates that this object issues. */
    private List<Extension> extensions = List.of();

    /** @param nodes such as {@code n1=127.0.0.1,localhost} */
    public TestCa(Path dir, String... nodes) {
        this(dir, newKeys());
        Instant from = Instant.now().minus(Duration.ofDays(1));
        Instant until = from.plus(Duration.ofDays(2));
        issueAuthority(from, until);
        Stream.of(nodes).forEach(node -> node(node, from, until));
    }

    /** An authority with this lifetime, and no nodes. */
    public static TestCa valid(Path dir, Instant from, Instant until) {
        var ca = new TestCa(dir, newKeys());
        ca.issueAuthority(from, until);
        return ca;
    }

    /** An authority with a name of its own. OpenSSL would add the nodes' authority to a client's chain if it had the same. */
    public static TestCa forClients(Path dir) {
        var ca = new TestCa(dir, newKeys());
        ca.name = NAME + " for clients";
        ca.issueAuthority(Instant.now().minus(Duration.ofDays(1)), Instant.now().plus(Duration.ofDays(1)));
        return ca;
    }

    /** A root authority for clients with further extensions. Its name is that of its directory. */
    static TestCa root(Path dir, Extension... extensions) {
        var ca = new TestCa(dir, newKeys());
        ca.name = "CN=" + dir.getFileName();
        var now = Instant.now();
        ca.adding(extensions).issueAuthority(now.minus(Duration.ofDays(1)), now.plus(Duration.ofDays(1)));
        return ca;
    }

    /** The same authority, which adds extensions to each certificate. */
    TestCa adding(Extension... added) {
        var ca = new TestCa(dir, keys);
        ca.name = name;
        ca.extensions = List.of(added);
        return ca;
    }

    private void issueAuthority(Instant from, Instant until) {
        issue(authority(), name, keys, from, until, Extension.basicConstraints, new BasicConstraints(true));
    }

    private TestCa(Path dir, KeyPair keys) {
        this.dir = dir;
        this.keys = keys;
    }

    /** Runs the script that docs/operating/security.md recommends. It takes seconds, because each of its steps starts a JVM. */
    public static TestCa byScript(Path dir, String... nodes) throws IOException, InterruptedException {
        var command = new ArrayList<>(List.of("bash", "deploy/make-test-ca", dir.toString()));
        command.addAll(List.of(nodes));
        var builder = new ProcessBuilder(command).redirectErrorStream(true);
        builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
        builder.environment().put("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC");
        var process = builder.start();
        String output = new String(process.getInputStream().readAllBytes());
        assertThat(process.waitFor()).as(output).isZero();
        return new TestCa(dir, (KeyPair) null);
    }

    /** An intermediate authority that this one has signed. */
    TestCa intermediate(Path otherDir) {
        var child = new TestCa(otherDir, newKeys());
        child.name = "CN=" + otherDir.getFileName();
        var now = Instant.now();
        issue(
                child.authority(),
                child.name,
                child.keys,
                now.minus(Duration.ofDays(1)),
                now.plus(Duration.ofDays(1)),
                Extension.basicConstraints,
                new BasicConstraints(true));
        return child;
    }

    /** Adds a client whose certificate is valid for a day. */
    public TestCa client(String file, String subject, String... uris) {
        return client(file, subject, Instant.now().plus(Duration.ofDays(1)), uris);
    }

    public TestCa client(String file, String subject, Instant until, String... uris) {
        var own = newKeys();
        var names = Stream.concat(
                        Stream.of(new GeneralName(GeneralName.dNSName, "client.test")),
                        Stream.of(uris).map(uri -> new GeneralName(GeneralName.uniformResourceIdentifier, uri)))
                .toArray(GeneralName[]::new);
        writePem(key(file), "PRIVATE KEY", own.getPrivate().getEncoded());
        issue(
                certificate(file),
                subject,
                own,
                until.minus(Duration.ofDays(2)),
                until,
                Extension.subjectAlternativeName,
                new GeneralNames(names),
                KeyPurposeId.id_kp_clientAuth);
        return this;
    }

    /** The TLS of a client with a certificate of this authority, which trusts the nodes of another one. */
    public SSLContext ofClient(String file, TestCa nodes) {
        return Tls.context(
                List.of(new KeyFiles(certificate(file), key(file))),
                Tls.trustManager(Pem.certificates(nodes.authority())));
    }

    /** The TLS of a client without a certificate. */
    public SSLContext trusting() {
        return Tls.context(List.of(), Tls.trustManager(Pem.certificates(authority())));
    }

    /** Adds a node whose certificate has expired. */
    TestCa expired(String node) {
        return node(
                node, Instant.now().minus(Duration.ofDays(11)), Instant.now().minus(Duration.ofDays(9)));
    }

    /** Adds a node whose certificate has this lifetime, and is limited to these usages if there are any. */
    public TestCa node(String node, Instant from, Instant until, KeyPurposeId... usages) {
        return node(node, newKeys(), from, until, usages);
    }

    public TestCa node(String node, KeyPair own, Instant from, Instant until, KeyPurposeId... usages) {
        String name = node.substring(0, node.indexOf('='));
        var hosts = Stream.of(node.substring(name.length() + 1).split(","))
                .map(host ->
                        new GeneralName(IPAddress.isValid(host) ? GeneralName.iPAddress : GeneralName.dNSName, host))
                .toArray(GeneralName[]::new);
        issue(
                certificate(name),
                "CN=" + name,
                own,
                from,
                until,
                Extension.subjectAlternativeName,
                new GeneralNames(hosts),
                usages);
        writePem(key(name), "PRIVATE KEY", own.getPrivate().getEncoded());
        return this;
    }

    private void issue(
            Path file,
            String subject,
            KeyPair of,
            Instant from,
            Instant until,
            ASN1ObjectIdentifier extension,
            ASN1Encodable value,
            KeyPurposeId... usages) {
        try {
            var builder = new JcaX509v3CertificateBuilder(
                            new X500Name(name),
                            new BigInteger(64, new SecureRandom()),
                            Date.from(from),
                            Date.from(until),
                            new X500Name(subject),
                            of.getPublic())
                    .addExtension(extension, false, value);
            for (var added : extensions) {
                builder.addExtension(added);
            }
            if (usages.length > 0) {
                builder.addExtension(Extension.extendedKeyUsage, false, new ExtendedKeyUsage(usages));
            }
            var certificate = builder.build(new JcaContentSignerBuilder("SHA256withECDSA").build(keys.getPrivate()));
            writePem(file, "CERTIFICATE", certificate.getEncoded());
        } catch (IOException | OperatorCreationException e) {
            throw new AssertionError(e);
        }
    }

    private void writePem(Path file, String type, byte[] der) {
        try {
            Files.createDirectories(file.getParent());
            Files.writeString(
                    file,
                    "-----BEGIN " + type + "-----\n"
                            + Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(der) + "\n-----END " + type
                            + "-----\n");
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    private static KeyPair newKeys() {
        try {
            var generator = KeyPairGenerator.getInstance("EC");
            generator.initialize(256);
            return generator.generateKeyPair();
        } catch (GeneralSecurityException e) {
            throw new AssertionError(e);
        }
    }

    public Path authority() {
        return dir.resolve("ca.crt");
    }

    public Path certificate(String node) {
        return dir.resolve(node + ".crt");
    }

    public Path key(String node) {
        return dir.resolve(node + ".key");
    }

    /** The TLS settings for connections from clients. */
    public Tls ofServer(String node) {
        return Tls.load(new TlsFiles(certificate(node), key(node), Optional.empty()));
    }

    /** The TLS settings for connections between nodes, which trust only this authority. */
    public NodeTls ofNode(String node) {
        return new NodeTls(Tls.load(new TlsFiles(certificate(node), key(node), Optional.of(authority()))));
    }
}
