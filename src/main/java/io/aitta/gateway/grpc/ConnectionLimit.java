package io.aitta.gateway.grpc;

import io.aitta.config.ConfigSection;
import io.aitta.config.OpenFiles;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.pekko.NotUsed;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.http.impl.engine.http2.NoOpTelemetry;
import org.apache.pekko.http.impl.engine.http2.TelemetrySpi;
import org.apache.pekko.http.scaladsl.model.HttpRequest;
import org.apache.pekko.http.scaladsl.model.HttpResponse;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.SystemMaterializer;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.stream.scaladsl.BidiFlow;
import org.apache.pekko.stream.scaladsl.Tcp.IncomingConnection;
import org.apache.pekko.util.ByteString;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits the number of connections to the gRPC port ({@code aitta.grpc.connections}). With Pekko HTTP's own limit,
 * further clients would wait without an explanation. Here they get an HTTP/2 message with the reason, and the
 * connection is closed. With TLS it is closed without the reason.
 *
 * <p>Pekko HTTP calls this class, named in application.conf, for each connection. Its telemetry hook is the only place
 * where a connection can be seen before it is served.
 */
public final class ConnectionLimit implements TelemetrySpi {
    private static final Logger log = LoggerFactory.getLogger(ConnectionLimit.class);
    /** An empty SETTINGS frame, with which a server begins. */
    private static final byte[] SETTINGS = {0, 0, 0, 4, 0, 0, 0, 0, 0};

    private static final byte GO_AWAY = 7;
    /**
     * The delay before a refused connection is closed. Without it, a reset could reach the client before the reason.
     */
    private static final Duration REFUSED_OPEN_TIME = Duration.ofMillis(300);

    private static final int MAX_REFUSED_OPEN = 16;

    private final Materializer materializer;
    private final boolean isClear;
    private final int max;
    private final AtomicInteger open = new AtomicInteger();
    private final AtomicInteger reading = new AtomicInteger();

    public ConnectionLimit(ActorSystem system) {
        var config = system.settings().config();
        int wanted = ConfigSection.of(config, "aitta.grpc").integer("connections", 1, 1_000_000);
        isClear = config.getString("aitta.security.tls.certificate").isEmpty();
        max = OpenFiles.forClients(wanted);
        materializer = SystemMaterializer.get(system).materializer();
        if (max < wanted) {
            log.warn(
                    "This process may open only {} files, so it serves {} clients at a time, not {}. Raise the limit to 65536"
                            + " (ulimit -n; LimitNOFILE in systemd)",
                    OpenFiles.most(),
                    max,
                    wanted);
        }
    }

    @Override
    public org.apache.pekko.stream.scaladsl.Flow<IncomingConnection, IncomingConnection, NotUsed> serverBinding() {
        return Flow.<IncomingConnection>create()
                .filter(this::hasRoom)
                .map(this::counted)
                .asScala();
    }

    /** Called by one thread. Other threads only count connections that end. */
    private boolean hasRoom(IncomingConnection connection) {
        if (open.get() < max) {
            return true;
        }
        refuse(connection);
        return false;
    }

    private IncomingConnection counted(IncomingConnection connection) {
        open.incrementAndGet();
        var flow = connection.flow().asJava().watchTermination((nothing, end) -> {
            end.whenComplete((done, failure) -> open.decrementAndGet());
            return nothing;
        });
        return connection.copy(connection.localAddress(), connection.remoteAddress(), flow.asScala());
    }

    private void refuse(IncomingConnection connection) {
        boolean canExplain = isClear && reading.get() < MAX_REFUSED_OPEN;
        Source<ByteString, NotUsed> answer = canExplain
                ? Source.single(goAway("this node has reached its limit of " + max + " connections; connect to"
                                + " another node, or close unused connections"))
                        .concat(Source.<ByteString>never().takeWithin(REFUSED_OPEN_TIME))
                : Source.empty();
        reading.incrementAndGet();
        answer.via(connection.flow().asJava())
                .runWith(Sink.ignore(), materializer)
                .whenComplete((done, failure) -> reading.decrementAndGet());
    }

    /**
     * The HTTP/2 frames that make the requests of a gRPC client fail as UNAVAILABLE, with this reason. They do not say
     * that the requests were not handled: the client would then connect again immediately, a thousand times.
     */
    static ByteString goAway(String why) {
        byte[] text = why.getBytes(StandardCharsets.UTF_8);
        int length = 2 * Integer.BYTES + text.length;
        var frames = ByteBuffer.allocate(2 * SETTINGS.length + length)
                .put(SETTINGS)
                .put((byte) (length >> 16))
                .putShort((short) length)
                .put(GO_AWAY)
                .put((byte) 0)
                .putInt(0)
                // The last request that may have been handled; no error.
                .putInt(Integer.MAX_VALUE)
                .putInt(0)
                .put(text);
        return ByteString.fromArray(frames.array());
    }

    // ---- methods of the telemetry hook that change nothing ---------------------------------------------------------

    @Override
    public BidiFlow<HttpResponse, HttpResponse, HttpRequest, HttpRequest, NotUsed> serverConnection() {
        return NoOpTelemetry.serverConnection();
    }

    @Override
    public BidiFlow<HttpRequest, HttpRequest, HttpResponse, HttpResponse, NotUsed> client() {
        return NoOpTelemetry.client();
    }
}
