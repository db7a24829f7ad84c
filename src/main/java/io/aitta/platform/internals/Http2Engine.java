package io.aitta.platform.internals;

import java.net.InetSocketAddress;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.NotUsed;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.http.impl.engine.http2.Http2$;
import org.apache.pekko.http.impl.engine.http2.Http2Blueprint;
import org.apache.pekko.http.impl.engine.http2.NoOpTelemetry$;
import org.apache.pekko.http.impl.engine.server.HttpAttributes$;
import org.apache.pekko.http.impl.engine.server.ServerTerminator;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.scaladsl.Http$;
import org.apache.pekko.http.scaladsl.settings.ServerSettings;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.util.ByteString;
import scala.concurrent.Future;
import scala.jdk.javaapi.FutureConverters;

/** Pekko's HTTP/2 server engine, without the TCP and TLS stages that Pekko would put below it. Thread-safe. */
public final class Http2Engine {
    /** Responds to the requests of one connection, which may overlap. */
    @FunctionalInterface
    public interface Handler {
        CompletionStage<HttpResponse> handle(int streamId, HttpRequest request) throws Exception;
    }

    private final ActorSystem system;
    private final ServerSettings settings;
    private final org.apache.pekko.stream.scaladsl.BidiFlow<
                    org.apache.pekko.http.scaladsl.model.HttpResponse,
                    ByteString,
                    ByteString,
                    org.apache.pekko.http.scaladsl.model.HttpRequest,
                    ServerTerminator>
            protocol;

    public Http2Engine(ActorSystem system, ServerSettings settings) {
        this.system = system;
        this.settings = settings;
        protocol = Http2Blueprint.serverStack(
                settings,
                system.log(),
                scala.collection.immutable.List$.MODULE$.empty(),
                false,
                NoOpTelemetry$.MODULE$,
                Http$.MODULE$.apply(system).dateHeaderRendering());
    }

    /**
     * Returns the flow from the plaintext bytes that one connection receives to the bytes that it sends. Run it with
     * the {@link #attributes} for its client.
     */
    public Flow<ByteString, ByteString, HttpConnections.Handle> serve(Handler handler) {
        Flow<ByteString, ByteString, ServerTerminator> engine = Http2Blueprint.handleWithStreamIdHeader(
                        settings.getHttp2Settings().getMaxConcurrentStreams(),
                        request -> call(request, handler),
                        system.dispatcher())
                .joinMat(protocol, (NotUsed _, ServerTerminator terminator) -> terminator)
                .asJava();
        return engine.mapMaterializedValue(HttpConnections.Handle::new);
    }

    /** The attributes for the stream of a connection. The engine adds the client's address to each request. */
    public Attributes attributes(InetSocketAddress client) {
        return HttpAttributes$.MODULE$.remoteAddress(client).and(HttpConnections.delayedCancellation(settings));
    }

    @SuppressWarnings("unchecked") // Every javadsl response is also a scaladsl response.
    private static Future<org.apache.pekko.http.scaladsl.model.HttpResponse> call(
            HttpRequest request, Handler handler) {
        try {
            int id = (Integer) request.getAttribute(Http2$.MODULE$.streamId()).orElseThrow();
            Future<?> response = FutureConverters.asScala(handler.handle(id, request));
            return (Future<org.apache.pekko.http.scaladsl.model.HttpResponse>) response;
        } catch (Exception failure) {
            return FutureConverters.asScala(CompletableFuture.failedFuture(failure));
        }
    }
}
