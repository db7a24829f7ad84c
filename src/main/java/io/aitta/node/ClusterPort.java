package io.aitta.node;

import io.aitta.api.AbortableSocket;
import io.aitta.api.TlsLayer;
import io.aitta.platform.config.BindFailures;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.internals.ArteryListener;
import io.aitta.platform.security.ConnectionGate;
import io.aitta.platform.security.NodeTls;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.function.IntSupplier;
import org.apache.pekko.NotUsed;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.io.Inet.SocketOption;
import org.apache.pekko.io.TcpSO;
import org.apache.pekko.stream.KillSwitches;
import org.apache.pekko.stream.StreamTcpException;
import org.apache.pekko.stream.javadsl.BidiFlow;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.Keep;
import org.apache.pekko.stream.javadsl.Tcp.IncomingConnection;
import org.apache.pekko.util.ByteString;

/**
 * Accepts the connections of the cluster port in place of Pekko's remoting (Artery), and assembles each one: TCP, TLS,
 * {@link ClusterFrames}, Artery. The protocol is Artery's own.
 *
 * <p>Artery connects only when it has a message to send. So the handshake ends with the first complete frame, which
 * with TLS only a peer with a certificate can send.
 */
final class ClusterPort {
    /** One for system messages and heartbeats, and one for all other messages. */
    private static final int CONNECTIONS_PER_NODE = 2;

    private final ArteryListener artery;
    private final ConnectionGate gate;
    private final Optional<BidiFlow<ByteString, ByteString, ByteString, ByteString, NotUsed>> tlsLayer;

    private ClusterPort(ActorSystem<?> system, Optional<NodeTls> tls, IntSupplier nodes) {
        artery = new ArteryListener(system);
        gate = ConnectionGate.forNodes("cluster", CONNECTIONS_PER_NODE, nodes);
        tlsLayer = tls.map(own -> TlsLayer.of(() -> own.createServerSSLEngine("", 0)));
    }

    /**
     * Opens the port, which stays open until the actor system terminates.
     *
     * @param tls absent: connections are not encrypted
     * @param nodes the number of nodes in the cluster
     * @throws ConfigException if the port cannot be opened
     */
    static void open(ActorSystem<?> system, String host, int port, Optional<NodeTls> tls, IntSupplier nodes) {
        new ClusterPort(system, tls, nodes).bind(host, port);
    }

    private void bind(String host, int port) {
        try {
            // This side never sends, so only keep-alive finds the connections of a machine that was lost.
            List<SocketOption> options = List.of(TcpSO.keepAlive(true));
            artery.rebind(host, port, ConnectionGate.BACKLOG_FOR_NODES, options, tlsLayer.isPresent(), this::accept);
        } catch (CompletionException failure) {
            throw BindFailures.explained(host, port, "--cluster-port", failure);
        }
        gate.sweepOn(artery.materializer().system());
    }

    private void accept(IncomingConnection incoming) {
        artery.inboundFlow().thenAccept(inbound -> serve(incoming, inbound));
    }

    private void serve(IncomingConnection incoming, Flow<ByteString, ByteString, NotUsed> inbound) {
        var killSwitch = KillSwitches.shared("cluster-connection");
        var pass = gate.enter(
                        incoming.remoteAddress().getAddress(),
                        () -> killSwitch.abort(new StreamTcpException("the peer has not completed its handshake")))
                .orElseThrow();
        var server = Flow.fromGraph(new ClusterFrames(pass::close)).via(inbound);
        tlsLayer.map(tls -> server.join(tls))
                .orElse(server)
                .joinMat(AbortableSocket.of(incoming, killSwitch), Keep.right())
                .run(artery.materializer())
                .thenRun(pass::close);
    }
}
