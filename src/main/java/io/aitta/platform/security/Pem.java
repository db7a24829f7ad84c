package io.aitta.platform.security;

import io.aitta.platform.config.ConfigException;
import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;

/** Reads certificates and keys in PEM format. Throws a {@link ConfigException} that names the file if it is invalid. */
final class Pem {
    private static final Pattern KEY =
            Pattern.compile("-----BEGIN PRIVATE KEY-----([A-Za-z0-9+/=\\s]+)-----END PRIVATE KEY-----");
    private static final List<String> ALGORITHMS = List.of("EC", "RSA", "EdDSA");

    private Pem() {}

    /** Returns at least one certificate. In a chain, the first one is the node's own. */
    static List<X509Certificate> certificates(Path file) {
        var pem = new ByteArrayInputStream(SecurityFile.read(file, "certificate"));
        try {
            var certificates = CertificateFactory.getInstance("X.509").generateCertificates(pem).stream()
                    .map(X509Certificate.class::cast)
                    .toList();
            if (certificates.isEmpty()) {
                throw new ConfigException(file + " has no certificate; expected PEM, '-----BEGIN CERTIFICATE-----'");
            }
            return certificates;
        } catch (CertificateException wrong) {
            throw new ConfigException(file + " is not a file of PEM certificates: " + wrong.getMessage(), wrong);
        }
    }

    static PrivateKey key(Path file) {
        var pem = KEY.matcher(new String(SecurityFile.read(file, "private key"), StandardCharsets.ISO_8859_1));
        if (!pem.find()) {
            throw new ConfigException(file + " has no PKCS #8 key without a password ('-----BEGIN PRIVATE KEY-----');"
                    + " convert other keys with 'openssl pkcs8 -topk8 -nocrypt'");
        }
        byte[] bytes;
        try {
            bytes = Base64.getMimeDecoder().decode(pem.group(1));
        } catch (IllegalArgumentException wrong) {
            throw new ConfigException(file + ": the key is corrupt");
        }
        return key(file, new PKCS8EncodedKeySpec(bytes));
    }

    private static PrivateKey key(Path file, PKCS8EncodedKeySpec spec) {
        for (String algorithm : ALGORITHMS) {
            try {
                return KeyFactory.getInstance(algorithm).generatePrivate(spec);
            } catch (InvalidKeySpecException anotherKind) {
                // Try the next algorithm.
            } catch (GeneralSecurityException impossible) {
                throw new IllegalStateException("every Java has " + algorithm, impossible);
            }
        }
        throw new ConfigException(file + ": the key is corrupt, or not one of " + String.join(", ", ALGORITHMS));
    }
}
