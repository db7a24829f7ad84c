package io.aitta.api;

import java.time.Duration;
import java.util.concurrent.Executor;
import org.apache.pekko.actor.Cancellable;
import org.apache.pekko.actor.typed.ActorSystem;

/** Runs tasks on the actor system's default dispatcher, which the client ports use and which logs exceptions. */
public record Tasks(ActorSystem<?> system) implements Executor {
    @Override
    public void execute(Runnable task) {
        system.executionContext().execute(task);
    }

    public Cancellable after(Duration delay, Runnable task) {
        return system.scheduler().scheduleOnce(delay, task, system.executionContext());
    }
}
