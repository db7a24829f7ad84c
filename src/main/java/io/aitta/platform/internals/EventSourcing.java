package io.aitta.platform.internals;

import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.persistence.typed.javadsl.EventSourcedBehavior;

/** Sets an option of event-sourced behaviors that only Pekko's Scala API offers. */
public final class EventSourcing {
    private EventSourcing() {}

    /** Returns the behavior to run in place of this one. It does not publish its events to the event stream. */
    @SuppressWarnings("unchecked") // The Scala behavior handles the same commands.
    public static <C> Behavior<C> withoutEventPublishing(EventSourcedBehavior<C, ?, ?> behavior) {
        return (Behavior<C>) behavior.createEventSourcedBehavior().withEventPublishing(false);
    }
}
