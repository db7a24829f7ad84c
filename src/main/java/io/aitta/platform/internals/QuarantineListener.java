package io.aitta.platform.internals;

import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.eventstream.EventStream;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.remote.artery.ThisActorSystemQuarantinedEvent;

/**
 * Restarts a starting node that another node has quarantined. Pekko does that when a handshake times out, and then drops all
 * messages between the two processes for good. The node could never join, or would have to be removed later. A node whose
 * replicas run must keep voting, so it does not restart for this.
 */
public final class QuarantineListener {
    private QuarantineListener() {}

    /** @param restart gets the reason */
    public static Behavior<?> create(BooleanSupplier mayRunReplicas, Consumer<String> restart) {
        return Behaviors.<ThisActorSystemQuarantinedEvent>setup(context -> {
            context.getSystem()
                    .eventStream()
                    .tell(new EventStream.Subscribe<>(ThisActorSystemQuarantinedEvent.class, context.getSelf()));
            return Behaviors.receiveMessage(event -> {
                if (!mayRunReplicas.getAsBoolean()) {
                    restart.accept(
                            "the node at " + event.remoteAddress().address().hostPort()
                                    + " no longer accepts messages from this process");
                }
                return Behaviors.same();
            });
        });
    }
}
