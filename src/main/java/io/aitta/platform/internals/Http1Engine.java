package io.aitta.platform.internals;

import java.net.InetSocketAddress;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.NotUsed;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.http.impl.engine.server.GracefulTerminatorStage$;
import org.apache.pekko.http.impl.engine.server.ServerTerminator;
import org.apache.pekko.http.scaladsl.Http$;
import org.apache.pekko.http.scaladsl.model.HttpRequest;
import org.apache.pekko.http.scaladsl.model.HttpResponse;
import org.apache.pekko.http.scaladsl.settings.ServerSettings;
import org.apache.pekko.japi.function.Function;
import org.apache.pekko.stream.BidiShape;
import org.apache.pekko.stream.Graph;
import org.apache.pekko.stream.TLSProtocol.SslTlsInbound;
import org.apache.pekko.stream.TLSProtocol.SslTlsOutbound;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.Keep;
import org.apache.pekko.stream.scaladsl.TLSPlacebo;
import org.apache.pekko.util.ByteString;
import scala.Option;

/** Pekko's HTTP/1.1 server engine, without the TCP and TLS stages that Pekko would put below it. */
public final class Http1Engine {
    private Http1Engine() {}

    /**
     * Returns the flow from the plaintext bytes that one connection receives to the bytes that it sends.
     *
     * @param isEncrypted whether the connection uses TLS
     * @param handler is called for one request at a time
     */
    public static Flow<ByteString, ByteString, HttpConnections.Handle> serve(
            ActorSystem system,
            ServerSettings settings,
            InetSocketAddress client,
            boolean isEncrypted,
            Function<HttpRequest, CompletionStage<org.apache.pekko.http.javadsl.model.HttpResponse>> handler) {
        var protocol = Http$.MODULE$
                .apply(system)
                .serverLayer(settings, Option.apply(client), system.log(), isEncrypted)
                .atop(placebo());
        Flow<ByteString, ByteString, ServerTerminator> engine = Flow.<HttpRequest>create()
                .mapAsync(1, request -> handler.apply(request))
                // Every javadsl response is also a scaladsl response.
                .map(HttpResponse.class::cast)
                .joinMat(
                        GracefulTerminatorStage$.MODULE$
                                .apply(system, settings)
                                .atop(protocol)
                                .asJava(),
                        Keep.right());
        return engine.mapMaterializedValue(HttpConnections.Handle::new);
    }

    /**
     * A pass-through stand-in for Pekko's TLS stage, whose message types the engine expects. The cast is needed because
     * Java does not see the covariance of the Scala types.
     */
    @SuppressWarnings("unchecked")
    private static Graph<BidiShape<SslTlsOutbound, ByteString, ByteString, SslTlsInbound>, NotUsed> placebo() {
        return (Graph<BidiShape<SslTlsOutbound, ByteString, ByteString, SslTlsInbound>, NotUsed>)
                (Graph<?, ?>) TLSPlacebo.apply();
    }
}
