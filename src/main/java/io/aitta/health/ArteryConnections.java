package io.aitta.health;

import java.lang.reflect.Field;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.pekko.actor.AddressFromURIString;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.remote.RARP;
import org.apache.pekko.remote.RARP$;
import org.apache.pekko.remote.artery.ArteryTransport;
import org.apache.pekko.remote.artery.Association;
import org.apache.pekko.stream.SharedKillSwitch;

/**
 * Makes Pekko's remoting reopen its TCP connections to a node. Pekko offers no API for that, because it expects
 * unreachable nodes to be removed. So this class pulls the kill switches with which Artery closes idle connections.
 * Thread-safe.
 */
public final class ArteryConnections {
    private static final int ORDINARY_STREAM = Association.OrdinaryQueueIndex();
    private static final Field STREAMS = streamsField();

    private final ArteryTransport transport;

    public ArteryConnections(ActorSystem<?> system) {
        var remoting = (RARP) RARP$.MODULE$.get(system.classicSystem());
        transport = (ArteryTransport) remoting.provider().transport();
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
        var ordinary = streamsOf(association).get(ORDINARY_STREAM);
        if (ordinary.isDefined()) {
            abort(ordinary.get().streamKillSwitch());
        }
    }

    @SuppressWarnings("unchecked")
    private static scala.collection.Map<Object, Association.OutboundStreamMatValues> streamsOf(
            Association association) {
        try {
            return ((AtomicReference<scala.collection.Map<Object, Association.OutboundStreamMatValues>>)
                            STREAMS.get(association))
                    .get();
        } catch (IllegalAccessException e) {
            throw new IllegalStateException(e);
        }
    }

    /** @param killSwitch null if the stream is not running */
    private static void abort(SharedKillSwitch killSwitch) {
        if (killSwitch != null) {
            killSwitch.abort(Association.OutboundStreamStopIdleSignal$.MODULE$);
        }
    }
}
