package io.aitta.api;

import java.util.concurrent.CompletionStage;
import org.apache.pekko.Done;
import org.apache.pekko.stream.SharedKillSwitch;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.Tcp.IncomingConnection;
import org.apache.pekko.util.ByteString;

/** The TCP stage of a connection that can be reset at any time, even while the TLS stage above it waits for its peer. */
public final class AbortableSocket {
    private AbortableSocket() {}

    /**
     * The materialized value completes normally when the connection has closed, for whatever reason. A peer may half-close
     * the socket and still wait for a response, so the connection counts as closed only when both directions have ended.
     */
    public static Flow<ByteString, ByteString, CompletionStage<Done>> of(
            IncomingConnection incoming, SharedKillSwitch killSwitch) {
        var watched = Flow.of(ByteString.class)
                .via(killSwitch.<ByteString>flow())
                .watchTermination((_, done) -> done.toCompletableFuture().exceptionally(lost -> Done.getInstance()));
        return watched.via(incoming.flow())
                .viaMat(watched, (output, input) -> output.thenCombine(input, (done, too) -> done));
    }
}
