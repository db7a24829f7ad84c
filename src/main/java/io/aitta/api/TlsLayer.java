package io.aitta.api;

import java.util.function.Supplier;
import javax.net.ssl.SSLEngine;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.IgnoreComplete$;
import org.apache.pekko.stream.TLSProtocol.SendBytes;
import org.apache.pekko.stream.TLSProtocol.SessionBytes;
import org.apache.pekko.stream.TLSProtocol.SslTlsInbound;
import org.apache.pekko.stream.TLSProtocol.SslTlsOutbound;
import org.apache.pekko.stream.javadsl.BidiFlow;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.TLS;
import org.apache.pekko.util.ByteString;

/** The TLS stage of the gRPC, HTTP and cluster ports, with plain bytes on both sides. */
public final class TlsLayer {
    /** The number of stream elements buffered in each direction. They are not charged to the memory budget. */
    private static final int BUFFER = 4;

    private TlsLayer() {}

    /** @param engines called for each connection, so that a new connection uses the most recently loaded certificate */
    public static BidiFlow<ByteString, ByteString, ByteString, ByteString, NotUsed> of(Supplier<SSLEngine> engines) {
        Flow<ByteString, SslTlsOutbound, NotUsed> wrap =
                Flow.of(ByteString.class).map(SendBytes::new);
        Flow<SslTlsInbound, ByteString, NotUsed> unwrap =
                Flow.of(SslTlsInbound.class).collectType(SessionBytes.class).map(SessionBytes::bytes);
        return BidiFlow.fromFlows(wrap, unwrap)
                .atop(TLS.create(engines, IgnoreComplete$.MODULE$))
                .withAttributes(Attributes.inputBuffer(BUFFER, BUFFER));
    }
}
