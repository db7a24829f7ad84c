package io.aitta.api.http;

import io.aitta.api.AbortableSocket;
import io.aitta.api.ClientConnection;
import io.aitta.api.MemoryBudget;
import io.aitta.api.TlsLayer;
import io.aitta.platform.internals.Http1Engine;
import io.aitta.platform.internals.HttpConnections;
import io.aitta.platform.security.ConnectionGate;
import io.aitta.platform.security.Tls;
import io.aitta.platform.security.TlsConnection;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.Done;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.scaladsl.settings.ServerSettings;
import org.apache.pekko.stream.KillSwitches;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.StreamTcpException;
import org.apache.pekko.stream.javadsl.BidiFlow;
import org.apache.pekko.stream.javadsl.Keep;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Tcp;
import org.apache.pekko.stream.javadsl.Tcp.IncomingConnection;
import scala.concurrent.duration.FiniteDuration;
import scala.jdk.javaapi.DurationConverters;

/**
 * Accepts the connections of the HTTP port, and assembles each one: TCP, TLS, {@link FramingStage}, Pekko's HTTP/1.1
 * engine, the handler.
 *
 * <p>Authenticated connections may take only four fifths of the port, and the {@link ConnectionGate} evicts the others
 * as needed. So neither users nor unauthenticated peers can lock out health checks.
 *
 * <p>Pekko HTTP's {@code bind} has no place for a stage between TLS and the engine, and cannot close a connection. So this
 * class assembles the connections itself, around {@link Http1Engine}.
 */
final class HttpListener {
    /** The heap overhead of a connection: stream stages, the parser's table of header names, and buffered output. */
    private static final int CONNECTION_BYTES = 96 << 10;

    /** Responds to requests. Thread-safe. */
    @FunctionalInterface
    interface Handler {
        CompletionStage<org.apache.pekko.http.javadsl.model.HttpResponse> handle(
                HttpRequest request, ClientConnection connection) throws Exception;
    }

    private final ActorSystem system;
    private final Materializer materializer;
    private final ServerSettings settings;
    private final Optional<Tls> tls;
    private final MemoryBudget budget;
    private final Handler handler;
    private final HttpConnections engines;
    private final ConnectionGate gate;

    /** @param tls empty if connections are not encrypted */
    HttpListener(
            Materializer materializer,
            ServerSettings settings,
            Optional<Tls> tls,
            MemoryBudget budget,
            Handler handler) {
        this.system = materializer.system();
        this.materializer = materializer;
        this.settings = settings;
        this.budget = budget;
        this.handler = handler;
        this.tls = tls;
        engines = new HttpConnections(system, materializer.executionContext());
        int max = settings.getMaxConnections();
        gate = new ConnectionGate("HTTP", max, max * 4 / 5, ConnectionGate.HANDSHAKE_TIMEOUT);
        gate.sweepOn(system);
    }

    CompletionStage<Tcp.ServerBinding> bind(String host, int port) {
        var idleTimeout = Optional.of(
                DurationConverters.toJava((FiniteDuration) settings.timeouts().idleTimeout()));
        return Tcp.get(system)
                .bind(host, port, settings.getBacklog(), settings.getSocketOptions(), true, idleTimeout)
                .mapAsyncUnordered(settings.getMaxConnections() + 1, this::serve)
                .to(Sink.ignore())
                .run(materializer);
    }

    /** Closes each connection when its request is done, or else after {@code timeout}. */
    CompletionStage<Done> closeConnections(Duration timeout) {
        return engines.closeAll(timeout);
    }

    /** Completes normally when the connection has closed, for whatever reason. */
    private CompletionStage<Done> serve(IncomingConnection incoming) {
        var killSwitch = KillSwitches.shared("http-connection");
        // The engine treats StreamTcpException as a lost connection, and logs any other exception as a bug.
        Runnable abort = () -> killSwitch.abort(new StreamTcpException("the connection was evicted"));
        InetSocketAddress client = incoming.remoteAddress();
        var connection = ClientConnection.open(gate, budget, client, 0, abort).orElseThrow();
        var account = connection.account();
        // Charge the overhead as a reservation, not as the account's fixed cost. Clients of other ports may have used
        // up the budget's share for fixed costs, and health checks must still be able to connect.
        account.reserve().add(CONNECTION_BYTES + (tls.isPresent() ? Tls.CONNECTION_BYTES : 0));
        account.evicted().thenRun(abort);

        Optional<TlsConnection> encryption = tls.map(Tls::accept);
        encryption.ifPresent(connection::watch);
        var server = Http1Engine.serve(system, settings, client, tls.isPresent(), request -> {
                    connection.handshakeDone();
                    return handler.handle(
                            encryption.map(with -> with.attachTo(request)).orElse(request), connection);
                })
                .join(BidiFlow.fromGraph(new FramingStage(account)));
        var running = encryption
                .map(with -> server.join(TlsLayer.of(with::engine)))
                .orElse(server)
                .joinMat(AbortableSocket.of(incoming, killSwitch), Keep.both())
                .withAttributes(HttpConnections.delayedCancellation(settings))
                .run(materializer);
        engines.add(running.first());
        return running.second().whenComplete((done, never) -> {
            engines.remove(running.first());
            connection.close();
        });
    }
}
