package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.flow.StuckReplicas;
import java.util.function.LongSupplier;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.BehaviorInterceptor;
import org.apache.pekko.actor.typed.Signal;
import org.apache.pekko.actor.typed.TypedActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * Shows {@link StuckReplicas} each message that an actor of a replica handles. It intercepts all classes of messages,
 * because entries are applied while Pekko Persistence handles a message of its own.
 */
final class WatchedActor extends BehaviorInterceptor<Object, Object> {
    private final PartitionId id;
    private final StuckReplicas stuck;
    private final LongSupplier limitNanos;

    private WatchedActor(PartitionId id, StuckReplicas stuck, LongSupplier limitNanos) {
        super(Object.class);
        this.id = id;
        this.stuck = stuck;
        this.limitNanos = limitNanos;
    }

    @SuppressWarnings("unchecked") // The interceptor passes each message on unchanged.
    static <T> Behavior<T> of(PartitionId id, StuckReplicas stuck, LongSupplier limitNanos, Behavior<T> behavior) {
        return Behaviors.intercept(() -> new WatchedActor(id, stuck, limitNanos), (Behavior<Object>) behavior)
                .narrow();
    }

    @Override
    public Behavior<Object> aroundReceive(
            TypedActorContext<Object> context, Object message, ReceiveTarget<Object> target) {
        return stuck.watch(id, limitNanos, () -> target.apply(context, message));
    }

    @Override
    public Behavior<Object> aroundSignal(
            TypedActorContext<Object> context, Signal signal, SignalTarget<Object> target) {
        return stuck.watch(id, limitNanos, () -> target.apply(context, signal));
    }
}
