package io.aitta.platform.security;

import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSession;
import org.apache.pekko.remote.artery.tcp.SSLEngineProvider;
import scala.Option;

/**
 * TLS between nodes, for Pekko's remoting (Artery) and for connections between replicas. Both sides must present a
 * certificate signed by a cluster CA, so no other machine can join or eavesdrop.
 */
public final class NodeTls implements SSLEngineProvider {
    private final Tls tls;

    /** @param tls must have CA certificates ({@link TlsFiles#authorities}), by which the other nodes are verified */
    public NodeTls(Tls tls) {
        if (tls.files().authorities().isEmpty()) {
            throw new IllegalArgumentException("TLS between nodes needs authorities");
        }
        this.tls = tls;
    }

    @Override
    public SSLEngine createServerSSLEngine(String hostname, int port) {
        return tls.serverEngine();
    }

    @Override
    public SSLEngine createClientSSLEngine(String hostname, int port) {
        return tls.clientEngine(hostname, port);
    }

    /** Reports no error, because the TLS handshake has already verified the peer. */
    @Override
    public Option<Throwable> verifyClientSession(String hostname, SSLSession session) {
        return Option.empty();
    }

    @Override
    public Option<Throwable> verifyServerSession(String hostname, SSLSession session) {
        return Option.empty();
    }
}
