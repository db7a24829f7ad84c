package io.aitta.platform.security;

import com.google.common.hash.Hashing;
import io.aitta.platform.config.ConfigException;
import io.aitta.proto.record.v1.SecurityReport;
import io.aitta.proto.v1.CertificateExpiry;
import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/**
 * Creates TLS connections with certificates from files. The files may be replaced while the node runs: after
 * {@link #use}, new connections use the new files, and open ones keep the old. If CA certificates (authorities)
 * are configured, both sides must present a certificate that one of these CAs has signed, and the side that connects
 * also verifies the other's host name. Only TLS 1.3 and 1.2. Thread-safe.
 */
public final class Tls {
    /** The approximate heap that TLS adds to a connection: its buffers, and the messages of a handshake. */
    public static final int CONNECTION_BYTES = 128 << 10;

    private static final String[] PROTOCOLS = {"TLSv1.3", "TLSv1.2"};

    private static final Duration RENEW_BEFORE = Duration.ofDays(14);
    private static final Comparator<X509Certificate> BY_EXPIRY = Comparator.comparing(X509Certificate::getNotAfter);

    private final TlsFiles files;
    private volatile Loaded loaded;

    /**
     * The result of reading the files.
     *
     * @param certificate the certificate in the node's chain that expires first
     * @param authority the CA certificate whose expiry is reported; empty if there are no CA certificates
     */
    private record Loaded(
            SSLContext context,
            X509Certificate certificate,
            Optional<X509Certificate> authority,
            List<X509Certificate> chain,
            SecurityReport keys) {}

    private Tls(TlsFiles files) {
        this.files = files;
        this.loaded = read();
    }

    /** @throws ConfigException if a file is invalid; the message names it */
    public static Tls load(TlsFiles files) {
        return new Tls(files);
    }

    public TlsFiles files() {
        return files;
    }

    /** Switches to the certificates of a later {@link #load} of the same files. */
    public void use(Tls newer) {
        loaded = newer.loaded;
    }

    private Loaded read() {
        List<X509Certificate> chain = Pem.certificates(files.certificate());
        var authorities = files.authorities().map(Pem::certificates).orElse(List.of());
        try {
            var context = SSLContext.getInstance("TLS");
            context.init(keyManagers(chain), trustManagers(authorities), null);
            return new Loaded(
                    context,
                    Collections.min(chain, BY_EXPIRY),
                    issuerOf(chain, authorities),
                    chain,
                    keysOf(chain, authorities));
        } catch (GeneralSecurityException | IOException wrong) {
            throw new ConfigException(
                    files.certificate() + " and " + files.key() + " do not match: " + wrong.getMessage(), wrong);
        }
    }

    /**
     * Returns the CA certificate whose expiry matters: the longest-lived one that has signed the node's chain, or else
     * the first to expire. During a CA rotation the file also has the old CA, which may expire without harm once no
     * certificate depends on it.
     */
    private static Optional<X509Certificate> issuerOf(List<X509Certificate> chain, List<X509Certificate> authorities) {
        return authorities.stream()
                .filter(authority -> chain.stream().anyMatch(certificate -> hasSigned(authority, certificate)))
                .max(BY_EXPIRY)
                .or(() -> authorities.stream().min(BY_EXPIRY));
    }

    private static boolean hasSigned(X509Certificate authority, X509Certificate certificate) {
        try {
            certificate.verify(authority.getPublicKey());
            return true;
        } catch (GeneralSecurityException signedByAnother) {
            return false;
        }
    }

    private KeyManager[] keyManagers(List<X509Certificate> chain) throws GeneralSecurityException, IOException {
        var own = KeyStore.getInstance("PKCS12");
        own.load(null, null);
        var key = Pem.key(files.key());
        checkPair(key, chain.get(0));
        own.setKeyEntry("node", key, new char[0], chain.toArray(X509Certificate[]::new));
        var factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        factory.init(own, new char[0]);
        return factory.getKeyManagers();
    }

    /** Checks that the key belongs to the certificate. Otherwise every handshake would fail without an explanation. */
    private static void checkPair(PrivateKey key, X509Certificate certificate) throws GeneralSecurityException {
        String algorithm = key.getAlgorithm().equals("RSA")
                ? "SHA256withRSA"
                : key.getAlgorithm().equals("EC") ? "SHA256withECDSA" : key.getAlgorithm();
        byte[] sample = {1, 2, 3};
        var signing = Signature.getInstance(algorithm);
        signing.initSign(key);
        signing.update(sample);
        byte[] signature = signing.sign();
        var checking = Signature.getInstance(algorithm);
        checking.initVerify(certificate.getPublicKey());
        checking.update(sample);
        if (!checking.verify(signature)) {
            throw new GeneralSecurityException("the key does not belong to the certificate");
        }
    }

    /** Returns null if there are no authorities, because the other side then presents no certificate. */
    static TrustManager @Nullable [] trustManagers(List<X509Certificate> authorities)
            throws GeneralSecurityException, IOException {
        if (authorities.isEmpty()) {
            return null;
        }
        var trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, null);
        for (X509Certificate authority : authorities) {
            trusted.setCertificateEntry("authority-" + trusted.size(), authority);
        }
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(trusted);
        return factory.getTrustManagers();
    }

    /** The node's certificate, followed by any intermediate certificates. */
    List<X509Certificate> chain() {
        return loaded.chain();
    }

    /** The keys by which {@code aitta check} finds nodes that do not trust each other. */
    SecurityReport keys() {
        return loaded.keys();
    }

    private static SecurityReport keysOf(List<X509Certificate> chain, List<X509Certificate> authorities) {
        var report = SecurityReport.newBuilder();
        chain.forEach(certificate -> report.addChainKeys(keyHash(certificate)));
        for (X509Certificate authority : authorities) {
            report.addTrustedKeys(keyHash(authority));
            if (chain.stream().anyMatch(certificate -> hasSigned(authority, certificate))) {
                report.addChainKeys(keyHash(authority));
            }
        }
        return report.build();
    }

    private static long keyHash(X509Certificate certificate) {
        return Hashing.sha256()
                .hashBytes(certificate.getPublicKey().getEncoded())
                .asLong();
    }

    /** When the loaded certificates expire: the node's own, and that of its authority if there is one. */
    List<CertificateExpiry> expiries(Instant now) {
        var current = loaded;
        return current.authority()
                .map(authority -> List.of(
                        expiry("node-tls", files.certificate(), current.certificate(), now),
                        expiry("node-ca", files.authorities().orElseThrow(), authority, now)))
                .orElseGet(() -> List.of(expiry("tls", files.certificate(), current.certificate(), now)));
    }

    private static CertificateExpiry expiry(String use, Path file, X509Certificate certificate, Instant now) {
        long notBefore = certificate.getNotBefore().toInstant().toEpochMilli();
        long notAfter = certificate.getNotAfter().toInstant().toEpochMilli();
        // Warn only in the last quarter of the lifetime. Tools such as cert-manager renew a short-lived certificate
        // when a third is left, so an earlier warning would fire in normal operation.
        long notice = Math.min(RENEW_BEFORE.toMillis(), (notAfter - notBefore) / 4);
        return CertificateExpiry.newBuilder()
                .setUse(use)
                .setFile(file.toString())
                .setNotBeforeMillis(notBefore)
                .setNotAfterMillis(notAfter)
                .setRenewalDue(notAfter - now.toEpochMilli() < notice)
                .build();
    }

    /** Returns when the node's own certificate expires, or an intermediate one if that is earlier. */
    public Instant validUntil() {
        return loaded.certificate().getNotAfter().toInstant();
    }

    /** Creates the engine for one incoming connection. */
    public SSLEngine serverEngine() {
        SSLEngine engine = loaded.context().createSSLEngine();
        engine.setUseClientMode(false);
        engine.setSSLParameters(serverParameters(engine.getSSLParameters()));
        return engine;
    }

    /** Creates the engine for one connection to another node, whose certificate must be valid for {@code host}. */
    SSLEngine clientEngine(String host, int port) {
        return clientEngine(loaded.context(), host, port);
    }

    static SSLEngine clientEngine(SSLContext context, String host, int port) {
        SSLEngine engine = context.createSSLEngine(host, port);
        engine.setUseClientMode(true);
        engine.setSSLParameters(clientParameters(engine.getSSLParameters()));
        return engine;
    }

    private SSLParameters serverParameters(SSLParameters parameters) {
        parameters.setProtocols(PROTOCOLS);
        parameters.setNeedClientAuth(files.authorities().isPresent());
        return parameters;
    }

    private static SSLParameters clientParameters(SSLParameters parameters) {
        parameters.setProtocols(PROTOCOLS);
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        return parameters;
    }
}
