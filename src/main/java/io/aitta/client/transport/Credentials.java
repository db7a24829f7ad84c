package io.aitta.client.transport;

import io.aitta.client.AittaException;
import io.aitta.client.Endpoint;
import io.aitta.common.KeyFiles;
import io.aitta.common.Plaintext;
import io.aitta.common.TrustFile;
import io.aitta.proto.v1.ErrorReason;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/** The TLS settings and the token of a client. Thread-safe. Never prints the token. */
public final class Credentials {
    public static final Credentials NONE = new Credentials(null, null, null, null, false);

    private static final Duration ROTATION_GRACE_PERIOD = Duration.ofMinutes(2);

    /** Null if connections are not encrypted. */
    private final @Nullable SslContext tls;
    /** Null if there is no token. */
    private final @Nullable Token token;

    /** Null for the JVM's default trust store. */
    private final @Nullable TrustFile trusted;

    /** Null if the client has no certificate. */
    private final @Nullable KeyFiles certificate;

    private final boolean allowsPlaintext;

    private Credentials(
            @Nullable SslContext tls,
            @Nullable TrustFile trusted,
            @Nullable KeyFiles certificate,
            @Nullable Token token,
            boolean allowsPlaintext) {
        this.allowsPlaintext = allowsPlaintext;
        this.tls = tls;
        this.trusted = trusted;
        this.certificate = certificate;
        this.token = token;
    }

    /** @param authorities a PEM file of trusted certificates; null for the JVM's default trust store */
    public Credentials withTls(@Nullable Path authorities) {
        try {
            return encrypted(authorities == null ? null : new TrustFile(authorities), certificate);
        } catch (IOException | GeneralSecurityException e) {
            throw new IllegalArgumentException(
                    "no certificates to trust in " + authorities + ", expected a file in PEM format", e);
        }
    }

    /** Also enables TLS. */
    public Credentials withCertificate(Path chain, Path key) {
        return encrypted(trusted, new KeyFiles(chain, key));
    }

    private Credentials encrypted(@Nullable TrustFile trust, @Nullable KeyFiles own) {
        var context = GrpcSslContexts.forClient();
        if (trust != null) {
            context.trustManager(trust);
        }
        if (own != null) {
            context.keyManager(own);
        }
        try {
            return new Credentials(context.build(), trust, own, token, allowsPlaintext);
        } catch (SSLException e) {
            throw new IllegalArgumentException("TLS cannot be set up: " + e.getMessage(), e);
        }
    }

    /** @param token printable ASCII characters without spaces; sent with every call */
    public Credentials withToken(String token) {
        return new Credentials(
                tls, trusted, certificate, new Token(() -> token, Duration.ZERO, System::nanoTime), allowsPlaintext);
    }

    /** @param source called now, and whenever a node rejects the token */
    public Credentials withTokenSource(Supplier<String> source) {
        return new Credentials(
                tls, trusted, certificate, new Token(source, ROTATION_GRACE_PERIOD, System::nanoTime), allowsPlaintext);
    }

    /** Lifts the rule of {@link Plaintext}. */
    public Credentials allowingPlaintext() {
        return new Credentials(tls, trusted, certificate, token, true);
    }

    /** Whether the client may send requests to this node: see {@link Plaintext}. */
    public boolean mayBeSentTo(Endpoint node) {
        return !isConfinedToLoopback() || Plaintext.isLoopback(node.host());
    }

    private boolean isConfinedToLoopback() {
        return token != null && tls == null && !allowsPlaintext;
    }

    /** The token that new calls get; empty if there is none. */
    String token() {
        return token == null ? "" : token.value();
    }

    /**
     * Renews the token if a node has rejected it. During a rotation the rejection becomes a transient failure, so that
     * calls are retried and streams resume, as after a failover. Returns any other failure unchanged.
     */
    AittaException renewAfter(AittaException failure) {
        return failure.reason() == ErrorReason.UNKNOWN_TOKEN && token != null && token.renew()
                ? new AittaException.Unavailable(failure.reason(), String.valueOf(failure.getMessage()), null, failure)
                : failure;
    }

    void applyTo(NettyChannelBuilder channel, Endpoint node, Executor executor) {
        if (!mayBeSentTo(node)) {
            channel.intercept(new BlockedEndpoint("the token would be sent to it without TLS", executor));
        } else if (isConfinedToLoopback()) {
            channel.proxyDetector(address -> null);
        }
        if (tls == null) {
            channel.usePlaintext();
        } else {
            channel.sslContext(tls);
        }
        if (token != null) {
            channel.intercept(token);
        }
    }

    @Override
    public String toString() {
        return (tls == null ? "in the clear" : "TLS") + (token == null ? "" : ", with a token");
    }
}
