package io.aitta.security;

import java.io.IOException;
import java.net.Socket;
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

    /** Encrypts a connection that another node has opened. The first read checks the certificate of that node. */
    public Socket accepted(Socket connection) throws IOException {
        return tls.serverSocket(connection);
    }

    /**
     * Encrypts a connection to another node. The first write checks the certificate of that node, which must be for
     * {@code host}.
     */
    public Socket opened(Socket connection, String host) throws IOException {
        return tls.clientSocket(connection, host);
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
