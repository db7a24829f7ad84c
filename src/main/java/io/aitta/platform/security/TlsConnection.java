package io.aitta.platform.security;

import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.function.Function;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLPeerUnverifiedException;
import org.apache.pekko.http.javadsl.model.AttributeKey;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.jspecify.annotations.Nullable;

/** The TLS of one connection to the gRPC, Redis or HTTP port, with the certificate that its client may present. Thread-safe. */
public final class TlsConnection {
    private static final AttributeKey<TlsConnection> ATTRIBUTE = AttributeKey.create("tls", TlsConnection.class);

    private final SSLEngine engine;

    /** Null if the client is not asked for a certificate. */
    private final @Nullable Function<X509Certificate[], ClientCertificate> certificateOf;

    private volatile boolean isHandshakeDone;

    /** Null until {@link #handshakeDone}, and if the client has presented none. */
    private volatile @Nullable ClientCertificate certificate;

    TlsConnection(SSLEngine engine, @Nullable Function<X509Certificate[], ClientCertificate> certificateOf) {
        this.engine = engine;
        this.certificateOf = certificateOf;
    }

    /** Returns the connection that {@link #attachTo} has recorded; null if there is none. */
    public static @Nullable TlsConnection of(HttpRequest request) {
        return request.getAttribute(ATTRIBUTE).orElse(null);
    }

    /** Records this connection in a request that has arrived on it, if the client has presented a certificate. */
    public HttpRequest attachTo(HttpRequest request) {
        handshakeDone();
        return hasCertificate() ? request.addAttribute(ATTRIBUTE, this) : request;
    }

    /**
     * Reports that the handshake has succeeded. Only the port can tell: in TLS 1.3, the engine's session shows a
     * certificate before the client has proved that it has the key. Idempotent; for the connection's own thread.
     */
    public void handshakeDone() {
        if (isHandshakeDone || certificateOf == null) {
            return;
        }
        try {
            var chain = engine.getSession().getPeerCertificates();
            certificate = certificateOf.apply(Arrays.copyOf(chain, chain.length, X509Certificate[].class));
        } catch (SSLPeerUnverifiedException none) {
            // The client will need a token.
        }
        isHandshakeDone = true;
    }

    public SSLEngine engine() {
        return engine;
    }

    /** Whether the handshake is complete, and the client has presented a certificate in it. */
    public boolean hasCertificate() {
        return certificate != null;
    }

    /**
     * Whether the client's certificate has expired or lost its authority since the handshake. The port must then close
     * the connection, because only a new handshake lets the client present its renewed certificate.
     */
    public boolean isStale() {
        var presented = certificate;
        return presented != null && !presented.isValid();
    }

    @Nullable
    ClientCertificate certificate() {
        return certificate;
    }
}
