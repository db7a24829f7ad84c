package io.aitta.platform.internals;

import java.time.Duration;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.Done;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.http.impl.engine.server.MasterServerTerminator;
import org.apache.pekko.http.impl.engine.server.ServerTerminator;
import org.apache.pekko.http.scaladsl.Http$;
import org.apache.pekko.http.scaladsl.settings.ServerSettings;
import org.apache.pekko.stream.Attributes;
import scala.concurrent.ExecutionContext;
import scala.jdk.javaapi.DurationConverters;
import scala.jdk.javaapi.FutureConverters;

/** The connections of one port that {@link Http1Engine} or {@link Http2Engine} serves. Thread-safe. */
public final class HttpConnections {
    /** The materialized value of an engine, through which its connection can be closed gracefully. */
    public static final class Handle {
        private final ServerTerminator terminator;

        Handle(ServerTerminator terminator) {
            this.terminator = terminator;
        }
    }

    private final MasterServerTerminator terminators;
    private final ExecutionContext executor;

    public HttpConnections(ActorSystem system, ExecutionContext executor) {
        this.terminators = new MasterServerTerminator(system.log());
        this.executor = executor;
    }

    /** The attributes for a connection's stream that keep a cancellation from overtaking the last response. */
    public static Attributes delayedCancellation(ServerSettings settings) {
        return Http$.MODULE$.cancellationStrategyAttributeForDelay(settings.streamCancellationDelay());
    }

    public void add(Handle connection) {
        terminators.registerConnection(connection.terminator, executor);
    }

    public void remove(Handle connection) {
        terminators.removeConnection(connection.terminator);
    }

    /** Closes each connection when its requests are done, or else after {@code timeout}. */
    public CompletionStage<Done> closeAll(Duration timeout) {
        return FutureConverters.asJava(terminators.terminate(DurationConverters.toScala(timeout), executor))
                .thenApply(terminated -> Done.getInstance());
    }
}
