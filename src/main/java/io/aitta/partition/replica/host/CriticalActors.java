package io.aitta.partition.replica.host;

import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * Supervises the actors that a node cannot run without. An actor that throws is stopped, and its messages are silently
 * dropped. If that happens to a critical actor, the whole node restarts.
 */
public final class CriticalActors {
    /** The shutdown reason of an actor system whose critical actor has stopped. */
    public record Failed(String actor) implements CoordinatedShutdown.Reason {}

    private CriticalActors() {}

    /** Starts an actor that only this node uses. */
    public static <T> ActorRef<T> start(ActorSystem<?> system, Behavior<T> behavior, String name, Props props) {
        return watched(system, system.systemActorOf(behavior, name, props));
    }

    /**
     * Shuts the system down when the actor stops.
     *
     * @return the actor
     */
    public static <T> ActorRef<T> watched(ActorSystem<?> system, ActorRef<T> actor) {
        String name = actor.path().name();
        Behavior<Void> watcher = Behaviors.setup(context -> {
            context.watch(actor);
            return Behaviors.receive(Void.class)
                    .onSignal(Terminated.class, stopped -> {
                        fail(system, name);
                        return Behaviors.stopped();
                    })
                    .build();
        });
        system.systemActorOf(watcher, "watcher-of-" + name, Props.empty());
        return actor;
    }

    /** Shuts the system down because a critical part has failed. If it is stopping already, the original reason is kept. */
    public static void fail(ActorSystem<?> system, String name) {
        CoordinatedShutdown.get(system).runAll(new Failed(name));
    }

    /** Shuts the system down when another actor system of the node terminates. */
    public static void watchSystem(ActorSystem<?> system, ActorSystem<?> other) {
        var shutdown = CoordinatedShutdown.get(system);
        other.getWhenTerminated().thenRun(() -> shutdown.runAll(new Failed(other.name())));
    }
}
