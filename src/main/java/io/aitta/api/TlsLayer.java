package io.aitta.api;

import java.util.function.Supplier;
import javax.net.ssl.SSLEngine;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.IgnoreComplete$;
import org.apache.pekko.stream.TLSClosing;
import org.apache.pekko.stream.TLSProtocol.SendBytes;
import org.apache.pekko.stream.TLSProtocol.SessionBytes;
import org.apache.pekko.stream.TLSProtocol.SslTlsInbound;
import org.apache.pekko.stream.TLSProtocol.SslTlsOutbound;
import org.apache.pekko.stream.javadsl.BidiFlow;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.TLS;
import org.apache.pekko.util.ByteString;

/** The TLS stage of the ports for clients, with plain bytes on both sides. */
public final class TlsLayer {
    /** The elements that are buffered in each direction. They are not charged to the memory budget. */
    private static final int BUFFER = 4;

    /**
     * The records that the socket accepts at once: enough for the server's part of a handshake. A client may answer the
     * first record while the others are unsent. If the socket has no room for them then, Pekko's TLS stage fails the
     * connection with "Stuck in unwrap loop" (apache/pekko#442).
     */
    private static final int HANDSHAKE_RECORDS = 4;

    private TlsLayer() {}

    /** @param engines called for each connection, so that it gets the certificate that was loaded last */
    public static BidiFlow<ByteString, ByteString, ByteString, ByteString, NotUsed> of(Supplier<SSLEngine> engines) {
        return of(engines, IgnoreComplete$.MODULE$, BUFFER);
    }

    /**
     * Encrypts a socket with the smallest buffers that work. The end of either direction closes the connection.
     *
     * @param engines see {@link #of(Supplier)}
     */
    public static Flow<ByteString, ByteString, NotUsed> over(
            Flow<ByteString, ByteString, NotUsed> socket, Supplier<SSLEngine> engines) {
        return socket.addAttributes(Attributes.inputBuffer(HANDSHAKE_RECORDS, HANDSHAKE_RECORDS))
                .join(of(engines, TLSClosing.eagerClose(), 1).reversed());
    }

    private static BidiFlow<ByteString, ByteString, ByteString, ByteString, NotUsed> of(
            Supplier<SSLEngine> engines, TLSClosing closing, int buffer) {
        Flow<ByteString, SslTlsOutbound, NotUsed> wrap =
                Flow.of(ByteString.class).map(SendBytes::new);
        Flow<SslTlsInbound, ByteString, NotUsed> unwrap =
                Flow.of(SslTlsInbound.class).collectType(SessionBytes.class).map(SessionBytes::bytes);
        return BidiFlow.fromFlows(wrap, unwrap)
                .atop(TLS.create(engines::get, closing))
                .withAttributes(Attributes.inputBuffer(buffer, buffer));
    }
}
