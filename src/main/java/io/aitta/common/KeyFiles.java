package io.aitta.common;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.net.Socket;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedKeyManager;
import org.jspecify.annotations.Nullable;

/**
 * Presents the client certificate in a pair of PEM files. They are read for each TLS handshake, so a client follows the
 * renewals of a short-lived certificate. While a file is missing or invalid, the pair that was read last applies. Thread-safe.
 */
public final class KeyFiles extends X509ExtendedKeyManager {
    private static final Pattern KEY =
            Pattern.compile("-----BEGIN PRIVATE KEY-----([A-Za-z0-9+/=\\s]+)-----END PRIVATE KEY-----");
    private static final String ALIAS = "client";

    private record Pair(List<X509Certificate> chain, PrivateKey key) {}

    private final Path certificate;
    private final Path key;
    private volatile Pair last;

    /** @throws IllegalArgumentException if a file cannot be used */
    public KeyFiles(Path certificate, Path key) {
        this.certificate = certificate;
        this.key = key;
        try {
            last = read();
        } catch (IOException | GeneralSecurityException | IllegalArgumentException wrong) {
            throw new IllegalArgumentException(
                    "expected a PEM certificate in " + certificate + ", and its PKCS #8 key without a password in "
                            + key + " (" + describe(wrong) + ")",
                    wrong);
        }
    }

    /** The message of a file's error is only its path, and the JDK's other messages repeat the class names of their causes. */
    private static String describe(Exception wrong) {
        Throwable cause = wrong;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause instanceof FileSystemException unreadable
                ? unreadable.getFile() + " cannot be read"
                : String.valueOf(cause.getMessage());
    }

    private Pair read() throws IOException, GeneralSecurityException {
        var chain = TrustFile.certificates(certificate);
        var pem = KEY.matcher(Files.readString(key, ISO_8859_1));
        if (!pem.find()) {
            throw new InvalidKeySpecException("convert other keys with 'openssl pkcs8 -topk8 -nocrypt'");
        }
        var encoded = new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(pem.group(1)));
        return new Pair(
                chain,
                KeyFactory.getInstance(chain.get(0).getPublicKey().getAlgorithm())
                        .generatePrivate(encoded));
    }

    private @Nullable String choose(String[] keyTypes) {
        try {
            // A second read of a pipe could block.
            if (Files.isRegularFile(certificate) && Files.isRegularFile(key)) {
                last = read();
            }
        } catch (IOException | GeneralSecurityException | IllegalArgumentException beingReplaced) {
            // The next handshake reads the files again.
        }
        return List.of(keyTypes).contains(last.key().getAlgorithm()) ? ALIAS : null;
    }

    @Override
    public @Nullable String chooseClientAlias(String[] keyTypes, Principal[] issuers, Socket socket) {
        return choose(keyTypes);
    }

    @Override
    public @Nullable String chooseEngineClientAlias(String[] keyTypes, Principal[] issuers, SSLEngine engine) {
        return choose(keyTypes);
    }

    @Override
    public X509Certificate[] getCertificateChain(String alias) {
        return last.chain().toArray(X509Certificate[]::new);
    }

    @Override
    public PrivateKey getPrivateKey(String alias) {
        return last.key();
    }

    @Override
    public String[] getClientAliases(String keyType, Principal[] issuers) {
        return new String[] {ALIAS};
    }

    @Override
    public String @Nullable [] getServerAliases(String keyType, Principal[] issuers) {
        return null;
    }

    @Override
    public @Nullable String chooseServerAlias(String keyType, Principal[] issuers, Socket socket) {
        return null;
    }
}
