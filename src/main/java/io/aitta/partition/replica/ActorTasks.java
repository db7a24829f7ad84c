package io.aitta.partition.replica;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.pekko.actor.ActorContext;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.Cancellable;
import org.apache.pekko.actor.Scheduler;
import scala.concurrent.ExecutionContext;

/**
 * Runs actions in a replica's actor, soon or after a delay, until it is closed. The actor outlives its logs, so each log has
 * its own tasks. Only {@link #execute} and {@link #messageFor} are thread-safe.
 */
public final class ActorTasks {
    private static final ExecutionContext SCHEDULER_THREAD = ExecutionContext.fromExecutor(Runnable::run);

    private record Timer(Object id, Cancellable scheduled) {}

    private final ActorRef self;
    private final Scheduler scheduler;
    private final Map<Object, Timer> timers = new HashMap<>(4);

    private boolean isClosed;

    public ActorTasks(ActorContext actor) {
        this.self = actor.self();
        this.scheduler = actor.system().scheduler();
    }

    void execute(Runnable action) {
        self.tell(messageFor(action), ActorRef.noSender());
    }

    Replica.Task messageFor(Runnable action) {
        return new Replica.Task(() -> run(action));
    }

    /** Runs an action now, unless this object is closed. */
    void run(Runnable action) {
        if (!isClosed) {
            action.run();
        }
    }

    /** Starts a timer. It replaces the timer with the same key, even if that one's message is in the mailbox already. */
    public void schedule(Object key, Duration delay, Runnable action) {
        var id = new Object();
        var message = messageFor(() -> {
            var current = timers.get(key);
            if (current != null && current.id() == id) {
                timers.remove(key);
                action.run();
            }
        });
        var scheduled = scheduler.scheduleOnce(delay, self, message, SCHEDULER_THREAD, ActorRef.noSender());
        var replaced = timers.put(key, new Timer(id, scheduled));
        if (replaced != null) {
            replaced.scheduled().cancel();
        }
    }

    public boolean isScheduled(Object key) {
        return timers.containsKey(key);
    }

    public void cancelTimers() {
        timers.values().forEach(timer -> timer.scheduled().cancel());
        timers.clear();
    }

    void close() {
        isClosed = true;
        cancelTimers();
    }
}
