package io.aitta.platform.internals;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.pekko.actor.AddressFromURIString;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.remote.RARP;
import org.apache.pekko.remote.RARP$;
import org.apache.pekko.remote.artery.ArteryTransport;
import org.apache.pekko.remote.artery.Association;
import org.apache.pekko.stream.SharedKillSwitch;
import org.jspecify.annotations.Nullable;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Makes Pekko's remoting reopen its TCP connections to a node. Pekko offers no API for that, because it expects
 * unreachable nodes to be removed. So this class pulls the kill switches with which Artery closes idle connections.
 * It also closes the connections that Artery has abandoned. Thread-safe.
 */
public final class ArteryConnections {
    private static final int ORDINARY_STREAM = Association.OrdinaryQueueIndex();
    private static final Field STREAMS = streamsField();

    /**
     * The interval of {@link #abortReplacedStreams}. A sweep must see each stream while it is still in use, and Artery
     * abandons a stream only after three reconnections, which take at least 1.4 s.
     */
    private static final Duration SWEEP_INTERVAL = Duration.ofSeconds(1);

    private final ArteryTransport transport;

    /** The kill switches of the message streams that were in use at the last sweep. */
    @GuardedBy("this")
    private Set<SharedKillSwitch> streamsInUse = Set.of();

    private ArteryConnections(ActorSystem<?> system) {
        var remoting = (RARP) RARP$.MODULE$.get(system.classicSystem());
        transport = (ArteryTransport) remoting.provider().transport();
    }

    /** Starts to close abandoned connections, until the actor system terminates. */
    public static ArteryConnections start(ActorSystem<?> system) {
        var connections = new ArteryConnections(system);
        system.scheduler()
                .scheduleWithFixedDelay(
                        SWEEP_INTERVAL, SWEEP_INTERVAL, connections::abortReplacedStreams, system.executionContext());
        return connections;
    }

    /**
     * Works around a leak in Pekko 1.7. A proxy in front of a stopped node accepts each connection and closes it. After a few
     * of those, Artery starts a new message stream, but leaves the sending half of the old stream running, with its socket.
     * That would cost about 1,000 file descriptors and 60 MB of heap for each hour in which the node is down.
     */
    private synchronized void abortReplacedStreams() {
        if (transport.isShutdown()) {
            return;
        }
        var inUse = new HashSet<SharedKillSwitch>();
        for (var address : CollectionConverters.asJava(transport.remoteAddresses())) {
            inUse.add(messageStreamOf(transport.association(address)));
        }
        streamsInUse.stream().filter(stream -> !inUse.contains(stream)).forEach(ArteryConnections::abort);
        streamsInUse = inUse;
    }

    private static Field streamsField() {
        try {
            var field = Association.class.getDeclaredField("streamMatValues");
            field.setAccessible(true);
            return field;
        } catch (NoSuchFieldException e) {
            throw new IllegalStateException("this version of Pekko is not supported", e);
        }
    }

    /**
     * Aborts the outbound connections to another actor system. The next message opens a new one. Ordinary messages that
     * are in progress are lost; Pekko resends its system messages. Never blocks.
     */
    public void reopen(String address) {
        if (transport.isShutdown()) {
            return;
        }
        var association = transport.association(AddressFromURIString.parse(address));
        abort(association.associationState().controlIdleKillSwitch());
        abort(messageStreamOf(association));
    }

    /** The kill switch of the stream of ordinary messages; null if that stream is not running. */
    private static @Nullable SharedKillSwitch messageStreamOf(Association association) {
        var ordinary = streamsOf(association).get(ORDINARY_STREAM);
        return ordinary.isDefined() ? ordinary.get().streamKillSwitch() : null;
    }

    @SuppressWarnings("unchecked")
    private static scala.collection.Map<Object, Association.OutboundStreamMatValues> streamsOf(
            Association association) {
        try {
            var streams = (AtomicReference<scala.collection.Map<Object, Association.OutboundStreamMatValues>>)
                    STREAMS.get(association);
            return requireNonNull(streams.get());
        } catch (IllegalAccessException e) {
            throw new IllegalStateException(e);
        }
    }

    /** @param killSwitch null if the stream is not running */
    private static void abort(@Nullable SharedKillSwitch killSwitch) {
        if (killSwitch != null) {
            killSwitch.abort(Association.OutboundStreamStopIdleSignal$.MODULE$);
        }
    }
}
