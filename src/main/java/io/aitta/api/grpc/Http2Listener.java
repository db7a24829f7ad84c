package io.aitta.api.grpc;

import com.typesafe.config.ConfigFactory;
import io.aitta.api.ClientConnection;
import io.aitta.api.LogLimiter;
import io.aitta.api.MemoryBudget;
import io.aitta.api.TlsLayer;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.internals.Http2Engine;
import io.aitta.platform.internals.HttpConnections;
import io.aitta.platform.security.ConnectionGate;
import io.aitta.platform.security.Tls;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.Done;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.scaladsl.settings.ServerSettings;
import org.apache.pekko.japi.Pair;
import org.apache.pekko.stream.KillSwitches;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.SharedKillSwitch;
import org.apache.pekko.stream.StreamTcpException;
import org.apache.pekko.stream.SystemMaterializer;
import org.apache.pekko.stream.javadsl.BidiFlow;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.Keep;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Tcp;
import org.apache.pekko.stream.javadsl.Tcp.IncomingConnection;
import org.apache.pekko.util.ByteString;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Accepts the connections of the gRPC port, and assembles each one: TCP, TLS, {@link Http2Guard}, Pekko's HTTP/2
 * engine, the handler. There is no HTTP/1.1, and so no upgrade from it that could bypass the guard.
 *
 * <p>Pekko HTTP's {@code bind} has no place for a stage between TLS and the engine, so this class assembles the
 * connections itself, around {@link Http2Engine}.
 */
final class Http2Listener {
    private static final Logger LOG = LoggerFactory.getLogger(Http2Listener.class);
    /** HTTP/1.1 is negotiated only so that a browser can be told what this port is. */
    private static final String[] ALPN_PROTOCOLS = {"h2", "http/1.1"};
    /** The heap overhead of an idle connection: stream stages, HPACK tables and buffered output. */
    private static final int CONNECTION_BYTES = 64 << 10;

    private static final Duration LAST_READ_TIMEOUT = Duration.ofSeconds(1);

    /** Responds to requests. Thread-safe. */
    @FunctionalInterface
    interface Handler {
        CompletionStage<HttpResponse> handle(HttpRequest request, Http2Streams.Stream stream) throws Exception;
    }

    private final ActorSystem system;
    private final Materializer materializer;
    private final GrpcSettings settings;
    private final ServerSettings http;
    private final Optional<Tls> tls;
    private final Http2Engine engine;
    private final Handler handler;
    private final MemoryBudget budget;
    private final ConnectionLimit limit;
    private final HttpConnections connections;
    /** One future for each open socket, which completes when that socket closes. A socket outlives its engine. */
    private final Set<CompletableFuture<Void>> sockets = ConcurrentHashMap.newKeySet();

    private final LogLimiter errorLog =
            new LogLimiter(1, count -> LOG.warn("{} more gRPC connections were closed for errors", count));

    /** @param tls empty if connections are not encrypted */
    Http2Listener(ActorSystem system, GrpcSettings settings, Optional<Tls> tls, MemoryBudget budget, Handler handler) {
        this.system = system;
        this.budget = budget;
        this.handler = handler;
        this.settings = settings;
        materializer = SystemMaterializer.get(system).materializer();
        http = ServerSettings.apply(ConfigFactory.parseMap(Map.of(
                        "pekko.http.server.idle-timeout", settings.idleTimeout().toMillis() + " ms"))
                .withFallback(ConfigFactory.parseResources("aitta-grpc.conf"))
                .withFallback(system.settings().config()));
        this.tls = tls;
        engine = new Http2Engine(system, http);
        limit = new ConnectionLimit(settings.connections(), tls.isEmpty(), materializer);
        connections = new HttpConnections(system, system.dispatcher());
    }

    ConnectionGate gate() {
        return limit.gate();
    }

    CompletionStage<Tcp.ServerBinding> bind(String host) {
        var idleTimeout = Optional.of(settings.idleTimeout());
        return Tcp.get(system)
                .bind(host, settings.port(), http.getBacklog(), http.getSocketOptions(), false, idleTimeout)
                .to(Sink.foreach(this::accept))
                .run(materializer);
    }

    /**
     * Sends GOAWAY on all connections, and ends each when its requests are done, or else after {@code timeout}. Then
     * waits for up to {@link #LAST_READ_TIMEOUT} until the clients have read their last responses. The socket of a slower
     * client stays open while the node goes on to stop.
     */
    CompletionStage<Done> closeConnections(Duration timeout) {
        return connections.closeAll(timeout).thenCompose(ended -> socketsClosed());
    }

    private CompletionStage<Done> socketsClosed() {
        return CompletableFuture.allOf(sockets.toArray(new CompletableFuture<?>[0]))
                .completeOnTimeout(null, LAST_READ_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .thenApply(closed -> Done.getInstance());
    }

    private void accept(IncomingConnection incoming) {
        var killSwitch = KillSwitches.shared("grpc-connection");
        // The engine treats StreamTcpException as a lost connection, and logs any other exception as a bug.
        Runnable abort = () -> killSwitch.abort(new StreamTcpException("the connection was evicted"));
        int bytes = CONNECTION_BYTES + (tls.isPresent() ? Tls.CONNECTION_BYTES : 0);
        ClientConnection.open(limit.gate(), budget, incoming.remoteAddress(), bytes, abort)
                .ifPresentOrElse(admitted -> serve(incoming, admitted, killSwitch), () -> limit.reject(incoming));
    }

    @SuppressWarnings("CollectionUndefinedEquality") // The futures are compared by identity.
    private void serve(IncomingConnection incoming, ClientConnection connection, SharedKillSwitch killSwitch) {
        InetSocketAddress client = incoming.remoteAddress();
        String name = ClientConnection.nameOf(limit.gate(), client);
        var streams = new Http2Streams(connection);
        var encryption = tls.map(with -> with.accept(ALPN_PROTOCOLS)).orElse(null);
        Flow<ByteString, ByteString, HttpConnections.Handle> server = engine.serve((id, request) ->
                        streams.handle(id, encryption == null ? request : encryption.attachTo(request), handler))
                .join(BidiFlow.fromGraph(new Http2Guard(streams, reason -> logError(name, reason))));
        if (encryption != null) {
            connection.watch(encryption);
            server = server.join(TlsLayer.of(encryption::engine));
        }
        Flow<ByteString, ByteString, CompletionStage<Done>> socket = Flow.of(ByteString.class)
                .via(killSwitch.<ByteString>flow())
                .via(incoming.flow())
                .watchTermination(Keep.right());
        Pair<HttpConnections.Handle, CompletionStage<Done>> running = server.joinMat(
                        socket, Keep.<HttpConnections.Handle, CompletionStage<Done>>both())
                .withAttributes(engine.attributes(client))
                .run(materializer);
        var closed = new CompletableFuture<Void>();
        sockets.add(closed);
        connections.add(running.first());
        running.second().whenComplete((done, failure) -> {
            connections.remove(running.first());
            connection.close();
            streams.onClosed();
            sockets.remove(closed);
            closed.complete(null);
        });
    }

    private void logError(String connection, String reason) {
        if (errorLog.tryAcquire()) {
            LOG.warn("Closing {}: {}", connection, reason);
        }
    }
}
