package io.aitta.api.grpc;

import io.aitta.platform.config.FileDescriptorLimit;
import io.aitta.platform.security.ConnectionGate;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.stream.javadsl.Tcp.IncomingConnection;
import org.apache.pekko.util.ByteString;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits the number of connections to the gRPC port ({@code aitta.grpc.connections}). If all are authenticated,
 * further clients get GOAWAY with the reason, and the connection is closed. With TLS the connection is just closed,
 * because sending the reason would cost a handshake.
 */
final class ConnectionLimit {
    private static final Logger LOG = LoggerFactory.getLogger(ConnectionLimit.class);
    /** The maximum number of rejected connections that stay open so that their clients can read the reason. */
    private static final int MAX_LINGERING = 16;

    private final Materializer materializer;
    private final boolean isPlaintext;
    private final int max;
    private final ConnectionGate gate;
    private final AtomicInteger lingering = new AtomicInteger();

    ConnectionLimit(int wanted, boolean isPlaintext, Materializer materializer) {
        this.isPlaintext = isPlaintext;
        this.materializer = materializer;
        max = FileDescriptorLimit.forClients(wanted);
        gate = new ConnectionGate("gRPC", max, max, ConnectionGate.HANDSHAKE_TIMEOUT);
        gate.sweepOn(materializer.system());
        if (max < wanted) {
            LOG.warn(
                    "This process may open only {} files, so it serves {} clients at a time, not {}. Raise the limit to 65536"
                            + " (ulimit -n; LimitNOFILE in systemd)",
                    FileDescriptorLimit.most(),
                    max,
                    wanted);
        }
    }

    ConnectionGate gate() {
        return gate;
    }

    /** Closes a connection that the gate has not admitted. */
    void reject(IncomingConnection connection) {
        boolean canExplain = isPlaintext && lingering.get() < MAX_LINGERING;
        String reason = "this node has reached its limit of " + max
                + " connections; connect to another node, or close unused connections";
        Source<ByteString, NotUsed> response = canExplain
                ? Source.single(Http2Frames.emptySettings().concat(Http2Frames.goAway(Http2Frames.NO_ERROR, reason)))
                        .concat(Source.<ByteString>never().takeWithin(Http2Guard.LINGER))
                : Source.empty();
        lingering.incrementAndGet();
        response.via(connection.flow())
                .runWith(Sink.ignore(), materializer)
                .whenComplete((done, failure) -> lingering.decrementAndGet());
    }
}
