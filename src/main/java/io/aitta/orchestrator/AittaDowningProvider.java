package io.aitta.orchestrator;

import io.aitta.partition.replica.host.CriticalActors;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.Props;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.cluster.DowningProvider;
import scala.Option;
import scala.concurrent.duration.FiniteDuration;

/**
 * Runs {@link Downing} as Pekko Cluster's downing provider ({@code pekko.cluster.downing-provider-class}).
 *
 * <p>Pekko starts the provider's actor together with the actor system, but {@code Downing} needs the node's health monitor
 * and topology, which are created later. So the provider's actor waits for {@link #start}, and then runs {@code Downing}
 * as its child.
 */
public final class AittaDowningProvider extends DowningProvider {
    private record Start(Behavior<?> downing) {}

    private final org.apache.pekko.actor.ActorSystem system;
    private final CompletableFuture<Start> start = new CompletableFuture<>();

    /** Pekko calls this constructor by reflection. */
    public AittaDowningProvider(org.apache.pekko.actor.ActorSystem system) {
        this.system = system;
    }

    /** Starts the downing actor, unless the system's configuration has replaced this provider with another one. */
    public static void start(ActorSystem<?> system, Behavior<?> downing) {
        if (Cluster.get(system).downingProvider() instanceof AittaDowningProvider provider) {
            provider.start.complete(new Start(downing));
        }
    }

    /**
     * How long Cluster Singleton and Cluster Sharding wait before they replace the actors of a removed member. This is
     * {@code pekko.cluster.down-removal-margin}, which is zero by default. No margin is needed: if the old orchestrator
     * still runs, its compare-and-set fails, and a node's shard never moves.
     */
    @Override
    public FiniteDuration downRemovalMargin() {
        return Cluster.get(system).settings().DownRemovalMargin();
    }

    @Override
    public Option<Props> downingActorProps() {
        return Option.apply(Adapter.props(this::parentOfDowning));
    }

    /**
     * Restarts the node if the downing actor fails. {@link CriticalActors#watched} would not do: when the node is removed
     * from the cluster, Pekko stops this actor and its child, and a watcher outside would report that as a failure.
     */
    private Behavior<Start> parentOfDowning() {
        return Behaviors.setup(context -> {
            start.thenAccept(context.getSelf()::tell);
            return Behaviors.receive(Start.class)
                    .onMessage(Start.class, message -> {
                        context.watch(context.spawn(message.downing(), "aitta-downing"));
                        return Behaviors.same();
                    })
                    .onSignal(Terminated.class, stopped -> {
                        CriticalActors.fail(
                                context.getSystem(), stopped.getRef().path().name());
                        return Behaviors.stopped();
                    })
                    .build();
        });
    }
}
