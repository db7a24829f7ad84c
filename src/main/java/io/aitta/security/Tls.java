package io.aitta.security;

import io.aitta.config.ConfigException;
import java.io.IOException;
import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.List;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/**
 * Creates TLS connections with certificates from files. The files may be replaced while the node runs: after
 * {@link #reload()}, new connections use the new files, and open ones keep the old. If there are authorities, both
 * sides must present a certificate that one of them has signed, and the side that connects also verifies the other's
 * host name. Only TLS 1.3 and 1.2. Thread-safe.
 */
public final class Tls {
    /** The approximate heap that TLS adds to a connection: its buffers, and the messages of a handshake. */
    public static final int CONNECTION_BYTES = 128 << 10;

    private static final String[] PROTOCOLS = {"TLSv1.3", "TLSv1.2"};

    private final TlsFiles files;
    private volatile Loaded loaded;

    private record Loaded(SSLContext context, X509Certificate certificate) {}

    private Tls(TlsFiles files) {
        this.files = files;
        reload();
    }

    /** @throws ConfigException if a file is invalid; the message names it */
    public static Tls load(TlsFiles files) {
        return new Tls(files);
    }

    public TlsFiles files() {
        return files;
    }

    /**
     * Reads the files again.
     *
     * @throws ConfigException if a file is invalid; the message names it, and the files that were loaded before stay in
     *     use
     */
    public void reload() {
        List<X509Certificate> chain = Pem.certificates(files.certificate());
        try {
            var context = SSLContext.getInstance("TLS");
            context.init(keyManagers(chain), trustManagers(), null);
            loaded = new Loaded(context, chain.get(0));
        } catch (GeneralSecurityException | IOException wrong) {
            throw new ConfigException(
                    files.certificate() + " and " + files.key() + " do not match: " + wrong.getMessage(), wrong);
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
    private TrustManager[] trustManagers() throws GeneralSecurityException, IOException {
        if (files.authorities().isEmpty()) {
            return null;
        }
        var trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, null);
        for (X509Certificate authority : Pem.certificates(files.authorities().get())) {
            trusted.setCertificateEntry("authority-" + trusted.size(), authority);
        }
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(trusted);
        return factory.getTrustManagers();
    }

    /** Returns when the node's own certificate expires. */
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
        SSLEngine engine = loaded.context().createSSLEngine(host, port);
        engine.setUseClientMode(true);
        engine.setSSLParameters(clientParameters(engine.getSSLParameters()));
        return engine;
    }

    /** Like {@link #serverEngine()}, for a blocking connection. */
    Socket serverSocket(Socket connection) throws IOException {
        var socket = (SSLSocket) loaded.context().getSocketFactory().createSocket(connection, null, true);
        socket.setSSLParameters(serverParameters(socket.getSSLParameters()));
        return socket;
    }

    /** Like {@link #clientEngine}, for a blocking connection. */
    Socket clientSocket(Socket connection, String host) throws IOException {
        var socket = (SSLSocket)
                loaded.context().getSocketFactory().createSocket(connection, host, connection.getPort(), true);
        socket.setSSLParameters(clientParameters(socket.getSSLParameters()));
        return socket;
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
