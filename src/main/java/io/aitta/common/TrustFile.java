package io.aitta.common;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;

/**
 * Trusts the authorities in a PEM file. The file is read for each TLS handshake, so a client that runs for months
 * follows a CA rotation. While the file is missing or invalid, the authorities that were read last apply. Thread-safe.
 */
public final class TrustFile extends X509ExtendedTrustManager {
    /** The file may also have comments and keys. */
    private static final Pattern CERTIFICATE =
            Pattern.compile("-----BEGIN [A-Z0-9 ]*CERTIFICATE-----[^-]+-----END [A-Z0-9 ]*CERTIFICATE-----");

    private final Path file;
    private volatile X509ExtendedTrustManager last;

    /** @throws GeneralSecurityException if the file has no valid certificate */
    public TrustFile(Path file) throws IOException, GeneralSecurityException {
        this.file = file;
        this.last = read(file);
    }

    private static X509ExtendedTrustManager read(Path file) throws IOException, GeneralSecurityException {
        var store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        for (X509Certificate authority : certificates(file)) {
            store.setCertificateEntry("ca-" + store.size(), authority);
        }
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        return (X509ExtendedTrustManager) factory.getTrustManagers()[0];
    }

    /** Returns at least one certificate. */
    static List<X509Certificate> certificates(Path file) throws IOException, CertificateException {
        var certificates = new ArrayList<X509Certificate>();
        var blocks = CERTIFICATE.matcher(Files.readString(file, ISO_8859_1));
        while (blocks.find()) {
            var pem = new ByteArrayInputStream(blocks.group().getBytes(ISO_8859_1));
            certificates.add(
                    (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(pem));
        }
        if (certificates.isEmpty()) {
            throw new CertificateException("the file has no certificate");
        }
        return certificates;
    }

    private X509ExtendedTrustManager current() {
        try {
            // A second read of a pipe could block.
            if (Files.isRegularFile(file)) {
                last = read(file);
            }
        } catch (IOException | GeneralSecurityException beingReplaced) {
            // The next handshake reads the file again.
        }
        return last;
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return last.getAcceptedIssuers();
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
        current().checkServerTrusted(chain, authType);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType, Socket socket)
            throws CertificateException {
        current().checkServerTrusted(chain, authType, socket);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType, SSLEngine engine)
            throws CertificateException {
        current().checkServerTrusted(chain, authType, engine);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
        current().checkClientTrusted(chain, authType);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType, Socket socket)
            throws CertificateException {
        current().checkClientTrusted(chain, authType, socket);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType, SSLEngine engine)
            throws CertificateException {
        current().checkClientTrusted(chain, authType, engine);
    }
}
