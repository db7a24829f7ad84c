package io.aitta.platform.health;

import java.time.Duration;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.cluster.ClusterEvent;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Subscribe;

/** The actor that feeds Pekko Cluster events and timer ticks to the {@link HealthMonitor}. */
public final class ClusterEventListener {
    private static final Duration TICK = Duration.ofMillis(250);

    private enum Tick {
        INSTANCE
    }

    private ClusterEventListener() {}

    public static Behavior<Object> create(HealthMonitor monitor) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            var members = new ClusterMembers(context.getSystem());
            // A subscription first reports the current state, with the same events as later changes.
            Cluster.get(context.getSystem())
                    .subscriptions()
                    .tell(Subscribe.create(context.getSelf().narrow(), ClusterEvent.ClusterDomainEvent.class));
            timers.startTimerWithFixedDelay(Tick.INSTANCE, TICK);
            return Behaviors.receiveMessage(message -> {
                if (message == Tick.INSTANCE) {
                    monitor.tick();
                } else if (members.take((ClusterEvent.ClusterDomainEvent) message)) {
                    monitor.membersChanged(members.described());
                }
                return Behaviors.same();
            });
        }));
    }
}
