package io.aitta.platform.security;

import com.google.common.base.Throwables;
import io.aitta.platform.config.ConfigException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.security.interfaces.ECPublicKey;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;

/**
 * Checks a certificate as the other side of a connection will: by a TLS handshake, in memory. The validity period and
 * the usages are also checked directly, because Java skips both for a certificate that is itself trusted.
 */
final class TlsValidator {
    private static final String SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
    private static final String CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";
    private static final String ANY_USAGE = "2.5.29.37.0";

    /** Each exchange carries one TLS record in each direction. A handshake takes about ten exchanges. */
    private static final int MAX_EXCHANGES = 100;

    private TlsValidator() {}

    /** @throws ConfigException if a node with the same authorities would reject the certificate, in either direction */
    static void checkForNodes(Tls tls, String host) {
        checkForServer(tls);
        requireTrust(tls, tls.files().authorities().orElseThrow());
        requireName(tls, host);
        var failure = handshake(tls.clientEngine(host, 0), tls.serverEngine());
        if (failure.isPresent()) {
            // Only to name the usual cause: nodes accept a certificate without this usage if it is itself trusted.
            requireUsage(tls, CLIENT_AUTH, "clientAuth");
        }
        require(tls, failure, "fails a handshake between nodes");
    }

    /**
     * @param issuers the authorities that clients trust; empty if they are not known
     * @throws ConfigException if a client that connects to one of {@code hosts} would reject the certificate
     */
    static void checkForClients(Tls tls, List<String> hosts, Optional<Path> issuers) {
        checkForServer(tls);
        requireCommonKeyType(tls);
        issuers.ifPresent(file -> requireTrust(tls, file));
        hosts.forEach(host -> requireName(tls, host));
    }

    /** gRPC clients, including the aitta command, use BoringSSL, which supports fewer keys than the JDK's handshake does. */
    private static void requireCommonKeyType(Tls tls) {
        var key = tls.chain().get(0).getPublicKey();
        int curveBits =
                key instanceof ECPublicKey ec ? ec.getParams().getOrder().bitLength() : 0;
        if (!key.getAlgorithm().equals("RSA") && curveBits != 256 && curveBits != 384) {
            throw unusable(tls, "has a key that gRPC clients do not support; use RSA, or EC with P-256 or P-384");
        }
    }

    static boolean hasName(Tls tls, String host) {
        return connect(tls, tls.chain(), Optional.of(host)).isEmpty();
    }

    private static void checkForServer(Tls tls) {
        var now = Instant.now();
        for (X509Certificate certificate : tls.chain()) {
            Instant from = certificate.getNotBefore().toInstant();
            if (now.isBefore(from)) {
                throw unusable(tls, "is not valid before " + from);
            }
        }
        if (now.isAfter(tls.validUntil())) {
            throw unusable(tls, "expired at " + tls.validUntil());
        }
        requireUsage(tls, SERVER_AUTH, "serverAuth");
        boolean[] keyUsage = tls.chain().get(0).getKeyUsage();
        if (keyUsage != null && !keyUsage[0]) {
            throw unusable(tls, "lacks the key usage digitalSignature");
        }
        require(tls, connect(tls, tls.chain(), Optional.empty()), "fails a TLS handshake");
    }

    private static void requireUsage(Tls tls, String oid, String name) {
        try {
            List<String> usages = tls.chain().get(0).getExtendedKeyUsage();
            if (usages != null && !usages.contains(oid) && !usages.contains(ANY_USAGE)) {
                throw unusable(tls, "lacks the extended key usage " + name);
            }
        } catch (CertificateParsingException corrupt) {
            throw unusable(tls, "has a corrupt extended key usage");
        }
    }

    private static void requireTrust(Tls tls, Path authorities) {
        require(
                tls,
                connect(tls, Pem.certificates(authorities), Optional.empty()),
                "has no valid chain to an authority in " + authorities);
    }

    private static void requireName(Tls tls, String host) {
        if (!hasName(tls, host)) {
            throw unusable(tls, "lacks the subject alternative name " + host);
        }
    }

    private static void require(Tls tls, Optional<String> failure, String meaning) {
        if (failure.isPresent()) {
            throw unusable(tls, meaning + " (" + failure.get() + ")");
        }
    }

    private static ConfigException unusable(Tls tls, String why) {
        return new ConfigException("the certificate " + tls.files().certificate() + " " + why);
    }

    /** Connects as a client without a certificate. Returns why the handshake has failed; empty if it has succeeded. */
    private static Optional<String> connect(Tls tls, List<X509Certificate> trusted, Optional<String> host) {
        var context = Tls.context(List.of(), Tls.trustManager(trusted));
        var client = host.map(name -> Tls.clientEngine(context, name, 0)).orElseGet(context::createSSLEngine);
        client.setUseClientMode(true);
        return handshake(client, tls.serverEngine(parameters -> parameters.setNeedClientAuth(false)));
    }

    private static Optional<String> handshake(SSLEngine client, SSLEngine server) {
        var toServer = ByteBuffer.allocate(Tls.CONNECTION_BYTES);
        var toClient = ByteBuffer.allocate(Tls.CONNECTION_BYTES);
        try {
            client.beginHandshake();
            server.beginHandshake();
            for (int exchange = 0; exchange < MAX_EXCHANGES; exchange++) {
                advance(client, toClient, toServer);
                advance(server, toServer, toClient);
                if (client.getHandshakeStatus() == HandshakeStatus.NOT_HANDSHAKING
                        && server.getHandshakeStatus() == HandshakeStatus.NOT_HANDSHAKING) {
                    return Optional.empty();
                }
            }
            return Optional.of("the handshake does not complete");
        } catch (SSLException rejected) {
            return Optional.of(String.valueOf(Throwables.getRootCause(rejected).getMessage()));
        }
    }

    private static void advance(SSLEngine engine, ByteBuffer in, ByteBuffer out) throws SSLException {
        engine.unwrap(in.flip(), ByteBuffer.allocate(engine.getSession().getApplicationBufferSize()));
        in.compact();
        for (Runnable task = engine.getDelegatedTask(); task != null; task = engine.getDelegatedTask()) {
            task.run();
        }
        engine.wrap(ByteBuffer.allocate(0), out);
    }
}
