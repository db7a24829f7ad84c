package io.aitta.platform.internals;

import static java.util.Objects.requireNonNull;

import java.lang.reflect.Field;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import org.apache.pekko.NotUsed;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.io.Inet.SocketOption;
import org.apache.pekko.remote.RARP;
import org.apache.pekko.remote.RARP$;
import org.apache.pekko.remote.artery.tcp.ArteryTcpTransport;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.stream.javadsl.Tcp.IncomingConnection;
import org.apache.pekko.stream.scaladsl.Tcp;
import org.apache.pekko.util.ByteString;
import scala.Option;
import scala.concurrent.Future;
import scala.concurrent.duration.Duration;
import scala.jdk.javaapi.CollectionConverters;
import scala.jdk.javaapi.FutureConverters;

/**
 * Replaces the listening socket of Pekko's remoting. Artery accepts any number of connections, waits for ever for their
 * handshakes, and trusts the announced length of a frame. It has neither settings nor hooks for that. Thread-safe.
 */
public final class ArteryListener {
    private static final Field BINDING = field("serverBinding");
    private static final Field INBOUND_FLOW = field("inboundConnectionFlow");

    private final ArteryTcpTransport transport;

    public ArteryListener(ActorSystem<?> system) {
        var remoting = (RARP) RARP$.MODULE$.get(system.classicSystem());
        transport = (ArteryTcpTransport) remoting.provider().transport();
    }

    /** Runs streams on Artery's threads. */
    public Materializer materializer() {
        return transport.materializer();
    }

    /**
     * Closes Artery's socket, and opens another one, which Artery closes when it shuts down. Blocks.
     *
     * @param halfClose whether a connection stays open for output after the end of its input
     * @param acceptor gets each new connection; must not block
     * @throws java.util.concurrent.CompletionException if the port cannot be opened
     */
    public void rebind(
            String host,
            int port,
            int backlog,
            List<SocketOption> options,
            boolean halfClose,
            Consumer<IncomingConnection> acceptor) {
        Option<Tcp.ServerBinding> own = read(BINDING);
        await(own.get().unbind());
        var connections = Tcp.get(materializer().system())
                .bind(host, port, backlog, CollectionConverters.asScala(options).toList(), halfClose, Duration.Inf());
        var binding = Source.fromGraph(connections)
                .to(Sink.foreach(connection -> acceptor.accept(new IncomingConnection(connection))))
                .run(materializer());
        try {
            BINDING.set(transport, Option.apply(await(binding)));
        } catch (IllegalAccessException e) {
            throw new IllegalStateException(e);
        }
    }

    /** The flow that delivers the plaintext of one connection to Artery. It changes when Artery restarts its streams. */
    public CompletionStage<Flow<ByteString, ByteString, NotUsed>> inboundFlow() {
        Future<org.apache.pekko.stream.scaladsl.Flow<ByteString, ByteString, NotUsed>> flow = read(INBOUND_FLOW);
        // Without an executor, a stage that comes from Scala continues in the JVM's common pool.
        return FutureConverters.asJava(flow).toCompletableFuture().copy().thenApply(Flow::fromGraph);
    }

    private static <T> T await(Future<T> future) {
        return FutureConverters.asJava(future).toCompletableFuture().join();
    }

    // The callers name the declared types of the fields.
    @SuppressWarnings({"unchecked", "TypeParameterUnusedInFormals"})
    private <T> T read(Field field) {
        try {
            return (T) requireNonNull(field.get(transport));
        } catch (IllegalAccessException e) {
            throw new IllegalStateException(e);
        }
    }

    private static Field field(String name) {
        try {
            var field = ArteryTcpTransport.class.getDeclaredField(name);
            field.setAccessible(true);
            return field;
        } catch (NoSuchFieldException e) {
            throw new IllegalStateException("this version of Pekko is not supported", e);
        }
    }
}
