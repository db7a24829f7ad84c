package io.aitta.platform.health;

import java.io.File;
import java.time.Duration;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.apache.pekko.cluster.ClusterEvent;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Subscribe;

/** The actor that feeds Pekko Cluster events and timer ticks to the {@link HealthMonitor}. */
public final class ClusterEventListener {
    private static final Duration TICK = Duration.ofMillis(250);

    private record Tick(long dueNanos) {}

    private ClusterEventListener() {}

    public static Behavior<Object> create(HealthMonitor monitor) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            var members = new ClusterMembers(context.getSystem());
            var runQueue = new RunQueueDelay(new File("/proc/self/task"), System.nanoTime());
            // A subscription first reports the current state, with the same events as later changes.
            Cluster.get(context.getSystem())
                    .subscriptions()
                    .tell(Subscribe.create(context.getSelf().narrow(), ClusterEvent.ClusterDomainEvent.class));
            scheduleTick(timers);
            return Behaviors.receiveMessage(message -> {
                if (message instanceof Tick tick) {
                    long now = System.nanoTime();
                    // A late tick also shows swapping, garbage collections, and the load on other operating systems.
                    monitor.delayed(Math.max(now - tick.dueNanos(), runQueue.nanos(now)));
                    monitor.tick();
                    scheduleTick(timers);
                } else if (members.take((ClusterEvent.ClusterDomainEvent) message)) {
                    monitor.membersChanged(members.described());
                }
                return Behaviors.same();
            });
        }));
    }

    private static void scheduleTick(TimerScheduler<Object> timers) {
        timers.startSingleTimer(Tick.class, new Tick(System.nanoTime() + TICK.toNanos()), TICK);
    }
}
