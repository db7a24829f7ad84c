package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.BehaviorInterceptor;
import org.apache.pekko.actor.typed.TypedActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * Reports the invariants that break in an actor. A replica recovers from a broken invariant as it does from a failed
 * disk, so a simulation would not notice the bug otherwise.
 */
final class InvariantWatch extends BehaviorInterceptor<Object, Object> {
    private final Consumer<Invariant.Broken> report;

    private InvariantWatch(Consumer<Invariant.Broken> report) {
        // All messages, because an event-sourced behavior continues its commands upon internal ones.
        super(Object.class);
        this.report = report;
    }

    @SuppressWarnings("unchecked")
    static <T> Behavior<T> around(Behavior<T> behavior, Consumer<Invariant.Broken> report) {
        return Behaviors.intercept(() -> new InvariantWatch(report), (Behavior<Object>) behavior)
                .narrow();
    }

    @Override
    public Behavior<Object> aroundReceive(
            TypedActorContext<Object> context, Object message, ReceiveTarget<Object> target) {
        try {
            return target.apply(context, message);
        } catch (Invariant.Broken broken) {
            report.accept(broken);
            throw broken;
        }
    }
}
