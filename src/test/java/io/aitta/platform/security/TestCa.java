package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;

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
    /** Null if the script has made the files. */
    private final KeyPair keys;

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

    private void issueAuthority(Instant from, Instant until) {
        issue(authority(), NAME, keys, from, until, Extension.basicConstraints, new BasicConstraints(true));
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
                            new X500Name(NAME),
                            new BigInteger(64, new SecureRandom()),
                            Date.from(from),
                            Date.from(until),
                            new X500Name(subject),
                            of.getPublic())
                    .addExtension(extension, false, value);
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
            Files.createDirectories(dir);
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
