package io.aitta.tools.cli.command;

import io.aitta.client.AittaClient;
import io.aitta.client.Endpoint;
import io.aitta.common.ByteOrderMark;
import io.aitta.common.Plaintext;
import io.aitta.platform.config.LocalPaths;
import io.aitta.tools.cli.text.Text;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;

/**
 * The TLS and token settings for a command's connections.
 *
 * @param tls whether connections are encrypted; {@code ca} implies it
 * @param ca a PEM file of trusted certificate authorities; empty for the JVM's default trust store
 * @param tokenFile a file containing only a token; empty if none. A token on the command line would be visible to all
 *     users of the machine
 * @param certificate a PEM file with a client certificate, which also implies TLS; empty if none
 * @param key a PEM file with the key of {@code certificate}
 * @param allowsPlaintext whether the rule of {@link Plaintext} is lifted
 */
public record ConnectionSecurity(
        boolean tls, String ca, String tokenFile, String certificate, String key, boolean allowsPlaintext) {
    public static final ConnectionSecurity NONE = new ConnectionSecurity(false, "", "", "", "", false);

    private static final int MAX_CHARACTERS = 512;

    public static ConnectionSecurity of(Map<String, String> environment) {
        return new ConnectionSecurity(
                false,
                environment.getOrDefault("AITTA_CA", ""),
                environment.getOrDefault("AITTA_TOKEN_FILE", ""),
                environment.getOrDefault("AITTA_CLIENT_CERT", ""),
                environment.getOrDefault("AITTA_CLIENT_KEY", ""),
                Plaintext.isAllowedBy(environment));
    }

    public boolean isEncrypted() {
        return tls || !ca.isBlank() || !certificate.isBlank();
    }

    /** Passes the files of the client certificate to {@code use}, if there is one. Fails with bad input if they cannot be used. */
    public <T> Optional<T> withCertificate(BiFunction<Path, Path, T> use) {
        if (certificate.isBlank() != key.isBlank()) {
            throw CommandException.badInput(
                    "give both --client-cert and --client-key (or AITTA_CLIENT_CERT and AITTA_CLIENT_KEY)");
        }
        try {
            return certificate.isBlank()
                    ? Optional.empty()
                    : Optional.of(use.apply(LocalPaths.of(certificate), LocalPaths.of(key)));
        } catch (IllegalArgumentException wrong) {
            throw CommandException.badInput("--client-cert and --client-key: " + wrong.getMessage());
        }
    }

    /** Fails with bad input if the token would reach one of these nodes in plaintext. */
    void checkEndpoints(List<Endpoint> endpoints) {
        for (var endpoint : endpoints) {
            if (!tokenFile.isBlank() && !isEncrypted() && !allowsPlaintext && !Plaintext.isLoopback(endpoint.host())) {
                throw CommandException.badInput(
                        Plaintext.rejection("the token", endpoint.toString(), "add --ca or --tls"));
            }
        }
    }

    /** Fails with bad input if a file cannot be used. */
    public void applyTo(AittaClient.Builder client) {
        if (allowsPlaintext) {
            client.allowPlaintextCredentials();
        }
        try {
            if (!ca.isBlank()) {
                client.tls(LocalPaths.of(ca));
            } else if (tls) {
                client.tls();
            }
        } catch (IllegalArgumentException wrong) {
            throw CommandException.badInput("--ca (or AITTA_CA): " + wrong.getMessage());
        }
        withCertificate(client::clientCertificate);
        if (tokenFile.isBlank()) {
            return;
        }
        if (Files.isRegularFile(LocalPaths.of(tokenFile))) {
            client.tokenSource(this::token);
        } else {
            // A pipe can be read only once.
            client.token(token());
        }
    }

    /** Returns whether the text is one word of printable ASCII, as an HTTP header needs. */
    public static boolean isToken(String text) {
        return !text.isEmpty() && text.chars().allMatch(c -> c > ' ' && c < 127);
    }

    /** Reads the token file. Fails with bad input if it cannot be used. */
    public String token() {
        try (var file = Files.newInputStream(LocalPaths.of(tokenFile))) {
            String token = ByteOrderMark.strip(new String(file.readNBytes(2 * MAX_CHARACTERS), StandardCharsets.UTF_8))
                    .strip();
            if (token.length() > MAX_CHARACTERS || !isToken(token)) {
                throw CommandException.badInput("--token-file (or AITTA_TOKEN_FILE): " + Text.quote(tokenFile)
                        + " must be UTF-8, and must hold one token and nothing else");
            }
            return token;
        } catch (IOException e) {
            throw CommandException.badInput("--token-file (or AITTA_TOKEN_FILE): " + Text.quote(tokenFile)
                    + " cannot be read: " + ValueFiles.describe(e));
        }
    }
}
