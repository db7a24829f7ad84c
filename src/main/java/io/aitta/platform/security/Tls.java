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
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;

/**
 * Creates TLS connections with certificates from files. The files may be replaced while the node runs: after
 * {@link #use}, new connections use the new files, and open ones keep the old. If CA certificates (authorities)
 * are configured, both sides must present a certificate that one of these CAs has signed, and the side that connects
 * also verifies the other's host name. Only TLS 1.3 and 1.2, with AEAD ciphers and forward secrecy, and without
 * renegotiation by the client. Thread-safe.
 */
public final class Tls {
    /** The approximate heap that TLS adds to a connection: its buffers, and the messages of a handshake. */
    public static final int CONNECTION_BYTES = 128 << 10;

    private static final String[] PROTOCOLS = {"TLSv1.3", "TLSv1.2"};

    private static final Pattern STRONG_CIPHER =
            Pattern.compile("TLS_(ECDHE_(ECDSA|RSA)_WITH_)?(AES_(128|256)_GCM|CHACHA20_POLY1305)_SHA\\d+");
    private static final Duration RENEW_BEFORE = Duration.ofDays(14);
    private static final Comparator<X509Certificate> BY_EXPIRY = Comparator.comparing(X509Certificate::getNotAfter);

    private final TlsFiles files;

    /** Returns the authorities for client certificates that are in use; empty if the node has none. */
    private final Optional<Supplier<ClientAuthorities>> clients;

    private volatile Loaded loaded;

    /**
     * The result of reading the files.
     *
     * @param certificate the certificate in the node's chain that expires first
     * @param authority the CA certificate whose expiry is reported; empty if there are no CA certificates
     */
    private record Loaded(
            SSLContext context,
            List<KeyManager> keyManagers,
            List<X509Certificate> authorities,
            X509Certificate certificate,
            Optional<X509Certificate> authority,
            List<X509Certificate> chain,
            SecurityReport keys) {}

    private Tls(TlsFiles files, Optional<Supplier<ClientAuthorities>> clients) {
        this.files = files;
        this.clients = clients;
        this.loaded = read();
    }

    /** @throws ConfigException if a file is invalid; the message names it */
    public static Tls load(TlsFiles files) {
        return load(files, Optional.empty());
    }

    /** @param clients the ports for clients accept the certificates of these authorities, and those for nodes reject them */
    static Tls load(TlsFiles files, Optional<Supplier<ClientAuthorities>> clients) {
        var tls = new Tls(files, clients);
        clients.ifPresent(current -> tls.requireSeparateFrom(current.get()));
        return tls;
    }

    /** Reads the files again, without changing this object. */
    Tls loadAgain() {
        return load(files, clients);
    }

    /** @throws ConfigException if this is the TLS between nodes, and its authorities overlap with {@code others} */
    void requireSeparateFrom(ClientAuthorities others) {
        var current = loaded;
        files.authorities().ifPresent(file -> others.requireSeparateFrom(file, current.authorities(), current.chain()));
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
            var keyManagers = List.of(keyManagers(chain));
            return new Loaded(
                    context(keyManagers, authorities.isEmpty() ? null : withoutClients(trustManager(authorities))),
                    keyManagers,
                    authorities,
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

    static boolean hasSigned(X509Certificate authority, X509Certificate certificate) {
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

    static X509TrustManager trustManager(List<X509Certificate> authorities) {
        try {
            var trusted = KeyStore.getInstance("PKCS12");
            trusted.load(null, null);
            for (X509Certificate authority : authorities) {
                trusted.setCertificateEntry("authority-" + trusted.size(), authority);
            }
            var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            factory.init(trusted);
            return (X509TrustManager) factory.getTrustManagers()[0];
        } catch (GeneralSecurityException | IOException impossible) {
            throw new IllegalStateException("every Java has TLS", impossible);
        }
    }

    /** Adds {@link ClientAuthorities#requireNoClient}. Java checks the host name itself for a trust manager of this type. */
    private X509TrustManager withoutClients(X509TrustManager nodes) {
        if (clients.isEmpty()) {
            return nodes;
        }
        var current = clients.get();
        return new X509TrustManager() {
            @Override
            public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
                nodes.checkClientTrusted(chain, authType);
                current.get().requireNoClient(chain);
            }

            @Override
            public void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
                nodes.checkServerTrusted(chain, authType);
                current.get().requireNoClient(chain);
            }

            @Override
            public X509Certificate[] getAcceptedIssuers() {
                return nodes.getAcceptedIssuers();
            }
        };
    }

    /** @param trust null if the other side presents no certificate */
    static SSLContext context(List<KeyManager> keys, @Nullable TrustManager trust) {
        try {
            var context = SSLContext.getInstance("TLS");
            context.init(keys.toArray(KeyManager[]::new), trust == null ? null : new TrustManager[] {trust}, null);
            return context;
        } catch (GeneralSecurityException impossible) {
            throw new IllegalStateException("every Java has TLS", impossible);
        }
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

    /**
     * Begins the TLS of one connection to a port for clients.
     *
     * @param protocols the application protocols to offer (ALPN)
     */
    public TlsConnection accept(String... protocols) {
        Consumer<SSLParameters> offer = parameters -> parameters.setApplicationProtocols(protocols);
        if (clients.isEmpty()) {
            return new TlsConnection(serverEngine(offer), null);
        }
        // Sessions belong to a context, so with a context of its own, no connection can resume one. A resumed session
        // skips the check of the certificate, and a client that keeps resuming would never present a renewed one.
        var authorities = clients.get().get();
        var engine = serverEngine(
                context(loaded.keyManagers(), authorities),
                offer.andThen(parameters -> parameters.setWantClientAuth(true)));
        return new TlsConnection(engine, chain -> new ClientCertificate(chain, authorities, clients.get()));
    }

    /** Creates the engine for one incoming connection. Its parameters cannot be changed any more. */
    public SSLEngine serverEngine() {
        return serverEngine(parameters -> {});
    }

    SSLEngine serverEngine(Consumer<SSLParameters> options) {
        return serverEngine(loaded.context(), options);
    }

    private SSLEngine serverEngine(SSLContext context, Consumer<SSLParameters> options) {
        SSLEngine engine = context.createSSLEngine();
        engine.setUseClientMode(false);
        var parameters = strongParameters(engine);
        parameters.setNeedClientAuth(files.authorities().isPresent());
        options.accept(parameters);
        engine.setSSLParameters(parameters);
        forbidRenegotiation(engine);
        return engine;
    }

    /**
     * A handshake keeps the parameters with which it has begun, so the first one is not affected, but a second one finds
     * no cipher and fails. Java's own switch, jdk.tls.rejectClientInitiatedRenegotiation, is read once for the whole JVM:
     * in an application that embeds a node, it would come too late, or change the application's own servers.
     */
    private static void forbidRenegotiation(SSLEngine engine) {
        try {
            engine.beginHandshake();
        } catch (SSLException disabled) {
            throw new IllegalStateException("this Java has disabled all TLS ciphers that Aitta offers", disabled);
        }
        engine.setEnabledCipherSuites(new String[0]);
    }

    /** Creates the engine for one connection to another node, whose certificate must be valid for {@code host}. */
    SSLEngine clientEngine(String host, int port) {
        return clientEngine(loaded.context(), host, port);
    }

    static SSLEngine clientEngine(SSLContext context, String host, int port) {
        SSLEngine engine = context.createSSLEngine(host, port);
        engine.setUseClientMode(true);
        var parameters = strongParameters(engine);
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        engine.setSSLParameters(parameters);
        return engine;
    }

    private static SSLParameters strongParameters(SSLEngine engine) {
        var parameters = engine.getSSLParameters();
        parameters.setProtocols(PROTOCOLS);
        parameters.setCipherSuites(Stream.of(parameters.getCipherSuites())
                .filter(STRONG_CIPHER.asMatchPredicate())
                .toArray(String[]::new));
        return parameters;
    }
}
